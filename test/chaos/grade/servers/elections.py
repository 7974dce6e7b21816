"""The student kit's starter with leader election added, and no replication: the first half of the assignment.

    PYTHONPATH=KIT/starter python3 elections.py CONFIG ID
"""

import random
import sys
import threading
import time

from server import Server, read_config

HEARTBEAT_S = 0.2
ELECTION_S = (1.0, 2.0)
TICK_S = 0.02


class Elections(Server):
    def __init__(self, addresses, own_id):
        super().__init__(addresses, own_id)
        self.term, self.voted_for, self.votes = 0, None, set()
        self.restart_timer()

    def restart_timer(self):
        self.due = time.monotonic() + random.uniform(*ELECTION_S)

    def see_term(self, term):
        if term > self.term:
            if self.role == "leader":
                self.restart_timer()
            self.term, self.voted_for, self.role = term, None, "follower"

    def requestVote(self, term, candidate):
        with self.lock:
            self.refuse_if_crashed()
            self.see_term(term)
            is_granted = term == self.term and self.voted_for in (None, candidate)
            if is_granted:
                self.voted_for = candidate
                self.restart_timer()
            return self.term, is_granted

    def appendEntries(self, term, _leader):
        with self.lock:
            self.refuse_if_crashed()
            self.see_term(term)
            if term == self.term:
                self.role = "follower"
                self.restart_timer()
            return self.term, term == self.term

    def restore(self):
        with self.lock:
            if self.crashed:
                self.restart_timer()
            return super().restore()

    def count_vote(self, voter):
        self.votes.add(voter)
        if len(self.votes) > len(self.addresses) // 2:
            self.role, self.due = "leader", 0

    def send(self, peer, method, term):
        answer = self.call(peer, method, term, self.id)
        with self.lock:
            if answer is None or self.crashed:
                return
            self.see_term(answer[0])
            if answer[1] and self.role == "candidate" and self.term == term:
                self.count_vote(peer)

    def broadcast(self, method):
        for peer in self.peers:
            threading.Thread(target=self.send, args=(peer, method, self.term), daemon=True).start()

    def keep_time(self):
        while True:
            time.sleep(TICK_S)
            with self.lock:
                if self.crashed or time.monotonic() < self.due:
                    continue
                if self.role == "leader":
                    self.due = time.monotonic() + HEARTBEAT_S
                    self.broadcast("appendEntries")
                else:
                    self.term, self.voted_for, self.votes, self.role = self.term + 1, self.id, set(), "candidate"
                    self.restart_timer()
                    self.count_vote(self.id)
                    self.broadcast("requestVote")

    def run(self):
        threading.Thread(target=self.keep_time, daemon=True).start()
        super().run()


if __name__ == "__main__":
    Elections(read_config(sys.argv[1]), int(sys.argv[2])).run()
