import { performance } from '../../util/realTime.js';
import type { Deadline } from './deadline.js';

/** Calls that begin within this time of each other may get their turns in any order. */
const TOGETHER_MS = 1_000;

/**
 * The calls whose transfers share a link. The progress of one also postpones the deadlines of those that may be waiting
 * behind it. It does not count for earlier calls, or a busy client would never give up one that is stuck.
 */
export class SharedLink {
  /** When each call began. */
  private readonly calls = new Map<Deadline, number>();

  /** Runs a call. @param action gets the deadline to which it reports its progress */
  async use<T>(deadline: Deadline | undefined, action: (shared?: Deadline) => Promise<T>): Promise<T> {
    if (deadline === undefined) return action();
    const beganAt = performance.now();
    const earn = (ms: number): void => {
      for (const [other, otherBeganAt] of this.calls)
        if (otherBeganAt > beganAt - TOGETHER_MS) other.earn(ms);
    };
    this.calls.set(deadline, beganAt);
    return action({ ...deadline, earn }).finally(() => this.calls.delete(deadline));
  }
}
