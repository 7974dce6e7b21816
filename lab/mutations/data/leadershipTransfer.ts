import type { Mutation } from '../mutation.js';

const handOver = 'src/raft/leadershipTransfer.ts';
const core = 'src/raft/core.ts';
const election = 'src/raft/election.ts';
const leave = 'src/server/replica/gracefulShutdown.ts';
const ours = 'ours';

/** Title, source, and the one edit. */
const rows: Readonly<Record<string, readonly [string, string, file: string, find: string, replace: string]>> =
  {
    ho01: [
      'a leadership transfer has no time limit',
      'openraft#1747',
      handOver,
      'this.elapsed >= this.state.config.electionMinTicks',
      'this.elapsed < 0',
    ],
    ho02: [
      'held writes are lost when the transfer is aborted',
      ours,
      handOver,
      '    for (const proposal of this.held) leader.propose(proposal);\n',
      '',
    ],
    ho03: [
      'held writes are not answered when the leader has stepped down',
      ours,
      handOver,
      'of this.held.splice(0))',
      'of this.held.splice(0, 0))',
    ],
    ho04: [
      'writes enter the log during a leadership transfer',
      'hashicorp/raft PR#581',
      core,
      '        else if (this.transfer !== null) this.transfer.hold(input.proposals);\n',
      '',
    ],
    ho05: [
      'a learner is chosen to take over',
      ours,
      handOver,
      'each.isVoter && this.isPresent(each)',
      'this.isPresent(each)',
    ],
    ho06: [
      'a server that lags is chosen to take over',
      'openraft#2088',
      handOver,
      'this.hasAnswered(each) && this.hasFullLog(each)',
      'this.hasAnswered(each)',
    ],
    ho07: [
      'voters protect the leader from its successor',
      ours,
      election,
      'this.isSticky && isHandedOver !== true',
      'this.isSticky',
    ],
    ho08: [
      'a late TimeoutNow of an earlier term deposes the next leader',
      ours,
      core,
      '    else this.follower.refuseOutdated(request);',
      "    else if (request.type === 'heartbeat' && this.election.mayTakeOver(request.handOver)) this.election.takeOver();\n    else this.follower.refuseOutdated(request);",
    ],
    ho09: [
      'a TimeoutNow stays valid after the leader has aborted the transfer',
      ours,
      handOver,
      "    if (this.transferRound !== null) leader.append('noop', '', 'commit');\n",
      '',
    ],
    ho10: [
      'TimeoutNow is sent while writes wait for their responses',
      ours,
      handOver,
      'hasMajority && leader.hasAnsweredAllWrites ?',
      'hasMajority ?',
    ],
    ho11: [
      'a leader waits for a successor that has ended',
      'etcd#15702',
      handOver,
      'return !follower.isPaused || (',
      'return follower.silentTicks >= 0 || (',
    ],
    ho12: [
      'a leader waits for a server that ignores its TimeoutNow',
      ours,
      handOver,
      'if (isAnswer && takesOver !== true)',
      'if (isAnswer && takesOver !== true && from < 0)',
    ],
    ho13: [
      "a read of the leader ends its successor's campaign",
      ours,
      'src/raft/roles.ts',
      '    if (this.preCandidacy?.isHandedOver === true && !hasEntries(request)) return false;\n',
      '',
    ],
    ho14: [
      'held writes are told that their outcome is unknown',
      ours,
      'src/driver/pendingRequests.ts',
      'if (call.isInLog)',
      "if (call.kind === 'write')",
    ],
    ho15: [
      'a server stops before the calls that it has forwarded are answered',
      ours,
      leave,
      'node.status.waitingCalls + router.waitingCalls > 0',
      'node.status.waitingCalls > 0',
    ],
    ho16: [
      'a leader without a majority waits for its calls before it stops',
      ours,
      leave,
      " || end.failure === 'noMajority') return;",
      ') return;',
    ],
    ho17: [
      'a write that may have had its effect is redirected',
      ours,
      'src/driver/leaderRouter.ts',
      'this.mayBeDone ? undefined : redirection(',
      'this.ended ? undefined : redirection(',
    ],
  };

/** Bugs in leadership transfer and graceful shutdown. */
export const handOverMutations: readonly Mutation[] = Object.entries(rows).map(
  ([id, [title, source, file, find, replace]]) => ({ id, title, source, edits: [{ file, find, replace }] }),
);
