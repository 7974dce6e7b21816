import { SafetyViolation, type Property } from '../../sim/safety.js';
import type { BrokenRule, RunEvent } from './view.js';

/** The rule behind an event: where it stands in the paper or the dissertation, and the source file that owns it. */
export interface Reason {
  readonly rule: string;
  readonly section: string;
  readonly file: string;
}

export const reasons: Readonly<Record<RunEvent['kind'] | 'heartbeat' | 'append', Reason>> = {
  heartbeat: {
    rule: 'A leader sends heartbeats, AppendEntries without entries, well within the election timeout. Each one restarts the timer of a follower, so nobody begins an election.',
    section: 'section 5.2',
    file: 'src/raft/leader.ts',
  },
  append: {
    rule: 'The leader sends its entries to all followers. Each stores them before it answers, and the leader counts the answers.',
    section: 'section 5.3',
    file: 'src/raft/leader.ts',
  },
  campaign: {
    rule: 'A server that hears from no leader for its election timeout tries to become one. The timeouts are random, so that usually one server is first.',
    section: 'section 5.2; as shipped with the pre-vote of dissertation 9.6',
    file: 'src/raft/election.ts',
  },
  leaderLost: {
    rule: 'When the connections of the leader break and it does not answer, its followers need not wait for a whole timeout.',
    section: 'an addition to the paper',
    file: 'src/raft/election.ts',
  },
  handOver: {
    rule: 'A leader may ask a follower that holds its whole log to begin an election at once.',
    section: 'dissertation 3.10',
    file: 'src/raft/leadershipTransfer.ts',
  },
  ballot: {
    rule: 'One vote per term, for the first that asks and whose log is at least as up-to-date as the voter’s.',
    section: 'sections 5.2 and 5.4.1, figure 2, RequestVote',
    file: 'src/raft/election.ts',
  },
  role: {
    rule: 'With pre-votes a server raises its term only when a majority would vote for it. So one that was cut off cannot unseat a leader.',
    section: 'dissertation 9.6',
    file: 'src/raft/election.ts',
  },
  elected: {
    rule: 'The votes of a majority in one term make a leader. Two majorities share a server, and it votes once: so there is one leader per term. It first appends a no-op, whose commit also commits the entries of earlier terms (section 8).',
    section: 'section 5.2, Election Safety',
    file: 'src/raft/election.ts',
  },
  newerTerm: {
    rule: 'Terms are a logical clock: a server that sees a higher one adopts it and becomes a follower.',
    section: 'section 5.1, figure 2, Rules for Servers',
    file: 'src/raft/core.ts',
  },
  votesAskedAgain: {
    rule: 'Servers repeat a request that gets no answer.',
    section: 'section 5.1',
    file: 'src/raft/election.ts',
  },
  quorum: {
    rule: 'A leader that no majority answers can commit nothing. As the paper has it, it goes on to lead until it hears of a higher term.',
    section: 'section 5.2; dissertation 6.2',
    file: 'src/raft/leader.ts',
  },
  appendRejected: {
    rule: 'A follower takes entries only if its log holds the entry before them, which prevLogIndex and prevLogTerm identify.',
    section: 'section 5.3, the consistency check',
    file: 'src/raft/follower.ts',
  },
  truncated: {
    rule: 'The log of the leader wins: a follower deletes what contradicts it. A committed entry is safe from that, since every later leader has it.',
    section: 'section 5.3',
    file: 'src/raft/follower.ts',
  },
  probe: {
    rule: 'The leader goes back in a follower’s log until both agree.',
    section: 'section 5.3',
    file: 'src/raft/leader.ts',
  },
  snapshotSent: {
    rule: 'A follower that needs what the log no longer holds gets a snapshot.',
    section: 'section 7',
    file: 'src/raft/leader.ts',
  },
  snapshotTaken: {
    rule: 'What is applied need not be kept entry by entry: the state that comes of it is enough.',
    section: 'section 7',
    file: 'src/driver/snapshots.ts',
  },
  snapshotInstalled: {
    rule: 'A snapshot stands for all entries that it covers.',
    section: 'section 7',
    file: 'src/raft/snapshot.ts',
  },
  commit: {
    rule: 'An entry of the leader’s own term is committed once a majority holds it, and all entries before it with it. Followers learn of this from leaderCommit in the next AppendEntries.',
    section: 'sections 5.3 and 5.4.2',
    file: 'src/raft/leader.ts',
  },
  fault: {
    rule: 'This was done to the cluster from outside. Term, vote and log are on the disk and outlive the process.',
    section: 'section 5.1, persistent state of figure 2',
    file: 'lab/sim/simServer.ts',
  },
  step: {
    rule: 'The chaos monkey did this to the running servers, by their hooks, their links or their processes.',
    section: 'section 2: it must be safe whatever fails, and available while a majority is up and connected',
    file: 'chaos/runner/scenarioRunner.ts',
  },
  lost: {
    rule: 'Raft is safe whatever the network loses, repeats or delays; it needs a majority that is connected to make progress.',
    section: 'section 2',
    file: 'lab/sim/simNetwork.ts',
  },
  call: {
    rule: 'Clients talk to the leader; another server refuses. Unlike in figure 2, the leader has at most one AppendEntries in flight to each follower, so some get a new entry later.',
    section: 'section 8',
    file: 'src/driver/raftNode.ts',
  },
  broken: {
    rule: 'This must never be. The page checks all servers and all answers after every event, and halts a server that breaks a rule before the harm spreads.',
    section: 'figure 3 and section 8',
    file: 'lab/sim/safety.ts',
  },
  answer: {
    rule: 'A client is told that its write is done when it is committed; a client whose leader is gone cannot know.',
    section: 'section 8',
    file: 'src/driver/pendingRequests.ts',
  },
};

/** The lights: the five properties that Raft keeps at all times, and what they are good for. */
export const properties: readonly { readonly id: Property; readonly name: string; readonly text: string }[] =
  [
    { id: 'electionSafety', name: 'Election Safety', text: 'at most one leader in a term' },
    {
      id: 'leaderAppendOnly',
      name: 'Leader Append-Only',
      text: 'a leader never overwrites or deletes its entries',
    },
    {
      id: 'logMatching',
      name: 'Log Matching',
      text: 'logs with an entry of the same index and term are the same up to it',
    },
    {
      id: 'leaderCompleteness',
      name: 'Leader Completeness',
      text: 'what is committed is in the logs of all later leaders',
    },
    {
      id: 'stateMachineSafety',
      name: 'State Machine Safety',
      text: 'no two servers apply different entries at one index',
    },
    {
      id: 'linearizability',
      name: 'Linearizable',
      text: 'clients are answered as by a single server',
    },
  ];

/** The rules of the simulator's safety checker, and the property that each belongs to. */
const propertiesOfRules: Readonly<Record<string, Property>> = {
  'election safety': 'electionSafety',
  'one vote per term': 'electionSafety',
  'a vote is durable before it leaves': 'electionSafety',
  'leader append-only': 'leaderAppendOnly',
  'log matching': 'logMatching',
  'leader completeness': 'leaderCompleteness',
  'committed entries are held': 'leaderCompleteness',
  'committed entries are on a majority': 'leaderCompleteness',
  'an acknowledgement is durable before it leaves': 'leaderCompleteness',
  'committed entries are immutable': 'stateMachineSafety',
  'state machine safety': 'stateMachineSafety',
  'an entry has the result that the log gives it': 'stateMachineSafety',
  'a snapshot is what its entries make': 'stateMachineSafety',
  'a snapshot covers committed entries only': 'stateMachineSafety',
  'a write takes effect once': 'linearizability',
  'no item is in a list twice': 'linearizability',
  'no reply without a majority': 'linearizability',
  'acknowledged writes are kept': 'linearizability',
  'failed writes have no effect': 'linearizability',
  'refused updates have no effect': 'linearizability',
  linearizability: 'linearizability',
};

/** The property to which a rule belongs; undefined for a rule about progress, or about the servers themselves. */
function propertyOfRule(rule: string): Property | undefined {
  return propertiesOfRules[rule];
}

export function brokenRuleOf({
  rule,
  message: text,
}: {
  readonly rule: string;
  readonly message: string;
}): BrokenRule {
  const property = propertyOfRule(rule);
  return property === undefined ? { property: null, rule, text } : { property, text };
}

/** A broken rule that belongs to none shows in the state machines sooner or later. */
export function propertyBrokenBy(error: Error): Property {
  return (error instanceof SafetyViolation ? propertyOfRule(error.rule) : undefined) ?? 'stateMachineSafety';
}
