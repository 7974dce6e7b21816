import { performance } from '../../util/realTime.js';
import { BYTES_PER_SECOND_MIN } from '../../wire/http/pace.js';

/** One transfer may break off and be repeated. A server that takes every upload and then refuses it must not hold a call. */
const BROKEN_TRANSFERS_MAX = 1;

/** The time at which a call gives up, and what its attempts report about their transfers. */
export interface Deadline {
  readonly remainingMs: () => number;
  /** The transfer has moved enough to justify this much more time. */
  readonly earn: (ms: number) => void;
  /** An attempt has ended without a result. */
  readonly noteFailure: () => void;
}

/** The time that these bytes take at the minimum rate, which is the one that servers require of their clients. */
export function earnedMsOf(bytes: number): number {
  return (1_000 * bytes) / BYTES_PER_SECOND_MIN;
}

/**
 * A deadline that starts now. One that follows progress is postponed by the time that is earned, but is never more than
 * `limitMs` away, so both a long pause and a trickle reach it.
 */
export class CallDeadline implements Deadline {
  private endsAt: number;
  private hasEarned = false;
  private brokenTransfers = 0;

  constructor(
    private readonly limitMs: number,
    private readonly followsProgress: boolean,
  ) {
    this.endsAt = performance.now() + limitMs;
  }

  readonly remainingMs = (): number => this.endsAt - performance.now();

  readonly earn = (ms: number): void => {
    if (!this.followsProgress || this.brokenTransfers > BROKEN_TRANSFERS_MAX) return;
    this.hasEarned = true;
    this.endsAt = Math.min(this.endsAt + ms, performance.now() + this.limitMs);
  };

  readonly noteFailure = (): void => {
    if (this.hasEarned) this.brokenTransfers += 1;
    this.hasEarned = false;
  };
}
