/** General advice, which a report lists below a failure. The sections are those of the Raft paper. */
export const rules = {
  compareLogs:
    'Vote only for a candidate whose last entry has a later term than yours, or the same term and at least your index (5.4.1).',
  countVotes: 'Vote once per term, and count only the votes that were granted in this election (5.2).',
  keepState: 'Keep the term, the vote and the whole log through a crash and an election (figure 2).',
  countReplicas:
    'Count a follower only for the entries that it has accepted from this leader in this term (matchIndex, 5.3).',
  lowerNextIndex:
    'When a follower rejects an append, lower its nextIndex and send the earlier entries (5.3).',
  checkPrevious: 'Reject an append unless the entry before it exists and has prevLogTerm (5.3).',
  deleteConflicts: 'Delete an entry that conflicts with a new one, and all entries after it (5.3).',
  followCommit:
    'Apply every committed entry in order, and commit only up to the last entry that an accepted append has checked (figure 2).',
  oldTerms: 'Commit an entry of an earlier term only together with an entry of the current term (5.4.2).',
  waitingCalls:
    'Answer a waiting update only when its own entry, with the same index and term, is applied. A call that ends before then must end in a fault, neither True nor False.',
  checkVersion: 'Check the version when the entry is applied, and change nothing if the version is refused.',
  readOwnTerm: 'A new leader answers a read only after it has committed an entry of its own term (8).',
  readMajority: 'Only the leader answers a read, and only after a majority has confirmed that it leads (8).',
  releaseLock: 'A call that waits must not hold a lock that other calls need.',
  crashedTimer: 'Stop the election timer while the server is crashed, and start it anew at a restore.',
  newcomer:
    'A server that starts waits a whole election timeout for a heartbeat, and the leader keeps calling servers that did not answer.',
  applyAll:
    'A new leader applies the entries of earlier terms too, in the order of the log, before its own (5.3).',
} as const;

const { compareLogs, countVotes, keepState, countReplicas, checkPrevious, deleteConflicts } = rules;

/** Why a leader can lack a committed entry. */
export const lossRules: readonly string[] = [
  ...[compareLogs, countVotes, countReplicas],
  ...[keepState, checkPrevious, deleteConflicts, rules.applyAll],
];

/** Why a server can apply an entry that the others never apply, or skip one. */
export const divergenceRules: readonly string[] = [
  ...[checkPrevious, deleteConflicts, rules.followCommit],
  ...[rules.oldTerms, countVotes, keepState],
];
