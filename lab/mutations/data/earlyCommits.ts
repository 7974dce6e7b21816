import type { Mutation } from '../mutation.js';

const follower = 'src/raft/follower.ts';
const leader = 'src/raft/leader.ts';
const pacing = 'src/raft/pacing.ts';
const groups = 'src/driver/groupCommit.ts';
const source = 'ours';

/** Bugs in conditional commits and in group commit. */
export const earlyCommits: readonly Mutation[] = [
  {
    id: 'c01',
    title: 'a follower commits an entry before it has stored it',
    source,
    edits: [
      {
        file: follower,
        find: 'conditionalCommit.index > state.log.stableIndex',
        replace: 'conditionalCommit.index > state.log.lastIndex',
      },
    ],
  },
  {
    id: 'c02',
    title: 'a leader sends a conditional commit for entries that are not yet on its own disk',
    source,
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'isBindingPending ? 0 : stableIndex',
        replace: 'isBindingPending ? 0 : follower === undefined ? stableIndex : state.log.lastIndex',
      },
    ],
  },
  {
    id: 'c03',
    title: 'a follower keeps the conditional commit of a leader whose term has ended',
    source,
    edits: [
      {
        file: follower,
        find: 'if (conditionalCommit.term === state.term) state.commitToEntry',
        replace: 'state.commitToEntry',
      },
    ],
  },
  {
    id: 'c04',
    title: 'a learner commits as though it were a voter',
    source,
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: '    if (!this.membership.isAddressee(request)) return false;\n',
        replace: '',
      },
    ],
  },
  {
    id: 'c05',
    title: 'a follower commits more than the append has shown to agree',
    source,
    edits: [
      {
        file: follower,
        find: 'Math.min(request.commitOnceStored ?? 0, matchIndex)',
        replace: 'Math.min(request.commitOnceStored ?? 0, state.log.lastIndex)',
      },
    ],
  },
  {
    id: 'c06',
    title: 'an entry waits for the disk of the leader for ever',
    source,
    edits: [
      { file: pacing, find: 'Math.max(log.stableIndex, this.overdueIndex)', replace: 'log.stableIndex' },
    ],
  },
  {
    id: 'c07',
    title: 'a new leader is silent until its disk is done',
    source,
    edits: [{ file: pacing, find: 'this.overdueIndex = termStartIndex;', replace: 'this.overdueIndex = 0;' }],
  },
  {
    id: 'c08',
    title: 'a response reports the conditional commit of an earlier leader',
    source,
    edits: [
      {
        file: follower,
        find: 'conditionalCommit?.term === state.term ?',
        replace: 'conditionalCommit !== null ?',
      },
    ],
  },
  {
    id: 'c11',
    title: 'a read shows less than a follower has shown before',
    source: 'ours, seen in the simulator',
    edits: [
      {
        file: leader,
        find: 'Math.max(this.termStartIndex, this.conditionalCommitIndex)',
        replace: 'Math.max(this.state.commitIndex, this.termStartIndex)',
      },
    ],
  },
  {
    id: 'c12',
    title: 'a leader sends empty appends in place of entries that it had when it led before',
    source: 'ours, seen in a test of random lives',
    edits: [
      {
        file: pacing,
        find: 'this.tickLastIndex = termStartIndex;',
        replace: 'this.tickLastIndex = (state as { led?: number }).led ?? 0;',
      },
      {
        file: pacing,
        find: '    this.tickLastIndex = log.lastIndex;\n',
        replace:
          '    this.tickLastIndex = log.lastIndex;\n    Object.assign(this.state, { led: log.lastIndex });\n',
      },
    ],
  },
  {
    id: 'c13',
    title: 'a follower answers a conditional commit before it has stored the entries',
    source,
    edits: [
      {
        file: follower,
        find: 'state.sendAfterPersist(this.heartbeatResponse(',
        replace: 'state.send(this.heartbeatResponse(',
      },
    ],
  },
  {
    id: 'c14',
    title: 'a read shows less than a follower has shown after a conditional commit in a heartbeat',
    source,
    edits: [
      {
        file: leader,
        find: '      this.conditionalCommitIndex = Math.max(this.conditionalCommitIndex, conditionalCommit);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'c15',
    title: 'a conditional commit in a heartbeat counts for an entry of another term',
    source,
    edits: [
      {
        file: follower,
        find: 'state.log.termAt(commitOnceStored) === state.term',
        replace: 'commitOnceStored <= state.log.lastIndex',
      },
    ],
  },
  {
    id: 'c09',
    title: 'a write from the event-loop iteration of a crash is proposed after the restore',
    source,
    edits: [
      {
        file: 'src/driver/raftNode.ts',
        find: 'for (const groups of [this.proposals, this.reads]) groups.clear();',
        replace: '',
      },
    ],
  },
  {
    id: 'c10',
    title: 'only the first request of an event-loop iteration reaches the core',
    source,
    edits: [
      {
        file: 'src/driver/clock.ts',
        find: 'this.handOver(items)',
        replace: 'this.handOver(items.slice(0, 1))',
      },
    ],
  },
  {
    id: 'c10b',
    title: 'a group of writes leaves before the clients of the last one are back',
    source,
    edits: [{ file: groups, find: 'this.held.length < this.expected', replace: 'this.held.length < 0' }],
  },
  {
    id: 'c10c',
    title: 'groups go on waiting for clients that never come back',
    source,
    edits: [
      { file: groups, find: '    this.groupsWithoutWait = this.groupsWithoutWaitNext;\n', replace: '' },
    ],
  },
];
