import { TERM_JUMP_MAX, validateRaftConfig, type RaftConfig } from './config.js';
import { Elections } from './election.js';
import { Follower } from './follower.js';
import { LeadershipTransfer } from './leadershipTransfer.js';
import { History, type LogProvenance } from './inMemory/history.js';
import { Invariants } from './invariants.js';
import { RaftLog, type LogTail, type ReleasedEntries } from './log.js';
import { Membership } from './membership/membership.js';
import { NOTHING, type Input, type Output, type ReadConfirmation, type RequestNumber } from './output.js';
import { Roles } from './roles.js';
import { adoptSnapshot, diskShort, installSnapshot } from './snapshot.js';
import { RaftState } from './state.js';
import { statusOf, type CoreStatus } from './status.js';
import {
  isLeaderRequest,
  isRequest,
  type Entry,
  type EntryId,
  type HardState,
  type Identity,
  type LeaderRequest,
  type Message,
  type NodeId,
  type RefusalReason,
  type RequestMessage,
  type Snapshot,
} from './types.js';

/** The state from which a core starts: the contents of its storage, and the progress of its state machine. */
interface RecoveredState {
  readonly hardState: HardState;
  /** The identity of the data directory; null for a new directory. @default null */
  readonly identity?: Identity | null;
  /** The entry before the first one kept; index 0, term 0 until the log is compacted. */
  readonly base?: EntryId;
  /** The entries between `base` and `entries`, if there are any. */
  readonly released?: ReleasedEntries;
  readonly entries: readonly Entry[];
  /** @default null */
  readonly snapshot?: Snapshot | null;
  /** As the previous core of this process has left it. */
  readonly provenance?: LogProvenance | undefined;
  /** Index of the last applied entry, which is therefore committed; at least the last index of the snapshot. */
  readonly applied: number;
  /**
   * Whether there may be a leader that this server has not heard from yet, for example after a restart. If so, the
   * server starts with leader stickiness in effect.
   *
   * @default false
   */
  readonly presumeLeader?: boolean;
}

/** The last ticks before an election are delivered one at a time, so that waiting messages are read in between. */
const LAST_TICKS = 5;

/**
 * Raft as a deterministic state machine, with no I/O, clock or randomness of its own. The same recovered state, inputs
 * and random values produce the same outputs. This class only dispatches. Comments that begin with "Figure 2" mark the
 * rules of the paper:
 *
 *     State                 state.ts; of a leader: progress.ts
 *     RequestVote RPC       election.ts     handleRequestVote
 *     AppendEntries RPC     follower.ts     refuseOutdated (1), handleAppendEntries (2 to 5)
 *     All Servers           state.ts        takeOutput (apply); here: receive (higher term)
 *     Followers             election.ts     tick; roles.ts: heardFromLeader
 *     Candidates            roles.ts        becomeCandidate; election.ts: startElection, countVotes
 *     Leaders               leader.ts       contactAll, propose, sendAppends, handleResponse, committedWith
 *
 * Membership changes (dissertation, chapter 4) are in membership/, whose rules membership.ts lists. The other large
 * additions to the paper are pacing.ts (which appends may be delayed), leadershipTransfer.ts, and inMemory/, for servers
 * that lose their logs with their processes.
 */
export class RaftCore {
  private readonly state: RaftState;
  private readonly membership: Membership;
  private readonly follower: Follower;
  private readonly roles: Roles;
  private readonly election: Elections;
  private readonly invariants: Invariants;
  /** The leadership transfer in progress. It outlives this server's leadership, until the new leader is known. */
  private transfer: LeadershipTransfer | null = null;
  /** Whether another history has prevailed (rule M5). The driver must start anew, as an empty process would. */
  isSuperseded = false;

  /**
   * @param randomElectionTicks returns a new election timeout, in ticks, each time it is called
   * @param generateId generates the id of a cluster, a directory, an incarnation or a leadership
   * @throws Error when the configuration is invalid
   * @throws InvariantViolation when the recovered state contradicts itself
   */
  constructor(
    config: RaftConfig,
    recovered: RecoveredState,
    randomElectionTicks: () => number,
    generateId: () => string = () => '',
  ) {
    validateRaftConfig(config);
    const log = new RaftLog(recovered.entries, recovered.base, recovered.released);
    const { hardState, identity = null, snapshot = null, applied } = recovered;
    this.state = new RaftState(config, log, hardState, snapshot, applied, randomElectionTicks);
    if (recovered.presumeLeader === true) this.state.leaderContactTicks = 0;
    const history =
      config.isForgetful === true ? new History(this.state, generateId, recovered.provenance) : null;
    this.membership = new Membership(this.state, identity, generateId, history);
    this.follower = new Follower(this.state, this.membership);
    this.roles = new Roles(this.state, this.membership, this.follower);
    this.election = new Elections(this.state, this.membership, this.roles);
    this.invariants = new Invariants(this.state);
  }

  /** The status for operators and monitoring, computed on demand. */
  get status(): CoreStatus {
    return statusOf(this.state, this.membership, this.follower, this.roles.leader);
  }

  get commitIndex(): number {
    return this.state.commitIndex;
  }

  /** As in {@link status}, but cheap enough for every request. */
  get heldLogBytes(): number {
    return this.state.log.heldBytes;
  }

  get uncommittedBytes(): number {
    return this.roles.leader?.uncommittedBytes ?? 0;
  }

  get hasQuorum(): boolean {
    return this.roles.leader?.hasQuorum ?? false;
  }

  /** The `leader` of {@link status}, which every call needs. */
  get knownLeader(): CoreStatus['leader'] {
    return this.state.leaderId;
  }

  /** What this follower sends with a request for a read index; undefined if the leader needs a round in any case. */
  get readConfirmation(): ReadConfirmation | undefined {
    const { role, leaderId, majority, term } = this.state;
    const { identity, isVoter, rollback } = this.membership;
    if (role !== 'follower' || leaderId === null || majority > 2) return undefined;
    if (!isVoter || rollback.mayBeRolledBack) return undefined;
    return { term, directory: identity?.directory ?? '', run: identity?.run ?? '' };
  }

  /** Ends the wait of rule F1, as a restart without `--join` would. */
  allowBootstrap(): void {
    const { state } = this;
    state.config = { ...state.config, joins: false };
    state.electionTimer.elapsed = 0;
  }

  /** The number of ticks during which this server still neither votes nor campaigns. */
  get voteDelayTicksLeft(): number {
    return Math.max(0, this.state.config.voteDelayTicks - this.state.ticksSinceStart);
  }

  /**
   * The number of upcoming ticks in which no timer fires unless another input arrives first. The driver may deliver
   * these ticks together.
   */
  get quietTicks(): number {
    const { config, role, electionTimer } = this.state;
    if (this.membership.stored.isChanged || config.checkQuorum) return 0;
    if (this.transfer !== null) return 0;
    if (role === 'follower') return Math.max(0, electionTimer.ticksLeft - LAST_TICKS);
    return this.roles.leader?.quietTicks ?? 0;
  }

  /** The number of reads that wait for a majority. */
  get waitingReads(): number {
    return this.roles.leader?.reads.size ?? 0;
  }

  /** Whether the chunks that were `received` so far are still needed. */
  get isReceivingSnapshot(): boolean {
    return this.follower.isReceivingSnapshot;
  }

  /** The entry at `index`, while the log holds it in memory. */
  entryAt(index: number): Entry | undefined {
    return this.state.log.entryAt(index);
  }

  /** Whether this server's data directory was replaced, or the server was removed from the cluster. */
  get isReplaced(): boolean {
    return this.membership.isReplaced;
  }

  /** What the next core of this process needs besides the contents of the storage. */
  get provenance(): LogProvenance | undefined {
    return this.membership.history?.provenance;
  }

  get logTail(): LogTail {
    return this.state.log.tail;
  }

  /** @throws InvariantViolation when a rule of Raft is broken: the caller must stop this server */
  step(input: Input): Output {
    const { state, membership, follower, roles, election } = this;
    const { leader } = roles;
    switch (input.type) {
      case 'tick':
        this.transfer?.tick();
        // A new incarnation is persisted immediately, so that it is durable before it is needed.
        if (!this.tick() && !membership.stored.isChanged && this.transfer === null) return NOTHING;
        break;
      case 'receive':
        this.receive(input.message);
        break;
      case 'unreachable':
        leader?.followers.get(input.peer)?.unreachable();
        election.unreachable(input.peer);
        break;
      case 'preVoteLost':
        election.survey?.failed(input.peer);
        break;
      case 'propose':
        state.isDiskSlow = input.isDiskSlow === true;
        if (leader === null) this.redirect(input.proposals);
        else if (this.transfer !== null) this.transfer.hold(input.proposals);
        else for (const proposal of input.proposals) leader.propose(proposal);
        break;
      case 'read':
        if (leader === null) this.redirect(input.reads);
        else for (const read of input.reads) leader.read(read);
        break;
      case 'changeMembers':
        if (leader === null) this.redirect([input]);
        else leader.changes.ask(input);
        break;
      case 'upgradeMembership':
        leader?.changes.upgrade();
        break;
      case 'persisted':
        state.persistedBatch = input.batch;
        state.log.persisted(input.batch, input.last);
        membership.stored.persisted(input.batch);
        follower.commitConditional();
        election.persisted();
        leader?.persisted();
        break;
      case 'snapshotStaged':
        this.snapshotStaged(input.snapshot, input.needsLoading === true);
        break;
      case 'snapshotLoaded':
        state.isLoading = false;
        break;
      case 'entriesRead':
        state.log.page = input.entries;
        break;
      case 'snapshotUnusable':
        follower.forgetSnapshot();
        break;
      case 'campaign':
        election.campaignNow();
        break;
      case 'handOver':
        this.beginLeadershipTransfer(input.to ?? null, input.isShuttingDown === true);
        break;
      case 'leaderLost':
        election.leaderLost(input.leader);
        break;
      case 'diskStuck':
        // This leader's heartbeats would keep the other servers from electing a leader that can commit.
        if (leader !== null && state.majority > 1) roles.stepDown();
        break;
      case 'diskShort':
        diskShort(state);
        break;
    }
    return this.endStep();
  }

  private endStep(): Output {
    const { state, membership, roles } = this;
    const { draft } = state;
    if (this.election.survey !== null) this.election.decide();
    roles.leader?.advance(this.transfer !== null);
    membership.followCommitted();
    if (!membership.isVoter) roles.stepDown();
    this.transfer?.advance();
    if (draft.configuration !== null) {
      roles.abandonCampaign();
      membership.rollback.forgetAcknowledgements();
    }
    if (this.transfer?.isOver === true) this.transfer = null;
    if (draft.messages.length > 0) this.attachMetadata(draft.messages);
    if (draft.messagesAfterPersist.length > 0) this.attachMetadata(draft.messagesAfterPersist);
    draft.identity = membership.stored.takeChange(state.nextBatch);
    draft.mismatches = membership.takeMismatches();
    const output = state.takeOutput();
    this.releaseEntries();
    this.invariants.check(roles.leader?.followers);
    return output;
  }

  /** Releases half of the limit at a time, so that few steps have to move the remaining entries. */
  private releaseEntries(): void {
    const { log, config, commitIndex } = this.state;
    const { heldBytesMax = Infinity } = config;
    const { uncommittedBytes } = this;
    if (log.page.length > 0) log.page = [];
    if (log.heldBytes > heldBytesMax + uncommittedBytes)
      log.release(Math.min(commitIndex, log.stableIndex), heldBytesMax / 2 + uncommittedBytes);
  }

  /** Attaches the sender metadata as of the end of the step, and the metadata that the recipient may have lost. */
  private attachMetadata(messages: Message[]): void {
    const { membership } = this;
    const { sender } = membership;
    const { leader } = this.roles;
    if (sender === undefined) return;
    messages.forEach((message, position) => {
      const { to } = message;
      const hasEntries = message.type === 'appendEntries' && message.entries.length > 0;
      // Appends with entries omit the peer metadata, except probes: an unresponsive peer may need it to detect a
      // rollback.
      const isLean = hasEntries && leader?.followers.get(to)?.isProbing !== true;
      const metadata = isLean
        ? membership.addresseeOf(to)
        : membership.metadataFor(to, (leader ?? membership.rollback).acknowledgedBy(to));
      const isProbe = isLeaderRequest(message) && leader?.followers.get(to)?.isProbing === true;
      const log = isProbe || isElectoral(message) ? membership.history?.summary : undefined;
      const own = log === undefined ? { sender } : { sender, log };
      // An object spread that adds properties takes twice as long here, including encoding.
      messages[position] = Object.assign({}, message, own, metadata);
    });
  }

  /** Most ticks only advance counters; true when a timer has fired. */
  private tick(): boolean {
    const { state } = this;
    const { leader } = this.roles;
    state.ticksSinceStart += 1;
    state.leaderContactTicks += 1;
    if (leader === null) return this.election.tick();
    // The leader has not counted this tick yet.
    const ticks = state.config.electionMaxTicks - 1;
    // The pause is computed only when it matters, because that reads the log.
    if (
      !state.config.checkQuorum ||
      leader.hasQuorumWithin(ticks) ||
      leader.hasQuorumWithin(ticks + state.peerPauseTicks)
    )
      return leader.tick();
    this.roles.stepDown();
    return true;
  }

  /** Section 8: a server that is not the leader rejects the request, with a hint to the leader that it knows. */
  private redirect(requests: readonly { readonly request: RequestNumber }[]): void {
    const { draft, leaderId } = this.state;
    for (const { request } of requests)
      draft.dropped.push({ request, reason: 'notLeader', leader: leaderId });
  }

  /** If a leadership transfer is already in progress, its result also answers this request. */
  private beginLeadershipTransfer(to: NodeId | null, isShuttingDown: boolean): void {
    const { state, roles } = this;
    if (this.transfer !== null) return;
    if (roles.leader !== null && to !== state.id)
      this.transfer = new LeadershipTransfer(state, roles, roles.leader, to, isShuttingDown);
    else state.draft.leadershipTransferResult = { leader: state.leaderId, successor: to, failure: null };
  }

  private snapshotStaged(snapshot: Snapshot, needsLoading: boolean): void {
    const { state } = this;
    const { leader } = this.roles;
    const { index } = snapshot.last;
    const wasReceived = this.follower.takeReceived(snapshot);
    if (index <= (state.snapshot?.last.index ?? 0)) return;
    if (index <= state.applyingIndex) adoptSnapshot(state, snapshot, leader?.followers.values() ?? []);
    // A leader's log holds all committed entries, so it catches up by itself.
    else if (wasReceived && leader === null) installSnapshot(state, snapshot, needsLoading);
    if (state.isLoading) this.roles.stepDown();
  }

  /** Validates sender and term once, before any role handles the message. */
  private receive(message: Message): void {
    const { state } = this;
    if (message.to !== state.id || !this.membership.isPeer(message)) return;
    if (this.handlesRefusedHistory(message)) return;
    const isAccepted = this.acceptsSender(message);
    this.election.noteAnswer(message, isAccepted);
    if (!isAccepted || (isLeaderRequest(message) && !this.acceptsHistory(message))) return;
    if (message.term > state.term + TERM_JUMP_MAX) return;
    if (message.term < state.term) {
      // A response of an earlier term is obsolete.
      if (isRequest(message)) this.refuseOutdated(message);
      return;
    }
    // Figure 2, all servers: "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to
    // follower".
    if (message.term > state.term && !isProspective(message)) {
      if (message.type === 'requestVote' && this.election.isStickyAgainst(message)) {
        this.election.answerVote(message, 'leaderAlive');
        return;
      }
      const { from, term, type } = message;
      state.trace({ kind: 'newerTerm', term, from, message: type, oldTerm: state.term });
      this.election.noteHigherTerm(message);
      this.roles.becomeFollower(term, null);
    }
    this.handle(message);
  }

  /** Rules M4 and M5, which come before the comparison of terms. */
  private acceptsHistory(request: LeaderRequest): boolean {
    const { history } = this.membership;
    if (history === null) return true;
    const { leaderId, leaderContactTicks, config } = this.state;
    const hasLiveLeader =
      this.roles.leader?.hasQuorum ?? (leaderId !== null && leaderContactTicks < config.stickyTicks);
    const verdict = history.judge(request, this.follower.committedIndex, hasLiveLeader);
    if (verdict === 'startOver') this.isSuperseded = true;
    else if (verdict !== 'follow') this.refuse(request, verdict);
    return verdict === 'follow';
  }

  /** The leader's side of rules M5 and M6. Returns whether the message is such a refusal. */
  private handlesRefusedHistory(message: Message): boolean {
    if (message.type !== 'refusal' || message.sender?.leadership === undefined) return false;
    const { from, reason } = message;
    if (this.membership.history === null || (reason !== 'history' && reason !== 'lineage')) return false;
    if (reason === 'history' && this.roles.leader?.hasQuorum === false) this.roles.stepDown();
    this.roles.leader?.handleRefusal(from, reason);
    return true;
  }

  private acceptsSender(message: Message): boolean {
    const { membership, roles } = this;
    const { from, sender } = message;
    const refusal = membership.validate(message);
    if (!membership.isVoter) roles.stepDown();
    if (isRequest(message)) {
      if (refusal !== null) this.refuse(message, refusal);
    } else if (refusal !== null) roles.leader?.followers.get(from)?.unreachable();
    else roles.leader?.noteSender(from, sender);
    return refusal === null;
  }

  private refuse({ from }: RequestMessage, reason: RefusalReason): void {
    const { state } = this;
    state.send({ type: 'refusal', from: state.id, to: from, term: state.term, reason });
  }

  /** Figure 2, RequestVote 1 and AppendEntries 1: a request of an earlier term is refused with the current one. */
  private refuseOutdated(request: RequestMessage): void {
    if (request.type === 'preVote') this.election.handlePreVote(request);
    else if (request.type === 'requestVote') this.election.answerVote(request, 'olderTerm');
    else this.follower.refuseOutdated(request);
  }

  private handle(message: Message): void {
    const { election } = this;
    const { leader } = this.roles;
    switch (message.type) {
      case 'refusal':
        break;
      case 'preVote':
        election.handlePreVote(message);
        break;
      case 'preVoteResponse':
        election.handlePreVoteResponse(message);
        break;
      case 'requestVote':
        election.handleRequestVote(message);
        break;
      case 'requestVoteResponse':
        election.handleRequestVoteResponse(message);
        break;
      case 'appendEntries':
      case 'heartbeat':
      case 'installSnapshot':
        // A term cannot have two leaders (Election Safety), so a leader that receives this treats it as forged.
        if (leader === null) this.follow(message);
        break;
      case 'appendEntriesResponse':
        if (leader !== null && message.success) this.membership.reconcile(message.from);
        leader?.handleResponse(message);
        break;
      case 'heartbeatResponse':
        this.transfer?.handleResponse(message);
        leader?.handleResponse(message);
        break;
      case 'installSnapshotResponse':
        leader?.handleResponse(message);
        break;
    }
  }

  private follow(request: LeaderRequest): void {
    const refusal = request.type === 'appendEntries' ? this.membership.validateHistory(request) : null;
    if (refusal !== null) {
      // Only the terms show that two histories differ if their lineages have forgotten where.
      if (this.membership.history !== null && request.sender?.leadership !== undefined)
        this.isSuperseded = true;
      else this.refuse(request, refusal);
      return;
    }
    const hasQuorum = this.roles.heardFromLeader(request);
    this.membership.follow(request, hasQuorum);
    const takesOver = request.type === 'heartbeat' && this.election.mayTakeOver(request.handOver);
    this.follower.handle(request, takesOver);
    if (takesOver) this.election.takeOver();
  }
}

function isElectoral({ type }: Message): boolean {
  return (
    type === 'preVote' ||
    type === 'preVoteResponse' ||
    type === 'requestVote' ||
    type === 'requestVoteResponse'
  );
}

/** Pre-votes and their grants name a term that no server has entered yet; they change no server's term. */
function isProspective(message: Message): boolean {
  return message.type === 'preVote' || (message.type === 'preVoteResponse' && message.granted);
}
