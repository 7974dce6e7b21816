import type { StoredState } from '../../src/driver/storage.js';
import { defaultRaftConfig, type RaftConfig } from '../../src/raft/config.js';
import { RaftCore } from '../../src/raft/core.js';
import type { Input, Output, StorageBatch } from '../../src/raft/output.js';
import type { CoreStatus, PeerStatus } from '../../src/raft/status.js';
import type { Entry, EntryId, Identity, Message, NodeId, Snapshot } from '../../src/raft/types.js';
import { MemoryStorage } from '../../src/server/storage/storage.js';
import { accept, entriesOf, preVoteResponse, requestVoteResponse } from './coreMessages.js';
import { deepFreeze } from './overTheWire.js';

/** What a disk holds before its core starts. */
interface DiskContents {
  readonly term?: number;
  readonly votedFor?: NodeId | null;
  readonly identity?: Identity | null;
  /** Terms of the entries of its log. */
  readonly log?: readonly number[];
  /** The entry before the first one of its log. */
  readonly base?: EntryId;
  readonly snapshot?: Snapshot | null;
  /** The entries of its log, in place of `log`. */
  readonly entries?: readonly Entry[];
}

export interface CoreSetup extends DiskContents {
  readonly id?: NodeId;
  /** The first id that the core draws, which names its directory. @default it draws `drawn1`, `drawn2` and so on */
  readonly name?: string;
  readonly size?: number;
  readonly applied?: number;
  readonly config?: Partial<RaftConfig>;
  readonly randomElectionTicks?: () => number;
  /** Whether storage batches become durable within the step that writes them; else `persist` does it. */
  readonly isDiskFast?: boolean;
  /** Sees each output before any of it is carried out. */
  readonly onOutput?: (output: Output) => void;
  /** Gets each message when it may leave. */
  readonly send?: (message: Message) => void;
}

/** Everything that resulted from an input, including the completion of its writes. */
export type Outcome = Omit<Output, 'batch' | 'messagesAfterPersist' | 'received'> & {
  /** The snapshot whose last chunk has arrived. */
  readonly received: Snapshot | null;
  /** Both those that may leave at once and those that wait for the disk. */
  readonly messages: readonly Message[];
  readonly batches: readonly StorageBatch[];
};

/** Election timeout of a core under test, in ticks. */
export const ELECTION_TICKS = 80;

/** One core and its disk, which outlives it. A test gives it inputs by hand, or puts it into a `CoreCluster`. */
export class CoreHarness {
  core: RaftCore;
  isDiskFast: boolean;
  /** The writes in flight, oldest first, each with the messages that wait for it. */
  readonly unwritten: { readonly batch: StorageBatch; readonly messages: Message[] }[] = [];
  /** The outcome of each request, by its number: the index of its entry or read, or why it was dropped. */
  readonly outcomes = new Map<number, number | string>();
  private storage = new MemoryStorage();
  private chunks: readonly string[] = [];
  private applied = 0;
  private appliedConfiguration: Entry | undefined;
  private idsDrawn = 0;

  constructor(private readonly setup: CoreSetup = {}) {
    this.isDiskFast = setup.isDiskFast ?? true;
    this.fillDisk(setup);
    this.core = this.startCore(setup.applied ?? 0);
  }

  get id(): NodeId {
    return this.setup.id ?? 0;
  }

  /** The durable contents of the disk. */
  get stored(): StoredState {
    let contents: StoredState | undefined;
    this.storage.load((_error, stored) => (contents = stored));
    if (contents === undefined) throw new Error('the disk did not load at once');
    return contents;
  }

  /** The configuration, such as `0 1b _ (3)`: named directories, a vacant slot and a learner. */
  get members(): string {
    return this.status.configuration.members
      .map(({ id, isVoter, directory }) => (isVoter ? (directory ?? '_') : `(${id})`))
      .join(' ');
  }

  get status(): CoreStatus {
    return this.core.status;
  }

  /** Terms of the log's entries, as in the paper's figures. */
  get logTerms(): number[] {
    const { firstIndex, lastIndex } = this.status;
    return Array.from(
      { length: lastIndex - firstIndex + 1 },
      (_, k) => this.core.entryAt(firstIndex + k)?.term ?? -1,
    );
  }

  /** Gives the core an input, and carries out its output. */
  step(input: Input): Outcome {
    if (input.type === 'snapshotStaged') this.storage.stage(input.snapshot, () => undefined);
    const output = this.core.step(input);
    this.setup.onOutput?.(output);
    const outcome = this.record(output);
    this.send(output.messages);
    if (output.batch !== null) this.unwritten.push({ batch: deepFreeze(output.batch), messages: [] });
    const newest = this.unwritten.at(-1);
    if (newest === undefined) this.send(output.messagesAfterPersist);
    else newest.messages.push(...output.messagesAfterPersist);
    return this.isDiskFast && newest !== undefined ? joined(outcome, this.persist()) : outcome;
  }

  receive(message: Message): Outcome {
    return this.step({ type: 'receive', message: deepFreeze(message) });
  }

  propose(request = 1, command = 'x', isDiskSlow = false): Outcome {
    return this.step({ type: 'propose', proposals: [{ request, command }], isDiskSlow });
  }

  /** A proposal whose client has its answer as soon as the leader knows of the commit. */
  proposeForCommit(request = 1): Outcome {
    return this.step({ type: 'propose', proposals: [{ request, command: 'x', replyAfter: 'commit' }] });
  }

  read(request = 1): Outcome {
    return this.step({ type: 'read', reads: [{ request }] });
  }

  /** The storage has staged this snapshot. */
  staged(snapshot: Snapshot): Outcome {
    return this.step({ type: 'snapshotStaged', snapshot: deepFreeze(snapshot) });
  }

  campaign(): Outcome {
    return this.step({ type: 'campaign' });
  }

  /** Ticks; returns all messages sent meanwhile. */
  tick(count = 1): Message[] {
    const messages: Message[] = [];
    for (let tick = 0; tick < count; tick += 1) messages.push(...this.step({ type: 'tick' }).messages);
    return messages;
  }

  /** Makes the oldest pending write durable. */
  persist(): Outcome {
    const write = this.unwritten.shift();
    if (write === undefined) throw new Error('nothing to persist');
    const { batch, messages } = write;
    this.storage.persist(batch, () => undefined);
    // They leave first: with a fast disk, the step may complete a later write, which can truncate what they acknowledge.
    this.send(messages);
    return this.step({ type: 'persisted', batch: batch.number, last: batch.last });
  }

  /** Makes the writes durable that are pending now. */
  flush(): void {
    for (const write of [...this.unwritten]) if (this.unwritten[0] === write) this.persist();
  }

  /** Takes a snapshot of all that is applied, and drops that part of the log. */
  compact(): void {
    const { applied: index, appliedConfiguration: configuration } = this;
    const last = { term: this.core.entryAt(index)?.term ?? 0, index };
    this.staged({ last, chunks: ['state'], ...(configuration && { configuration }) });
  }

  /** The process ends and loses its writes in flight. A new one starts, on another disk if given, and ticks once. */
  restart(contents?: DiskContents): void {
    this.unwritten.length = 0;
    if (contents !== undefined) this.fillDisk(contents);
    this.core = this.startCore(this.stored.snapshot?.last.index ?? 0);
    this.tick();
  }

  /** Wins pre-votes and votes of all others, and returns what the victory led to. */
  elect(): Outcome {
    let won = this.campaign();
    for (const peer of this.peers) {
      if (this.status.role !== 'preCandidate') break;
      this.receive(preVoteResponse(this.status, peer, { term: this.status.term + 1 }));
    }
    for (const peer of this.peers) {
      if (this.status.role !== 'candidate') break;
      won = this.receive(requestVoteResponse(this.status, peer));
    }
    if (this.status.role !== 'leader') throw new Error('not elected');
    return won;
  }

  /** Peers answer the appends they are sent, as though their logs agreed, until there is nothing more to say. */
  replicate(
    outcome: Pick<Outcome, 'messages'>,
    peers: readonly NodeId[] = this.peers,
    answer: (append: Message) => Message = accept,
  ): void {
    for (const message of outcome.messages) {
      if (message.type !== 'appendEntries' || !peers.includes(message.to)) continue;
      this.replicate(this.receive(answer(message)), peers, answer);
    }
  }

  /** A leader whose no-op is committed and acknowledged by all. */
  static leader(setup: CoreSetup = {}): CoreHarness {
    const harness = new CoreHarness(setup);
    harness.replicate(harness.elect());
    return harness;
  }

  peer(id: NodeId): PeerStatus {
    const peer = this.status.peers.find((status) => status.id === id);
    if (peer === undefined) throw new Error(`server ${id} is not a peer of a leader`);
    return peer;
  }

  private get peers(): NodeId[] {
    return Array.from({ length: 10 }, (_, id) => id).filter((id) => id !== this.status.id);
  }

  private fillDisk(contents: DiskContents): void {
    const { term = 0, votedFor = null, identity = null, log = [], snapshot = null } = contents;
    const { base = { term: 0, index: 0 }, entries = entriesOf(log, base.index + 1) } = contents;
    this.storage = new MemoryStorage();
    if (snapshot !== null) this.storage.stage(deepFreeze(snapshot), () => undefined);
    const batch: StorageBatch = {
      number: 0,
      hardState: { term, votedFor },
      identity,
      snapshot: snapshot?.last ?? null,
      truncateFrom: null,
      compactTo: base,
      appended: entries,
      last: entries.at(-1) ?? base,
    };
    this.storage.persist(batch, () => undefined);
  }

  private startCore(applied: number): RaftCore {
    const { size = 3, config, randomElectionTicks = (): number => ELECTION_TICKS } = this.setup;
    const servers = Array.from({ length: size }, (_, server) => server);
    const { stored } = this;
    this.applied = applied;
    this.appliedConfiguration = stored.snapshot?.configuration;
    return new RaftCore(
      { ...defaultRaftConfig, id: this.id, servers, ...config },
      { ...stored, entries: deepFreeze(stored.entries), applied },
      randomElectionTicks,
      () => this.drawId(),
    );
  }

  private drawId(): string {
    const { name } = this.setup;
    this.idsDrawn += 1;
    if (name === undefined) return `drawn${this.idsDrawn}`;
    return this.idsDrawn === 1 ? name : `${name}.${this.idsDrawn}`;
  }

  private send(messages: readonly Message[]): void {
    for (const message of messages) this.setup.send?.(message);
  }

  /** Keeps what a state machine and its clients would learn from an output. */
  private record(output: Output): Outcome {
    const { batch, messagesAfterPersist, received, ...rest } = output;
    for (const { request, entry } of output.accepted) this.outcomes.set(request, entry.index);
    for (const { request, index } of output.readable) this.outcomes.set(request, index);
    for (const { request, reason } of output.dropped) this.outcomes.set(request, reason);
    if (output.installed !== null) {
      this.applied = output.installed.last.index;
      this.appliedConfiguration = output.installed.configuration;
    }
    for (const entry of output.committed) {
      this.applied = entry.index;
      if (entry.kind === 'configuration') this.appliedConfiguration = entry;
    }
    if (received !== null) this.chunks = [...this.chunks.slice(0, received.number), received.data];
    return {
      ...rest,
      received: received?.isLast === true ? { ...received.snapshot, chunks: this.chunks } : null,
      messages: [...output.messages, ...messagesAfterPersist],
      batches: batch === null ? [] : [batch],
    };
  }
}

function joined(first: Outcome, second: Outcome): Outcome {
  return {
    batches: [...first.batches, ...second.batches],
    messages: [...first.messages, ...second.messages],
    accepted: [...first.accepted, ...second.accepted],
    received: second.received ?? first.received,
    installed: second.installed ?? first.installed,
    committed: [...first.committed, ...second.committed],
    entriesWanted: [...first.entriesWanted, ...second.entriesWanted],
    acknowledged: second.acknowledged ?? first.acknowledged,
    readable: [...first.readable, ...second.readable],
    dropped: [...first.dropped, ...second.dropped],
    role: second.role ?? first.role,
    leadershipTransferResult: second.leadershipTransferResult ?? first.leadershipTransferResult,
    mismatches: [...first.mismatches, ...second.mismatches],
    identity: second.identity ?? first.identity,
    configuration: second.configuration ?? first.configuration,
    trace: [...first.trace, ...second.trace],
  };
}
