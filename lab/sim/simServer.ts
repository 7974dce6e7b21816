import type { AtPlace, ServedCalls, ExchangeSettings, SimNetwork } from './simNetwork.js';
import { LocalResults } from '../../src/server/replica/localResults.js';
import { LeaderRouter } from '../../src/driver/leaderRouter.js';
import type { NodeListener } from '../../src/driver/listener.js';
import type { PendingCall } from '../../src/driver/pendingRequests.js';
import type { ReplyAfter } from '../../src/raft/output.js';
import type { RaftNode } from '../../src/driver/raftNode.js';
import type { SnapshotPolicy } from '../../src/driver/snapshots.js';
import { atOnce, GridTicker } from '../../src/driver/clock.js';
import type { RaftConfig } from '../../src/raft/config.js';
import type { TraceRecord } from '../../src/raft/output.js';
import type { Entry, EntryId, NodeId } from '../../src/raft/types.js';
import type { CommandResult } from '../../src/protocol/command.js';
import { LEVEL_MIN } from '../../src/protocol/levels.js';
import { ChangeWaiters } from '../../src/server/revisions/changeWaiters.js';
import { ExpiryTimer } from '../../src/server/revisions/expiry.js';
import { LeaseTimer } from '../../src/server/revisions/leaseTimer.js';
import { LeaseRenewals } from '../../src/server/service/leaseRenewals.js';
import type { Command } from '../../src/server/stateMachine/commandTable.js';
import { decodeCommand } from '../../src/server/stateMachine/entry/forms.js';
import { encodeCommand, urgencyOf } from '../../src/server/stateMachine/entry/encode.js';
import { ServiceState, type StateLimits } from '../../src/server/stateMachine/serviceState.js';
import type { StateMachine } from '../../src/driver/stateMachine.js';
import type { Prng } from '../kit/prng.js';
import { versionServingAt, versionWithoutLevels, type Gate, type ServerVersion } from './versions.js';
import type { FormerDirectory, WatchedServer } from './safety.js';
import { DISK_FAILURE, type DiskCopy, type SimDisk } from './simDisk.js';
import { SimHost, type VirtualTime } from './simHost.js';
import { SimLeaderCalls } from './simLeaderCalls.js';
import { simLogOf } from './simLog.js';

/** Settings shared by all servers of a run. */
export interface SimServerSettings {
  /** The size of the first cluster file. */
  readonly serverCount: number;
  /** Whether a process of this server may be started now. @default always */
  readonly mayStart?: (id: NodeId) => boolean;
  readonly raft: Omit<RaftConfig, 'id' | 'servers'>;
  readonly tickMs: number;
  /** The number of ticks that may be put off; 0 where each is to be seen. @default as in production */
  readonly deferredTicksMax?: number;
  readonly electionMinTicks: number;
  readonly exchange: ExchangeSettings;
  readonly waitingCallsMax: number;
  readonly snapshots: SnapshotPolicy & { readonly heldBytesMax?: number };
  readonly sessionsMax: number;
  /** As `--level-after`. @default servers have no levels */
  readonly levelAfterMs?: number | undefined;
  /** For servers with feature levels. @default as in production */
  readonly stateLimits?: StateLimits | undefined;
  /** @default majority */
  readonly replyAfter?: ReplyAfter | undefined;
  /** Follows the calls of clients on every server. */
  readonly calls?: Pick<NodeListener, 'callStarted' | 'callAnswered' | 'callFailed'>;
  /** Whether the server has a data directory with an identity, and so can detect that it was wiped. @default true */
  readonly hasDirectory?: boolean | undefined;
  /** Returns a new election timeout for a server. @default random */
  readonly randomElectionTicks?: (id: NodeId) => number;
  /** Schedules one piece of a server's long-running work. @default after a random delay */
  readonly defer?: (id: NodeId, host: SimHost, run: () => void) => () => void;
  /**
   * For how long the requests of clients are gathered for one step; then they wait for each other, too, to share a
   * commit.
   *
   * @default each is a step of its own
   */
  readonly turnMs?: number;
}

/** The longest wait before a piece of a snapshot is written or read. */
const PIECE_MS_MAX = 3;
/** Its random stream is independent of the one for elections. */
const PIECE_FORK = 1;
const CALLS_FORK = 2;
/** The first of the random streams for ids; each incarnation of a server has its own. */
const IDS_FORK = 1000;

/** Receives the events of the process at a place, which is the number of its server; see {@link AtPlace}. */
export interface SimServerEvents {
  role(id: NodeId, role: string, term: number): void;
  /** Why its core did what it did. */
  traced?(id: NodeId, records: readonly TraceRecord[]): void;
  /** An entry is going to be applied, and then has been, with this result. */
  applying(id: NodeId, entry: Entry, term: number): void;
  applied(id: NodeId, entry: Entry, result: CommandResult): void;
  /** The state machine was replaced by a snapshot up to `index`. */
  installed(id: NodeId, index: number, state: ServiceState): void;
  /** A snapshot up to `index` is going to be stored in place of the log. */
  snapshotTaken(id: NodeId, index: number): void;
  /** A snapshot up to `index` that came from the leader is stored and in use. */
  snapshotReceived?(id: NodeId, index: number): void;
  started(id: NodeId): void;
  diskReplaced?(server: SimServer): void;
  lifecycle(id: NodeId, state: string): void;
  /** It may take part now, or not any more. */
  changed(): void;
  /** The server stopped itself because a rule is broken. */
  broken(error: Error): void;
}

/** One incarnation of a server: the production driver, core and state machine on a simulated process. */
export interface SimProcess {
  readonly host: SimHost;
  readonly node: Omit<RaftNode<CommandResult>, keyof Gate>;
  readonly gate: Gate;
  readonly state: ServiceState;
  readonly router: LeaderRouter<CommandResult>;
  readonly waiters: ChangeWaiters;
  readonly renewals: LeaseRenewals;
}

/** A simulated server: a persistent disk, and a process that can be killed and restarted. */
export class SimServer implements WatchedServer, AtPlace {
  /** Where others find its process. */
  place: number;
  /** Whether the server starts with an older version from now on. */
  isOlder = false;
  /** The lowest feature level at which that version serves. */
  olderLevel = 0;
  /** Whether its next processes have `--join`. */
  joins = false;
  /** The servers of its cluster file, if that was written after a membership change. It then has `--join` too. */
  editedFile: readonly NodeId[] | undefined;
  /** The same server with its data directory, if this one was started without `--data-dir` in its place. */
  withDirectory: SimServer | undefined;
  private current: SimProcess | undefined;
  /** The entry that it must hold again before it counts, after its disk was lost. */
  private lost: EntryId | undefined;
  private isBlank = false;
  /** Whether its process was started on a disk that belonged to no cluster. */
  private startedNew = false;
  private starts = 0;

  constructor(
    readonly id: NodeId,
    readonly disk: SimDisk,
    private readonly time: VirtualTime,
    private readonly network: SimNetwork,
    private readonly random: Prng,
    private readonly clockRate: number,
    private readonly settings: SimServerSettings,
    private readonly events: SimServerEvents,
  ) {
    this.place = id;
  }

  get process(): SimProcess | undefined {
    return this.current;
  }

  get directory(): string | null {
    return this.disk.durableDirectory;
  }

  get formerDirectories(): readonly FormerDirectory[] {
    return this.disk.formerDirectories;
  }

  get log(): readonly Entry[] {
    return this.disk.log;
  }

  get durableLog(): readonly Entry[] {
    return this.disk.durableLog;
  }

  get durableTerm(): number {
    return this.disk.durableHardState.term;
  }

  get durableVote(): NodeId | null {
    return this.disk.durableHardState.votedFor;
  }

  get isDown(): boolean {
    return this.current === undefined || this.current.node.isCrashed;
  }

  /** Whether it takes part at this moment: it has a process that runs and is not held down. */
  get isAlive(): boolean {
    return this.current?.node.status.lifecycle === 'running' && !this.current.host.isPaused;
  }

  /** Whether it has a process, and the cluster file has changed since that started. */
  get hasOldPeerList(): boolean {
    return (this.network.endpoint(this.place)?.knownMoves ?? Infinity) < this.network.moveCount;
  }

  /** Whether its process is no longer part of the cluster. */
  get isReplaced(): boolean {
    return this.current?.node.status.lifecycle === 'replaced';
  }

  /**
   * Whether its disk was wiped or rolled back, and it has not yet caught up with what was committed then, or has not
   * been promoted again.
   */
  get isLost(): boolean {
    if (this.lost === undefined || this.withDirectory !== undefined) return false;
    const { index, term } = this.lost;
    if (index > 0 && this.hasDirectory && this.disk.durableMemberStatus !== 'voter') return true;
    if (index > 0 && this.durableLog[index - 1]?.term !== term) return true;
    this.lost = undefined;
    return false;
  }

  /** Whether its disk belonged to no cluster when its process started, and has not become that of a voter yet. */
  get isNewcomer(): boolean {
    return this.startedNew && this.hasDirectory && this.disk.durableMemberStatus !== 'voter';
  }

  /** Whether a majority may need it: it takes part, and has forgotten nothing. */
  get isMember(): boolean {
    if (this.withDirectory !== undefined) return false;
    return this.isAlive && !this.isLost && !(this.isNewcomer && this.disk.durableMemberStatus === 'learner');
  }

  /**
   * Puts another disk in place of its own, while it has no process.
   *
   * @param copy undefined: an empty one
   * @param committed the last entry that is committed so far
   */
  replaceDisk(copy: DiskCopy | undefined, committed: EntryId): void {
    if (this.current !== undefined) throw new Error(`server ${this.id} still uses its disk`);
    this.disk.wipe();
    if (copy !== undefined) this.disk.putBack(copy);
    this.isBlank = copy === undefined;
    this.lost = committed;
    this.events.diskReplaced?.(this);
  }

  /** The others have continued without it, up to this entry, with another disk in place of its own. */
  hasMissed(committed: EntryId): void {
    this.lost = committed;
  }

  /** The process keeps running, but at another place from now on. */
  moveTo(place: number): void {
    const endpoint = this.network.endpoint(this.place);
    this.network.connect(this.place, undefined);
    this.place = place;
    this.network.connect(place, endpoint);
  }

  pause(): void {
    this.current?.host.pause();
    this.events.changed();
  }

  resume(): void {
    this.current?.host.resume();
    this.events.changed();
  }

  /** Starts a process on the disk, unless there is one, or the server runs elsewhere by now. */
  start(): void {
    if (this.current !== undefined || this.place !== this.id) return;
    const { settings, random } = this;
    if (settings.mayStart?.(this.id) === false) return;
    const host = new SimHost(this.time, this.clockRate);
    const pieces = random.fork(PIECE_FORK);
    const ids = random.fork(IDS_FORK + this.starts);
    this.starts += 1;
    const state = new ServiceState(settings.sessionsMax, settings.stateLimits);
    const build = this.versionOn(host, state);
    const knownMoves = this.network.moveCount;
    // The router comes after the node whose changes it follows.
    let follow = (): void => undefined;
    const { node, gate } = build({
      raft: {
        ...settings.raft,
        // As in production: a server that starts on an empty disk may have forgotten a vote.
        ...(this.isBlank ? { voteDelayTicks: settings.raft.electionMaxTicks } : {}),
        roster: settings.raft.roster + (knownMoves === 0 ? '' : `.${knownMoves}`),
        joins: this.joins || this.editedFile !== undefined,
        hasDirectory: this.hasDirectory,
        ...(this.withDirectory !== undefined && { isForgetful: true }),
        id: this.id,
        servers: this.editedFile ?? Array.from({ length: settings.serverCount }, (_, id) => id),
      },
      storage: this.disk.open(host, settings.snapshots.heldBytesMax),
      lacksRoomForSnapshot: () => settings.snapshots.heldBytesMax !== undefined && pieces.next() < 0.5,
      transport: this.network.transportFor(this, host, settings.exchange),
      stateMachine: this.watched(state),
      ticker: new GridTicker(settings.tickMs, host.clock, settings.deferredTicksMax),
      defer: (run) => settings.defer?.(this.id, host, run) ?? host.after(PIECE_MS_MAX * pieces.next(), run),
      endOfTurn: (run) => (settings.turnMs === undefined ? atOnce(run) : host.after(settings.turnMs, run)),
      ...((settings.turnMs ?? 0) > 0 ? { clock: host.clock } : {}),
      groupIntervalMs: () => ((settings.raft.appendWindow?.(this.id) ?? 1) > 1 ? 1 : Infinity),
      snapshots: settings.snapshots,
      generateId: () => `${this.id}.${ids.between(0, 1e9)}`,
      randomElectionTicks: () =>
        settings.randomElectionTicks?.(this.id) ??
        random.between(settings.electionMinTicks, settings.raft.electionMaxTicks),
      replyAfter: settings.replyAfter ?? 'majority',
      waitingCallsMax: settings.waitingCallsMax,
      listener: this.listener(() => follow()),
    });
    const leaderCalls = new SimLeaderCalls(this, host, this.network, random.fork(CALLS_FORK));
    const router = new LeaderRouter(node, gate, new LocalResults(leaderCalls, state), host.clock, {
      callsMax: settings.waitingCallsMax,
      charsMax: Number.POSITIVE_INFINITY,
    });
    const waiters = new ChangeWaiters({
      changes: state.changes,
      clock: host.clock,
      defer: (run) => host.after(0, run),
      requireRunning: () => node.requireRunning(),
    });
    const proposeOwn = async (command: Command): Promise<unknown> =>
      gate.propose(encodeCommand(command), 'commit').promise;
    const expiry = new ExpiryTimer(state.keys, node, proposeOwn, host.clock);
    const leaseTimer = new LeaseTimer(state, node, proposeOwn, host.clock);
    follow = () => {
      router.reconsider();
      waiters.reconsider();
      expiry.reconsider();
      leaseTimer.reconsider();
    };
    this.current = {
      host,
      node,
      gate,
      state,
      router,
      waiters,
      renewals: new LeaseRenewals(simLogOf(router), state.leases, host.clock),
    };
    this.network.connect(this.place, {
      server: this,
      host,
      knownMoves,
      handler: gate,
      calls: callsOn(node, gate),
      node,
    });
    this.events.started(this.place);
    this.isBlank = false;
    this.startedNew = this.disk.durableMemberStatus !== 'voter';
    node.start();
  }

  /** Ends the process at once, as `kill -9` does. */
  kill(): void {
    if (this.current === undefined) return;
    const { host } = this.current;
    this.current = undefined;
    this.network.connect(this.place, undefined);
    this.disk.loseProcess();
    host.kill();
    this.network.closeConnections(this);
    this.events.changed();
  }

  private versionOn(host: SimHost, state: ServiceState): ServerVersion {
    const { levelAfterMs } = this.settings;
    if (levelAfterMs === undefined) return versionWithoutLevels;
    return versionServingAt(this.isOlder ? this.olderLevel : LEVEL_MIN, state, host, levelAfterMs);
  }

  private get hasDirectory(): boolean {
    return this.withDirectory === undefined && (this.settings.hasDirectory ?? true);
  }

  private listener(follow: () => void): NodeListener {
    return {
      ...this.settings.calls,
      roleChanged: ({ role, term }) => {
        this.events.role(this.place, role, term);
        follow();
      },
      traced: (records) => this.events.traced?.(this.place, records),
      lifecycleChanged: (state) => {
        this.events.lifecycle(this.place, state);
        follow();
      },
      stateDropped: follow,
      snapshotTaken: ({ index }) => this.events.snapshotTaken(this.place, index),
      snapshotInstalled: ({ index }) => this.events.snapshotReceived?.(this.place, index),
      snapshotUnusable: (error) => this.events.broken(error),
      failed: (error) => {
        // A disk is made to fail on purpose; anything else would be a broken rule of the core.
        if (error.message !== DISK_FAILURE) this.events.broken(error);
      },
    };
  }

  private watched(state: ServiceState): StateMachine<CommandResult> {
    const { events } = this;
    const place = (): number => this.place;
    const currentTerm = (): number => this.current?.node.status.core.term ?? this.durableTerm;
    return {
      get lastApplied() {
        return state.lastApplied;
      },
      apply(entry) {
        events.applying(place(), entry, currentTerm());
        const result = state.apply(entry);
        events.applied(place(), entry, result);
        return result;
      },
      snapshot: (chunkChars) => state.snapshot(chunkChars),
      drop: () => state.drop(),
      load: () => {
        const loader = state.load();
        return {
          add: (chunk) => loader.add(chunk),
          install: (lastApplied) => {
            loader.install(lastApplied);
            events.installed(place(), lastApplied, state);
          },
        };
      },
    };
  }
}

/** The calls that a server answers for the others, as `surfstore.propose` and `surfstore.readIndex` do. */
function callsOn(node: RaftNode<CommandResult>, gate: Gate): ServedCalls {
  return {
    propose: (text) => {
      const command = decodeCommand(text);
      return gate.propose(text, 'followerCommit', command && urgencyOf(command));
    },
    readIndex: (follower, confirmation): PendingCall<number> => {
      const { promise, cancel } = node.read(follower, confirmation);
      return { promise: promise.then(() => node.status.lastApplied), cancel };
    },
  };
}
