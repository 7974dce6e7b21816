import type { Mutation } from '../mutation.js';

/** Bugs in linearizable reads, at the leader and at followers. */
export const reads: readonly Mutation[] = [
  {
    id: 'aw12',
    title: "a follower's statement of another term confirms its read",
    source: 'ours',
    killer: { file: 'test/raft/followerCalls.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'confirmation?.term !== term ||',
        replace: 'confirmation === undefined || term < 0 ||',
      },
    ],
  },
  {
    id: 'aw13',
    title: 'a leader and one follower confirm a read among five servers',
    source: 'ours',
    killer: { file: 'test/raft/followerCalls.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: ' || majority > 2 || commitIndex',
        replace: ' || majority < 0 || commitIndex',
      },
    ],
  },
  {
    id: 'aw14',
    title: 'a directory that is no voter confirms its own read',
    source: 'ours',
    killer: { file: 'test/raft/followerCalls.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'progress?.isVoter !== true ||',
        replace: 'progress === undefined ||',
      },
    ],
  },
  {
    id: 'aw15',
    title: 'an earlier incarnation of a directory confirms its own read',
    source: 'ours',
    killer: { file: 'test/raft/followerCalls.test.ts' },
    edits: [
      { file: 'src/raft/leader.ts', find: ' && confirmation.run === run', replace: ' && run.length >= 0' },
    ],
  },
  {
    id: 'c11',
    title: 'a read shows less than a follower has shown before',
    source: 'ours, seen in the simulator',
    killer: { file: 'test/paper/section5_4_followerCommits.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'Math.max(this.termStartIndex, this.conditionalCommitIndex)',
        replace: 'Math.max(this.state.commitIndex, this.termStartIndex)',
      },
    ],
  },
  {
    id: 'c14',
    title: 'a read shows less than a follower has shown after a conditional commit in a heartbeat',
    source: 'ours',
    killer: { file: 'test/paper/section5_4_followerCommits.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: '      this.conditionalCommitIndex = Math.max(this.conditionalCommitIndex, conditionalCommit);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'q18',
    title: 'a learner confirms reads',
    source: 'ours',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'echoed.push(isVoter ? ackedRound : 0);',
        replace: 'echoed.push(isVoter || ackedRound > 0 ? ackedRound : 0);',
      },
    ],
  },
  {
    id: 'q72',
    title: 'a follower that has not answered gets a read index',
    source: 'ours',
    killer: { file: 'test/raft/lineage.test.ts' },
    edits: [{ file: 'src/raft/leader.ts', find: ' && config.isForgetful === true', replace: ' && false' }],
  },
  {
    id: 's04',
    title: 'the refusal of an outdated append echoes its read round',
    source: 'ours',
    killer: { file: 'test/paper/section5_1_terms.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: '{ ...outdated, readRound: 0 }',
        replace: "{ ...outdated, readRound: outdated.type === 'appendEntries' ? outdated.readRound : 0 }",
      },
    ],
  },
  {
    id: 's05',
    title: 'a rejection by the consistency check does not echo the read round',
    source: 'ours',
    killer: { file: 'test/paper/section5_3_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'this.answerAppend(request, false, 0, log.conflictHint',
        replace: 'this.answerAppend({ ...request, readRound: 0 }, false, 0, log.conflictHint',
      },
    ],
  },
  {
    id: 's06',
    title: 'a read round that the leader never began is believed',
    source: 'ours',
    killer: { file: 'test/paper/section8_reads.test.ts' },
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'if (readRound <= newestRound) this.ackedRound',
        replace: 'if (readRound <= newestRound || readRound > 0) this.ackedRound',
      },
    ],
  },
  {
    id: 's55',
    title: 'answers to chunks do not confirm reads',
    source: 'ours',
    killer: { file: 'test/paper/section7_leader.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: '    progress.echoed(response',
        replace: "    if (response.type !== 'installSnapshotResponse') progress.echoed(response",
      },
    ],
  },
  {
    id: 's98',
    title: 'a follower answers reads from what it has',
    source: 'ours',
    killer: { file: 'test/driver/leaderRouterReads.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: "target === 'here' ? this.node.read() : this.readThrough(target);",
        replace:
          "target === 'here' ? this.node.read() : { promise: Promise.resolve(), cancel: () => undefined };",
      },
    ],
  },
  {
    id: 's99',
    title: "a follower does not wait until it has applied the leader's read index",
    source: 'ours',
    killer: { file: 'test/driver/leaderRouterReads.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: 'this.node.whenApplied(confirmed)',
        replace: 'this.node.whenApplied(confirmed * 0)',
      },
    ],
  },
  {
    id: 's100',
    title: 'the leader gives its commit index for a read, and asks nobody',
    source: 'ours',
    killer: { file: 'test/server/api/peerProposals.test.ts' },
    edits: [
      {
        file: 'src/server/api/xmlrpc/peerMethods.ts',
        find: 'log.readAsLeader({ caller }, from, confirmationOf(caller)).then(() => node.lastApplied)',
        replace: 'Promise.resolve(caller === undefined ? 0 : node.status.core.commitIndex)',
      },
    ],
  },
  {
    id: 's101',
    title: 'who waits for an index to be applied is answered at once',
    source: 'ours',
    killer: { file: 'test/driver/whenApplied.test.ts' },
    edits: [
      {
        file: 'src/driver/raftNode.ts',
        find: 'this.pending.confirmRead(call.request, index);',
        replace: 'this.pending.confirmRead(call.request, 0);',
      },
    ],
  },
  {
    id: 's117',
    title: 'a read through the leader joins a call that is already in flight',
    source: 'etcd#20418',
    killer: { file: 'test/driver/sharedReadIndex.test.ts' },
    edits: [
      {
        file: 'src/driver/sharedReadIndex.ts',
        find: 'const round = this.next ?? this.openRound();',
        replace: 'const round = this.inFlight ?? this.next ?? this.openRound();',
      },
    ],
  },
];
