import type { Identity, Snapshot } from './types.js';

type Incarnations = Identity['met'];

/**
 * A snapshot on its way to a follower, and the chunk to send next; equal to the number of chunks when all have arrived.
 */
interface SnapshotTransfer {
  readonly snapshot: Snapshot;
  readonly nextChunk: number;
}

/**
 * How a leader replicates to one follower. Paused after a failure, until the next heartbeat.
 * - `probe`: it looks for the place where the logs agree, with small appends.
 * - `replicate`: the logs agree up to `matchIndex`; appends are as large as they may be.
 * - `snapshot`: the follower gets a snapshot, chunk by chunk, before anything else. Paused also while it installs.
 */
type Replication = { readonly isPaused: boolean } & (
  | { readonly mode: 'probe' }
  | { readonly mode: 'replicate' }
  | { readonly mode: 'snapshot'; readonly transfer: SnapshotTransfer }
);

/**
 * An append or a chunk of a snapshot without an answer yet. A follower that accepts the append has everything up to
 * `lastIndex`.
 */
interface InFlight {
  readonly sequence: number;
  /** 0 for a chunk. */
  readonly lastIndex: number;
  /** The follower knows that it has committed up to here once it has stored the entries. */
  promised: number;
  ticks: number;
}

/**
 * A leader's view of one follower (figure 2, "Volatile state on leaders"), and the append in flight to it. There is at
 * most one, so batches grow by themselves meanwhile; heartbeats are sent alongside it.
 */
export class Progress {
  /** Highest index known to be replicated there; always below `nextIndex`. */
  matchIndex = 0;
  /** Highest commit index that the follower has reported. */
  private reportedCommit = 0;
  /** Highest commit index that it has been sent. */
  sentCommit = 0;
  /** Highest read round it has echoed, and been sent. */
  ackedRound = 0;
  sentRound = 0;
  /** Whether it counts towards majorities, as it reports; the id of its directory, once reported. */
  isVoter = true;
  directory: string | null = null;
  /** A learner is proposed as a voter once it holds this much. */
  catchUpIndex = 0;
  /** Ticks since its last answer, or since this leadership began. */
  silentTicks = 0;
  /** The lives in the append in flight, and those that the follower has acknowledged. */
  private tellingLives: Incarnations | null = null;
  private toldLives: Incarnations | null = null;

  private replication: Replication = { mode: 'probe', isPaused: false };
  private inFlight: InFlight | null = null;
  private sequence = 0;
  private hasAnswered = false;
  /** Whether appends have been sent since the last tick, and in the tick before. */
  private isInUse = false;
  private wasInUse = false;
  /** The number of ticks during which it gets everything immediately, because its clients wait for it. */
  private awaitedTicks = 0;
  /** Whether there was more to send than its last append could carry. */
  isBehind = false;

  /** @param next index of the entry that the next append begins with */
  constructor(private next: number) {}

  /** The commit index that the follower knows, as far as its log is known to agree. */
  get commitIndex(): number {
    return Math.min(this.reportedCommit, this.matchIndex);
  }

  get appendInFlight(): Pick<InFlight, 'lastIndex' | 'promised'> {
    return this.inFlight ?? { lastIndex: 0, promised: 0 };
  }

  get nextIndex(): number {
    return this.next;
  }

  /** Whether the logs are not known to agree. */
  get isProbing(): boolean {
    return this.replication.mode !== 'replicate';
  }

  /** Whether an append may be sent now. */
  get isReady(): boolean {
    return this.inFlight === null && !this.replication.isPaused;
  }

  /**
   * Whether it can wait for the next tick: it gets an append in every tick, has already had this tick's, and lacks no
   * more than fits in the next.
   */
  get mayWait(): boolean {
    const hasEnough = this.isInUse && this.wasInUse && !this.isBehind;
    return hasEnough && this.awaitedTicks === 0 && !this.isProbing;
  }

  /** Whether it receives nothing until the next heartbeat. */
  get isPaused(): boolean {
    return this.replication.isPaused;
  }

  /** The snapshot that it receives before anything else. */
  get transfer(): SnapshotTransfer | null {
    return this.replication.mode === 'snapshot' ? this.replication.transfer : null;
  }

  /** Ticks since its last answer; undefined when it never answered this leader. */
  get contactTicks(): number | undefined {
    return this.hasAnswered ? this.silentTicks : undefined;
  }

  /** Whether the follower may not know yet that its log is committed up to `index`. */
  mayNotKnow(index: number): boolean {
    return Math.max(this.sentCommit, this.commitIndex) < Math.min(index, this.matchIndex);
  }

  /** Notes that an append is sent whose last entry is `lastIndex`; returns its sequence number. */
  sent(lastIndex: number, commitIndex: number, readRound: number, promised = 0): number {
    this.sentCommit = commitIndex;
    return this.takeOff(lastIndex, readRound, promised);
  }

  /** Whether the next append must carry these lives, because the follower has not received them yet. */
  tells(lives: Incarnations): boolean {
    if (this.toldLives === lives) return false;
    this.tellingLives = lives;
    return true;
  }

  /** Starts to send this snapshot to the follower. */
  beginTransfer(snapshot: Snapshot): SnapshotTransfer {
    const transfer = { snapshot, nextChunk: 0 };
    this.replication = { mode: 'snapshot', isPaused: false, transfer };
    return transfer;
  }

  /** Notes that a chunk of the snapshot is sent; returns its sequence number. */
  sentChunk(readRound: number): number {
    return this.takeOff(0, readRound, 0);
  }

  /** Notes that a heartbeat is sent alongside the request in flight; returns its sequence number. */
  sentHeartbeat(): number {
    this.sequence += 1;
    return this.sequence;
  }

  /** Notes that a heartbeat makes this promise for the append in flight. */
  promises(index: number): void {
    this.sentCommit = Math.max(this.sentCommit, index);
    if (this.inFlight !== null) this.inFlight.promised = index;
  }

  /** Notes an answer; returns what was in flight when it is the answer to that, else null. */
  answered(sequence: number): Pick<InFlight, 'lastIndex'> | null {
    this.silentTicks = 0;
    this.hasAnswered = true;
    const { inFlight } = this;
    if (sequence !== inFlight?.sequence) return null;
    this.inFlight = null;
    this.toldLives = this.tellingLives ?? this.toldLives;
    this.resume();
    return inFlight;
  }

  /** The append in flight did not arrive, or its answer did not. Until one does, appends stay small. */
  unreachable(): void {
    this.inFlight = null;
    this.tellingLives = null;
    if (this.replication.mode === 'snapshot') this.replication = { ...this.replication, isPaused: true };
    else this.replication = { mode: 'probe', isPaused: true };
    this.sentCommit = this.commitIndex;
    this.sentRound = this.ackedRound;
  }

  /** A tick passes. An append without a response after `inFlightTicksMax` ticks is presumed lost. */
  tick(inFlightTicksMax: number): void {
    this.silentTicks += 1;
    this.wasInUse = this.isInUse;
    this.isInUse = false;
    this.awaitedTicks = Math.max(0, this.awaitedTicks - 1);
    if (this.inFlight === null) return;
    this.inFlight.ticks += 1;
    if (this.inFlight.ticks >= inFlightTicksMax) this.unreachable();
  }

  /** At a heartbeat a follower that could not be reached is tried again. */
  resume(): void {
    if (this.replication.isPaused) this.replication = { ...this.replication, isPaused: false };
  }

  /** Clients wait there until it has applied what the leader has: in this tick and the next it waits for nothing. */
  awaited(): void {
    this.awaitedTicks = 2;
  }

  /** Notes the read round that a response echoes; one that was never sent is ignored. */
  echoed(readRound: number, newestRound: number): void {
    if (readRound <= newestRound) this.ackedRound = Math.max(this.ackedRound, readRound);
  }

  /** Notes the commit index that the follower reports. */
  knowsCommit(index: number): void {
    this.reportedCommit = Math.max(this.reportedCommit, index);
  }

  /** An append or a snapshot up to `index` matched. Late answers never lower what is known. */
  matched(index: number): void {
    this.matchIndex = Math.max(this.matchIndex, index);
    this.next = Math.max(this.next, this.matchIndex + 1);
    // A late answer does not end the transfer of a snapshot that reaches further.
    const { transfer, isPaused, isProbing } = this;
    if (isProbing && this.matchIndex >= (transfer?.snapshot.last.index ?? 0))
      this.replication = { mode: 'replicate', isPaused };
  }

  /**
   * The chunk in flight was answered: the follower needs `chunk` next. It receives nothing until the next heartbeat
   * while it installs, or when it asks for anything but the following chunk.
   */
  wantsChunk(chunk: number): void {
    if (this.transfer === null) return;
    const { snapshot, nextChunk } = this.transfer;
    const count = snapshot.chunks.length;
    const isPaused = chunk !== nextChunk + 1 || chunk >= count;
    // A transfer that restarts uses the newest snapshot: keeping an old one would also keep the log after it.
    this.replication =
      chunk === 0
        ? { mode: 'probe', isPaused }
        : { mode: 'snapshot', isPaused, transfer: { snapshot, nextChunk: Math.min(chunk, count) } };
  }

  /**
   * The append in flight failed the consistency check. At or below `matchIndex` this means that the follower
   * has lost entries it had acknowledged (a server restarted without its storage): start over from `nextIndex`.
   */
  rejected(nextIndex: number): void {
    if (nextIndex <= this.matchIndex) {
      this.matchIndex = 0;
      this.reportedCommit = 0;
    }
    this.next = Math.max(nextIndex, 1);
    this.replication = { mode: 'probe', isPaused: false };
  }

  /** The server answers from another directory, which may lack everything that the previous one acknowledged. */
  startOver(directory: string): void {
    this.directory = directory;
    this.toldLives = null;
    this.matchIndex = 0;
    this.reportedCommit = 0;
    this.ackedRound = 0;
    this.replication = { mode: 'probe', isPaused: false };
    this.unreachable();
  }

  private takeOff(lastIndex: number, readRound: number, promised: number): number {
    this.sequence += 1;
    this.isInUse = true;
    this.sentRound = readRound;
    this.inFlight = { sequence: this.sequence, lastIndex, promised, ticks: 0 };
    return this.sequence;
  }
}
