import { majorityReached } from './config.js';
import { entryBytes } from './log.js';
import { MembershipChanges } from './membership/changes.js';
import { memberOf, names } from './membership/configuration.js';
import type { Membership } from './membership/membership.js';
import type { Proposal, ProposalReply, ReadConfirmation, ReadRequest } from './output.js';
import { Pacing } from './pacing.js';
import { Progress } from './progress.js';
import { ReadIndex } from './readIndex.js';
import type { RaftState } from './state.js';
import type {
  AppendEntries,
  AppendEntriesResponse,
  ConflictHint,
  Entry,
  FollowerResponse,
  InstallSnapshotResponse,
  NodeId,
  Sender,
} from './types.js';

/** Until a follower's log is known to agree, an append carries this many entries: probes should be cheap. */
const PROBE_ENTRIES_MAX = 1;

/** The leader's state for one term (figure 2, "Leaders"): created on election and dropped on stepping down. */
export class Leader {
  /** Figure 2, "Volatile state on leaders": nextIndex and matchIndex of each follower. */
  readonly followers = new Map<NodeId, Progress>();
  /** Reads that wait for this leadership to be confirmed. */
  readonly reads = new ReadIndex();
  readonly changes: MembershipChanges;
  /** The quorum commit index: the highest index that a majority knows to be committed. */
  acknowledged = 0;
  uncommittedBytes = 0;
  /** The target of a leadership transfer. Every heartbeat to it requests the transfer, and the log does not grow. */
  successor: NodeId | null = null;
  /** The highest commit index that a follower may have learned from this leader, including conditional commits. */
  private conditionalCommitIndex: number;
  /** Whether the followers' progress includes acknowledgements from before this server's directory was bound. */
  private isBootstrapping = false;
  private readonly pacing: Pacing;
  /** Whether an append waits for the next tick. */
  private isAppendDeferred = false;
  private heartbeatElapsed = 0;
  /** The last log index, and whether this leader had a quorum, at the last heartbeat. */
  private heartbeatLastIndex = 0;
  private hadQuorum = true;

  /** @param termStartIndex the index of the entry that opens this term; reads wait for its commit */
  constructor(
    private readonly state: RaftState,
    private readonly membership: Membership,
    readonly termStartIndex: number,
  ) {
    const { log, commitIndex } = state;
    this.followConfiguration(log.lastIndex + 1);
    for (const entry of log.slice(commitIndex + 1, log.lastIndex)) this.uncommittedBytes += entryBytes(entry);
    this.conditionalCommitIndex = commitIndex;
    this.pacing = new Pacing(state, this.followers, termStartIndex);
    this.changes = new MembershipChanges(state, membership, this);
  }

  /** Makes the followers those of the configuration. A removed server is sent nothing more. */
  private followConfiguration(nextIndex: number): void {
    const { followers, membership } = this;
    const { peers, configuration } = this.state;
    for (const peer of followers.keys()) if (!peers.includes(peer)) followers.delete(peer);
    for (const peer of peers) {
      const progress = followers.get(peer) ?? new Progress(nextIndex);
      followers.set(peer, progress);
      if (!membership.isConfigured) continue;
      const named = memberOf(configuration, peer)?.directory ?? null;
      progress.isUnnamed = named === null;
      progress.setVoter(names(configuration, peer, progress.directory ?? named));
    }
    this.isBootstrapping = membership.isBootstrapping;
  }

  /** Whether a majority, this leader included, has answered it within the last `ticks`. */
  hasQuorumWithin(ticks: number): boolean {
    let heard = 1;
    for (const { isVoter, silentTicks } of this.followers.values())
      if (isVoter && silentTicks < ticks) heard += 1;
    return heard >= this.state.majority;
  }

  get hasQuorum(): boolean {
    return this.hasQuorumWithin(this.state.config.electionMinTicks);
  }

  /** Whether the whole log is committed and durable here, and no client waits for a majority to know that. */
  get hasAnsweredAllWrites(): boolean {
    const { log, commitIndex, applyingIndex } = this.state;
    const isApplicable = Math.min(commitIndex, log.stableIndex) === log.lastIndex;
    return (
      isApplicable && applyingIndex >= log.releasedIndex && this.acknowledged >= this.pacing.awaitedIndex
    );
  }

  /** The number of coming ticks in which no timer fires. */
  get quietTicks(): number {
    const { log, config } = this.state;
    if (log.stableIndex < log.lastIndex || this.isAppendDeferred || this.changes.isWaiting) return 0;
    return config.heartbeatTicks - this.heartbeatElapsed - 1;
  }

  /** The highest committed index that `server` is known to have acknowledged, to this leader or an earlier one. */
  acknowledgedBy(server: NodeId): number {
    const reported = this.membership.rollback.acknowledgedBy(server);
    const progress = this.followers.get(server);
    if (!progress?.isVoter) return reported;
    return Math.max(reported, Math.min(progress.matchIndex, this.state.commitIndex));
  }

  /** Figure 2: "If command received from client: append entry to local log". */
  propose({ request, command, replyAfter }: Proposal): void {
    const { state } = this;
    if (this.uncommittedBytes + command.length > state.config.uncommittedBytesMax) {
      state.draft.dropped.push({ request, reason: 'overloaded', leader: state.id });
      return;
    }
    const { term, index } = this.append('command', command, replyAfter);
    state.draft.accepted.push({ request, entry: { term, index } });
  }

  /** Leader Append-Only (figure 3): a leader adds one entry of its own term at the end. */
  append(kind: Entry['kind'], command: string, replyAfter: ProposalReply = 'majority'): Entry {
    const { state } = this;
    const entry: Entry = { term: state.term, index: state.log.lastIndex + 1, kind, command };
    state.append([entry]);
    if (kind === 'configuration') this.followConfiguration(entry.index);
    this.uncommittedBytes += entryBytes(entry);
    if (replyAfter === 'majority') this.pacing.awaitedIndex = entry.index;
    if (replyAfter !== 'commit') this.pacing.storedFirstIndex = entry.index;
    return entry;
  }

  /**
   * Section 8: a read waits for a round of heartbeats with a majority, and for the first entry of this term to commit.
   * It also waits for conditionally committed entries, which a follower may already have served to a reader before the
   * leader learns of their commit.
   */
  read({ request, follower, confirmation }: ReadRequest): void {
    const { config, draft } = this.state;
    const index = Math.max(this.termStartIndex, this.conditionalCommitIndex);
    const progress = follower === undefined ? undefined : this.followers.get(follower);
    progress?.awaited();
    // Until it has answered, a follower in memory may hold another history, in which the index means nothing.
    if (progress !== undefined && progress.contactTicks === undefined && config.isForgetful === true)
      draft.dropped.push({ request, reason: 'notLeader', leader: null });
    else if (follower !== undefined && this.isConfirmedBy(follower, confirmation))
      draft.readable.push({ request, index });
    else this.reads.add(request, index);
  }

  /**
   * Whether a follower's read needs no round. A round shows that a majority was still in this term after the read began.
   * If this leader and the follower are a majority, the follower's own statement shows the same. It counts only if it
   * comes from the process whose responses count (rule C1).
   */
  private isConfirmedBy(follower: NodeId, confirmation: ReadConfirmation | undefined): boolean {
    const { term, majority, commitIndex } = this.state;
    const progress = this.followers.get(follower);
    if (confirmation?.term !== term || majority > 2 || commitIndex < this.termStartIndex) return false;
    if (progress?.isVoter !== true || progress.contactTicks === undefined) return false;
    const run = this.membership.identity?.met[follower]?.run ?? '';
    return confirmation.directory === (progress.directory ?? '') && confirmation.run === run;
  }

  /** Rule C1: records which data directory a response came from. Another one may lack what the previous one stored. */
  noteSender(from: NodeId, sender: Sender | undefined): void {
    this.endBootstrap();
    const progress = this.followers.get(from);
    const directory = sender?.directory ?? '';
    if (progress === undefined || this.membership.identity === null) return;
    if (progress.directory !== null && progress.directory !== directory) progress.startOver();
    progress.directory = directory;
    progress.setVoter(this.membership.counts(from, sender));
  }

  /** Rule F5: once its directory is bound, the leader forgets what unbound directories have acknowledged. */
  private endBootstrap(): void {
    if (!this.isBootstrapping || this.membership.isBootstrapping) return;
    this.isBootstrapping = false;
    for (const progress of this.followers.values()) progress.startOver();
    this.contactAll();
  }

  /** A follower in memory does not know this leadership, and may have forgotten what it has acknowledged. */
  handleRefusal(from: NodeId, reason: 'lineage' | 'history'): void {
    const progress = this.followers.get(from);
    progress?.startOver();
    if (progress?.disputedRound === 0 && reason === 'history')
      progress.disputedRound = this.reads.nextRound();
  }

  /** Any response of this term shows that the follower is alive and follows this leader, which confirms reads. */
  handleResponse(response: FollowerResponse): void {
    const progress = this.followers.get(response.from);
    if (progress === undefined) return;
    const inFlight = progress.answered(response.sequence);
    progress.echoed(response.readRound, this.reads.round);
    switch (response.type) {
      case 'appendEntriesResponse':
        if (response.success) this.handleMatch(progress, response, inFlight?.lastIndex ?? 0);
        // It may only have overtaken an earlier append. If the logs really differ, the repetition is rejected too.
        else if (inFlight?.isPipelined === true) progress.discardWindow();
        else if (response.conflict !== null && inFlight !== null)
          this.handleConflict(response.from, progress, response.conflict);
        break;
      case 'heartbeatResponse':
        progress.answeredHeartbeat(Math.min(response.commitIndex, this.conditionalCommitIndex));
        break;
      case 'installSnapshotResponse':
        this.handleChunkResponse(progress, response, inFlight !== null);
        break;
    }
    if (!progress.isVoter) progress.catchUp(this.state.commitIndex, this.state.config.electionMaxTicks);
  }

  /**
   * Figure 2: "If successful: update nextIndex and matchIndex for follower". Impossible matches are rejected: a
   * follower holds neither more than the leader nor less than it has just accepted.
   */
  private handleMatch(progress: Progress, response: AppendEntriesResponse, leastMatch: number): void {
    const { matchIndex, commitIndex } = response;
    if (matchIndex > this.state.log.lastIndex || matchIndex < leastMatch) {
      progress.unreachable();
      return;
    }
    progress.matched(matchIndex);
    // The follower may already know that this very response commits its entries.
    this.advanceCommit();
    // With a conditional commit, the follower may know of the commit before the leader does.
    progress.knowsCommit(Math.min(commitIndex, this.conditionalCommitIndex, matchIndex));
  }

  /**
   * Figure 2: "If AppendEntries fails because of log inconsistency: decrement nextIndex and retry". With the hint there
   * is at most one probe for each term that differs (end of section 5.3).
   */
  private handleConflict(peer: NodeId, progress: Progress, hint: ConflictHint): void {
    const { state } = this;
    const rejected = progress.nextIndex - 1;
    // The beginning of the log cannot conflict: a follower that claims it is paused until the next heartbeat.
    if (rejected === 0) {
      progress.unreachable();
      return;
    }
    const sameTerm = state.log.lastIndexOfTermAtMost(hint.term, rejected);
    const next = hint.term > 0 && state.log.termAt(sameTerm) === hint.term ? sameTerm + 1 : hint.index;
    progress.rejected(Math.max(1, Math.min(next, rejected)));
    state.trace({ kind: 'probe', term: state.term, peer, nextIndex: progress.nextIndex });
  }

  /** A response that no correct follower would send pauses the transfer until the next heartbeat. */
  private handleChunkResponse(
    progress: Progress,
    response: InstallSnapshotResponse,
    isCurrent: boolean,
  ): void {
    const { state } = this;
    const { matchIndex, commitIndex, nextChunk } = response;
    // A snapshot holds nothing that is not committed.
    if (matchIndex > state.commitIndex) progress.unreachable();
    else if (matchIndex > 0) {
      progress.matched(matchIndex);
      progress.knowsCommit(Math.min(commitIndex, state.commitIndex));
    } else if (isCurrent) progress.wantsChunk(nextChunk);
  }

  /**
   * Called when a batch is durable. With a slow disk its entries were sent earlier, so each follower that is still
   * writing them now receives the conditional commit index, if a client waits for that. Its response then arrives one
   * disk write after the proposal instead of two.
   */
  persisted(): void {
    if (!this.state.isDiskSlow || this.pacing.storedFirstIndex <= this.state.commitIndex) return;
    for (const [peer, progress] of this.followers) {
      const { lastIndex, conditionalCommit: before } = progress.appendInFlight;
      const conditionalCommit = this.committedWith(progress, lastIndex);
      if (conditionalCommit <= Math.max(this.state.commitIndex, before)) continue;
      this.conditionalCommitIndex = Math.max(this.conditionalCommitIndex, conditionalCommit);
      progress.sentConditionalCommit(conditionalCommit);
      this.sendHeartbeat(peer, progress, conditionalCommit);
    }
  }

  /** Most ticks only advance counters; true when a timer has fired. */
  tick(): boolean {
    const { config } = this.state;
    for (const progress of this.followers.values()) progress.tick(config.inFlightTicksMax);
    this.changes.tick();
    const isAppendDue = this.pacing.tick() || this.isAppendDeferred || this.changes.isWaiting;
    this.isAppendDeferred = false;
    this.heartbeatElapsed += 1;
    if (this.heartbeatElapsed < config.heartbeatTicks) return isAppendDue;
    this.contactAll();
    return true;
  }

  /**
   * Figure 2: "send empty AppendEntries RPCs; repeat during idle periods to prevent election timeouts". A follower with
   * an append in flight gets a `heartbeat` message instead. So does an up-to-date follower while new entries are
   * waiting to commit, because an empty append in flight would delay the commit notice. Unreachable followers are
   * retried.
   */
  contactAll(): void {
    const { state, hasQuorum } = this;
    const { lastIndex } = state.log;
    const isCommitNear = lastIndex > state.commitIndex && lastIndex > this.heartbeatLastIndex;
    if (hasQuorum !== this.hadQuorum) state.trace({ kind: 'quorum', term: state.term, hasQuorum });
    this.hadQuorum = hasQuorum;
    this.heartbeatElapsed = 0;
    this.heartbeatLastIndex = lastIndex;
    for (const [peer, progress] of this.followers) {
      const isUpToDate = isCommitNear && !progress.isPaused && progress.matchIndex === lastIndex;
      progress.resume();
      if (progress.isReady && !isUpToDate && !this.waitsForEntries(progress)) this.sendAppend(peer, progress);
      else this.sendHeartbeat(peer, progress);
    }
  }

  /** Sends the leadership transfer request (TimeoutNow) to this follower immediately; null withdraws the request. */
  requestTransferTo(successor: NodeId | null): void {
    this.successor = successor;
    for (const [peer, progress] of this.followers) if (peer === successor) this.sendHeartbeat(peer, progress);
  }

  /** Runs after each step: commits, answers reads and sends whatever the step made possible. */
  advance(isTransferring = false): void {
    this.advanceCommit();
    this.membership.followCommitted();
    this.endBootstrap();
    this.changes.advance(isTransferring);
    this.sendAppends();
    this.advanceAcknowledged();
    this.releaseReads();
    if (this.membership.history !== null) this.supersedeHistories();
  }

  private advanceCommit(): void {
    const { state } = this;
    if (state.commitIndex === state.log.lastIndex) return;
    const index = this.committedWith();
    if (index <= state.commitIndex) return;
    for (const entry of state.log.slice(state.commitIndex + 1, index))
      this.uncommittedBytes -= entryBytes(entry);
    state.commitTo(index);
    this.conditionalCommitIndex = Math.max(this.conditionalCommitIndex, index);
  }

  /**
   * Figure 2: "If there exists an N such that N > commitIndex, a majority of matchIndex[i] >= N, and log[N].term ==
   * currentTerm". Entries of earlier terms become committed with N (section 5.4.2). The leader counts itself only up to
   * what is durable. With `follower`, the result once the log of that follower matches up to `lastIndex`.
   */
  private committedWith(follower?: Progress, lastIndex = 0): number {
    const { state } = this;
    const { stableIndex } = state.log;
    // Rule F5 holds for the leader's own directory too, until its binding is durable.
    const isBindingPending = !this.isBootstrapping && this.membership.mayRestartUnbound;
    const matched = [isBindingPending ? 0 : stableIndex];
    for (const progress of this.followers.values()) {
      const matchIndex = progress === follower ? lastIndex : progress.matchIndex;
      matched.push(progress.isVoter ? matchIndex : 0);
    }
    const index = majorityReached(matched, state.majority);
    if (index <= state.commitIndex || state.log.termAt(index) !== state.term) return state.commitIndex;
    if (!this.isBootstrapping) return index;
    // Rule F5: directories that are not bound commit only the first configuration, and never conditionally.
    return follower === undefined ? state.configuration.index : state.commitIndex;
  }

  /** `updatefile` replies, by the assignment's rule, once a majority knows of the commit. */
  private advanceAcknowledged(): void {
    const { state } = this;
    if (this.acknowledged === state.commitIndex) return;
    const known = [state.commitIndex];
    for (const { isVoter, commitIndex } of this.followers.values()) known.push(isVoter ? commitIndex : 0);
    const index = Math.min(majorityReached(known, state.majority), state.commitIndex);
    if (index <= this.acknowledged) return;
    this.acknowledged = index;
    state.draft.acknowledged = index;
  }

  private releaseReads(): void {
    const { state, reads } = this;
    if (!reads.isWaiting) return;
    for (const read of reads.takeReady(this.confirmedRound, state.commitIndex))
      state.draft.readable.push(read);
  }

  /** The newest read round that a majority has echoed. */
  private get confirmedRound(): number {
    const echoed = [this.reads.round];
    for (const { isVoter, ackedRound } of this.followers.values()) echoed.push(isVoter ? ackedRound : 0);
    return majorityReached(echoed, this.state.majority);
  }

  /** Rule M5. `hasQuorum` would not do, because a leader that was paused still believes that it has a majority. */
  private supersedeHistories(): void {
    for (const [peer, progress] of this.followers) {
      if (progress.disputedRound === 0 || progress.disputedRound > this.confirmedRound) continue;
      progress.disputedRound = 0;
      this.sendHeartbeat(peer, progress, 0, true);
    }
  }

  /**
   * Figure 2: "If last log index >= nextIndex for a follower: send AppendEntries RPC"; a new commit index is sent too.
   */
  private sendAppends(): void {
    const { pacing } = this;
    const { commitIndex, config } = this.state;
    for (const [peer, progress] of this.followers) {
      const window = config.appendWindow?.(peer) ?? 1;
      if (!progress.isReady) {
        if (window > 1 && this.extendsWindow(progress, window)) this.sendAppend(peer, progress);
        continue;
      }
      if (this.waitsForEntries(progress)) {
        this.state.draft.entriesWanted.push(progress.nextIndex);
        continue;
      }
      const isAwaited = this.isAwaited(progress);
      if (!isAwaited && !progress.mayNotKnow(commitIndex)) continue;
      // A distant follower answers its clients a round trip earlier if it has the entries, so it is never spare.
      const mayWait =
        (window === 1 || !isAwaited) &&
        config.isWatched?.(peer) !== true &&
        pacing.mayWait(peer, progress, isAwaited, this.acknowledged);
      if (mayWait) this.isAppendDeferred = true;
      else this.sendAppend(peer, progress);
    }
  }

  /** Whether an append is due although others are in flight. Its entries must still be in memory. */
  private extendsWindow(progress: Progress, window: number): boolean {
    if (!progress.hasRoomIn(window, this.membership.identity?.met)) return false;
    const { firstIndex, releasedIndex } = this.state.log;
    return progress.unsentIndex > Math.max(firstIndex, releasedIndex) && this.isAwaited(progress);
  }

  /** Whether an append would carry entries, confirm a read, or announce a commit that a client waits for. */
  private isAwaited(progress: Progress): boolean {
    const awaitedCommit = Math.min(this.state.commitIndex, this.pacing.awaitedIndex);
    return this.hasWork(progress) || progress.mayNotKnow(awaitedCommit);
  }

  /**
   * Whether the follower's next entry has to be read from the storage first. A probe is sent without that entry, so that
   * a follower that is down causes no reads.
   */
  private waitsForEntries({ nextIndex, isProbing }: Progress): boolean {
    const { log } = this.state;
    const isReleased = nextIndex <= log.releasedIndex && nextIndex >= log.firstIndex;
    return isReleased && !isProbing && log.entryAt(nextIndex) === undefined;
  }

  /** Whether the follower needs a snapshot or entries, or has to confirm a read. */
  private hasWork(progress: Progress): boolean {
    return (
      progress.transfer !== null ||
      progress.unsentIndex <= this.sendableTo(progress) ||
      (this.reads.isWaiting && progress.sentRound < this.reads.round)
    );
  }

  /**
   * Rule C8: learners and vacant slots are sent only committed entries. Otherwise the newest log could lie only with a
   * server that may not campaign, and that refuses its vote to all others.
   */
  private sendableTo({ isUnnamed }: Progress): number {
    return isUnnamed ? this.state.commitIndex : this.pacing.sendableIndex;
  }

  /** Sends the follower what it needs next: entries, none, or a chunk of the snapshot. */
  private sendAppend(to: NodeId, progress: Progress): void {
    const { state } = this;
    const { log, config } = state;
    const prevLogIndex = progress.unsentIndex - 1;
    const prevLogTerm = log.termAt(prevLogIndex);
    if (progress.transfer !== null || prevLogTerm === undefined) {
      this.sendChunk(to, progress);
      return;
    }
    const entriesMax = progress.isProbing ? PROBE_ENTRIES_MAX : config.appendEntriesMax;
    const sendable = this.sendableTo(progress);
    const entries = log.batch(prevLogIndex + 1, sendable, entriesMax, config.appendBytesMax);
    const known = this.metadataForNextLeader(progress, entries);
    const lastIndex = prevLogIndex + entries.length;
    progress.isBehind = lastIndex < sendable;
    const commitOnceStored = this.committedWith(progress, lastIndex);
    this.conditionalCommitIndex = Math.max(this.conditionalCommitIndex, commitOnceStored);
    const sequence = progress.sent(lastIndex, state.commitIndex, this.reads.round, commitOnceStored);
    state.send({
      type: 'appendEntries',
      from: state.id,
      to,
      term: state.term,
      prevLogIndex,
      prevLogTerm,
      entries,
      leaderCommit: state.commitIndex,
      ...(commitOnceStored > state.commitIndex ? { commitOnceStored } : {}),
      hasQuorum: this.hasQuorum,
      ...known,
      sequence,
      readRound: this.reads.round,
    });
  }

  /**
   * What the next leader needs to detect a rollback: the acknowledged indexes, sent in empty appends, and any
   * incarnations that the follower has not received yet, sent immediately.
   */
  private metadataForNextLeader(
    progress: Progress,
    entries: readonly Entry[],
  ): Pick<AppendEntries, 'acknowledgements' | 'lives'> {
    const { state } = this;
    const { identity } = this.membership;
    if (identity === null) return {};
    const news = progress.offerIncarnations(identity.met) ? { lives: identity.met } : {};
    if (entries.length > 0) return news;
    const leaderIndex = Math.min(state.log.stableIndex, state.commitIndex);
    const acknowledgements = Array.from({ length: Math.max(state.id, ...state.peers) + 1 }, (_, id) =>
      id === state.id ? leaderIndex : this.acknowledgedBy(id),
    );
    return { acknowledgements, ...news };
  }

  /**
   * A heartbeat is sent alongside an append in flight. An append may take long: its entries are large, the link is
   * slow, or the follower's disk is. Meanwhile the leader must show that it is alive, and see that the follower is.
   */
  private sendHeartbeat(to: NodeId, progress: Progress, conditionalCommit = 0, supersedes = false): void {
    const { state } = this;
    state.send({
      type: 'heartbeat',
      from: state.id,
      to,
      term: state.term,
      commit: { term: state.log.termAt(state.commitIndex) ?? 0, index: state.commitIndex },
      ...(conditionalCommit > 0 ? { commitOnceStored: conditionalCommit } : {}),
      ...(supersedes && { supersedes }),
      ...(to === this.successor
        ? { handOver: { term: state.log.lastTerm, index: state.log.lastIndex } }
        : {}),
      hasQuorum: this.hasQuorum,
      sequence: progress.sentHeartbeat(),
      readRound: this.reads.round,
    });
  }

  /**
   * Section 7: a follower whose next entry has been compacted away gets the snapshot instead, one chunk at a time. A
   * transfer keeps its original snapshot as long as the log still continues from that snapshot; beyond that point the
   * follower would immediately need another.
   */
  private sendChunk(to: NodeId, progress: Progress): void {
    const { state } = this;
    let { transfer } = progress;
    if (transfer === null || !state.log.continuesFrom(transfer.snapshot.last.index)) {
      if (state.snapshot === null) return;
      state.trace({ kind: 'snapshotSent', term: state.term, peer: to, last: state.snapshot.last });
      transfer = progress.beginTransfer(state.snapshot);
    }
    const { snapshot, nextChunk } = transfer;
    const { configuration } = snapshot;
    state.send({
      type: 'installSnapshot',
      from: state.id,
      to,
      term: state.term,
      last: snapshot.last,
      chunk: nextChunk,
      chunkCount: snapshot.chunks.length,
      data: snapshot.chunks.at(nextChunk) ?? '',
      ...(configuration && { configuration }),
      hasQuorum: this.hasQuorum,
      sequence: progress.sentChunk(this.reads.round),
      readRound: this.reads.round,
    });
  }
}
