import { defaultRaftConfig, type RaftConfig } from '../../src/raft/config.js';
import type { RaftCore } from '../../src/raft/core.js';
import type { RequestedChange } from '../../src/raft/membership/configuration.js';
import type { Input, Output, StorageBatch } from '../../src/raft/output.js';
import type {
  Entry,
  EntryId,
  Message,
  NodeId,
  RequestMessage,
  ResponseMessage,
  Snapshot,
} from '../../src/raft/types.js';
import { nothingStored, type StoredState } from '../../src/driver/storage.js';
import { SafetyViolation } from '../sim/safety.js';
import { oldIdentity } from '../sim/voters.js';
import type { Digest } from './digest.js';
import { expire, isTransferring, partsOf, sequencesInFlight, silenceFollowers } from './fields.js';
import { checkLineage, mayDiverge } from './forgetting.js';
import { FOREIGN_PEER_LIST, mayBootstrapTwice, type ClusterModel, type Place } from './model.js';
import { digestOf, numbersIn, resetTimers, tokenOf } from './objects.js';
import { emptyReaction, removals, type HostEvent, type Reaction, type HostInput } from './hostInput.js';

/**
 * A request whose sender waits for the outcome. Its sequence number stays here: on the network all requests have the
 * same one, and the answer gets the real one back if the request is still the append in flight.
 */
export interface AwaitedRequest {
  readonly request: RequestMessage;
  /** Tells the open requests to one peer apart; at least 1. */
  readonly slot: number;
}

/** A peer's request that has no answer yet. */
interface OpenRequest {
  readonly number: number;
  /** The answer that the core has made, and the batch that it waits for. */
  readonly answer?: ResponseMessage;
  readonly batch?: number;
}

interface PendingWrite {
  readonly batch: StorageBatch;
  readonly after: StoredState;
}

const SEQUENCE_ON_NETWORK = 1;
const CHUNKS = [0, 1];
/** All proposals are alike: an entry is told from others by its term and index. */
export const COMMAND = 'x';

/**
 * One process with its disk and its state machine, isolated from time and from the network. It receives one input at a
 * time and returns its reaction. A subclass drives the production code.
 */
export abstract class Host {
  /** The contents of the disk, and the writes in flight, oldest first. */
  durable: StoredState = nothingStored;
  writes: PendingWrite[] = [];
  lost: readonly StoredState[] = [];
  /** The copy of the directory that a rollback restores. */
  backup: StoredState | undefined;
  /** The directory, while the process runs without it. */
  unusedDirectory: StoredState | undefined;
  /** Snapshots on their way to the disk, oldest first. */
  staging: Snapshot[] = [];
  /** The state machine, which remembers nothing else. */
  applied: EntryId = nothingStored.base;
  protected exchanges: AwaitedRequest[] = [];
  protected open: OpenRequest[] = [];
  protected reaction = emptyReaction();
  /** The number of entries that were committed when the read of this input began. */
  protected floor = 0;
  /** The same for the reads that wait in the core. */
  private reads: { readonly request: number; readonly floor: number }[] = [];
  /** The writes that the core has neither put in its log nor refused. */
  private proposals: number[] = [];
  private requests = 0;
  private isReceiving = false;
  private justStaged: Snapshot | null = null;
  /**
   * Copies of a host share the function that generates ids, and so this counter. `idCount` is each copy's own value.
   */
  private readonly counter = { idCount: 0 };
  private idCount = 0;
  private wipes = 0;

  constructor(
    protected readonly model: ClusterModel,
    readonly place: Place,
  ) {}

  /** Undefined before the start, and when the process has stopped because its directory was replaced. */
  abstract get core(): RaftCore | undefined;

  get id(): NodeId {
    return this.place % this.model.servers;
  }

  /** The contents of the disk once all writes are done. */
  get submitted(): StoredState {
    return this.writes.at(-1)?.after ?? this.durable;
  }

  get heldAnswers(): number {
    return this.open.length;
  }

  /** @throws Error on a violation that can be detected on this host alone */
  perform(input: HostInput): Reaction {
    const reaction = (this.reaction = emptyReaction());
    const { exchanges, durable } = this;
    const committed = this.core?.status.commitIndex ?? 0;
    const sent = JSON.stringify(exchanges);
    this.counter.idCount = this.idCount;
    this.isReceiving = input.kind === 'request';
    this.dispatch(input);
    if (this.core?.isSuperseded === true && mayDiverge(this.model)) this.dispatch({ kind: 'wipe' });
    if (this.model.disks === 'instant')
      while (this.writes.length > 0 && this.core !== undefined) this.write();
    this.finish();
    // A message may wait for its connection, and is only then encoded.
    if (JSON.stringify(exchanges) !== sent)
      throw new SafetyViolation(
        'a message stays as it was sent',
        `server ${this.id} modifies a message in flight`,
      );
    this.idCount = this.counter.idCount;
    if (this.core === undefined) this.disconnect();
    else this.conclude(this.core, committed);
    this.reaction = emptyReaction();
    const isOpen = ({ request }: { request: RequestMessage }): boolean =>
      this.exchanges.some((exchange) => exchange.request === request);
    reaction.changesDisk = this.durable !== durable;
    reaction.closed = exchanges
      .filter((each) => !isOpen(each))
      .map(({ request, slot }) => ({ peer: request.to, slot }));
    reaction.requests = reaction.requests.map((sent) => ({
      request: onNetwork(sent.request),
      slot: isOpen(sent) ? sent.slot : 0,
    }));
    return reaction;
  }

  /** Equal for hosts that react alike to all that may follow. */
  digest(): Digest {
    const { place, core, durable, lost, backup, unusedDirectory, wipes, staging, applied, idCount } = this;
    const exchanges: Record<NodeId, Record<string, unknown>> = {};
    for (const exchange of this.exchanges) {
      const { to, term } = exchange.request;
      (exchanges[to] ??= {})[`slot ${exchange.slot}`] = [
        term,
        core && sequencesInFlight(core, to).indexOf(this.sequenceOf(exchange)) + 1,
      ];
    }
    const writes = this.writes.map(({ batch, after }) => ({
      ...batch,
      number: 0,
      snapshot: batch.snapshot && after.snapshot,
    }));
    const open = this.open.map(({ answer, batch }) => [
      answer,
      this.writes.findIndex((write) => write.batch.number === batch),
    ]);
    const floors = this.reads.map(({ floor }) => floor);
    const facts = {
      place,
      core,
      durable,
      lost,
      backup,
      unusedDirectory,
      wipes,
      writes,
      staging,
      applied,
      idCount,
      exchanges,
      open,
      floors,
      driver: this.driverFacts(),
    };
    return digestOf(facts, this.model.servers, core);
  }

  /** Starts a new process on the durable contents of the disk, or, after the crash hook, a new core in the old one. */
  protected abstract boot(isNewProcess: boolean): void;
  protected abstract input(
    input: Input & { type: 'tick' | 'diskStuck' | 'handOver' | 'upgradeMembership' },
  ): void;
  protected abstract receive(request: RequestMessage, number: number): void;
  /** @param exchange undefined for an answer that is no longer awaited */
  protected abstract answered(answer: ResponseMessage, exchange: AwaitedRequest | undefined): void;
  protected abstract failed(exchange: AwaitedRequest): void;
  protected abstract call(kind: 'propose' | 'read'): void;
  protected abstract changeMembers(change: RequestedChange, index: number): void;
  protected abstract takeSnapshot(): void;
  protected abstract written(batch: StorageBatch): void;
  protected abstract staged(snapshot: Snapshot): void;
  /** Ends an input. */
  protected abstract finish(): void;
  /** The state of the driver, as far as it does not follow from the rest. */
  protected abstract driverFacts(): unknown;

  protected get config(): RaftConfig {
    const { directories, join, large, spare, changes, window, forgetful } = this.model;
    const members = this.model.servers - spare;
    // A new directory in a cluster whose members may have changed needs the current cluster file, and `--join`.
    const isAdded = this.id >= members || (changes > 0 && this.generation > 0);
    const servers = Array.from({ length: isAdded ? this.model.servers : members }, (_, id) => id);
    return {
      ...defaultRaftConfig,
      id: this.id,
      servers,
      roster: this.peerListHash,
      joins: isAdded || (join && this.generation > 0 && this.id > 0),
      ...(large ? { appendBytesMax: 1 } : {}),
      ...(window > 1 ? { appendWindow: () => window } : {}),
      ...(forgetful && { isForgetful: true, openingCommands: this.nextId() }),
      hasDirectory: directories && this.unusedDirectory === undefined,
      // Without a directory only time protects a forgotten vote. None passes, so this delay never ends.
      voteDelayTicks: this.wipes > 0 && !directories && !forgetful ? defaultRaftConfig.electionMaxTicks : 0,
      tailEntriesMax: 0,
    };
  }

  /** The digest of the cluster file with which a core starts now. Messages carry none unless files can differ. */
  private get peerListHash(): string {
    const { stranger, moved } = this.model;
    if (stranger && this.place !== this.id) return FOREIGN_PEER_LIST;
    if (moved && this.durable.identity !== null) return 'moved';
    return stranger || moved ? 'first' : '';
  }

  /** Tells the disks of a server apart: 0 for its first one, and odd for those of its second process. */
  private get generation(): number {
    return 2 * this.wipes + (this.place === this.id ? 0 : 1);
  }

  protected idSource(): () => string {
    const { counter, id, generation } = this;
    return () => tokenOf(id, generation, (counter.idCount += 1));
  }

  /** A new leader is about to generate the id of its leadership. */
  private nextId(): () => string[] {
    const { counter, id, generation } = this;
    return () => [tokenOf(id, generation, counter.idCount + 1)];
  }

  /** Notes a step of the core. */
  protected stepped(input: Input, output: Output): void {
    this.reaction.outputs.push(output);
    if (input.type === 'read')
      for (const { request } of input.reads) this.reads.push({ request, floor: this.floor });
    for (const { request, index } of output.readable) this.checkRead(request, index);
    this.reads = this.reads.filter(
      (read) => ![...output.readable, ...output.dropped].some(({ request }) => request === read.request),
    );
    if (input.type === 'propose') this.proposals.push(...input.proposals.map(({ request }) => request));
    this.proposals = this.proposals.filter(
      (proposal) => ![...output.accepted, ...output.dropped].some(({ request }) => request === proposal),
    );
    const [answer] = output.messagesAfterPersist;
    const batch = (output.batch ?? this.writes.at(-1)?.batch)?.number;
    if (answer !== undefined && batch !== undefined)
      this.open[this.open.length - 1] = { number: this.requests, answer: answer as ResponseMessage, batch };
  }

  protected submit(batch: StorageBatch): void {
    if (batch.truncateFrom !== null && this.core?.status.role === 'leader')
      throw new SafetyViolation('leader append-only', `leader ${this.id} truncates its log`);
    if ((batch.truncateFrom ?? Infinity) <= this.applied.index && batch.snapshot === null)
      throw new SafetyViolation(
        'committed entries are immutable',
        `server ${this.id} truncates what it has applied`,
      );
    this.writes.push({ batch, after: afterBatch(this.submitted, batch, this.justStaged) });
    this.observe({ kind: 'submitted', batch: { ...batch, number: 0 } });
  }

  /** @param slot 0 when the sender does not care about the outcome */
  protected send(request: RequestMessage, slot: number): AwaitedRequest {
    const exchange = { request, slot };
    if (slot > 0) this.exchanges = [...this.exchanges, exchange];
    this.reaction.requests.push(exchange);
    this.observe({ kind: 'sent', message: onNetwork(request) });
    return exchange;
  }

  protected close(exchange: AwaitedRequest | undefined): void {
    this.exchanges = this.exchanges.filter((each) => each !== exchange);
  }

  /** Answers the peer's request of this number; null closes it without an answer. */
  protected reply(number: number, answer: ResponseMessage | null): void {
    const position = this.open.findIndex((request) => request.number === number);
    if (position < 0) return;
    this.open.splice(position, 1);
    if (answer !== null) this.observe({ kind: 'sent', message: answer });
    if (answer !== null && 'commitIndex' in answer)
      this.observe({ kind: 'committed', index: answer.commitIndex, term: answer.term });
    if (this.isReceiving && number === this.requests) this.reaction.reply = answer;
    else this.reaction.released.push({ position, answer });
  }

  protected apply(entry: Entry): void {
    this.applied = { term: entry.term, index: entry.index };
    this.observe({ kind: 'applied', entry, term: this.core?.status.term ?? 0 });
  }

  /** Each chunk names its snapshot, its position and its author, since another server may divide a state differently. */
  protected chunksOf({ term, index }: EntryId, author = this.id): string[] {
    return CHUNKS.map((chunk) => tokenOf(author, term, index, chunk));
  }

  protected install(chunks: readonly string[], index: number): void {
    const [author = 0, term = 0] = numbersIn(chunks[0] ?? '');
    if (chunks.join() !== this.chunksOf({ term, index }, author).join())
      throw new SafetyViolation(
        'state machine safety',
        `server ${this.id} installs chunks that are not one snapshot up to ${index}`,
      );
    this.applied = { term, index };
    this.observe({ kind: 'installed', index });
  }

  /** The request's sequence number while it is an append in flight; else 0, which no append has. */
  protected sequenceOf({ request }: AwaitedRequest): number {
    const { core } = this;
    if (core === undefined || !('sequence' in request) || request.term !== core.status.term) return 0;
    return sequencesInFlight(core, request.to).includes(request.sequence) ? request.sequence : 0;
  }

  private dispatch(input: HostInput): void {
    const { core } = this;
    switch (input.kind) {
      case 'request':
        this.requests += 1;
        this.open.push({ number: this.requests });
        if (core !== undefined) this.receive(input.message, this.requests);
        return;
      case 'answer':
      case 'failure':
        this.end(input);
        return;
      case 'timeout':
      case 'heartbeat':
      case 'overdue':
        if (core !== undefined) expire(core, input.kind);
        this.input({ type: 'tick' });
        return;
      case 'pause':
        this.input({ type: 'tick' });
        this.input({ type: 'tick' });
        return;
      case 'silence':
        if (core !== undefined) silenceFollowers(core);
        return;
      case 'stuck':
        this.input({ type: 'diskStuck' });
        return;
      case 'handover':
        this.input({ type: 'handOver' });
        return;
      case 'read':
        this.floor = input.floor;
        this.call('read');
        return;
      case 'propose':
        this.call('propose');
        return;
      case 'snapshot':
        this.takeSnapshot();
        return;
      case 'write':
        this.write();
        return;
      case 'stage':
        this.stage();
        return;
      case 'crash':
        this.restart(false);
        return;
      case 'start':
        if (this.model.legacy && this.generation === 0)
          this.durable = { ...nothingStored, identity: oldIdentity(tokenOf(this.id, 0, 0)) };
        this.restartWithDirectory(undefined);
        return;
      case 'kill':
        this.restartWithDirectory(this.unusedDirectory);
        return;
      case 'wipe':
        this.wipes += 1;
        this.restartWithDirectory(nothingStored);
        return;
      case 'diskless':
        this.unusedDirectory = this.durable;
        this.restart(true, nothingStored);
        return;
      case 'backup':
        this.backup = this.durable;
        return;
      case 'rollback':
        this.restartWithDirectory(this.backup);
        return;
      case 'upgrade':
        this.input({ type: 'upgradeMembership' });
        return;
      case 'add':
      case 'remove0':
      case 'remove1':
      case 'remove2':
      case 'remove3':
      case 'remove4':
        if (core !== undefined) this.command(input.kind, core);
        return;
    }
  }

  private command(kind: 'add' | (typeof removals)[number], core: RaftCore): void {
    const { index, members } = core.status.configuration;
    const gap = members.findIndex(({ id }, position) => id !== position);
    if (kind === 'add')
      this.changeMembers({ kind, id: gap < 0 ? members.length : gap, address: 'host:1' }, index);
    else this.changeMembers({ kind: 'remove', id: removals.indexOf(kind) }, index);
  }

  private end(outcome: HostInput & { kind: 'answer' | 'failure' }): void {
    const exchange = this.exchanges.find(
      ({ request, slot }) => request.to === outcome.peer && slot === outcome.slot,
    );
    this.close(exchange);
    if (outcome.kind === 'failure') {
      if (exchange !== undefined) this.failed(exchange);
      return;
    }
    const { message } = outcome;
    if (!('sequence' in message)) this.answered(message, exchange);
    else {
      const isEchoed = exchange !== undefined && message.sequence === SEQUENCE_ON_NETWORK;
      this.answered({ ...message, sequence: isEchoed ? this.sequenceOf(exchange) : 0 }, exchange);
    }
  }

  private write(): void {
    const write = this.writes.shift();
    if (write === undefined) return;
    const [first] = this.durable.entries;
    // Rule F5: the acknowledgement of the first configuration counts, even if rule F4 drops that entry afterwards.
    if (write.batch.truncateFrom === 1 && first?.kind === 'configuration' && mayBootstrapTwice(this.model))
      this.lost = [...this.lost, { ...this.durable, entries: [first] }];
    this.durable = write.after;
    this.written(write.batch);
  }

  private stage(): void {
    this.justStaged = this.staging.shift() ?? null;
    if (this.justStaged !== null) this.staged(this.justStaged);
  }

  private restartWithDirectory(otherDisk: StoredState | undefined): void {
    this.unusedDirectory = undefined;
    this.restart(true, otherDisk);
  }

  /**
   * The crash hook leaves the process alive: its writes complete, and its state machine stays.
   *
   * @param otherDisk takes the place of the present one
   */
  private restart(isNewProcess: boolean, otherDisk?: StoredState): void {
    this.disconnect();
    if (otherDisk !== undefined) {
      this.lost = [...this.lost, this.durable];
      this.durable = otherDisk;
    }
    if (isNewProcess) {
      this.applied = nothingStored.base;
      this.observe({ kind: 'started', isDiskLost: otherDisk !== undefined });
    } else this.durable = this.submitted;
    this.writes = [];
    this.boot(isNewProcess);
    // The first tick persists the directory's new incarnation.
    this.input({ type: 'tick' });
  }

  private disconnect(): void {
    for (const { number } of [...this.open]) this.reply(number, null);
    this.exchanges = [];
    this.staging = [];
    this.reads = [];
    this.proposals = [];
    this.reaction.isDisconnected = true;
  }

  private conclude(core: RaftCore, committedBefore: number): void {
    resetTimers(core);
    const { status } = core;
    const { term, role, commitIndex } = status;
    if (this.reaction.outputs.some((output) => output.role?.role === 'leader'))
      this.observe({ kind: 'elected', term });
    if (commitIndex > committedBefore) this.observe({ kind: 'committed', index: commitIndex, term });
    if (this.model.forgetful) checkLineage(core, this.submitted, COMMAND);
    if (core.isSuperseded)
      throw new SafetyViolation('state machine safety', `server ${this.id} drops committed entries`);
    const hasUnanswered = this.proposals.length > 0 || (role !== 'leader' && this.reads.length > 0);
    if (hasUnanswered && !isTransferring(core))
      throw new SafetyViolation('every call ends', `server ${this.id} never answers a read or a write`);
    if (!isStoredIn(this.submitted, core))
      throw new SafetyViolation(
        'the persistent state goes to the disk',
        `server ${this.id} would recover a different term, vote, log or identity`,
      );
  }

  private checkRead(request: number, index: number): void {
    const { floor = 0 } = this.reads.find((read) => read.request === request) ?? {};
    if (index < floor)
      throw new SafetyViolation(
        'linearizability',
        `server ${this.id} reads at index ${index}, but index ${floor} was committed when the read began`,
      );
  }

  private observe(observed: HostEvent): void {
    const { durable, submitted, lost } = this;
    this.reaction.observations.push({ observed, durable, submitted, lost });
  }
}

function onNetwork<Sent extends Message>(message: Sent): Sent {
  return 'sequence' in message ? { ...message, sequence: SEQUENCE_ON_NETWORK } : message;
}

function isStoredIn({ hardState, identity, snapshot, base, entries }: StoredState, core: RaftCore): boolean {
  const { status } = core;
  const hasVote = hardState.term === status.term && hardState.votedFor === status.votedFor;
  const hasLog =
    base.index + 1 === status.firstIndex &&
    base.index + entries.length === status.lastIndex &&
    (entries.at(-1) ?? base).term === status.lastTerm;
  return (
    hasVote &&
    hasLog &&
    (snapshot?.last.index ?? 0) === status.snapshotIndex &&
    JSON.stringify(identity) === JSON.stringify(partsOf(core).membership.identity)
  );
}

/** The contract of `Storage`, as a function. */
function afterBatch(stored: StoredState, batch: StorageBatch, staged: Snapshot | null): StoredState {
  const base = batch.compactTo ?? stored.base;
  const kept = stored.entries.filter(
    ({ index }) => index > base.index && index < (batch.truncateFrom ?? Infinity),
  );
  return {
    hardState: batch.hardState ?? stored.hardState,
    identity: batch.identity ?? stored.identity,
    snapshot: batch.snapshot === null ? stored.snapshot : staged,
    base,
    entries: [...kept, ...batch.appended],
  };
}
