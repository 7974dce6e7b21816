import type { Heap } from '../../process/heap.js';
import type { MemoryAccount } from './memoryAccount.js';
import { HEAP } from './plan.js';

const { short: SHORT, room: ROOM, full: FULL, critical: CRITICAL } = HEAP.measured;
/** A smaller error of the account, as a share of the heap, is not worth a collection. */
const TOLERANCE = 0.02;

/** Forced collections are apart by at least this multiple of their duration. */
const PAUSE_FACTOR = 10;
/** A full heap is measured again after both of these, even if nothing suggests that there is room. */
const RETRY_FACTOR = 100;
const RETRY_MS = 2_000;

/**
 * Corrects the account by measuring the heap.
 *
 * V8 marks while the program runs, so the heap holds garbage even after a full collection of V8's own. Such a reading
 * can only raise a suspicion, or refute one. The guard acts on a collection that it has forced, which stops the process
 * and is therefore reserved for a heap near its limit.
 */
export class HeapGuard {
  isFull = false;
  /** The heap after the last full collection; 0 before the first. */
  measuredBytes = 0;
  /** Whether the last forced collection has measured many replies along with the data. */
  includesReplies = false;
  /** Whether pinned values were released after the last forced collection. A full heap is then measured again soon. */
  isOutdated = false;
  /** What the heap certainly holds beyond the account. Negative only while the heap is short although the account is higher. */
  private unaccountedBytes = 0;
  /** The last reading minus the account at that time. */
  private suspectedBytes = 0;
  private forcedAtMs = Number.NEGATIVE_INFINITY;
  private forcedForMs = 0;
  private trustedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly heap: Heap,
    private readonly account: Pick<
      MemoryAccount,
      'bytes' | 'pinnedBytes' | 'transientBytes' | 'isReplying' | 'paddingShare' | 'correct'
    >,
    private readonly nowMs: () => number,
    readonly dropCaches: () => void,
  ) {}

  /** By how much the data may grow until memory is short. Pinned values and calls do not count, because they end. */
  get headroomBytes(): number {
    const { account } = this;
    if (this.unaccountedBytes === 0) return Infinity;
    const lastingBytes = account.bytes - account.pinnedBytes - account.transientBytes();
    return SHORT * this.heap.usableBytes - (lastingBytes + this.unaccountedBytes);
  }

  /** Whether the next full collection may be the last. */
  get isCritical(): boolean {
    return this.isFull && this.account.bytes + this.suspectedBytes >= CRITICAL * this.heap.usableBytes;
  }

  /** Call after each full collection. */
  noteCollection(): void {
    this.measuredBytes = this.read();
    this.suspectedBytes = this.measuredBytes - this.account.bytes;
    this.account.correct(this.measuredBytes);
    if (this.unaccountedBytes !== 0) this.confirm(Math.min(this.unaccountedBytes, this.suspectedBytes));
    if (this.measuredBytes < ROOM * this.heap.usableBytes) this.isFull = false;
  }

  /** Forces a collection if its result could change a decision. Call periodically, and when the data has changed. */
  check(): void {
    const expectedBytes = this.account.bytes + this.suspectedBytes;
    if (!this.isFull && expectedBytes < SHORT * this.heap.usableBytes) return;
    if (!this.isCollectionDue(expectedBytes, this.nowMs() - this.forcedAtMs)) return;
    this.collect();
    this.confirm(this.suspectedBytes);
    if (this.measuredBytes >= FULL * this.heap.usableBytes) this.isFull = true;
  }

  /**
   * Forces a collection before data is discarded on the strength of the account. After a collection that has found no
   * room worth mentioning, the account is trusted for a while.
   * @param computeRoom the room by the corrected account
   */
  verifyShortage(computeRoom: () => number): void {
    if (this.nowMs() < this.trustedUntilMs) return;
    this.collect();
    if (computeRoom() < TOLERANCE * this.heap.usableBytes)
      this.trustedUntilMs = this.forcedAtMs + this.retryMs;
  }

  private get retryMs(): number {
    return Math.max(RETRY_MS, RETRY_FACTOR * this.forcedForMs);
  }

  private confirm(errorBytes: number): void {
    const isShort = this.measuredBytes >= SHORT * this.heap.usableBytes;
    this.unaccountedBytes = isShort ? errorBytes : Math.max(0, errorBytes);
  }

  private collect(): void {
    this.dropCaches();
    const startedAtMs = this.nowMs();
    this.heap.collect();
    this.includesReplies = this.account.isReplying();
    this.isOutdated = false;
    this.forcedAtMs = this.nowMs();
    this.forcedForMs = this.forcedAtMs - startedAtMs;
    this.noteCollection();
  }

  private isCollectionDue(expectedBytes: number, sinceMs: number): boolean {
    const { usableBytes } = this.heap;
    if (sinceMs < PAUSE_FACTOR * this.forcedForMs) return false;
    if (this.includesReplies && !this.account.isReplying()) return true;
    if (this.isFull) return this.isOutdated || expectedBytes < ROOM * usableBytes || sinceMs >= this.retryMs;
    const isUnconfirmed = Math.abs(this.suspectedBytes - this.unaccountedBytes) > TOLERANCE * usableBytes;
    const threshold = (isUnconfirmed ? SHORT : FULL) * usableBytes;
    return expectedBytes >= threshold && this.read() >= threshold;
  }

  /** The gaps in V8's pages count as used as far as the values are too large to fill them. */
  private read(): number {
    const { usedBytes, slackBytes } = this.heap.read();
    return usedBytes + Math.min(slackBytes, Math.floor(this.account.paddingShare * usedBytes));
  }
}
