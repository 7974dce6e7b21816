"""The mistakes that Raft is taught for, each as a switch for the correct servers of `designs.py`.

    python3 mistakes.py DESIGN/MISTAKE CONFIG ID
    python3 mistakes.py --list

Each mistake has a sequence of the assignment's calls that shows it, and the designs in which it does so.
`sequences.py` explains the notation, and plays the sequences without the grader.
"""

import sys
from xmlrpc.client import Fault

from designs import DESIGNS

BOTH = ("honest", "small-batches")
SMALL = ("small-batches",)

STALE_CANDIDATE = "put g; crash C; put f; crash A; restore C; favour C; elect"
LONG_OLD_LOG = "put g; crash B C; put x y v w &; crash A; restore B C; elect B C; put z; crash B; restore A"
SAME_TERM = (
    "put g; wait; crash C A; restore A; elect A B; wait; crash B; put x &; crash A; restore B C; favour C; elect;"
    "put z; restore A; wait; look"
)
FIGURE_8 = (
    "put g; wait; crash B C; put x &; crash A; restore B C; elect B C; crash C; put y &; crash B; restore A C;"
    "elect; wait; look; crash A; restore B; elect"
)
NO_MAJORITY = "put g; crash B C; put x y &; crash A; restore B C; elect"

MISTAKES = {}


def mistake(name, designs, sequence):
    def register(cls):
        for design in designs:
            MISTAKES[f"{design}/{name}"] = (type(name, (cls, DESIGNS[design]), {}), sequence)
        return cls

    return register


# --- comparing logs ----------------------------------------------------------------------------


@mistake("votes-without-comparing-logs", BOTH, STALE_CANDIDATE)
class VotesWithoutComparingLogs:
    def is_up_to_date(self, last_index, last_term):
        return True


@mistake("longer-log-wins", BOTH, f"{LONG_OLD_LOG}; elect")
class LongerLogWins:
    def is_up_to_date(self, last_index, last_term):
        return (last_index, last_term) >= (len(self.log) - 1, self.log[-1][0])


@mistake("compares-only-terms", BOTH, STALE_CANDIDATE)
class ComparesOnlyTerms:
    def is_up_to_date(self, last_index, last_term):
        return last_term >= self.log[-1][0]


@mistake("later-term-or-longer-log", BOTH, f"{LONG_OLD_LOG}; favour A; elect")
class LaterTermOrLongerLog:
    def is_up_to_date(self, last_index, last_term):
        return last_term > self.log[-1][0] or last_index >= len(self.log) - 1


@mistake("compares-the-wrong-way", BOTH, STALE_CANDIDATE)
class ComparesTheWrongWay:
    def is_up_to_date(self, last_index, last_term):
        return (last_term, last_index) <= (self.log[-1][0], len(self.log) - 1)


@mistake("compares-with-commit-index", SMALL, STALE_CANDIDATE)
class ComparesWithCommitIndex:
    def is_up_to_date(self, last_index, last_term):
        return (last_term, last_index) >= (self.log[self.commit][0], self.commit)


# --- votes and terms ---------------------------------------------------------------------------


@mistake("counts-refused-votes", BOTH, STALE_CANDIDATE)
class CountsRefusedVotes:
    def call(self, peer, method, request):
        reply = super().call(peer, method, request)
        return [reply[0], True] if reply and method == "requestVote" else reply


@mistake("counts-crashed-voters", BOTH, STALE_CANDIDATE)
class CountsCrashedVoters:
    def call(self, peer, method, request):
        reply = super().call(peer, method, request)
        return [request[0], True] if reply is None and method == "requestVote" else reply


@mistake("keeps-old-votes", BOTH, f"{LONG_OLD_LOG}; favour A; elect")
class KeepsOldVotes:
    def campaign(self):
        earlier = self.votes
        super().campaign()
        self.votes |= earlier
        self.count_votes()


@mistake("votes-twice", SMALL, SAME_TERM)
class VotesTwice:
    def may_vote_for(self, candidate):
        return True


@mistake("heartbeat-clears-vote", SMALL, SAME_TERM)
class HeartbeatClearsVote:
    def hears_leader(self):
        super().hears_leader()
        self.voted_for = None


@mistake("crash-clears-vote", SMALL, SAME_TERM)
class CrashClearsVote:
    def crash(self):
        with self.lock:
            self.voted_for = None
            return super().crash()


@mistake("crash-clears-term", BOTH, f"{LONG_OLD_LOG}; elect; put u; wait; look")
class CrashClearsTerm:
    def crash(self):
        with self.lock:
            self.term, self.voted_for = 0, None
            return super().crash()


# --- the follower's log ------------------------------------------------------------------------


@mistake("crash-drops-uncommitted", SMALL, "crash C; put f; crash A B; restore B C; elect")
class CrashDropsUncommitted:
    def crash(self):
        with self.lock:
            del self.log[self.commit + 1 :]
            return super().crash()


@mistake("no-check-of-previous-term", BOTH, f"{LONG_OLD_LOG}; elect; put u; wait; look")
class NoCheckOfPreviousTerm:
    def append_entries(self, term, leader, before, before_term, entries, commit):
        with self.lock:
            own_term = self.log[before][0] if before < len(self.log) else before_term
            return super().append_entries(term, leader, before, own_term, entries, commit)


@mistake("keeps-conflicts", BOTH, f"{NO_MAJORITY}; put z u; restore A; wait; look")
class KeepsConflicts:
    def store(self, before, entries):
        self.log += entries[len(self.log) - 1 - before :]


@mistake("appends-at-the-end", BOTH, f"{NO_MAJORITY}; put z u; restore A; wait; look")
class AppendsAtTheEnd:
    def store(self, before, entries):
        self.log += [entry for index, entry in enumerate(entries, before + 1) if not self.has_entry(index, entry[0])]


@mistake(
    "overwrites-without-truncating",
    BOTH,
    "put g; crash B C; put s t v w x y &; crash A; restore B C; elect B C; put z; crash C; restore A; put u; crash B;"
    "restore C; elect",
)
class OverwritesWithoutTruncating:
    def store(self, before, entries):
        self.log[before + 1 : before + 1 + len(entries)] = entries


@mistake("commits-before-checking", BOTH, f"{NO_MAJORITY}; put z; wait; crash B C; restore B C; elect; restore A; wait; look")
class CommitsBeforeChecking:
    def append_entries(self, term, leader, before, before_term, entries, commit):
        with self.lock:
            if not self.crashed and term >= self.term:
                self.commit_to(min(commit, len(self.log) - 1))
            return super().append_entries(term, leader, before, before_term, entries, commit)


@mistake(
    "commits-unchecked-entries",
    (*SMALL, "batches-of-eight"),
    f"put a b c d e f h i j; {NO_MAJORITY}; put z; wait; crash B C; restore B C; elect; restore A; wait; look",
)
class CommitsUncheckedEntries:
    def follow_commit(self, commit, checked):
        self.commit_to(min(commit, len(self.log) - 1))


@mistake("follower-applies-at-once", BOTH, "crash C D E; put x &; look; crash A B; restore C D E; elect")
class FollowerAppliesAtOnce:
    def store(self, before, entries):
        super().store(before, entries)
        for _, operation in entries:
            self.apply(operation)


@mistake("applies-only-the-last", BOTH, "crash C; put f g h i; restore C; put z; wait; look")
class AppliesOnlyTheLast:
    def follow_commit(self, commit, checked):
        self.applied = max(self.applied, min(commit, checked) - 1)
        super().follow_commit(commit, checked)


# --- the leader's count ------------------------------------------------------------------------


@mistake("match-is-leaders-length", SMALL, "crash C; put a b c d e g h i j k; crash B; restore C; put f; crash A; restore B; elect")
class MatchIsLeadersLength:
    def on_append_reply(self, peer, request, reply):
        super().on_append_reply(peer, request, reply)
        if reply[1] and self.role == "leader":
            self.match[peer] = len(self.log) - 1
            self.advance_commit()


@mistake(
    "match-is-followers-length",
    SMALL,
    "put g; crash B C; put x y &; crash A; restore B C; elect B C; restore A; wait; crash A C; put z &; crash B;"
    "restore A C; elect",
)
class MatchIsFollowersLength:
    def append_entries(self, *request):
        reply = super().append_entries(*request)
        return [reply[0], True, len(self.log) - 1] if reply[1] else reply

    def on_append_reply(self, peer, request, reply):
        super().on_append_reply(peer, request, reply)
        if reply[1]:
            self.match[peer] = reply[2]
            self.next[peer] = min(self.next[peer], len(self.log))


@mistake("counts-rejections", BOTH, "crash C; put f g; crash A; restore C; elect; put z; crash B; restore A; elect")
class CountsRejections:
    def on_append_reply(self, peer, request, reply):
        super().on_append_reply(peer, request, [reply[0], True, 0])


@mistake("counts-crashed-followers", BOTH, NO_MAJORITY)
class CountsCrashedFollowers:
    def call(self, peer, method, request):
        reply = super().call(peer, method, request)
        if reply is None and method == "appendEntries":
            with self.lock:
                self.match[peer] = self.told[peer] = request[2] + len(request[4])
                self.advance_commit()
                self.changed.notify_all()
        return reply


@mistake(
    "keeps-match-index",
    SMALL,
    "crash C D E; put s t v w x y &; crash A B; restore C D E; elect C D E; put z; restore A; wait; crash C; favour A;"
    "crash E; put u &; crash A D; restore B C E; elect",
)
class KeepsMatchIndex:
    def count_votes(self):
        match = dict(self.match)
        super().count_votes()
        self.match = match

    def on_append_reply(self, peer, request, reply):
        super().on_append_reply(peer, request, reply)
        self.next[peer] = min(self.next[peer], len(self.log))


@mistake("commits-old-terms", SMALL, FIGURE_8)
class CommitsOldTerms:
    def may_commit(self, index):
        return True


@mistake("new-leader-commits-all", SMALL, FIGURE_8)
class NewLeaderCommitsAll:
    def on_lead(self):
        self.commit_to(len(self.log) - 1)
        super().on_lead()


@mistake("new-leader-drops-uncommitted", SMALL, "crash C; put f; crash A; restore C; elect")
class NewLeaderDropsUncommitted:
    def on_lead(self):
        del self.log[self.commit + 1 :]
        self.next = {peer: len(self.log) for peer in self.peers}
        super().on_lead()


# --- clients -----------------------------------------------------------------------------------


@mistake("crashed-leader-answers", BOTH, NO_MAJORITY)
class CrashedLeaderAnswers:
    def lead_until(self, condition):
        while not condition() and not self.crashed:
            self.changed.wait()


@mistake("answers-by-index", BOTH, f"{NO_MAJORITY}; put z u; restore A; wait")
class AnswersByIndex:
    def await_answer(self, index):
        while self.applied < index:
            self.changed.wait()
        return self.answers.pop(index, True)


@mistake("false-for-unknown-outcome", BOTH, "crash B C; put x &; crash A; restore A B; elect")
class FalseForUnknownOutcome:
    def update_file(self, *params):
        self.check_leads()
        try:
            return super().update_file(*params)
        except Fault:
            return False


@mistake("reads-too-soon", SMALL, "put f; crash A; elect; read")
class ReadsTooSoon:
    def knows_commit_index(self):
        return True


if __name__ == "__main__":
    if sys.argv[1:] == ["--list"]:
        print("\n".join(MISTAKES))
    else:
        MISTAKES[sys.argv[1]][0](sys.argv[2], int(sys.argv[3])).run()
