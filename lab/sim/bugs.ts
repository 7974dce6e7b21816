import { majorityReached } from '../../src/raft/config.js';
import type { Leader } from '../../src/raft/leader.js';
import type { RaftLog } from '../../src/raft/log.js';
import type { Input, Output } from '../../src/raft/output.js';
import { ReadIndex } from '../../src/raft/readIndex.js';
import type { RaftState } from '../../src/raft/state.js';
import type { AppendEntries, Entry, Message, NodeId } from '../../src/raft/types.js';
import type { Property } from './safety.js';
import type { SimProcess } from './simServer.js';

/** A teachable bug: a rule of Raft that a server leaves out. The sources of the core stay as they are. */
interface Bug {
  readonly id: string;
  readonly title: string;
  /** The rule that is left out, and the price. */
  readonly text: string;
  /** The section of the paper that has the rule. */
  readonly section: string;
  /** The safety property that the bug violates. */
  readonly property: Property;
  /** Injects the bug into a process that has just been created. */
  plant(process: SimProcess, id: NodeId): void;
}

/** The parts of a core that bugs are planted in; they are private, and keep their names in a bundled page. */
interface CoreInternals {
  readonly state: RaftState;
  readonly roles: { readonly leader: Leader | null };
  readonly invariants: { check(): void };
  receive(message: Message): void;
  step(input: Input): Output;
}

/** Changes each core of a process: it gets a new one whenever it is restored. */
function inCore(change: (core: CoreInternals) => void): Bug['plant'] {
  return ({ node }) => {
    let current: CoreInternals | undefined;
    Object.defineProperty(node, 'core', {
      get: () => current,
      set: (core: CoreInternals | undefined) => {
        // Disable the core's own invariant checks, so that the external checks detect the bug.
        if (core !== undefined) core.invariants.check = () => undefined;
        if (core !== undefined) change(core);
        current = core;
      },
    });
  };
}

/** Lets `change` replace a message, or modify the state, before the core receives the message. */
function onReceive(change: (state: RaftState, message: Message) => Message): Bug['plant'] {
  return inCore((core) => {
    const receive = core.receive.bind(core);
    core.receive = (message) => receive(change(core.state, message));
  });
}

function onAppend(change: (state: RaftState, append: AppendEntries) => AppendEntries): Bug['plant'] {
  return onReceive((state, message) =>
    message.type === 'appendEntries' && message.term >= state.term ? change(state, message) : message,
  );
}

/** Does something before each step of a leader. */
function asLeader(before: (state: RaftState, leader: Leader, input: Input) => void): Bug['plant'] {
  return inCore((core) => {
    const step = core.step.bind(core);
    core.step = (input) => {
      if (core.roles.leader !== null) before(core.state, core.roles.leader, input);
      return step(input);
    };
  });
}

function onOutput(change: (state: RaftState, output: Output) => Output): Bug['plant'] {
  return inCore((core) => {
    const step = core.step.bind(core);
    core.step = (input) => change(core.state, step(input));
  });
}

function comparesLogs(isUpToDate: (log: RaftLog, term: number, index: number) => boolean): Bug['plant'] {
  return inCore(({ state: { log } }) => {
    log.isUpToDate = (term, index) => isUpToDate(log, term, index);
  });
}

/** Sends responses of one type before the state that they acknowledge is durable. */
function answersAtOnce(type: Message['type']): Bug['plant'] {
  return inCore(({ state }) => {
    const wait = state.sendAfterPersist.bind(state);
    state.sendAfterPersist = (message) => (message.type === type ? state.send(message) : wait(message));
  });
}

function asOwn({ term, commitIndex }: RaftState, append: AppendEntries): AppendEntries {
  const prevLogTerm = append.prevLogIndex > commitIndex ? term : append.prevLogTerm;
  return { ...append, prevLogTerm, entries: append.entries.map((entry) => ({ ...entry, term })) };
}

function truncate(state: RaftState, index: number): void {
  state.log.truncateFrom(index, state.nextBatch);
  state.changes.truncateFrom = Math.min(index, state.changes.truncateFrom ?? index);
}

function commitAll(state: RaftState, index: number): void {
  state.commitTo(Math.min(index, state.log.lastIndex));
}

const elections: readonly Bug[] = [
  {
    id: 'votes-twice',
    title: 'A voter votes for everybody',
    text: 'It does not remember that it has voted in this term already.',
    section: '5.2',
    property: 'electionSafety',
    plant: onReceive((state, message) => {
      if (message.type === 'requestVote' && message.term === state.term && state.role === 'follower')
        state.votedFor = null;
      return message;
    }),
  },
  {
    id: 'forgets-vote',
    title: 'A restart forgets the vote',
    text: 'Term and log are read from the disk, the vote is not.',
    section: '5.1, persistent state',
    property: 'electionSafety',
    plant: inCore(({ state }) => {
      state.votedFor = null;
    }),
  },
  {
    id: 'vote-before-disk',
    title: 'The vote leaves before it is on the disk',
    text: 'A voter that crashes now has promised something that it will not remember.',
    section: '5.1, figure 2',
    property: 'electionSafety',
    plant: answersAtOnce('requestVoteResponse'),
  },
  {
    id: 'minority-elects',
    title: 'Half of the servers elect a leader',
    text: 'One vote less than a majority is enough: two such halves need not share a server.',
    section: '5.2',
    property: 'electionSafety',
    plant: inCore(({ state }) => {
      Object.defineProperty(state, 'majority', { value: Math.max(1, state.majority - 1) });
    }),
  },
  {
    id: 'votes-for-old-logs',
    title: 'Anybody is good enough to lead',
    text: 'A voter does not compare logs, so that a leader may lack what is committed.',
    section: '5.4.1',
    property: 'leaderCompleteness',
    plant: comparesLogs(() => true),
  },
  {
    id: 'longer-log-wins',
    title: 'The longer log wins',
    text: 'A voter compares the lengths of logs, and not the terms of their last entries.',
    section: '5.4.1',
    property: 'leaderCompleteness',
    plant: comparesLogs((log, _term, index) => index >= log.lastIndex),
  },
  {
    id: 'newer-term-wins',
    title: 'The last term is enough',
    text: 'A voter compares the terms of the last entries, and not how many there are.',
    section: '5.4.1',
    property: 'leaderCompleteness',
    plant: comparesLogs((log, term) => term >= log.lastTerm),
  },
];

const logs: readonly Bug[] = [
  {
    id: 'no-consistency-check',
    title: 'Entries are appended to anything',
    text: 'A follower takes entries although its log holds another entry before them.',
    section: '5.3, the consistency check',
    property: 'logMatching',
    plant: onAppend((state, append) => {
      const own = state.log.termAt(append.prevLogIndex);
      return own === undefined ? append : { ...append, prevLogTerm: own };
    }),
  },
  {
    id: 'new-term-on-old-entries',
    title: 'Old entries get the new term',
    text: 'A leader sends entries of earlier terms as though they were its own.',
    section: '5.4.2',
    property: 'logMatching',
    plant: onOutput((state, output) => ({
      ...output,
      messages: output.messages.map((message) =>
        message.type === 'appendEntries' ? asOwn(state, message) : message,
      ),
    })),
  },
  {
    id: 'keeps-conflicts',
    title: 'A follower keeps what it has',
    text: 'It takes the entries that it lacks, and deletes none that contradicts the leader.',
    section: '5.3, figure 2, AppendEntries 3',
    property: 'stateMachineSafety',
    plant: onAppend((state, append) => {
      const kept = append.entries.map((entry) => state.log.entryAt(entry.index) ?? entry);
      return { ...append, entries: kept, prevLogTerm: state.log.termAt(append.prevLogIndex) ?? 0 };
    }),
  },
  {
    id: 'truncates-always',
    title: 'A late append cuts the log',
    text: 'A follower drops all that follows the entries of an append, also where nothing contradicts it.',
    section: '5.3, figure 2, AppendEntries 3',
    property: 'stateMachineSafety',
    plant: onAppend((state, append) => {
      const end = append.prevLogIndex + append.entries.length;
      const fits = state.log.termAt(append.prevLogIndex) === append.prevLogTerm;
      if (append.entries.length > 0 && fits && end < state.log.lastIndex) truncate(state, end + 1);
      return append;
    }),
  },
  {
    id: 'tidy-leader',
    title: 'A leader tidies its log',
    text: 'It replaces the last entry that is not committed yet, instead of adding one.',
    section: '5.3, figure 3',
    property: 'leaderAppendOnly',
    plant: asLeader((state, _leader, { type }) => {
      if (type === 'propose' && state.log.lastIndex > state.commitIndex) truncate(state, state.log.lastIndex);
    }),
  },
  {
    id: 'leader-obeys-follower',
    title: 'A leader takes over another log',
    text: 'When a follower rejects an append, the leader drops its own entry instead of going back.',
    section: '5.3',
    property: 'leaderAppendOnly',
    plant: onReceive((state, message) => {
      const isRejection = message.type === 'appendEntriesResponse' && message.conflict !== null;
      if (isRejection && state.role === 'leader' && state.log.lastIndex > 1)
        truncate(state, state.log.lastIndex);
      return message;
    }),
  },
];

const commits: readonly Bug[] = [
  {
    id: 'commits-old-terms',
    title: 'Entries of old terms are counted',
    text: 'A leader calls an earlier leader’s entry committed as soon as a majority holds it: figure 8.',
    section: '5.4.2, figure 8',
    property: 'leaderCompleteness',
    plant: asLeader((state, { followers }) => {
      const held = [...followers.values()].map(({ matchIndex }) => matchIndex);
      commitAll(state, majorityReached([state.log.stableIndex, ...held]));
    }),
  },
  {
    id: 'alone-is-enough',
    title: 'The leader’s own disk is enough',
    text: 'A leader calls an entry committed without waiting for others.',
    section: '5.3',
    property: 'leaderCompleteness',
    plant: asLeader((state) => commitAll(state, state.log.stableIndex)),
  },
  {
    id: 'ack-before-disk',
    title: 'A follower acknowledges before its disk',
    text: 'The leader counts an entry that a crash may still take away.',
    section: '5.3, figure 2, persistent state',
    property: 'leaderCompleteness',
    plant: answersAtOnce('appendEntriesResponse'),
  },
  {
    id: 'commits-unchecked',
    title: 'The leader’s commit index is taken over blindly',
    text: 'A follower commits up to it without knowing that its own entries are the leader’s.',
    section: '5.3, figure 2, AppendEntries 5',
    property: 'stateMachineSafety',
    plant: onAppend((state, append) => {
      commitAll(state, append.leaderCommit);
      return append;
    }),
  },
  {
    id: 'applies-twice',
    title: 'An entry is applied twice',
    text: 'A server does not remember how far it has applied its log.',
    section: '5.3, lastApplied',
    property: 'stateMachineSafety',
    plant: onOutput((_state, output) => ({ ...output, committed: twice(output.committed) })),
  },
  {
    id: 'applies-the-last',
    title: 'Only the last entry is applied',
    text: 'A server that learns of several commits at once applies the newest alone.',
    section: '5.3, lastApplied',
    property: 'stateMachineSafety',
    plant: onOutput((_state, output) => ({ ...output, committed: output.committed.slice(-1) })),
  },
  {
    id: 'own-opinion',
    title: 'One server calculates differently',
    text: 'The state machine of server 0 looks at something besides the log, such as a clock.',
    section: '2, replicated state machines',
    property: 'stateMachineSafety',
    plant: ({ state }, id) => {
      if (id !== 0) return;
      const apply = state.apply.bind(state);
      state.apply = (entry) =>
        apply({ ...entry, command: entry.command.replace(/"value":(\d+)/, '"value":$1.5') });
    },
  },
];

const clients: readonly Bug[] = [
  {
    id: 'early-answer',
    title: 'A lost write: the client is told too early',
    text: 'A leader says “done” when the entry is in its own log.',
    section: '5.3',
    property: 'linearizability',
    plant: ({ node }) => {
      const { pending } = node as unknown as { pending: Pending };
      pending.accepted = (request) => pending.answer(request, 'applied');
    },
  },
  {
    id: 'reads-alone',
    title: 'A leader reads without asking',
    text: 'It answers reads from its own state, and may have been replaced long ago.',
    section: '8',
    property: 'linearizability',
    plant: asLeader((_state, { reads }) => {
      reads.takeReady = (_round, commitIndex) =>
        ReadIndex.prototype.takeReady.call(reads, Number.POSITIVE_INFINITY, commitIndex);
    }),
  },
  {
    id: 'reads-too-soon',
    title: 'A new leader reads too soon',
    text: 'It does not wait until an entry of its own term tells it what is committed.',
    section: '8, the no-op',
    property: 'linearizability',
    plant: asLeader((_state, leader) => void Object.assign(leader, { termStartIndex: 0 })),
  },
  {
    id: 'forgets-sessions',
    title: 'A retry is carried out again',
    text: 'The servers do not remember which requests of a session they have carried out.',
    section: '8; dissertation 6.3',
    property: 'linearizability',
    plant: ({ state }) => {
      state.sessions.once = (_request, run) => run();
    },
  },
];

interface Pending {
  accepted(request: number): void;
  answer(request: number, result: string): void;
}

function twice(committed: readonly Entry[]): readonly Entry[] {
  return committed.flatMap((entry) => (entry.kind === 'command' ? [entry, entry] : [entry]));
}

export const bugs: readonly Bug[] = [...elections, ...logs, ...commits, ...clients];

/** @throws Error when there is no such bug */
export function bugOf(id: string): Bug {
  const bug = bugs.find((each) => each.id === id);
  if (bug === undefined) throw new Error(`there is no bug "${id}"`);
  return bug;
}
