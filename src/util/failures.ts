import { messageOf } from './errors.js';

/** After this many consecutive failures, the whole store is assumed to be failing. */
const IN_A_ROW_MAX = 32;

/** Tracks the failures of a job that processes many blocks and skips those on which it fails. */
export class Failures {
  count = 0;
  /** The message of the first failure. */
  first: string | undefined;
  private inARow = 0;

  /** Whether continuing would only waste time. */
  get isHopeless(): boolean {
    return this.inARow >= IN_A_ROW_MAX;
  }

  readonly add = (error: unknown): void => {
    this.count += 1;
    this.inARow += 1;
    this.first ??= messageOf(error);
  };

  /** @returns whether it succeeded */
  async attempt(work: () => Promise<unknown>): Promise<boolean> {
    try {
      await work();
    } catch (error) {
      this.add(error);
      return false;
    }
    this.inARow = 0;
    return true;
  }
}
