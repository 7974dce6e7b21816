import type { IdentityGuard } from './identity/identityGuard.js';
import type { RaftState } from './state.js';
import type {
  AppendEntries,
  AppendEntriesResponse,
  Entry,
  EntryId,
  Heartbeat,
  HeartbeatResponse,
  InstallSnapshot,
  InstallSnapshotResponse,
  LeaderRequest,
  NodeId,
  Snapshot,
} from './types.js';

/**
 * The part of a leader's snapshot that has arrived. Only chunks of one leadership and one snapshot are combined: another
 * server may divide the same content differently.
 */
interface IncomingSnapshot {
  readonly from: NodeId;
  readonly term: number;
  readonly last: EntryId;
  readonly chunkCount: number;
  readonly chunks: string[];
}

/**
 * Answers the requests of a leader: appends, heartbeats and chunks of a snapshot. Unlike a `Leader` it outlasts its role,
 * since a write or an installation that it has begun may end during a campaign.
 */
export class Follower {
  /** The commit index of the newest leader when it was first heard: the point to catch up to. */
  catchUpTo: EntryId = { term: -1, index: 0 };
  /** By the leader's promise this entry is committed as soon as it is durable here; see `Pacing.sendableIndex`. */
  private promised: EntryId | null = null;
  /** A snapshot that is arriving, or has arrived and is being prepared by the driver. */
  private incoming: IncomingSnapshot | null = null;

  constructor(
    private readonly state: RaftState,
    private readonly identityGuard: Pick<IdentityGuard, 'isVoter' | 'mayBeRolledBack'>,
  ) {}

  /** Figure 2, AppendEntries 1: "Reply false if term < currentTerm". The answer confirms no read. */
  refuseOutdated(outdated: LeaderRequest): void {
    const request = { ...outdated, readRound: 0 };
    if (request.type === 'appendEntries') this.answerAppend(request, false, 0, null);
    else if (request.type === 'heartbeat') this.answerHeartbeat(request);
    else this.answerChunk(request, 0, 0);
  }

  /** A request of the leader of the current term. @param takesOver whether this server accepts the offer in it */
  handle(request: LeaderRequest, takesOver: boolean): void {
    if (request.type === 'appendEntries') this.handleAppendEntries(request);
    else if (request.type === 'heartbeat') this.handleHeartbeat(request, takesOver);
    else this.handleInstallSnapshot(request);
  }

  private handleAppendEntries(request: AppendEntries): void {
    const { state } = this;
    this.noteLeaderCommit(request.leaderCommit);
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
    this.acceptsConditionalCommit(Math.min(request.commitOnceStored ?? 0, matchIndex));
    if (this.incoming !== null && this.incoming.last.index <= state.commitIndex) this.forgetPartialSnapshot();
    this.answerAppend(request, true, matchIndex, null);
  }

  /**
   * Every later leader's log holds all committed entries (Leader Completeness), so an append that starts below the commit
   * index is read as one that starts at it.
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

  /** Figure 2, AppendEntries 3 and 4: truncate only at a real conflict; a delayed append must not erase what followed it. */
  private storeNewEntries(entries: readonly Entry[]): void {
    const { state } = this;
    const firstNew = entries.findIndex((entry) => state.log.termAt(entry.index) !== entry.term);
    const first = entries[firstNew];
    if (first === undefined) return;
    const { lastIndex } = state.log;
    if (first.index <= lastIndex) {
      state.trace({ kind: 'truncated', term: state.term, from: first.index, lastIndex });
      state.log.truncateFrom(first.index, state.nextBatch);
      state.changes.truncateFrom = first.index;
    }
    const added = entries.slice(firstNew);
    state.log.append(added);
    state.changes.appended.push(...added);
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

  /** The leader's last committed entry commits all that precedes it here. */
  private handleHeartbeat(request: Heartbeat, takesOver: boolean): void {
    const { state } = this;
    this.noteLeaderCommit(request.commit.index);
    state.commitToEntry(request.commit);
    const { commitOnceStored = 0 } = request;
    if (state.log.termAt(commitOnceStored) === state.term && this.acceptsConditionalCommit(commitOnceStored))
      state.sendAfterPersist(this.heartbeatResponse(request, this.commitIndexOnceStable));
    else this.answerHeartbeat(request, takesOver);
  }

  /** Is sent immediately, so it contains nothing that a crash of this server could make untrue. */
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
   * The leader says that `index` is on a majority once it is durable here. That holds only for a voter, and not for an
   * older copy, which may have forgotten a vote for the next leader.
   */
  private acceptsConditionalCommit(index: number): boolean {
    if (this.identityGuard.mayBeRolledBack) return false;
    if (index <= this.state.commitIndex || !this.identityGuard.isVoter) return false;
    this.promised = { term: this.state.term, index };
    this.commitConditional();
    return true;
  }

  /** The commit index at the moment when everything in the log is durable, which an acknowledgement reports. */
  private get commitIndexOnceStable(): number {
    const { promised, state } = this;
    return promised?.term === state.term ? Math.max(state.commitIndex, promised.index) : state.commitIndex;
  }

  /** Commits the promised entry if it is durable by now. Another term means another leader, which voids the promise. */
  commitConditional(): void {
    const { promised, state } = this;
    if (promised === null || promised.index > state.log.stableIndex) return;
    this.promised = null;
    if (promised.term === state.term) state.commitToEntry(promised);
  }

  /** Figure 13, InstallSnapshot RPC. The driver prepares a complete snapshot, and `snapshot.ts` installs it. */
  private handleInstallSnapshot(request: InstallSnapshot): void {
    const { state } = this;
    const { from, term, last, chunkCount } = request;
    this.noteLeaderCommit(last.index);
    state.commitToEntry(last);
    if (last.index <= state.commitIndex) {
      this.forgetPartialSnapshot();
      this.answerChunk(request, last.index, chunkCount);
      return;
    }
    // One installation at a time: the leader hears that all chunks arrived, and asks again at its next heartbeat.
    if (isComplete(this.incoming)) {
      this.answerChunk(request, 0, chunkCount);
      return;
    }
    const incoming: IncomingSnapshot = continues(this.incoming, request)
      ? this.incoming
      : { from, term, last, chunkCount, chunks: [] };
    this.incoming = incoming;
    // A duplicate or an early chunk changes nothing.
    if (request.chunk === incoming.chunks.length && request.chunk < chunkCount)
      incoming.chunks.push(request.data);
    if (isComplete(incoming)) state.draft.received = { last, chunks: [...incoming.chunks] };
    this.answerChunk(request, 0, incoming.chunks.length);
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

  /** Discards chunks that will never be completed. A complete snapshot is with the driver, and comes back. */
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
  return incoming !== null && incoming.chunks.length === incoming.chunkCount;
}
