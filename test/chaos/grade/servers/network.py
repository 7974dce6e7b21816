"""Servers that survive every crash, and that only a cut link or a late message exposes.

    python3 network.py NAME CONFIG ID
    python3 network.py --list
"""

import fcntl
import json
import os
import sys
import threading
import time
from contextlib import contextmanager
from xmlrpc.client import Fault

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


SERVERS = {
    "shared-file": SharedFile,
    "shared-file-with-pings": SharedFileWithPings,
}

if sys.argv[1:] == ["--list"]:
    print("\n".join(SERVERS))
else:
    SERVERS[sys.argv[1]](sys.argv[2], int(sys.argv[3])).run()
