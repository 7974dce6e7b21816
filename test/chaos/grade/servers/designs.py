"""Correct servers of different designs, which the grader must never accuse.

    python3 designs.py DESIGN CONFIG ID
"""

import json
import os
import random
import sys
import threading
import time
import zlib
from xmlrpc.client import Binary, Fault, Marshaller, ServerProxy

from honest import Handler, Listener, Raft


class WithoutEmptyEntry(Raft):
    """Its leaders append no empty entry, so that figure 8 of the paper can arise."""

    def on_lead(self):
        pass


class SmallBatches(WithoutEmptyEntry):
    """Differs from `honest.py` wherever the paper leaves a choice.

    Its timeouts are short, and it sends two entries at a time. It answers as soon as an entry is committed, which the
    followers learn from the next heartbeat. Reads do not go through the log (paper, section 8).
    """

    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.read_at = 0.0
        self.sent_at = {peer: 0.0 for peer in self.peers}
        self.confirmed_at = dict(self.sent_at)  # when the last append that a peer answered in this term was sent

    def election_timeout(self):
        return random.uniform(0.35, 0.7)

    def heartbeat_s(self):
        return 0.1

    def entries_after(self, index):
        return self.log[index + 1 : index + 3]

    def retry_index(self, rejected):
        """Skips the whole conflicting term (paper, end of 5.3)."""
        if rejected >= len(self.log):
            return len(self.log)
        return [term for term, _ in self.log].index(self.log[rejected][0])

    def has_news(self, peer):
        return self.next[peer] < len(self.log) or self.confirmed_at[peer] < self.read_at

    def call(self, peer, method, request):
        if method == "appendEntries":
            time.sleep(max(0, self.sent_at[peer] + 0.04 - time.monotonic()))
            self.sent_at[peer] = time.monotonic()
            if self.crashed:
                return None
        return super().call(peer, method, request)

    def on_append_reply(self, peer, request, reply):
        super().on_append_reply(peer, request, reply)
        if request[0] == reply[0] == self.term:
            self.confirmed_at[peer] = self.sent_at[peer]
            self.changed.notify_all()

    def is_done(self, index):
        return self.applied >= index

    def knows_commit_index(self):
        return self.log[self.commit][0] == self.term

    def get_file_info_map(self):
        with self.lock:
            self.check_leads()
            if not self.knows_commit_index():
                self.propose(None)
            since = self.read_at = time.monotonic()
            self.changed.notify_all()
            self.lead_until(lambda: 1 + sum(at >= since for at in self.confirmed_at.values()) >= self.majority())
            return self.apply(["map"])


class PausedTimer(Raft):
    """Its election timer stands still while it is crashed, so crashing it does not keep it from campaigning."""

    def crash(self):
        with self.lock:
            if not self.crashed:
                self.left_s = self.election_timeout() if self.role == "leader" else self.timeout_at - time.monotonic()
            return super().crash()

    def restore(self):
        with self.lock:
            if self.crashed:
                self.crashed, self.timeout_at = False, time.monotonic() + self.left_s
            return True


class LongTimeouts(Raft):
    """Takes nearly all of the five seconds that the assignment allows for an election."""

    def election_timeout(self):
        return random.uniform(3.0, 4.5)


class ReplaysLog(Raft):
    """Forgets its files when it is restored, and applies its log again once it has learned what is committed."""

    def restore(self):
        with self.lock:
            if self.crashed:
                self.files, self.commit, self.applied = {}, 0, 0
            return super().restore()


class StoresFiles(Raft):
    """Keeps its files in its working directory, so that the servers of the next cluster start with them."""

    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.path = f"files{own_id}.json"
        if os.path.exists(self.path):
            with open(self.path, encoding="utf-8") as stored:
                self.files = json.load(stored)

    def apply(self, operation):
        answer = super().apply(operation)
        with open(f"{self.path}.new", "w", encoding="utf-8") as stored:
            json.dump(self.files, stored)
        os.replace(stored.name, self.path)
        return answer


class NumbersAndNone(Raft):
    """Gives 1 and 0 for True and False, and None from its hooks and for a missing file."""

    def methods(self):
        return {
            **super().methods(),
            "isLeader": lambda: int(self.is_leader()),
            "isCrashed": lambda: int(self.is_crashed()),
            "updatefile": lambda *params: int(self.update_file(*params)),
            "tester_getversion": lambda name: self.tester_get_version(name) or None,
            "crash": lambda: self.crash() and None,
            "restore": lambda: self.restore() and None,
        }


class Int64(int):
    """Is sent as <i8>, as xmlrpc-c does."""


Marshaller.dispatch[Int64] = lambda _, number, write: write(f"<value><i8>{number:d}</i8></value>")


class FaultsAndInt64(Raft):
    """Refuses a version with a fault, and gives versions as 64-bit numbers."""

    def update_file(self, *params):
        if not super().update_file(*params):
            raise Fault(3, "wrong version")
        return True

    def tester_get_version(self, name):
        return Int64(super().tester_get_version(name))

    def get_file_info_map(self):
        return {name: [Int64(version), hashes] for name, (version, hashes) in super().get_file_info_map().items()}


class BatchesOfEight(Raft):
    """Goes back by a whole term after a conflict, and sends eight entries at a time."""

    retry_index = SmallBatches.retry_index

    def entries_after(self, index):
        return self.log[index + 1 : index + 9]


class AddressesAsNames(Raft):
    """Calls itself `host:port` in requests and answers, and accepts only the names of its config file."""

    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.names = [f"{host}:{port}" for host, port in self.addresses]

    def call(self, peer, method, request):
        reply = super().call(peer, method, (request[0], self.names[self.id], *request[2:]))
        return reply[:-1] if reply and reply[-1] == self.names[peer] else None

    def append_entries(self, term, leader, *rest):
        return [*super().append_entries(term, self.names.index(leader), *rest), self.names[self.id]]

    def request_vote(self, term, candidate, *rest):
        return [*super().request_vote(term, self.names.index(candidate), *rest), self.names[self.id]]


class NoTimeouts(Raft):
    """Waits for ever for the answer of a peer, as a `ServerProxy` does by default."""

    def call(self, peer, method, request):
        try:
            with ServerProxy("http://%s:%d/RPC2" % self.addresses[peer], allow_none=True) as proxy:
                return getattr(proxy.surfstore, method)(*request)
        except Exception:
            return None


class KeepAliveHandler(Handler):
    protocol_version = "HTTP/1.1"


class OneCallAtATime(Raft):
    """Calls its peers in turn, without timeouts, over connections that it keeps open."""

    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.turn = threading.Lock()
        self.proxies = [ServerProxy("http://%s:%d/RPC2" % address, allow_none=True) for address in self.addresses]

    def call(self, peer, method, request):
        with self.turn:
            try:
                return None if self.crashed else getattr(self.proxies[peer].surfstore, method)(*request)
            except Exception:
                return None

    def listen(self, address):
        return Listener(address, requestHandler=KeepAliveHandler, logRequests=False, allow_none=True)


class HandsOver(Raft):
    """Passes its leadership on soon after the first election since its restore (dissertation, section 3.10)."""

    was_restored = False

    def restore(self):
        with self.lock:
            self.was_restored |= self.crashed
            return super().restore()

    def on_lead(self):
        super().on_lead()
        if self.was_restored:
            threading.Timer(0.2, self.hand_over, (self.term,)).start()
        self.was_restored = False

    def hand_over(self, term):
        with self.lock:
            heirs = [peer for peer in self.peers if self.match[peer] == len(self.log) - 1]
            if not (self.sends() and self.term == term and heirs):
                return
        self.call(heirs[0], "timeoutNow", (term,))

    def timeout_now(self, term):
        with self.lock:
            if term == self.term and not self.crashed:
                self.was_restored = False
                self.campaign()
            return True

    def methods(self):
        return {**super().methods(), "timeoutNow": self.timeout_now}


class CompressedWholeLog(Raft):
    """Sends its whole log in each append, compressed."""

    def call(self, peer, method, request):
        if method != "appendEntries":
            return super().call(peer, method, request)
        term, leader, before, _, entries, commit = request
        with self.lock:
            if self.term != term:
                return None
            whole = json.dumps(self.log[1 : before + 1] + entries)
        return super().call(peer, method, (term, leader, Binary(zlib.compress(whole.encode())), commit))

    def append_entries(self, term, leader, whole, commit):
        return super().append_entries(term, leader, 0, 0, json.loads(zlib.decompress(whole.data)), commit)


class PullsEntries(Raft):
    """An append only announces entries, and the follower fetches them, so they travel in answers."""

    def call(self, peer, method, request):
        if method == "appendEntries":
            request = (*request[:4], len(request[4]), request[5])
        return super().call(peer, method, request)

    def append_entries(self, term, leader, before, before_term, count, commit):
        # The terms and the logs are compared first, because the leader may be out of reach.
        reply = super().append_entries(term, leader, before, before_term, [], commit)
        if count == 0 or not reply[1]:
            return reply
        entries = self.call(leader, "fetch", (term, before, count))
        if entries is None or len(entries) != count:
            raise Fault(5, "the entries could not be fetched")
        return super().append_entries(term, leader, before, before_term, entries, commit)

    def fetch(self, term, before, count):
        with self.lock:
            return self.log[before + 1 : before + 1 + count] if self.sends() and self.term == term else None

    def methods(self):
        return {**super().methods(), "fetch": self.fetch}


DESIGNS = {
    "honest": Raft,
    "without-empty-entry": WithoutEmptyEntry,
    "small-batches": SmallBatches,
    "paused-timer": PausedTimer,
    "long-timeouts": LongTimeouts,
    "replays-log": ReplaysLog,
    "stores-files": StoresFiles,
    "numbers-and-none": NumbersAndNone,
    "faults-and-int64": FaultsAndInt64,
    "batches-of-eight": BatchesOfEight,
    "addresses-as-names": AddressesAsNames,
    "no-timeouts": NoTimeouts,
    "one-call-at-a-time": OneCallAtATime,
    "hands-over": HandsOver,
    "compressed-whole-log": CompressedWholeLog,
    "pulls-entries": PullsEntries,
}

if __name__ == "__main__":
    DESIGNS[sys.argv[1]](sys.argv[2], int(sys.argv[3])).run()
