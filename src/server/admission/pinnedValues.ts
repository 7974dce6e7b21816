// A reply is encoded from the stored values as its client reads, so it can keep values alive that the state has dropped.
import { Budget, POLL_MS } from '../../util/budget.js';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { FindReplaced } from '../../wire/budgets.js';

/** Small changes are audited at this interval. A new reply is audited sooner, because it may hold a copy of a list. */
const ROUTINE_MS = 1_000;
/** Unless much has changed, audits are apart by this multiple of their duration. */
const PAUSE_FACTOR = 10;
/** Shorter values count once for each reply. Recognizing them would take about as much memory as they do. */
const SHARED_BYTES_MIN = 2 * 1024;

/** What the audits follow. */
interface PinnedSource {
  /** Grows by the bytes that are written to the state or leave it. */
  changedBytes(): number;
  /** A change of this size is audited at once. */
  readonly toleranceBytes: number;
  /** Whether the state was dropped to make room for a snapshot. */
  isDropped(): boolean;
  /** The memory for which requests have waited in vain, although no other request is in their way. */
  blockedBytes(): number;
}

const UNCHANGING: PinnedSource = {
  changedBytes: () => 0,
  toleranceBytes: Infinity,
  isDropped: () => false,
  blockedBytes: () => 0,
};

interface Reply {
  readonly finders: readonly FindReplaced[];
  readonly evict: () => void;
  /** As of the last audit. */
  values: SharedValue[];
  ownBytes: number;
}

interface SharedValue {
  readonly bytes: number;
  replies: number;
}

/**
 * The budget for such values. Applying an entry never waits for it, and does no work for it: an audit finds out
 * afterwards what the replies hold, and ends those that hold most until the rest fits.
 */
export class PinnedValues extends Budget {
  private readonly replies = new Set<Reply>();
  private readonly share = this.open();
  private auditTimer: NodeJS.Timeout | undefined;
  private isAuditing = false;
  private hasNewReply = false;
  private audited = { changedBytes: 0, atMs: 0, pauseMs: 0 };

  constructor(
    limit: number | (() => number),
    private readonly source = UNCHANGING,
  ) {
    super(limit);
  }

  /** @returns a function to call when the reply no longer refers to the values */
  watch(finders: readonly FindReplaced[], evict: () => void): () => void {
    const reply: Reply = { finders, evict, values: [], ownBytes: 0 };
    this.replies.add(reply);
    this.hasNewReply = true;
    this.startChecking();
    return () => this.forget(reply);
  }

  /** A method of its own, so that the timer does not keep the first reply alive. */
  private startChecking(): void {
    this.auditTimer ??= setInterval(() => this.check(), POLL_MS).unref();
  }

  private check(): void {
    const { source, replies, audited } = this;
    if (source.isDropped()) for (const reply of replies) this.end(reply);
    this.endLargest();
    if (replies.size === 0) {
      clearInterval(this.auditTimer);
      this.auditTimer = undefined;
      return;
    }
    const changedBytes = source.changedBytes();
    const news = changedBytes - audited.changedBytes;
    const startedAtMs = performance.now();
    const pauseMs = Math.max(audited.pauseMs, this.hasNewReply ? 0 : ROUTINE_MS);
    const isRoutine = (news > 0 || this.hasNewReply) && startedAtMs >= audited.atMs + pauseMs;
    if (this.isAuditing || (news < source.toleranceBytes && !isRoutine)) return;
    this.isAuditing = true;
    this.hasNewReply = false;
    void Promise.resolve(inSlices(this.audit())).then(() => {
      const atMs = performance.now();
      this.audited = { changedBytes, atMs, pauseMs: PAUSE_FACTOR * (atMs - startedAtMs) };
      this.isAuditing = false;
      this.endLargest();
    });
  }

  private *audit(): Sliced<void> {
    const shared = new Map<unknown, SharedValue>();
    const results: { readonly reply: Reply; readonly values: SharedValue[]; readonly ownBytes: number }[] =
      [];
    for (const reply of [...this.replies]) {
      const values: SharedValue[] = [];
      let ownBytes = 0;
      for (const find of reply.finders)
        for (const found of find()) {
          if (!this.replies.has(reply)) break;
          if (found === undefined) yield;
          else if (found.bytes < SHARED_BYTES_MIN) ownBytes += found.bytes;
          else {
            const value = shared.get(found.id) ?? { bytes: found.bytes, replies: 0 };
            shared.set(found.id, value);
            values.push(value);
          }
        }
      results.push({ reply, values, ownBytes });
      yield;
    }
    let bytes = 0;
    for (const { reply, values, ownBytes } of results) {
      if (!this.replies.has(reply)) continue;
      Object.assign(reply, { values, ownBytes });
      bytes += ownBytes;
      for (const value of values) if ((value.replies += 1) === 1) bytes += value.bytes;
    }
    this.share.setTo(bytes);
  }

  private endLargest(): void {
    if (this.used === 0) return;
    const bytesMax = Math.min(this.capacity, this.used - this.source.blockedBytes());
    // Ending readers is of no use if all that they hold would not make enough room.
    if (this.used <= bytesMax || (bytesMax < 0 && this.used <= this.capacity)) return;
    const sizes = [...this.replies].map((reply) => ({
      reply,
      bytes: reply.values.reduce((sum, { bytes }) => sum + bytes, reply.ownBytes),
    }));
    for (const { reply } of sizes.sort((one, other) => other.bytes - one.bytes))
      if (this.used > Math.max(0, bytesMax)) this.end(reply);
  }

  private end(reply: Reply): void {
    this.counts.evictions += 1;
    this.forget(reply);
    reply.evict();
  }

  private forget(reply: Reply): void {
    if (!this.replies.delete(reply)) return;
    let bytes = reply.ownBytes;
    for (const value of reply.values) if ((value.replies -= 1) === 0) bytes += value.bytes;
    if (bytes > 0) this.share.force(-bytes);
  }
}
