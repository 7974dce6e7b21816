"""Short servers as a student in a hurry might write them: the election works, and the replication only seems to.

    python3 hurried.py NAME CONFIG ID
    python3 hurried.py --list
"""

import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from threading import Lock, Thread
from xmlrpc.client import ServerProxy

from honest import Handler, Listener, PeerTransport, read_config


class NoLog:
    """Answers at once, and sends its whole map with each heartbeat."""

    def __init__(self, config, me):
        self.peers = read_config(config)
        self.address = self.peers.pop(me)
        self.term, self.leads, self.crashed, self.files, self.lock = 0, False, False, {}, Lock()
        self.follow(0)

    def follow(self, term):
        self.term, self.leads, self.timeout_at = term, False, time.monotonic() + random.uniform(1, 2)

    def majority_accepts(self, method, *params):
        def ask(peer):
            try:
                return getattr(ServerProxy("http://%s:%d" % peer, PeerTransport()).surfstore, method)(*params)
            except Exception:
                return False

        with ThreadPoolExecutor() as pool:
            return 1 + sum(pool.map(ask, self.peers)) > (len(self.peers) + 1) / 2

    def heartbeat(self):
        return self.majority_accepts("appendEntries", self.term, dict(self.files))

    def tick(self):
        while True:
            if self.leads:
                self.heartbeat()
                time.sleep(0.2)
            elif self.crashed or time.monotonic() < self.timeout_at:
                time.sleep(0.02)
            else:
                term = self.term + 1
                self.follow(term)
                self.leads = self.majority_accepts("requestVote", term) and term == self.term and not self.crashed

    def requestVote(self, term):
        with self.lock:
            assert not self.crashed and term > self.term
            self.follow(term)
            return True

    def appendEntries(self, term, files):
        assert not self.crashed and term >= self.term
        self.follow(term)
        self.files.update(files)
        return True

    def updatefile(self, name, version, hashes):
        with self.lock:
            assert self.leads, "not the leader"
            if version != self.tester_getversion(name) + 1:
                return False
            self.files[name] = [version, hashes]
            return True

    def getfileinfomap(self):
        assert self.leads, "not the leader"
        return dict(self.files)

    def tester_getversion(self, name):
        return self.files.get(name, [0])[0]

    def isLeader(self):
        return self.leads

    def isCrashed(self):
        return self.crashed

    def crash(self):
        self.crashed, self.leads = True, False
        return True

    def restore(self):
        if self.crashed:
            self.follow(self.term)
        self.crashed = False
        return True

    def _dispatch(self, method, params):
        return getattr(self, method.split(".")[-1])(*params)

    def run(self):
        listener = Listener(self.address, Handler, logRequests=False)
        listener.register_instance(self)
        Thread(target=self.tick, daemon=True).start()
        listener.serve_forever()


class SendsOnce(NoLog):
    """Sends an update to the followers before it answers, but does not count their replies."""

    def updatefile(self, *params):
        answer = super().updatefile(*params)
        self.heartbeat()
        return answer


class ElectionOnly(NoLog):
    """Its heartbeats are empty, so files never leave the leader."""

    def heartbeat(self):
        return self.majority_accepts("appendEntries", self.term, {})


class ReadsFromMemory(NoLog):
    """Updates wait for a majority, but reads do not."""

    def await_majority(self):
        while self.leads and not self.heartbeat():
            time.sleep(0.2)
        assert self.leads, "not the leader"

    def updatefile(self, *params):
        self.await_majority()
        answer = super().updatefile(*params)
        self.await_majority()
        return answer


class ForgetsAtCrash(ReadsFromMemory):
    """Every call waits for a majority, but a crash clears the map."""

    def getfileinfomap(self):
        self.await_majority()
        return super().getfileinfomap()

    def crash(self):
        self.files = {}
        return super().crash()


SERVERS = {
    "no-log": NoLog,
    "sends-once": SendsOnce,
    "election-only": ElectionOnly,
    "reads-from-memory": ReadsFromMemory,
    "forgets-at-crash": ForgetsAtCrash,
}

if sys.argv[1:] == ["--list"]:
    print("\n".join(SERVERS))
else:
    SERVERS[sys.argv[1]](sys.argv[2], int(sys.argv[3])).run()
