import { performance } from '../../util/realTime.js';
import { ATTEMPT_MS_MIN, type Effect } from '../cluster/operation.js';

const SAFETY_FACTOR = 3;
/** A read that takes longer has probably waited for an election, and says little about the next write. */
const READ_MS_MAX = 300;

/**
 * The time that must be left for a call to send another write. A write that the deadline cuts off has an unknown
 * outcome, whereas a write that was never sent has certainly had no effect.
 */
export class WriteReserve {
  private slowestMs = 0;

  constructor(private readonly deadlineMs: number) {}

  /** A multiple of the slowest request so far, but most of the deadline always remains usable. */
  get ms(): number {
    return Math.min(
      Math.max(ATTEMPT_MS_MIN, SAFETY_FACTOR * this.slowestMs),
      this.deadlineMs / SAFETY_FACTOR,
    );
  }

  async measure<T>(effect: Effect, request: Promise<T>): Promise<T> {
    const sentAt = performance.now();
    const answer = await request;
    const tookMs = performance.now() - sentAt;
    this.slowestMs = Math.max(this.slowestMs, effect === 'read' ? Math.min(tookMs, READ_MS_MAX) : tookMs);
    return answer;
  }
}
