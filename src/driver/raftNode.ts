import { SlotMap } from '../util/slotMap.js';
import type { RaftConfig } from '../raft/config.js';
import { RaftCore } from '../raft/core.js';
import type { LogProvenance } from '../raft/inMemory/history.js';
import type { LogTail } from '../raft/log.js';
import { votersOf, type Configuration, type RequestedChange } from '../raft/membership/configuration.js';
import {
  answersRequest,
  NOTHING,
  type LeadershipTransferResult,
  type Input,
  type Output,
  type Proposal,
  type ProposalReply,
  type ReadConfirmation,
  type ReadRequest,
} from '../raft/output.js';
import { initialStatus, type CoreStatus } from '../raft/status.js';
import {
  isRequest,
  type Message,
  type NodeId,
  type RequestMessage,
  type ResponseMessage,
} from '../raft/types.js';
import type { StoredState } from './storage.js';
import { CutLinks } from './cutLinks.js';
import type { PeerRequestHandler } from './transport.js';
import { GroupCommit } from './groupCommit.js';
import { loadingSnapshot, notTaken, ServiceError, shuttingDown, type ErrorKind } from '../protocol/errors.js';
import { errorOf } from '../util/errors.js';
import type { NodeListener } from './listener.js';
import { Lifecycle, REPLACED, type DownState } from './lifecycle.js';
import type { NodeStatus, RaftNodeOptions } from './nodeOptions.js';
import { Peers } from './peers.js';
import { EXTRA_CALLS, type Urgency } from './urgency.js';
import { PendingRequests, type PendingCall } from './pendingRequests.js';
import { DISK_SLOW_TICKS, DISK_STUCK_TICKS, PersistQueue } from './persistQueue.js';
import { Replay } from './replay.js';
import { Snapshots } from './snapshots.js';

type Reply = (response: ResponseMessage | null) => void;

interface QueuedInput {
  readonly input: Input;
  readonly replyNumber?: number;
}

/**
 * Drives one core: feeds it inputs one at a time and executes each step's output in the order persist, send, apply,
 * settle, without ever waiting inside a step.
 */
export class RaftNode<Result> implements PeerRequestHandler {
  readonly cutLinks: CutLinks;
  private readonly listener: NodeListener;
  private readonly lifecycle = new Lifecycle();
  private readonly pending: PendingRequests<Result>;
  private readonly persistQueue: PersistQueue;
  private readonly snapshots: Snapshots;
  private readonly peers: Peers;
  /** Reply callbacks for the peer requests that have not been answered yet. */
  private readonly openReplies = new SlotMap<Reply>();
  /** Client requests, which are passed to the core in batches. */
  private readonly proposals: GroupCommit<Proposal>;
  private readonly reads: GroupCommit<ReadRequest>;
  /** The first index of each read of released entries that is in flight. */
  private readonly entryReads = new Set<number>();
  private queue: QueuedInput[] = [];
  private draining = false;
  private core: RaftCore | undefined;
  /** Undefined once the log that this process found at its start is applied. */
  private replay: Replay | undefined;
  private hasStarted = false;
  private lastStatus: CoreStatus;
  private lastTail: LogTail = { base: { term: 0, index: 0 }, entries: [] };
  private leading = false;
  private isShuttingDown = false;
  private readonly transferCallbacks: ((end: LeadershipTransferResult | null) => void)[] = [];
  /** Remaining ticks in which this process does not vote, because it may have forgotten a vote. */
  private voteDelayTicks: number;
  private provenance: LogProvenance | undefined;

  constructor(private readonly options: RaftNodeOptions<Result>) {
    const { raft, storage, transport, listener = {}, cutLinks = new CutLinks() } = options;
    this.cutLinks = cutLinks;
    this.listener = listener;
    this.proposals = new GroupCommit(options, (proposals) =>
      this.post({ type: 'propose', proposals, isDiskSlow: storage.isSlow === true }),
    );
    this.reads = new GroupCommit(options, (reads) => this.post({ type: 'read', reads }));
    this.pending = new PendingRequests(options.waitingCallsMax, listener);
    this.peers = new Peers(
      transport,
      cutLinks,
      {
        answered: (message) => this.post({ type: 'receive', message }),
        unreachable: (peer) => this.post({ type: 'unreachable', peer }),
        preVoteLost: (peer) => this.post({ type: 'preVoteLost', peer }),
      },
      listener,
    );
    this.persistQueue = new PersistQueue(
      storage,
      {
        persisted: ({ number, last }) => this.post({ type: 'persisted', batch: number, last }),
        failed: (error) => this.fail(error),
      },
      listener,
    );
    this.snapshots = new Snapshots(
      { ...options, listener, policy: options.snapshots },
      {
        staged: (snapshot, needsLoading = false) =>
          this.post({ type: 'snapshotStaged', snapshot, needsLoading }),
        loaded: () => this.post({ type: 'snapshotLoaded' }),
        unusable: () => this.post({ type: 'snapshotUnusable' }),
        failed: (error) => this.fail(error),
      },
    );
    this.lastStatus = initialStatus(raft.id, raft.servers);
    this.voteDelayTicks = raft.voteDelayTicks;
  }

  /**
   * Loads the stored state and starts participating in the cluster.
   * @param presumeLeader whether there may already be a leader, so that leader stickiness applies from the start
   * @param ready called once the node is running, or with the error that prevented it; possibly before this returns
   */
  start(presumeLeader = false, ready: (error: Error | null) => void = () => undefined): void {
    this.load(this.options.raft, presumeLeader, ready);
  }

  get isCrashed(): boolean {
    return this.lifecycle.isCrashed;
  }

  /** Whether this server believes that it is the leader; always false while crashed. */
  get isLeader(): boolean {
    return this.lifecycle.state === 'running' && this.leading;
  }

  /** The leader, if this server knows it; null while it is down. */
  get knownLeader(): NodeId | null {
    return this.core?.knownLeader ?? null;
  }

  /** See `RaftCore.readConfirmation`. It confirms only the reads that have begun before it is taken. */
  get readConfirmation(): ReadConfirmation | undefined {
    return this.core?.readConfirmation;
  }

  /** @throws ServiceError when this server is down, for any reason, or has no state to serve its clients from */
  requireRunning(): void {
    this.lifecycle.requireRunning();
    if (this.snapshots.isLoading) throw loadingSnapshot();
  }

  /** Undefined if a local read need not wait for the {@link Replay}. Also resolves when the server goes down. */
  whenReplayed(): Promise<void> | undefined {
    if (this.replay === undefined || this.core === undefined) return undefined;
    const { role, configuration } = this.core.status;
    return this.replay.wait(role !== 'follower' && votersOf(configuration).length === 1);
  }

  get waitingCalls(): number {
    return this.pending.size;
  }

  /** Whether the log that this process found at its start is still being applied. */
  get isReplaying(): boolean {
    return this.replay !== undefined;
  }

  /** The index of the last entry applied to the state machine. */
  get lastApplied(): number {
    return this.options.stateMachine.lastApplied;
  }

  /** The size of the entries that were applied since the last snapshot began. */
  get bytesSinceSnapshot(): number {
    return this.snapshots.bytesSinceLast;
  }

  /** The size of the entries that are in memory, and of those that this leader has yet to commit. */
  get heldLogBytes(): number {
    return this.core?.heldLogBytes ?? 0;
  }

  get uncommittedBytes(): number {
    return this.core?.uncommittedBytes ?? 0;
  }

  /** Whether this server leads, and has heard from a majority within an election timeout. */
  get hasQuorum(): boolean {
    return this.core?.hasQuorum ?? false;
  }

  /** Whether a leader's snapshot is being decoded, beside the state or in its place. */
  get isLoadingSnapshot(): boolean {
    return this.snapshots.isDecoding;
  }

  get isTakingSnapshot(): boolean {
    return this.snapshots.isTaking;
  }

  /** Starts a snapshot before one is due, and returns whether it did. Must not be called from a listener. */
  takeSnapshot(): boolean {
    return this.lifecycle.state === 'running' && this.snapshots.takeEarly();
  }

  /** The end of the log; if the server is down, as of the time it went down. */
  get logTail(): LogTail {
    return this.core?.logTail ?? this.lastTail;
  }

  get status(): NodeStatus {
    this.options.ticker.catchUp();
    return {
      lifecycle: this.lifecycle.state,
      core: this.core?.status ?? this.lastStatus,
      lastApplied: this.lastApplied,
      waitingCalls: this.pending.size,
      oldestCall: this.pending.oldest,
      unreachableFrom: this.cutLinks.peers,
      reachablePeers: this.peers.reachable,
    };
  }

  /**
   * Replicates a command; resolves to the state machine's result. Without a majority it waits, with no limit, until
   * there is one.
   * @param replyAfter when the call resolves; defaults to the node's option
   * @throws ServiceError at once or as a rejection; its `outcome` tells whether the command may take effect
   */
  propose(
    command: string,
    replyAfter: ProposalReply = this.options.replyAfter,
    urgency: Urgency = 'none',
  ): PendingCall<Result> {
    return this.publishRefusal('write', () => {
      this.requireOpen();
      const replay = this.isLeader ? this.replay : undefined;
      const { id, uncommittedBytesMax } = this.options.raft;
      if (replay?.hasRoomFor(command, uncommittedBytesMax) === false) throw notTaken('overloaded', id, null);
      const reservedBytes = replay === undefined ? this.reserve(command) : 0;
      const call = this.pending.openWrite(replyAfter, reservedBytes, EXTRA_CALLS[urgency]);
      (replay ?? this.proposals).add({ request: call.request, command, replyAfter });
      return call;
    });
  }

  /** @throws ServiceError `overloaded` if the state has no room for the command */
  private reserve(command: string): number {
    return this.isLeader ? (this.options.stateLimit?.reserve(command, this.pending.heldBytes) ?? 0) : 0;
  }

  /** Lets the calls that wait for the replay continue. If this server no longer leads, the core refuses its proposals. */
  private followReplay(replay: Replay): void {
    if (replay.advance(this.core?.commitIndex ?? 0, this.lastApplied)) {
      this.replay = undefined;
      replay.wakeReaders();
    } else if (this.leading) return;
    for (const proposal of replay.takeProposals())
      try {
        this.pending.reserve(proposal.request, this.reserve(proposal.command));
        this.proposals.add(proposal);
      } catch (error) {
        this.pending.fail(proposal.request, errorOf(error));
      }
  }

  /**
   * Adds, moves or removes a server. Resolves when the change is committed, or if it had been made already.
   * @param index the index of the configuration that the caller has seen
   * @throws ServiceError at once or as a rejection: `notChanged` with the reason, or as for {@link propose}
   */
  changeMembers(change: RequestedChange, index: number): PendingCall<unknown> {
    this.requireOpen();
    const call = this.pending.openWrite('commit');
    this.post({ type: 'changeMembers', request: call.request, change, index });
    return call;
  }

  /** Lets this leader give the cluster its first configuration, once all servers have answered from a directory. */
  upgradeMembership(): void {
    if (this.isLeader) this.post({ type: 'upgradeMembership' });
  }

  /**
   * Resolves when the local state machine may be read: it then holds everything that was acknowledged before
   * this call, and a majority has confirmed it. Waits without a limit for that majority.
   * @param follower the follower that requests the read index, in order to serve the read from its own state
   * @param confirmation that follower's {@link readConfirmation}
   * @throws ServiceError at once or as a rejection
   */
  read(follower?: NodeId, confirmation?: ReadConfirmation): PendingCall<void> {
    return this.publishRefusal('read', () => {
      this.requireOpen();
      const call = this.pending.openRead('read');
      const read = { request: call.request, follower, confirmation };
      // A confirmed read sends no message, so it has nothing to share with a group.
      if (confirmation === undefined) this.reads.add(read);
      else this.post({ type: 'read', reads: [read] });
      return call;
    });
  }

  /**
   * Resolves when everything up to `index` is applied here. With an index that the leader has confirmed for a read, the
   * local state machine may then be read as though it were the leader's.
   * @throws ServiceError at once or as a rejection
   */
  whenApplied(index: number): PendingCall<void> {
    this.requireRunning();
    const call = this.pending.openRead('whenApplied');
    this.pending.confirmRead(call.request, index);
    this.pending.settle(this.lastApplied);
    return call;
  }

  /** @throws ServiceError when this server is down, for any reason */
  receive(request: RequestMessage, reply: Reply): void {
    this.cutLinks.deliver(request.from, () => {
      this.lifecycle.requireRunning();
      this.peers.called(request.from);
      this.post({ type: 'receive', message: this.acceptedPartOf(request) }, reply);
    });
  }

  /** A chunk that the storage has no time for counts as a poll, so the leader sends it again at its next heartbeat. */
  private acceptedPartOf(request: RequestMessage): RequestMessage {
    if (request.type === 'heartbeat' && this.isShuttingDown) return { ...request, handOver: undefined };
    const isRefused = request.type === 'installSnapshot' && this.snapshots.isBacklogged;
    return isRefused ? { ...request, chunk: request.chunkCount, data: '' } : request;
  }

  /** Reports evidence that this peer is down. It has an effect only if the peer is the leader. */
  leaderLost(peer: NodeId): void {
    if (this.lifecycle.state === 'running') this.post({ type: 'leaderLost', leader: peer });
  }

  /**
   * Reports that the disk has no space for the next snapshot, so entries kept only for snapshot transfers are dropped.
   */
  diskShort(): void {
    if (this.lifecycle.state === 'running') this.post({ type: 'diskShort' });
  }

  /** Starts an election as though the timeout had passed. */
  campaign(): void {
    if (this.lifecycle.state === 'running') this.post({ type: 'campaign' });
  }

  /**
   * Transfers leadership to `to`, or to any voter. A call made during a transfer shares that transfer's result.
   *
   * @param done called within the minimum election timeout; with null if this server is down, or goes down first
   * @param isShuttingDown whether this server shuts down afterwards, in which case the others must form a majority without
   * it
   */
  handOver(
    to?: NodeId,
    done: (end: LeadershipTransferResult | null) => void = () => undefined,
    isShuttingDown = false,
  ): void {
    this.transferCallbacks.push(done);
    if (this.lifecycle.state === 'running') this.post({ type: 'handOver', to, isShuttingDown });
    else this.endLeadershipTransfer(null);
  }

  /** Starts a graceful shutdown: calls in flight complete, but new calls and leadership transfers are refused. */
  beginDraining(): void {
    this.isShuttingDown = true;
  }

  /** See `RaftCore.allowBootstrap`. */
  allowBootstrap(): void {
    this.core?.allowBootstrap();
  }

  /** The assignment's crash hook: only storage and state machine survive. No effect if the server is already down. */
  crash(): void {
    this.takeDown('crashed', 'crashedWhileWaiting', 'this server was crashed while the call waited');
  }

  /**
   * Restarts as a follower with its stored state and a fresh election timeout. No effect on a server that is up.
   * @param done called when the server is running again, or the restore has been abandoned
   */
  restore(done: () => void = () => undefined): void {
    const isBegun = this.lifecycle.enter('restoring');
    this.lifecycle.onceRestored(done);
    if (!isBegun) return;
    this.listener.lifecycleChanged?.('restoring');
    // The server still has its vote, so no new vote delay is needed. It must, however, assume that there is a leader.
    this.load({ ...this.options.raft, voteDelayTicks: this.voteDelayTicks }, true, () => undefined);
  }

  /** A chaos hook: drops all messages from exactly these peers. The setting survives `crash` and `restore`. */
  makeUnreachableFrom(peers: readonly NodeId[]): void {
    this.cutLinks.cut(peers);
  }

  /** Stops the node permanently; pending calls fail. */
  stop(): void {
    this.takeDown('stopped', 'stoppedWhileWaiting', 'this server is shutting down');
  }

  /** Only a leader refuses because of a shutdown; any other server refuses anyway, with a leader hint. */
  private requireOpen(): void {
    this.requireRunning();
    if (this.isShuttingDown && this.leading) throw shuttingDown();
  }

  private endLeadershipTransfer(end: LeadershipTransferResult | null): void {
    for (const done of this.transferCallbacks.splice(0)) done(end);
  }

  /** Forgets everything, as a new process in memory would, because the history of other servers has prevailed. */
  private startOver(): void {
    const { storage, stateMachine } = this.options;
    this.takeDown('crashed', 'steppedDown', 'the cluster has started anew while the call waited');
    storage.clear?.();
    this.provenance = undefined;
    this.voteDelayTicks = this.options.raft.voteDelayTicks;
    this.listener.startedOver?.(stateMachine.lastApplied);
    stateMachine.load().install(0);
    this.restore();
  }

  private fail(error: Error): void {
    if (this.takeDown('failed', 'failedWhileWaiting', `this server cannot continue: ${error.message}`))
      this.listener.failed?.(error);
  }

  private takeDown(state: DownState, kind: ErrorKind, explanation: string): boolean {
    this.options.ticker.catchUp();
    if (!this.lifecycle.enter(state)) return false;
    this.options.ticker.stop();
    this.lastTail = this.logTail;
    if (this.core !== undefined)
      this.lastStatus = { ...this.core.status, role: 'follower', leader: null, hasQuorum: false, peers: [] };
    this.voteDelayTicks = this.core?.voteDelayTicksLeft ?? this.voteDelayTicks;
    this.provenance = this.core?.provenance ?? this.provenance;
    this.core = undefined;
    this.leading = false;
    this.queue = [];
    for (const groups of [this.proposals, this.reads]) groups.clear();
    this.replay?.takeProposals();
    this.replay?.wakeReaders();
    this.persistQueue.reset();
    this.entryReads.clear();
    this.snapshots.cancel();
    this.peers.reset();
    // As when a process exits, closing the connections lets the peers notice immediately, without a timeout.
    this.options.transport.disconnect();
    this.pending.failAll(() => new ServiceError(kind, explanation));
    for (const [number] of this.openReplies.all()) this.answer(number, null);
    this.endLeadershipTransfer(null);
    this.listener.lifecycleChanged?.(state);
    return true;
  }

  private load(raft: RaftConfig, presumeLeader: boolean, ready: (error: Error | null) => void): void {
    const { epoch } = this.lifecycle;
    const end = (error: Error | null): void => {
      if (error !== null) this.fail(error);
      ready(error);
    };
    this.options.storage.load((error, stored) => {
      if (epoch !== this.lifecycle.epoch) return;
      const run = (failure: Error | null): void => end(failure ?? this.run(raft, stored, presumeLeader));
      if (error !== null) end(error);
      else this.snapshots.recover(stored, run);
    });
  }

  /** Starts the core. Returns an error if the stored state is inconsistent. */
  private run(raft: RaftConfig, stored: StoredState, presumeLeader: boolean): Error | null {
    const { randomElectionTicks, generateId, ticker, storage } = this.options;
    const config = { ...raft, heldBytesMax: storage.reader?.heldBytesMax ?? Infinity };
    const past = { ...stored, applied: this.lastApplied, presumeLeader, provenance: this.provenance };
    try {
      this.core = new RaftCore(config, past, randomElectionTicks, generateId);
    } catch (error) {
      return errorOf(error);
    }
    const { configuration, lastIndex } = this.core.status;
    // A new core knows no commit index, so a replay that a crash has interrupted must learn one again.
    if (!this.hasStarted || this.replay !== undefined)
      this.replay = lastIndex > past.applied ? new Replay(past.applied, lastIndex) : undefined;
    this.hasStarted = true;
    this.followConfiguration(configuration);
    this.lifecycle.enter('running');
    this.listener.lifecycleChanged?.('running');
    ticker.start(() => this.tick());
    // The only voter of a cluster does not wait: no other leader can be alive, and no vote can be split.
    if (votersOf(configuration).length === 1) this.post({ type: 'campaign' });
    return null;
  }

  private followConfiguration(configuration: Configuration): void {
    this.peers.follow(configuration.members.map(({ id }) => id).filter((id) => id !== this.options.raft.id));
    this.listener.configurationChanged?.(configuration);
  }

  private tick(): void {
    const writingTicks = this.persistQueue.tick();
    if (writingTicks === DISK_SLOW_TICKS) this.listener.diskSlow?.(DISK_SLOW_TICKS);
    if (writingTicks === DISK_STUCK_TICKS) this.post({ type: 'diskStuck' });
    this.post({ type: 'tick' });
  }

  private post(input: Input, reply?: Reply): void {
    this.options.ticker.catchUp();
    this.queue.push(reply === undefined ? { input } : { input, replyNumber: this.openReplies.add(reply) });
    if (!this.draining) this.drain();
  }

  private drain(): void {
    this.draining = true;
    for (let item = this.queue.shift(); item !== undefined; item = this.queue.shift()) {
      const { input, replyNumber } = item;
      this.guard(() => this.step(input, replyNumber));
    }
    this.draining = false;
    this.options.ticker.putOff(this.core?.quietTicks ?? 0);
  }

  private step(input: Input, reply: number | undefined): void {
    if (this.core === undefined) return;
    const output = this.core.step(input);
    if (this.core.isReplaced && this.takeDown('replaced', 'stoppedWhileWaiting', REPLACED)) return;
    if (this.core.isSuperseded) {
      this.startOver();
      return;
    }
    if (output === NOTHING) return;
    if (output.configuration !== null) this.followConfiguration(output.configuration);
    const deliver = (message: Message): void => {
      if (isRequest(message)) this.peers.send(message);
      else this.answer(reply, message);
    };
    // Messages that wait for the batch are sent outside this step.
    this.persistQueue.add(output, (message) => this.guard(() => deliver(message)));
    // A synchronous storage failure may have stopped this node.
    if (this.lifecycle.state !== 'running') return;
    // The disk works while the messages are sent, and while earlier entries are applied.
    if (output.batch !== null) this.options.storage.beginWriting?.();
    output.messages.forEach(deliver);
    if (reply !== undefined && !answersRequest(output)) this.answer(reply, null);
    this.applyAndSettle(output);
    // Only now, because a state that has filled the heap leaves no room for further entries.
    for (const index of output.entriesWanted) this.readEntries(index);
    if (this.replay !== undefined) this.followReplay(this.replay);
    if (output.leadershipTransferResult !== null) this.endLeadershipTransfer(output.leadershipTransferResult);
    if (input.type === 'snapshotStaged') this.snapshots.settled(input.snapshot);
  }

  private readEntries(from: number): void {
    const { entryReads, lifecycle } = this;
    const { epoch } = lifecycle;
    if (entryReads.has(from) || lifecycle.state !== 'running') return;
    entryReads.add(from);
    this.options.storage.reader?.read(from, (error, entries) => {
      if (error !== null) this.fail(error);
      if (epoch !== lifecycle.epoch) return;
      entryReads.delete(from);
      this.post({ type: 'entriesRead', entries });
    });
  }

  private applyAndSettle(output: Output): void {
    const { pending, options } = this;
    for (const { request, entry } of output.accepted) pending.accepted(request, entry);
    this.snapshots.onOutput(output, this.core?.isReceivingSnapshot === true);
    for (const entry of output.committed) pending.entryApplied(entry, options.stateMachine.apply(entry));
    if (output.committed.length > 0) this.listener.applied?.(output.committed.length);
    this.snapshots.applied(output.committed);
    if (output.acknowledged !== null) pending.acknowledged(output.acknowledged);
    for (const { request, index } of output.readable) pending.confirmRead(request, index);
    pending.settle(this.lastApplied);
    for (const { request, reason, leader } of output.dropped)
      pending.fail(request, notTaken(reason, options.raft.id, leader));
    this.proposals.answered(pending.loggedWrites);
    this.reads.answered(this.core?.waitingReads ?? 0);
    for (const peerMismatch of output.mismatches) this.listener.peerMismatchChanged?.(peerMismatch);
    if (output.identity !== null) this.listener.identityChanged?.(output.identity);
    if (output.trace.length > 0) this.listener.traced?.(output.trace);
    if (output.role === null) return;
    if (this.leading)
      pending.failWrites(
        () => new ServiceError('steppedDown', 'this server stopped leading while the call waited'),
      );
    this.leading = output.role.role === 'leader';
    for (const groups of [this.proposals, this.reads]) groups.flush();
    this.listener.roleChanged?.(output.role);
  }

  private answer(reply: number | undefined, response: ResponseMessage | null): void {
    if (reply !== undefined) this.openReplies.take(reply)?.(response);
  }

  /** An invariant violation or storage error stops only this node, not the process. */
  private guard(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.fail(errorOf(error));
    }
  }

  private publishRefusal<T>(kind: 'write' | 'read', ask: () => T): T {
    try {
      return ask();
    } catch (error) {
      this.listener.callRefused?.(kind, error);
      throw error;
    }
  }
}
