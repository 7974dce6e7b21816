import type { Mutation } from '../mutation.js';

const core = 'src/raft/core.ts';
const election = 'src/raft/election.ts';
const follower = 'src/raft/follower.ts';
const leader = 'src/raft/leader.ts';
const node = 'src/driver/raftNode.ts';
const pending = 'src/driver/pendingRequests.ts';
const persistQueue = 'src/driver/persistQueue.ts';

const ours = 'ours';
const rules = 'the assignment';

/** Bugs in the rules special to this service: the moment of replies, versions, read rounds, and voters. */
export const replies: readonly Mutation[] = [
  {
    id: 's01',
    title: 'a write is answered when its leader has committed it, before a majority knows',
    source: rules,
    edits: [
      {
        file: pending,
        find: 'const isEarly = write.index > acknowledgedIndex;',
        replace: 'const isEarly = write.index > acknowledgedIndex && write.index < 0;',
      },
    ],
  },
  {
    id: 's02',
    title: 'acknowledged counts the leader twice, in place of a follower',
    source: ours,
    edits: [
      {
        file: leader,
        find: 'const known = [state.commitIndex];\n    for (const { isVoter, commitIndex } of this.followers.values()) known',
        replace:
          'const known = state.peers.length === 0 ? [state.commitIndex] : [state.commitIndex, state.commitIndex];\n    for (const { isVoter, commitIndex } of [...this.followers.values()].slice(1)) known',
      },
    ],
  },
  {
    id: 's03a',
    title: 'a commit index reported above what the append matched is believed',
    source: ours,
    edits: [
      {
        file: leader,
        find: 'Math.min(commitIndex, this.conditionalCommitIndex, matchIndex)',
        replace: 'Math.min(commitIndex, this.conditionalCommitIndex)',
      },
    ],
  },
  {
    id: 's03b',
    title: "a commit index reported above the leader's own is believed",
    source: ours,
    edits: [
      {
        file: leader,
        find: 'Math.min(commitIndex, this.conditionalCommitIndex, matchIndex)',
        replace: 'Math.min(commitIndex, matchIndex)',
      },
    ],
  },
  {
    id: 's04',
    title: 'the refusal of an outdated append echoes its read round',
    source: ours,
    edits: [
      {
        file: follower,
        find: '{ ...outdated, readRound: 0 }',
        replace: "{ ...outdated, readRound: outdated.type === 'appendEntries' ? outdated.readRound : 0 }",
      },
    ],
  },
  {
    id: 's05',
    title: 'a rejection by the consistency check does not echo the read round',
    source: ours,
    edits: [
      {
        file: follower,
        find: 'this.answerAppend(request, false, 0, log.conflictHint',
        replace: 'this.answerAppend({ ...request, readRound: 0 }, false, 0, log.conflictHint',
      },
    ],
  },
  {
    id: 's06',
    title: 'a read round that the leader never began is believed',
    source: ours,
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'if (readRound <= newestRound) this.ackedRound',
        replace: 'if (readRound <= newestRound || readRound > 0) this.ackedRound',
      },
    ],
  },
  {
    id: 's08',
    title: 'a step-down calls the waiting writes superseded, as though they were surely not done',
    source: ours,
    edits: [
      {
        file: node,
        find: "new ServiceError('steppedDown', ",
        replace: "new ServiceError('superseded', ",
      },
    ],
  },
  {
    id: 's09',
    title: 'a write whose place another leader filled is called a step-down, as though it might be done',
    source: ours,
    edits: [
      { file: pending, find: "new ServiceError('superseded', ", replace: "new ServiceError('steppedDown', " },
    ],
  },
  {
    id: 's10',
    title: 'a lone candidate leads before its own vote is durable',
    source: ours,
    edits: [
      {
        file: election,
        find: '    this.roles.becomeCandidate();\n',
        replace: '    this.roles.becomeCandidate();\n    this.count(this.state.id);\n',
      },
    ],
  },
  {
    id: 's11',
    title: 'a disk that fails while its server is crashed is forgotten',
    source: ours,
    edits: [
      {
        file: persistQueue,
        find: '      if (error !== null) {\n',
        replace: '      if (error !== null && epoch === this.epoch) {\n',
      },
    ],
  },
  {
    id: 's12a',
    title: 'followers that hear from their leader grant pre-votes and votes',
    source: 'paper, section 6',
    edits: [
      {
        file: election,
        find: "state.role === 'leader' || state.leaderContactTicks < state.config.stickyTicks;",
        replace: "state.role === 'leader';",
      },
    ],
  },
  {
    id: 's12b',
    title: 'a request for a vote deposes a leader that is heard',
    source: 'paper, section 6',
    edits: [
      {
        file: core,
        find: "if (message.type === 'requestVote' && this.election.isStickyAgainst(message)) {",
        replace: 'if (state.term < 0) {',
      },
    ],
  },
  {
    id: 's13',
    title: 'a server that may have forgotten its vote votes at once',
    source: 'etcd#16220',
    edits: [
      {
        file: election,
        find: 'this.state.ticksSinceStart < this.state.config.voteDelayTicks;',
        replace: 'this.state.ticksSinceStart < 0;',
      },
    ],
  },
  {
    id: 's14',
    title: 'a forged message can use up all terms',
    source: ours,
    edits: [
      { file: core, find: '    if (message.term > state.term + TERM_JUMP_MAX) return;\n', replace: '' },
    ],
  },
  {
    id: 's15',
    title: 'an election starts without pre-votes',
    source: 'dissertation, section 9.6',
    edits: [
      { file: election, find: '|| preVotes.size >= state.majority)', replace: '|| preVotes.size > 0)' },
    ],
  },
];
