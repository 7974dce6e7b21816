import type { Membership } from './membership/membership.js';
import type { RaftState } from './state.js';
import {
  commitIndexOf,
  type AppendEntries,
  type AppendEntriesResponse,
  type Entry,
  type EntryId,
  type Heartbeat,
  type HeartbeatResponse,
  type InstallSnapshot,
  type InstallSnapshotResponse,
  type LeaderRequest,
  type NodeId,
  type Snapshot,
} from './types.js';

/**
 * The part of a leader's snapshot received so far. Only chunks from the same leader, term and snapshot are combined,
 * because another server may split the same content differently.
 */
interface IncomingSnapshot {
  readonly from: NodeId;
  readonly term: number;
  readonly last: EntryId;
  readonly chunkCount: number;
  /** The chunks before this one have been handed to the driver. */
  nextChunk: number;
}

/**
 * Handles a leader's requests: appends, heartbeats and snapshot chunks. Unlike `Leader`, this object outlives its role,
 * because a write or a snapshot installation may complete during a campaign.
 */
export class Follower {
  /** The latest leader's commit index at first contact, which is the target for catching up. */
  catchUpTo: EntryId = { term: -1, index: 0 };
  /** The conditional commit: this entry is committed as soon as it is durable here. See `Pacing.sendableIndex`. */
  private conditionalCommit: EntryId | null = null;
  /** A snapshot that is arriving, or has arrived and is being prepared by the driver. */
  private incoming: IncomingSnapshot | null = null;

  constructor(
    private readonly state: RaftState,
    private readonly membership: Pick<Membership, 'isAddressee' | 'rollback'>,
  ) {}

  get isReceivingSnapshot(): boolean {
    return this.incoming !== null;
  }

  /** The commit index, or the end of a later snapshot that is about to be installed. */
  get committedIndex(): number {
    return Math.max(this.state.commitIndex, isComplete(this.incoming) ? this.incoming.last.index : 0);
  }

  /** Figure 2, AppendEntries 1: "Reply false if term < currentTerm". The answer confirms no read. */
  refuseOutdated(outdated: LeaderRequest): void {
    const request = { ...outdated, readRound: 0 };
    if (request.type === 'appendEntries') this.answerAppend(request, false, 0, null);
    else if (request.type === 'heartbeat') this.answerHeartbeat(request);
    else this.answerChunk(request, 0, 0);
  }

  /** Handles a request from the current leader. @param takesOver whether its leadership transfer is accepted */
  handle(request: LeaderRequest, takesOver: boolean): void {
    this.noteLeaderCommit(commitIndexOf(request));
    if (request.type === 'appendEntries') this.handleAppendEntries(request);
    else if (request.type === 'heartbeat') this.handleHeartbeat(request, takesOver);
    else this.handleInstallSnapshot(request);
  }

  private handleAppendEntries(request: AppendEntries): void {
    const { state } = this;
    const { prevLogIndex, prevLogTerm, entries } = this.withoutCommitted(request);
    // Figure 2, AppendEntries 2: the consistency check.
    if (state.log.termAt(prevLogIndex) !== prevLogTerm) {
      const previous = { term: prevLogTerm, index: prevLogIndex };
      const { term, log } = state;
      state.trace({ kind: 'appendRejected', term, leader: request.from, previous, lastIndex: log.lastIndex });
      this.answerAppend(request, false, 0, log.conflictHint(prevLogIndex));
      return;
    }
    this.storeNewEntries(entries);
    const matchIndex = prevLogIndex + entries.length;
    // Figure 2, AppendEntries 5: entries beyond this append may still differ from the leader's.
    state.commitTo(Math.min(request.leaderCommit, matchIndex));
    this.acceptsConditionalCommit(request, Math.min(request.commitOnceStored ?? 0, matchIndex));
    if (this.incoming !== null && this.incoming.last.index <= state.commitIndex) this.forgetPartialSnapshot();
    this.answerAppend(request, true, matchIndex, null);
  }

  /**
   * Every later leader's log holds all committed entries (Leader Completeness), so an append that starts below the
   * commit index is read as one that starts at it.
   */
  private withoutCommitted(
    request: AppendEntries,
  ): Pick<AppendEntries, 'prevLogIndex' | 'prevLogTerm' | 'entries'> {
    const { log, commitIndex } = this.state;
    const committed = commitIndex - request.prevLogIndex;
    if (committed <= 0) return request;
    return {
      prevLogIndex: commitIndex,
      prevLogTerm: log.termAt(commitIndex) ?? 0,
      entries: request.entries.slice(committed),
    };
  }

  /** Figure 2, AppendEntries 3 and 4: truncate only on a conflict, so a delayed append erases no later entries. */
  private storeNewEntries(entries: readonly Entry[]): void {
    const { state } = this;
    const firstNew = entries.findIndex((entry) => state.log.termAt(entry.index) !== entry.term);
    const first = entries[firstNew];
    if (first === undefined) return;
    if (first.index <= state.log.lastIndex) state.truncateFrom(first.index);
    state.append(entries.slice(firstNew));
  }

  private answerAppend(
    request: AppendEntries,
    success: boolean,
    matchIndex: number,
    conflict: AppendEntriesResponse['conflict'],
  ): void {
    const { state } = this;
    state.sendAfterPersist({
      type: 'appendEntriesResponse',
      from: state.id,
      to: request.from,
      term: state.term,
      commitIndex: this.commitIndexOnceStable,
      sequence: request.sequence,
      readRound: request.readRound,
      success,
      matchIndex,
      conflict,
    });
  }

  /** If this log holds the leader's last committed entry, everything up to that entry is committed. */
  private handleHeartbeat(request: Heartbeat, takesOver: boolean): void {
    const { state } = this;
    state.commitToEntry(request.commit);
    const { commitOnceStored = 0 } = request;
    if (
      state.log.termAt(commitOnceStored) === state.term &&
      this.acceptsConditionalCommit(request, commitOnceStored)
    )
      state.sendAfterPersist(this.heartbeatResponse(request, this.commitIndexOnceStable));
    else this.answerHeartbeat(request, takesOver);
  }

  /** The response is sent immediately, so it reports nothing that a crash of this server could undo. */
  private answerHeartbeat(request: Heartbeat, takesOver = false): void {
    const { state } = this;
    const response = this.heartbeatResponse(request, Math.min(state.commitIndex, state.log.stableIndex));
    state.send(takesOver ? { ...response, takesOver } : response);
  }

  private heartbeatResponse(
    { from, sequence, readRound }: Heartbeat,
    commitIndex: number,
  ): HeartbeatResponse {
    const { id, term } = this.state;
    return { type: 'heartbeatResponse', from: id, to: from, term, commitIndex, sequence, readRound };
  }

  private noteLeaderCommit(index: number): void {
    const { term } = this.state;
    if (term !== this.catchUpTo.term) this.catchUpTo = { term, index };
  }

  /**
   * Accepts the leader's conditional commit: `index` is on a majority once it is durable here. That is true only for the
   * directory that the leader counts, and not if it was rolled back, because it may have lost a vote for the next leader.
   */
  private acceptsConditionalCommit(request: LeaderRequest, index: number): boolean {
    if (index <= this.state.commitIndex || this.membership.rollback.mayBeRolledBack) return false;
    if (!this.membership.isAddressee(request)) return false;
    this.conditionalCommit = { term: this.state.term, index };
    this.commitConditional();
    return true;
  }

  /** The commit index that will hold once the whole log is durable; acknowledgements report this value. */
  private get commitIndexOnceStable(): number {
    const { conditionalCommit, state } = this;
    return conditionalCommit?.term === state.term
      ? Math.max(state.commitIndex, conditionalCommit.index)
      : state.commitIndex;
  }

  /** Completes the conditional commit if its entry is now durable. A change of term cancels it. */
  commitConditional(): void {
    const { conditionalCommit, state } = this;
    if (conditionalCommit === null || conditionalCommit.index > state.log.stableIndex) return;
    this.conditionalCommit = null;
    if (conditionalCommit.term === state.term) state.commitToEntry(conditionalCommit);
  }

  /** Figure 13, InstallSnapshot RPC. The driver prepares a complete snapshot, and `snapshot.ts` installs it. */
  private handleInstallSnapshot(request: InstallSnapshot): void {
    const { state } = this;
    const { from, term, last, chunkCount, configuration } = request;
    state.commitToEntry(last);
    // Entries that it acknowledged now could make this server the only one that can be elected, while it cannot lead.
    if (state.isLoading) {
      this.answerChunk(request, 0, chunkCount);
      return;
    }
    if (last.index <= state.commitIndex) {
      this.forgetPartialSnapshot();
      this.answerChunk(request, last.index, chunkCount);
      return;
    }
    // Only one installation runs at a time. The leader is told that all chunks have arrived, and polls at its next
    // heartbeat.
    if (isComplete(this.incoming)) {
      this.answerChunk(request, 0, chunkCount);
      return;
    }
    const incoming: IncomingSnapshot = continues(this.incoming, request)
      ? this.incoming
      : { from, term, last, chunkCount, nextChunk: 0 };
    this.incoming = incoming;
    // A duplicate or an early chunk changes nothing.
    if (request.chunk === incoming.nextChunk && request.chunk < chunkCount) {
      incoming.nextChunk += 1;
      const snapshot = { last, ...(configuration && { configuration }) };
      state.draft.received = {
        snapshot,
        number: request.chunk,
        isLast: isComplete(incoming),
        data: request.data,
      };
    }
    this.answerChunk(request, 0, incoming.nextChunk);
  }

  /** A response that acknowledges entries waits until they are durable; a request for the next chunk need not wait. */
  private answerChunk(request: InstallSnapshot, matchIndex: number, nextChunk: number): void {
    const { state } = this;
    const response: InstallSnapshotResponse = {
      type: 'installSnapshotResponse',
      from: state.id,
      to: request.from,
      term: state.term,
      commitIndex: state.commitIndex,
      sequence: request.sequence,
      readRound: request.readRound,
      matchIndex,
      nextChunk,
    };
    if (matchIndex > 0) state.sendAfterPersist(response);
    else state.send(response);
  }

  /** Whether this is the snapshot that the driver was asked to prepare; if so, the next one may be received. */
  takeReceived({ last }: Snapshot): boolean {
    const { incoming } = this;
    const isIt =
      isComplete(incoming) && incoming.last.index === last.index && incoming.last.term === last.term;
    if (isIt) this.incoming = null;
    return isIt;
  }

  /**
   * Discards an incomplete snapshot. A complete one is kept, because the driver is preparing it and will report back.
   */
  forgetPartialSnapshot(): void {
    if (!isComplete(this.incoming)) this.incoming = null;
  }

  forgetSnapshot(): void {
    this.incoming = null;
  }
}

function continues(
  incoming: IncomingSnapshot | null,
  { from, term, last, chunkCount }: InstallSnapshot,
): incoming is IncomingSnapshot {
  return (
    incoming?.from === from &&
    incoming.term === term &&
    incoming.last.index === last.index &&
    incoming.last.term === last.term &&
    incoming.chunkCount === chunkCount
  );
}

function isComplete(incoming: IncomingSnapshot | null): incoming is IncomingSnapshot {
  return incoming !== null && incoming.nextChunk === incoming.chunkCount;
}
