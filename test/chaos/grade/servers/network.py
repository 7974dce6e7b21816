"""Servers whose mistake shows in their calls to each other: when a link is cut, a message is late, or a peer is gone.

    python3 network.py NAME CONFIG ID
    python3 network.py --list
"""

import fcntl
import json
import os
import sys
import time
from contextlib import contextmanager
from xmlrpc.client import Fault, ServerProxy

from designs import NoTimeouts
from honest import Raft


class SharedFile(Raft):
    """Has no Raft: the processes keep the leader, the files and their signs of life in one file."""

    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.path = os.path.join(os.path.dirname(config), "shared.json")

    @contextmanager
    def shared(self):
        with self.lock, open(self.path, "a+", encoding="utf-8") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.seek(0)
            state = json.loads(file.read() or '{"leader": null, "files": {}, "alive": {}}')
            state["alive"][str(self.id)] = 0 if self.crashed else time.time()
            alive = [int(server) for server, at in state["alive"].items() if at > time.time() - 1]
            has_majority = len(alive) >= self.majority()
            if state["leader"] not in alive:
                state["leader"] = self.id if has_majority and not self.crashed else None
            self.role = "leader" if state["leader"] == self.id else "follower"
            if not self.crashed:
                self.files = state["files"]
            try:
                yield has_majority
            finally:
                file.truncate(0)
                json.dump(state, file)

    def watch_leader(self):
        while True:
            with self.shared():
                pass
            time.sleep(0.1)

    def replicate(self, peer):
        pass

    def crash(self):
        super().crash()
        with self.shared():
            return True

    def propose(self, operation):
        while True:
            with self.shared() as has_majority:
                self.check_leads()
                if has_majority:
                    return self.apply(operation)
            time.sleep(0.1)


class SharedFileWithPings(SharedFile):
    """Also calls its peers, and ignores their answers."""

    def replicate(self, peer):
        while True:
            if self.sends():
                self.call(peer, "ping", ())
            time.sleep(0.25)


class CallsWithoutArguments(Raft):
    """Needs the answers of its peers, but leaves the arguments of each call in a shared file."""

    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.folder = os.path.dirname(config)

    def call(self, peer, method, request):
        path = os.path.join(self.folder, f"{method}{self.id}-{peer}")
        with self.lock:
            with open(f"{path}.new", "w", encoding="utf-8") as file:
                json.dump(request, file)
            os.replace(file.name, path)
        return super().call(peer, f"{method}{self.id}", ())

    def methods(self):
        own = super().methods()

        def reader(method, peer):
            def read():
                with open(os.path.join(self.folder, f"{method}{peer}-{self.id}"), encoding="utf-8") as file:
                    return own[method](*json.load(file))

            return read

        calls = [(method, peer) for method in ("appendEntries", "requestVote") for peer in self.peers]
        return {**own, **{f"{method}{peer}": reader(method, peer) for method, peer in calls}}


class AsksWhoIsCrashed(Raft):
    """Lets an update wait until a majority says that it is not crashed.

    If it was crashed meanwhile, it sends the update once more, and answers True without counting who accepts it.
    """

    def has_majority(self):
        return 1 + sum(self.call(peer, "isCrashed", ()) is False for peer in self.peers) >= self.majority()

    def update_file(self, name, version, hashes):
        if not self.sends() or self.has_majority():
            return super().update_file(name, version, hashes)
        with self.lock:
            self.check_leads()
            term, index = self.term, len(self.log)
            self.log.append((term, ["update", name, version, hashes]))
            request = (term, self.id, 0, 0, [list(entry) for entry in self.log[1:]], self.commit)
        while not self.has_majority():
            time.sleep(0.05)
        with self.lock:
            if not self.crashed:
                self.check_leads()
                if self.term != term:
                    raise Fault(4, "steppedDown")
                return self.await_answer(index)
        for peer in self.peers:
            self.call(peer, "appendEntries", request)
        return version == self.version_of(name) + 1


class NeedsEveryProcess(Raft):
    """Pings the peers that it has heard from before each update, and does not expect a refused connection."""

    def update_file(self, *params):
        for peer in self.peers:
            if self.sends() and self.match[peer] > 0:
                try:
                    ServerProxy("http://%s:%d/RPC2" % self.addresses[peer]).surfstore.ping()
                except Fault:
                    pass
        return super().update_file(*params)


class ListensOnLocalhost(Raft):
    def listen(self, address):
        return super().listen(("localhost", address[1]))


class AtMostNine(Raft):
    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.peers = [peer for peer in self.peers if peer < 9]

    def campaign(self):
        if self.id < 9:
            super().campaign()


class ReadsUnlessCrashed(Raft):
    """Reads from memory unless a majority says that it is crashed, so it counts the peers that it cannot reach."""

    def says_crashed(self, peer):
        return self.call(peer, "isCrashed", ()) is True

    def get_file_info_map(self):
        with self.lock:
            self.check_leads()
            knows_commit_index = self.log[self.commit][0] == self.term
        if knows_commit_index and 1 + sum(not self.says_crashed(peer) for peer in self.peers) >= self.majority():
            with self.lock:
                return self.apply(["map"])
        return super().get_file_info_map()


class IgnoresTermOfAnswers(Raft):
    def on_append_reply(self, peer, request, reply):
        if reply[0] > self.term:
            self.changed.wait(0.1)
        else:
            super().on_append_reply(peer, request, reply)


class LeaderIgnoresAppends(Raft):
    def append_entries(self, *request):
        with self.lock:
            if self.role == "leader":
                raise Fault(5, "this server leads")
            return super().append_entries(*request)


class AcceptsOldAppends(Raft):
    def append_entries(self, term, *rest):
        with self.lock:
            return [term, *super().append_entries(max(term, self.term), *rest)[1:]]


class CountsLateVotes(NoTimeouts):
    def ask_vote(self, peer, request):
        reply = self.call(peer, "requestVote", request)
        with self.lock:
            if reply is None or self.crashed:
                return
            if reply[0] > self.term:
                self.step_down(reply[0])
            elif reply[1]:
                self.votes.add(peer)
                self.count_votes()


class AlwaysTruncates(Raft):
    def store(self, before, entries):
        self.log[before + 1 :] = entries


class MatchIsLengthAtAnswer(NoTimeouts):
    """Takes an answer to confirm the log as it is when the answer arrives."""

    def on_append_reply(self, peer, request, reply):
        term, leader, before, before_term, _, commit = request
        super().on_append_reply(peer, (term, leader, before, before_term, self.log[before + 1 :], commit), reply)


class CountsOldAnswers(NoTimeouts):
    def on_append_reply(self, peer, request, reply):
        super().on_append_reply(peer, (self.term, *request[1:]), reply)


SERVERS = {
    "shared-file": SharedFile,
    "shared-file-with-pings": SharedFileWithPings,
    "calls-without-arguments": CallsWithoutArguments,
    "asks-who-is-crashed": AsksWhoIsCrashed,
    "needs-every-process": NeedsEveryProcess,
    "listens-on-localhost": ListensOnLocalhost,
    "at-most-nine": AtMostNine,
    "reads-unless-crashed": ReadsUnlessCrashed,
    "ignores-term-of-answers": IgnoresTermOfAnswers,
    "leader-ignores-appends": LeaderIgnoresAppends,
    "accepts-old-appends": AcceptsOldAppends,
    "counts-late-votes": CountsLateVotes,
    "always-truncates": AlwaysTruncates,
    "match-is-length-at-answer": MatchIsLengthAtAnswer,
    "counts-old-answers": CountsOldAnswers,
}

if sys.argv[1:] == ["--list"]:
    print("\n".join(SERVERS))
else:
    SERVERS[sys.argv[1]](sys.argv[2], int(sys.argv[3])).run()
