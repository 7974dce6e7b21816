"""A correct server whose heartbeats carry no entries: a follower that is behind fetches them.

Every message between servers is one Binary that holds a compressed pickle. Reads go through the log.
"""
import pickle
import random
import sys
import threading
import time
import zlib
from socketserver import ThreadingMixIn
from xmlrpc.client import Binary, Error, Fault, ServerProxy
from xmlrpc.server import SimpleXMLRPCServer

HEARTBEAT_S = 0.2


def pack(*fields):
    return Binary(zlib.compress(pickle.dumps(fields)))


def unpack(message):
    return pickle.loads(zlib.decompress(message.data))


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


class Raft:
    def __init__(self, addresses, me):
        self.addresses, self.me = addresses, me
        self.peers = [peer for peer in range(len(addresses)) if peer != me]
        self.majority = len(addresses) // 2 + 1
        self.changed = threading.Condition()
        self.term, self.vote, self.log = 0, None, [(0, None)]
        self.commit, self.files, self.results = 0, {}, {}
        self.role, self.crashed, self.fetching = "follower", False, None
        self.votes, self.match, self.told = set(), {}, {}
        self.restart_timer()

    def restart_timer(self):
        self.deadline = time.monotonic() + random.uniform(0.7, 1.4)

    def send(self, peer, method, *fields):
        """Returns the answer's fields, or None. The caller does not hold the lock."""
        try:
            with ServerProxy(f"http://{self.addresses[peer]}/RPC2") as proxy:
                return unpack(getattr(proxy.surfstore, method)(pack(*fields)))
        except (OSError, Error):
            return None

    def is_current(self, term):
        """Adopts a later term. Tells whether a message of this term counts."""
        if self.crashed:
            return False
        if term > self.term:
            if self.role == "leader":
                self.restart_timer()
            self.term, self.vote, self.role = term, None, "follower"
            self.changed.notify_all()
        return term == self.term

    def leads(self, term):
        return self.role == "leader" and self.term == term

    def refuse_if_crashed(self):
        if self.crashed:
            raise Fault(1, "isCrashed")

    def watch_timer(self):
        while True:
            time.sleep(0.02)
            with self.changed:
                if self.crashed or self.role == "leader" or time.monotonic() < self.deadline:
                    continue
                self.term, self.vote, self.role = self.term + 1, self.me, "candidate"
                self.votes = set()
                self.restart_timer()
                self.count_vote(self.me)
                for peer in self.peers:
                    spawn(self.ask_for_vote, peer, self.term, (self.log[-1][0], len(self.log)))

    def ask_for_vote(self, peer, term, log_end):
        answer = self.send(peer, "requestVote", term, self.me, log_end)
        with self.changed:
            if answer and self.is_current(answer[0]) and self.term == term and answer[1]:
                self.count_vote(peer)

    def count_vote(self, voter):
        self.votes.add(voter)
        if self.role == "candidate" and len(self.votes) >= self.majority:
            self.role = "leader"
            self.match = dict.fromkeys(self.peers, 0)
            self.told = dict.fromkeys(self.peers, 0)
            print(f"leader of term {self.term}")
            self.append(None)
            for peer in self.peers:
                spawn(self.send_heartbeats, peer, self.term)

    def requestVote(self, message):
        term, candidate, log_end = unpack(message)
        with self.changed:
            self.refuse_if_crashed()
            granted = (
                self.is_current(term)
                and self.vote in (None, candidate)
                and log_end >= (self.log[-1][0], len(self.log))
            )
            if granted:
                self.vote = candidate
                self.restart_timer()
            return pack(self.term, granted)

    def news_for(self, peer):
        """The leader's last index, and how much of the follower's log is committed."""
        return len(self.log) - 1, min(self.commit, self.match[peer])

    def send_heartbeats(self, peer, term):
        while True:
            with self.changed:
                if not self.leads(term):
                    return
                news, match = self.news_for(peer), self.match[peer]
            answer = self.send(peer, "appendEntries", term, self.me, match, *news)
            with self.changed:
                if answer and self.is_current(answer[0]) and self.leads(term):
                    self.told[peer] = news[1]
                    self.changed.notify_all()
                self.changed.wait_for(lambda: answer and self.news_for(peer) != news, HEARTBEAT_S)

    def appendEntries(self, message):
        term, leader, match, last, commit = unpack(message)
        with self.changed:
            self.refuse_if_crashed()
            if self.is_current(term):
                self.role = "follower"
                self.restart_timer()
                self.apply_up_to(commit)
                if match < last and self.fetching != term:
                    self.fetching = term
                    spawn(self.fetch_from, leader, term, min(last, len(self.log) - 1))
            return pack(self.term)

    def fetch_from(self, leader, term, index):
        """Asks for what follows `index`. The question also acknowledges the log up to there."""
        while True:
            with self.changed:
                if self.crashed or self.term != term:
                    break
                index_term = self.log[index][0]
            answer = self.send(leader, "fetchEntries", term, self.me, index, index_term)
            with self.changed:
                if not answer or not self.is_current(answer[0]) or self.term != term:
                    break
                entries = answer[1]
                if entries is None:
                    index = self.commit
                elif not entries:
                    break
                for entry in entries or []:
                    index += 1
                    if index >= len(self.log) or self.log[index][0] != entry[0]:
                        self.log[index:] = [entry]
        with self.changed:
            if self.fetching == term:
                self.fetching = None

    def fetchEntries(self, message):
        term, follower, index, index_term = unpack(message)
        with self.changed:
            self.refuse_if_crashed()
            if not self.is_current(term) or self.role != "leader":
                return pack(self.term, [])
            if index >= len(self.log) or self.log[index][0] != index_term:
                return pack(self.term, None)
            self.match[follower] = max(self.match[follower], index)
            self.advance_commit()
            return pack(self.term, self.log[index + 1 :])

    def append(self, command):
        self.log.append((self.term, command))
        self.advance_commit()

    def on_majority(self, own, others):
        return sorted([own, *others.values()], reverse=True)[self.majority - 1]

    def advance_commit(self):
        index = self.on_majority(len(self.log) - 1, self.match)
        if self.log[index][0] == self.term:
            self.apply_up_to(index)
        self.changed.notify_all()

    def apply_up_to(self, index):
        while self.commit < index:
            self.commit += 1
            result = self.apply(self.log[self.commit][1])
            if self.commit in self.results:
                self.results[self.commit] = result

    def apply(self, update):
        if update is None:
            return dict(self.files)
        name, version, hashes = update
        if version != self.tester_getversion(name) + 1:
            return False
        self.files[name] = [version, hashes]
        return True

    def submit(self, command):
        with self.changed:
            self.refuse_if_crashed()
            if self.role != "leader":
                raise Fault(2, "notLeader")
            term, index = self.term, len(self.log)
            self.results[index] = None
            self.append(command)
            self.changed.wait_for(
                lambda: not self.leads(term) or self.on_majority(self.commit, self.told) >= index
            )
            result = self.results.pop(index)
            if not self.leads(term):
                raise Fault(3, "steppedDown")
            return result

    def updatefile(self, name, version, hashes):
        return self.submit((name, version, hashes))

    def getfileinfomap(self):
        return self.submit(None)

    def tester_getversion(self, name):
        return self.files.get(name, [0])[0]

    def crash(self):
        with self.changed:
            self.crashed, self.role = True, "follower"
            self.changed.notify_all()
        return True

    def restore(self):
        with self.changed:
            if self.crashed:
                self.crashed = False
                self.restart_timer()
        return True

    def isLeader(self):
        return self.role == "leader"

    def isCrashed(self):
        return self.crashed

    def ping(self):
        return True


class Server(ThreadingMixIn, SimpleXMLRPCServer):
    daemon_threads = True
    request_queue_size = 128


def main():
    with open(sys.argv[1]) as config:
        addresses = [line.split()[1] for line in config if line.startswith("metadata")]
    raft = Raft(addresses, int(sys.argv[2]))
    server = Server(("", int(addresses[raft.me].rsplit(":", 1)[1])), logRequests=False)
    for name in (
        "requestVote appendEntries fetchEntries updatefile getfileinfomap tester_getversion "
        "crash restore isLeader isCrashed ping"
    ).split():
        server.register_function(getattr(raft, name), f"surfstore.{name}")
    spawn(raft.watch_timer)
    server.serve_forever()


if __name__ == "__main__":
    main()
