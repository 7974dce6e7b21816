import type { Identity, Snapshot } from './types.js';

/** Under load, a follower that nobody waits for gets one append in this many ticks. */
export const PACED_TICKS = 3;

type Incarnations = Identity['met'];

/** A snapshot being sent to a follower. `nextChunk` equals the number of chunks once all of them have arrived. */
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
 * An append or snapshot chunk that awaits its response. A follower that accepts the append has everything up to
 * `lastIndex`.
 */
interface InFlight {
  readonly sequence: number;
  /** 0 for a chunk. */
  readonly lastIndex: number;
  /** The conditional commit index: the follower commits up to here once it has persisted the entries. */
  readonly conditionalCommit: number;
  /** Whether it was sent while another append was in flight, which it may overtake. */
  readonly isPipelined: boolean;
}

/**
 * A leader's view of one follower (figure 2, "Volatile state on leaders"), and the appends in flight to it. Usually
 * at most one is in flight, so entries are batched naturally in the meantime; heartbeats are sent alongside it.
 */
export class Progress {
  /** Highest index known to be replicated there; always below `nextIndex`. */
  matchIndex = 0;
  /** Highest commit index that the follower has reported. */
  private reportedCommit = 0;
  /** Highest commit index sent to the follower. */
  sentCommit = 0;
  /** Highest read rounds that the follower has echoed and has been sent. */
  ackedRound = 0;
  sentRound = 0;
  /** Rule M5: the read round that began when the follower refused this leader's history; 0 if none is open. */
  disputedRound = 0;
  /** Whether the follower counts towards a quorum. */
  isVoter = true;
  /** Whether the configuration names no directory for the follower, which is then sent only committed entries. */
  isUnnamed = false;
  /** The directory that last answered; '' for a process in memory. */
  directory: string | null = null;
  /** For a follower that does not count: whether its last round of catching up took less than an election timeout. */
  isCaughtUp = false;
  /** The commit index when the current round began, and the ticks that the round may still take. */
  private catchUpRound: { readonly index: number; ticksLeft: number } | null = null;
  /** Ticks since the follower's last response, or since this leader was elected. */
  silentTicks = 0;
  /** The incarnations in the append in flight, and those that the follower has acknowledged. */
  private incarnationsInFlight: Incarnations | null = null;
  private ackedIncarnations: Incarnations | null = null;

  private replication: Replication = { mode: 'probe', isPaused: false };
  /** The window, oldest first, and the ticks for which its oldest request has been the next one to be answered. */
  private inFlight: readonly InFlight[] = [];
  private inFlightTicks = 0;
  private sequence = 0;
  private hasAnswered = false;
  /** The ticks since the last append, and between the last two ticks that had one. Counting ends above the limit. */
  private idleTicks = PACED_TICKS + 1;
  private gapTicks = PACED_TICKS + 1;
  /** The number of ticks for which the follower is exempt from pacing, because it is serving reads. */
  private awaitedTicks = 0;
  /** Whether there was more to send than its last append could carry. */
  isBehind = false;
  /** How many entries of the leader's latest snapshot it lacked; Infinity once a transfer has begun. */
  private snapshotLag = 0;

  /** @param next index of the entry that the next append begins with */
  constructor(private next: number) {}

  /** The commit index that the follower knows, as far as its log is known to agree. */
  get commitIndex(): number {
    return Math.min(this.reportedCommit, this.matchIndex);
  }

  /** The newest one, if there are several. */
  get appendInFlight(): Pick<InFlight, 'lastIndex' | 'conditionalCommit'> {
    return this.inFlight.at(-1) ?? { lastIndex: 0, conditionalCommit: 0 };
  }

  get nextIndex(): number {
    return this.next;
  }

  /** The first index that is neither acknowledged nor in flight. */
  get unsentIndex(): number {
    return Math.max(this.next, this.appendInFlight.lastIndex + 1);
  }

  /** Whether the logs are not known to agree. */
  get isProbing(): boolean {
    return this.replication.mode !== 'replicate';
  }

  /** Whether an append may be sent now. */
  get isReady(): boolean {
    return this.inFlight.length === 0 && !this.replication.isPaused;
  }

  /**
   * Whether an append may follow those in flight (dissertation, section 10.2.2). Probes, snapshots and the full appends
   * of a follower that is catching up never overlap.
   *
   * Safety does not depend on the window. The follower checks each append against its own log, so a success proves a match
   * whatever has become of the other appends. Only a success raises `matchIndex`, and a conditional commit takes effect
   * only after that check. The network may lose, repeat or reorder the appends; that costs a rejection, after which
   * {@link discardWindow} sends the entries again.
   *
   * @param incarnations a follower that lacks them gets them in an append of its own, whose response acknowledges them
   */
  hasRoomIn(window: number, incarnations: Incarnations | undefined): boolean {
    if (this.isProbing || this.isPaused || this.isBehind) return false;
    return this.inFlight.length < window && (incarnations ?? null) === this.ackedIncarnations;
  }

  /**
   * Whether an append may be delayed until the next tick: the follower is getting appends regularly, its next one is not
   * due yet, and it is at most one append behind.
   */
  get mayWait(): boolean {
    const hasEnough = this.gapTicks <= PACED_TICKS && this.idleTicks < PACED_TICKS && !this.isBehind;
    return hasEnough && this.awaitedTicks === 0 && !this.isProbing;
  }

  /** Whether replication to the follower is paused until the next heartbeat. */
  get isPaused(): boolean {
    return this.replication.isPaused;
  }

  /** The snapshot transfer that must finish before the follower is sent entries. */
  get transfer(): SnapshotTransfer | null {
    return this.replication.mode === 'snapshot' ? this.replication.transfer : null;
  }

  /** Ticks since the follower's last response; undefined if it has never responded to this leader. */
  get contactTicks(): number | undefined {
    return this.hasAnswered ? this.silentTicks : undefined;
  }

  /** Whether the follower may not know yet that its log is committed up to `index`. */
  mayNotKnow(index: number): boolean {
    return Math.max(this.sentCommit, this.commitIndex) < Math.min(index, this.matchIndex);
  }

  /** Notes that an append is sent whose last entry is `lastIndex`; returns its sequence number. */
  sent(lastIndex: number, commitIndex: number, readRound: number, conditionalCommit = 0): number {
    this.sentCommit = commitIndex;
    return this.markInFlight(lastIndex, readRound, conditionalCommit);
  }

  /** Whether the next append must carry these incarnations, because the follower has not received them yet. */
  offerIncarnations(incarnations: Incarnations): boolean {
    if (this.ackedIncarnations === incarnations) return false;
    this.incarnationsInFlight = incarnations;
    return true;
  }

  /** Starts to send this snapshot to the follower. */
  beginTransfer(snapshot: Snapshot): SnapshotTransfer {
    const transfer = { snapshot, nextChunk: 0 };
    this.snapshotLag = Infinity;
    this.replication = { mode: 'snapshot', isPaused: false, transfer };
    return transfer;
  }

  /** Call when the leader has taken a snapshot up to `index`. Returns whether the follower has gained since the last. */
  measureLag(index: number): boolean {
    const before = this.snapshotLag;
    this.snapshotLag = Math.max(0, index - this.matchIndex);
    return this.snapshotLag < before;
  }

  /** Notes that a chunk of the snapshot is sent; returns its sequence number. */
  sentChunk(readRound: number): number {
    return this.markInFlight(0, readRound, 0);
  }

  /** Notes that a heartbeat is sent alongside the request in flight; returns its sequence number. */
  sentHeartbeat(): number {
    this.sequence += 1;
    return this.sequence;
  }

  /** Records that a heartbeat carries this conditional commit index for the append in flight. */
  sentConditionalCommit(index: number): void {
    this.sentCommit = Math.max(this.sentCommit, index);
    const newest = this.inFlight.at(-1);
    if (newest !== undefined) this.inFlight = this.inFlight.with(-1, { ...newest, conditionalCommit: index });
  }

  /**
   * Records a response. Returns the request in flight to which it belongs, or null. The response also settles the earlier
   * appends: a success covers their entries, and a rejection ends the window.
   */
  answered(sequence: number): Pick<InFlight, 'lastIndex' | 'isPipelined'> | null {
    this.silentTicks = 0;
    this.hasAnswered = true;
    this.disputedRound = 0;
    const inFlight = this.inFlight.find((each) => each.sequence === sequence);
    if (inFlight === undefined) return null;
    this.inFlight = this.inFlight.filter((each) => each.sequence > sequence);
    this.inFlightTicks = 0;
    this.ackedIncarnations = this.incarnationsInFlight ?? this.ackedIncarnations;
    this.resume();
    return inFlight;
  }

  /** An append in flight or its response was lost. Appends stay small until one succeeds. */
  unreachable(): void {
    this.discardWindow();
    if (this.replication.mode === 'snapshot') this.replication = { ...this.replication, isPaused: true };
    else this.replication = { mode: 'probe', isPaused: true };
  }

  /** Forgets what is in flight, so that it is sent again. Later rejections of those appends are ignored. */
  discardWindow(): void {
    this.inFlight = [];
    this.inFlightTicks = 0;
    this.incarnationsInFlight = null;
    this.sentCommit = this.commitIndex;
    this.sentRound = this.ackedRound;
  }

  /** A tick passes. An append without a response after `inFlightTicksMax` ticks is presumed lost. */
  tick(inFlightTicksMax: number): void {
    if (this.catchUpRound !== null && (this.catchUpRound.ticksLeft -= 1) <= 0) this.isCaughtUp = false;
    this.silentTicks += 1;
    this.idleTicks = Math.min(this.idleTicks + 1, PACED_TICKS + 1);
    this.awaitedTicks = Math.max(0, this.awaitedTicks - 1);
    if (this.inFlight.length === 0) return;
    this.inFlightTicks += 1;
    if (this.inFlightTicks >= inFlightTicksMax) this.unreachable();
  }

  /**
   * Dissertation, section 4.2.1: under load a new server never holds all committed entries at any instant, so it catches
   * up in rounds. Call after each of its responses.
   */
  catchUp(commitIndex: number, roundTicksMax: number): void {
    const next = { index: commitIndex, ticksLeft: roundTicksMax };
    const round = (this.catchUpRound ??= next);
    if (this.isProbing || this.matchIndex < round.index) return;
    this.isCaughtUp = round.ticksLeft > 0;
    this.catchUpRound = next;
  }

  /** Records whether the follower counts towards a quorum. */
  setVoter(isVoter: boolean): void {
    this.isVoter = isVoter;
    if (isVoter) {
      this.isCaughtUp = false;
      this.catchUpRound = null;
    }
  }

  /** At a heartbeat a follower that could not be reached is tried again. */
  resume(): void {
    if (this.replication.isPaused) this.replication = { ...this.replication, isPaused: false };
  }

  /** This follower is serving reads: exempt it from pacing for two ticks. */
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

  /**
   * Notes the commit index in the response to a heartbeat. The follower may have ignored a conditional commit, for
   * example because the heartbeat overtook its append, so a higher index no longer counts as sent.
   */
  answeredHeartbeat(commitIndex: number): void {
    this.knowsCommit(commitIndex);
    this.sentCommit = this.commitIndex;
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
   * An append that was not pipelined failed the consistency check. At or below `matchIndex` this means that the follower
   * has lost entries it had acknowledged (a server restarted without its storage): start over from `nextIndex`.
   */
  rejected(nextIndex: number): void {
    if (this.inFlight.length > 0) this.discardWindow();
    if (nextIndex <= this.matchIndex) {
      this.matchIndex = 0;
      this.reportedCommit = 0;
    }
    this.next = Math.max(nextIndex, 1);
    this.replication = { mode: 'probe', isPaused: false };
  }

  /** Forgets all acknowledgements, for example because the server answers from another directory. */
  startOver(): void {
    this.isCaughtUp = false;
    this.catchUpRound = null;
    this.ackedIncarnations = null;
    this.matchIndex = 0;
    this.reportedCommit = 0;
    this.ackedRound = 0;
    this.replication = { mode: 'probe', isPaused: false };
    this.unreachable();
  }

  private markInFlight(lastIndex: number, readRound: number, conditionalCommit: number): number {
    this.sequence += 1;
    if (this.idleTicks > 0) this.gapTicks = this.idleTicks;
    this.idleTicks = 0;
    this.sentRound = readRound;
    const isPipelined = this.inFlight.length > 0;
    this.inFlight = [
      ...this.inFlight,
      { sequence: this.sequence, lastIndex, conditionalCommit, isPipelined },
    ];
    return this.sequence;
  }
}
