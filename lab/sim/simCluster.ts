import { defaultRaftConfig } from '../../src/raft/config.js';
import type { TraceRecord } from '../../src/raft/output.js';
import type { Entry, EntryId, Message, NodeId, RequestMessage } from '../../src/raft/types.js';
import { counted } from '../../src/util/format.js';
import { describeMessage, hashOf, type Trace } from './trace.js';
import { Configurations } from './configurations.js';
import { checkSnapshot, Effects } from './effects.js';
import { definitionOfFault, type Fault } from './faults.js';
import { healAll, isEstablished, type FaultContext, type FaultTimes } from './faultContext.js';
import { Operator } from './operator.js';
import type { Plan } from './plan.js';
import { nothingStored } from '../../src/driver/storage.js';
import { Prng } from '../kit/prng.js';
import { checkLevelOfCommands, CONFIGURATION_LEVEL } from './versions.js';
import { Repetition } from './repetition.js';
import { REMOVED_NAMES_MAX, tinyLimits } from './revisions/limits.js';
import { Safety, SafetyViolation } from './safety.js';
import { DiskLog, SimDisk, type DiskCopy } from './simDisk.js';
import { SimNetwork } from './simNetwork.js';
import { SimServer, type SimProcess, type SimServerEvents, type SimServerSettings } from './simServer.js';
import type { VirtualTime } from './simHost.js';
import { changeIn, fillsSlot, isConfiguration, isQuorum, oldIdentity } from './voters.js';

const TICK_MS = 10;
const ELECTION_MIN_TICKS = 60;
const RPC_TIMEOUT_MS = 500;
const REPORT_MS_MAX = 10 * 60 * 1000;
const NOTHING_COMMITTED: EntryId = { term: 0, index: 0 };

/** Counts of a cluster's events, for the summary. */
export interface ClusterCounts {
  elections: number;
  messages: number;
  /** Snapshots taken, and state machines replaced by one. */
  snapshots: number;
  installed: number;
  /** The committed configurations after the first, by the kind of change. */
  readonly changes: Map<string, number>;
  /** 1 if the run has ended in a stall that only `surfstore recover` ends, because too many disks were lost. */
  stalls: number;
  readonly faults: Map<string, number>;
}

/** The disks of all servers at one moment, and the entries that were committed then. */
export interface ClusterCopy {
  readonly disks: readonly DiskCopy[];
  readonly committed: readonly Entry[];
}

/** A listener for the events of a cluster that the Raft page displays. */
interface ClusterObserver {
  /** A message has been sent, and will arrive at that moment. */
  travels(message: Message, arrivesMs: number): void;
  lost(message: Message): void;
  /** Why the core of a server did what it did. */
  traced(id: NodeId, records: readonly TraceRecord[]): void;
  committed(id: NodeId, entry: Entry): void;
  snapshotTaken(id: NodeId, index: number): void;
  lifecycle(id: NodeId, state: string): void;
  faultBegins(fault: Fault): void;
  faultEnds(fault: Fault): void;
  /** All faults end. */
  healed(): void;
}

/** The servers, the network between them, and the safety checker. */
export class SimCluster implements FaultContext {
  readonly servers: SimServer[];
  /** By place: the servers, and after them the old processes of those that were started elsewhere. */
  readonly places: SimServer[];
  readonly network: SimNetwork;
  readonly safety: Safety;
  readonly effects: Effects;
  readonly configurations: Configurations;
  readonly operator: Operator = new Operator(this);
  /** The first broken rule, once there is one. */
  violation: Error | undefined;
  /** Called with every message that leaves a server. */
  onSent: (message: Message) => void = () => undefined;
  /** Called with every request that reaches one. */
  onDelivered: (request: RequestMessage) => void = () => undefined;
  /** Called with the snapshots that servers take themselves and get from the leader, by the last index in them. */
  onSnapshot: (id: NodeId, kind: 'taken' | 'installed', index: number) => void = () => undefined;
  /** Called with each process of a server before it runs. */
  onStarted: (process: SimProcess, id: NodeId) => void = () => undefined;
  /** @default none */
  observer: ClusterObserver | undefined;
  /** Called when a link, a disk or a server has changed. */
  onChange: () => void = () => undefined;
  readonly counts: ClusterCounts = {
    elections: 0,
    messages: 0,
    snapshots: 0,
    installed: 0,
    changes: new Map(),
    stalls: 0,
    faults: new Map(),
  };
  private readonly random: Prng;
  private readonly settings: SimServerSettings;
  private readonly repetition = new Repetition();
  private readonly ends = new Set<() => void>();
  /** Cancels the faults' pending events. */
  private readonly awaited = new Set<() => void>();
  private readonly copies = new Map<FaultTimes, readonly DiskCopy[]>();
  /** When each server was last up; Infinity while it is. */
  private readonly upUntilMs = new Map<NodeId, number>();
  private isHealed = false;

  constructor(
    private readonly plan: Plan,
    private readonly time: VirtualTime,
    private readonly trace: Trace,
    /** Overrides the settings that follow from the plan and from production defaults. */
    own: Partial<SimServerSettings> = {},
  ) {
    this.random = new Prng(plan.seed);
    const { initialServers = plan.servers } = plan;
    this.network = new SimNetwork(time, this.random.fork(1), plan.network, {
      sent: (message, place) => {
        this.safety.sent(message, place);
        this.checkRepetition(message);
        this.onSent(message);
        this.noteMessage('send', message.from, message);
      },
      delivered: (request) => {
        this.onDelivered(request);
        this.noteMessage('receive', request.to, request);
      },
      travels: (message, arrivesMs) => this.observer?.travels(message, arrivesMs),
      lost: (message) => {
        this.noteMessage('lost', null, message);
        this.observer?.lost(message);
      },
      linksChanged: () => this.onChange(),
    });
    this.settings = { ...settingsOf(plan), mayStart: (id) => this.operator.mayStart(id), ...own };
    this.servers = Array.from({ length: plan.servers }, (_, id) => this.newServer(id));
    const [firstOlder] = plan.levels?.older ?? [];
    if (firstOlder !== undefined && (plan.levels?.olderLevels?.[firstOlder] ?? 0) < CONFIGURATION_LEVEL)
      for (const { id, disk } of this.servers.slice(0, initialServers))
        disk.putBack({ ...nothingStored, identity: oldIdentity(`${id}.0`), log: DiskLog.of([]) });
    this.places = [...this.servers];
    this.safety = new Safety(this.places, initialServers);
    this.safety.onCommitted = (id, entry) => this.noteCommitted(id, entry);
    this.configurations = new Configurations(this, initialServers, time);
    this.effects = new Effects(plan.sessionsMax, plan.revisions && REMOVED_NAMES_MAX);
  }

  /** @param stream the number of the server's own random stream */
  private newServer(id: NodeId, stream: number = id): SimServer {
    const { plan, random, time, network, settings } = this;
    const disk = new SimDisk(random.fork(100 + stream), plan.disk, plan.syncMs?.[id]);
    const clockRate = 1 + plan.clockSkew * (2 * random.fork(200 + stream).next() - 1);
    const server = new SimServer(
      id,
      disk,
      time,
      network,
      random.fork(300 + stream),
      clockRate,
      settings,
      this.events(),
    );
    server.isOlder = plan.levels?.older.includes(id) === true;
    server.olderLevel = plan.levels?.olderLevels?.[id] ?? 0;
    disk.onSubmitted = (batch) => {
      if (server.process?.node.isLeader === true) {
        if (plan.levels !== undefined && !server.isOlder)
          this.violation ??= checkLevelOfCommands(id, batch.appended, server.log);
        if (batch.appended.some(isConfiguration)) this.configurations.noteChange();
      }
      this.trace.include(server.place, batch);
      this.safety.batchSubmitted(server.place, batch);
    };
    disk.committed = () => this.safety.committedEntries;
    return server;
  }

  replace(old: SimServer): SimServer {
    const { id } = old;
    const fresh = this.newServer(id, this.places.length);
    fresh.replaceDisk(undefined, this.lastCommitted);
    this.settle(old, this.places.length);
    this.settle(fresh, id);
    this.configurations.noteLoss();
    return fresh;
  }

  takeBack(old: SimServer, fresh: SimServer): void {
    const { id, place } = old;
    fresh.kill();
    old.kill();
    this.settle(fresh, place);
    this.settle(old, id);
    old.hasMissed(this.lastCommitted);
    this.configurations.noteLoss();
    old.start();
  }

  resolveDuplicates(mayLoseDisk: (server: SimServer) => boolean): void {
    for (const old of this.places.slice(this.plan.servers)) {
      const fresh = this.servers[old.id];
      if (fresh === undefined || old.process === undefined) continue;
      const { committed } = this.configurations;
      // A retired process is left running, to see that it does no harm.
      if (committed.retired.includes(old.directory ?? '')) continue;
      if (fresh.disk.durableMemberStatus === 'voter') {
        // Without a configuration, a directory that was replaced may be promoted again.
        if (committed.slots.get(old.id) === old.directory) this.takeBack(old, fresh);
      } else if (mayLoseDisk(fresh)) old.kill();
      else this.takeBack(old, fresh);
    }
  }

  get members(): SimServer[] {
    const { members } = this.configurations.committed;
    return this.servers.filter(({ id }) => members.includes(id));
  }

  /** Whether all members are voters that have lost nothing, and no membership change is under way. */
  get isComplete(): boolean {
    const { current, committed } = this.configurations;
    const isVoter = (server: SimServer): boolean =>
      isEstablished(this, server) && fillsSlot(committed, server.id, server.directory);
    // Only a data directory is ever promoted.
    return current.length === 1 && (this.plan.hasDirectory === false || this.members.every(isVoter));
  }

  private noteCommitted(id: NodeId, entry: Entry): void {
    this.observer?.committed(id, entry);
    this.configurations.noteCommitted(entry);
    if (!isConfiguration(entry) || entry.index === 1) return;
    const kind = changeIn(entry) ?? 'upgrade';
    this.counts.changes.set(kind, (this.counts.changes.get(kind) ?? 0) + 1);
    if (this.isHealed) this.time.after(0, () => this.operator.followMembers());
  }

  /** The server is found at this place from now on. */
  private settle(server: SimServer, place: number): void {
    this.safety.moved(server.place, place);
    server.moveTo(place);
    this.places[place] = server;
    if (place === server.id) this.servers[place] = server;
  }

  after(delayMs: number, run: () => void): () => void {
    const cancel = this.time.after(delayMs, () => {
      this.awaited.delete(cancel);
      run();
    });
    this.awaited.add(cancel);
    return cancel;
  }

  startAll(): void {
    this.operator.followMembers();
    for (const server of this.servers) server.start();
    this.noteWhoIsUp();
  }

  currentLeader(): SimServer | undefined {
    return this.servers.find((server) => server.process?.node.isLeader === true);
  }

  get lastCommitted(): EntryId {
    return this.safety.committedEntries.at(-1) ?? NOTHING_COMMITTED;
  }

  /** Whether a fault has begun and not ended. */
  get hasFaults(): boolean {
    return this.ends.size > 0;
  }

  /** Undefined while a server is not a voter, or lacks entries that were lost with its disk. */
  copy(): ClusterCopy | undefined {
    if (!this.isComplete) return undefined;
    return {
      disks: this.servers.map(({ disk }) => disk.copy()),
      committed: [...this.safety.committedEntries],
    };
  }

  /** Before the servers start: gives them the disks of another cluster. */
  restore({ disks, committed }: ClusterCopy): void {
    disks.forEach((disk, id) => this.servers[id]?.disk.putBack(disk));
    this.safety.beginsWith(committed, Math.max(...disks.map(({ hardState }) => hardState.term)));
    this.effects.beginsWith(committed);
    for (const server of this.servers) this.operator.setUp(server);
  }

  copyDisksAt(atMs: number, fault: FaultTimes): void {
    this.time.after(atMs - this.time.nowMs, () => {
      const copies = this.servers.map(({ disk }) => disk.copy());
      this.copies.set(fault, copies);
    });
  }

  copyFor(fault: FaultTimes, { id }: SimServer): DiskCopy | undefined {
    return this.copies.get(fault)?.[id];
  }

  /** Schedules a fault and its end. */
  schedule(fault: Fault): void {
    const { prepare, begin } = definitionOfFault(fault);
    prepare?.(this, fault);
    this.after(fault.atMs - this.time.nowMs, () => {
      this.counts.faults.set(fault.kind, (this.counts.faults.get(fault.kind) ?? 0) + 1);
      this.trace.note('fault', null, [], () => JSON.stringify(fault));
      this.observer?.faultBegins(fault);
      const undo = begin(this, fault);
      const end = (): void => {
        if (!this.ends.delete(end)) return;
        this.trace.note('repair', null, [], () => fault.kind);
        this.observer?.faultEnds(fault);
        undo();
        this.noteWhoIsUp();
      };
      this.ends.add(end);
      this.noteWhoIsUp();
      this.time.after(fault.forMs, end);
    });
  }

  /** Ends all faults, whatever their plan; the network is perfect from now on. */
  heal(): void {
    this.trace.note('heal', null, [], () => 'all faults end');
    this.observer?.healed();
    this.ends.clear();
    for (const cancel of this.awaited) cancel();
    this.network.setBehaviour({
      ...this.plan.network,
      loss: 0,
      duplication: 0,
      tail: 0,
      latencyMaxMs: 2,
      latencyMinMs: 0.1,
    });
    this.isHealed = true;
    healAll(this);
    this.noteWhoIsUp();
  }

  /**
   * No client may get an answer in which no majority took part. These servers need not have been up together: a
   * message waits for a server that is paused.
   */
  checkAnswer(server: number, arrivedMs: number): void {
    const wasUp = (id: NodeId): boolean => (this.upUntilMs.get(id) ?? -1) >= arrivedMs;
    if (this.configurations.since(arrivedMs).some((voters) => isQuorum(voters, wasUp))) return;
    const seen = this.servers.filter(({ id }) => wasUp(id));
    this.violation ??= new SafetyViolation(
      'no reply without a majority',
      `server ${server} answers a call that arrived at ${arrivedMs.toFixed(3)} ms, with only ${counted(seen.length, 'server')} up since then`,
    );
  }

  private checkRepetition(message: Message): void {
    const detail = this.repetition.note(message, this.time.nowMs);
    if (detail !== undefined)
      this.violation ??= new SafetyViolation('a leader sends nothing again and again', detail);
  }

  private noteWhoIsUp(): void {
    this.onChange();
    const up = new Set(this.places.filter(({ isAlive }) => isAlive).map(({ id }) => id));
    for (const { id } of this.servers)
      if (up.has(id)) this.upUntilMs.set(id, Infinity);
      else if (this.upUntilMs.get(id) === Infinity) this.upUntilMs.set(id, this.time.nowMs);
  }

  private noteMessage(kind: string, server: number | null, message: Message): void {
    this.counts.messages += kind === 'send' ? 1 : 0;
    this.trace.note(kind, server, [hashOf(message)], () => describeMessage(message));
  }

  /** The old processes of replaced servers are not displayed. */
  private observerOf(place: number): ClusterObserver | undefined {
    return place < this.plan.servers ? this.observer : undefined;
  }

  private events(): SimServerEvents {
    return {
      role: (id, role, term) => {
        this.trace.note('role', id, [term], () => `${role} in term ${term}`);
        if (role !== 'leader') return;
        this.counts.elections += 1;
        this.safety.becameLeader(id, term);
      },
      traced: (id, records) => {
        this.trace.include(id, records);
        this.observerOf(id)?.traced(id, records);
      },
      applying: (id, entry, term) => {
        this.trace.note(
          'apply',
          id,
          [entry.index, entry.term],
          () => `${entry.index}/${entry.term} ${entry.command}`,
        );
        this.safety.appliedEntry(id, entry, term);
      },
      applied: (id, entry, result) => this.effects.applied(id, entry, result),
      installed: (id, index, state) => {
        this.trace.note('install', id, [index], () => `snapshot up to ${index}`);
        this.counts.installed += 1;
        this.safety.installedSnapshot(id, index);
        checkSnapshot(
          id,
          state,
          this.plan.sessionsMax,
          this.safety.committedEntries.slice(0, index),
          this.settings.stateLimits,
        );
      },
      snapshotTaken: (id, index) => {
        this.trace.note('snapshot', id, [index], () => `up to ${index}`);
        this.counts.snapshots += 1;
        this.onSnapshot(id, 'taken', index);
        this.observerOf(id)?.snapshotTaken(id, index);
      },
      snapshotReceived: (id, index) => this.onSnapshot(id, 'installed', index),
      started: (id) => {
        this.safety.startedAnew(id);
        const { process } = this.places[id] ?? {};
        if (process !== undefined) this.onStarted(process, id);
      },
      diskReplaced: (server) => {
        this.operator.setUp(server);
        this.configurations.noteLoss();
      },
      lifecycle: (id, state) => {
        this.trace.note('lifecycle', id, [], () => state);
        const server = this.places[id];
        if (state === 'replaced' && server !== undefined)
          this.time.after(REACTION_MS, () => this.operator.stopRetired(server));
        this.observerOf(id)?.lifecycle(id, state);
        this.noteWhoIsUp();
      },
      changed: () => this.noteWhoIsUp(),
      broken: (error) => (this.violation ??= error),
    };
  }
}

function settingsOf(plan: Plan): SimServerSettings {
  return {
    serverCount: plan.initialServers ?? plan.servers,
    raft: {
      ...defaultRaftConfig,
      ...plan.raft,
      isForgetful: plan.hasDirectory === false,
      appendWindow: () => plan.appendWindow ?? 1,
      // Peer-list hashes are compared only in plans where they can differ, because every message carries its sender's.
      roster: plan.faults.some(({ kind }) => kind === 'move') ? 'list' : '',
      voteDelayTicks: plan.voteDelayTicks ?? defaultRaftConfig.voteDelayTicks,
      tailEntriesMax: plan.snapshots.tailEntriesMax,
      // As in real servers: the network reports what became of a request, however long that takes.
      inFlightTicksMax: REPORT_MS_MAX / TICK_MS,
    },
    tickMs: TICK_MS,
    turnMs: 1,
    hasDirectory: plan.hasDirectory,
    replyAfter: plan.replyAfter,
    electionMinTicks: ELECTION_MIN_TICKS,
    exchange: { timeoutMs: RPC_TIMEOUT_MS },
    waitingCallsMax: plan.waitingCallsMax,
    snapshots: { ...plan.snapshots, bytesMax: Number.POSITIVE_INFINITY },
    sessionsMax: plan.sessionsMax,
    levelAfterMs: plan.levels?.afterMs,
    stateLimits: plan.revisions && tinyLimits,
  };
}

/** How long it takes until a process that asks to be stopped is stopped. */
const REACTION_MS = 1_000;
