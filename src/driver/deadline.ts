import { type Clock, systemClock } from './clock.js';

/** The absolute time by which a call must end. All steps of the call share it. */
export class Deadline {
  private atMs: number;

  /** @param timeoutMs the whole time that the call may take, which error messages repeat */
  constructor(
    readonly timeoutMs: number,
    private readonly clock: Clock = systemClock,
  ) {
    this.atMs = clock.now() + timeoutMs;
  }

  /** In whole milliseconds; 0 once the deadline has passed. */
  get leftMs(): number {
    return Math.max(0, Math.ceil(this.atMs - this.clock.now()));
  }

  /** Postpones the deadline by the duration of a wait that the caller has asked for, such as an upload or a long poll. */
  async excluding<T>(wait: Promise<T>): Promise<T> {
    const startedMs = this.clock.now();
    const result = await wait;
    this.atMs += this.clock.now() - startedMs;
    return result;
  }

  /** Counts time that the call had spent before its deadline was known. */
  spend(ms: number): this {
    this.atMs -= ms;
    return this;
  }

  /** Stops waiting at the deadline for work that is shared with other calls. The work itself continues. */
  limit<T>(work: Promise<T>, timeoutError: () => Error): Promise<T> {
    return new Promise((resolve, reject) => {
      const cancel = this.clock.schedule(this.leftMs, () => reject(timeoutError()));
      work.finally(cancel).then(resolve, reject);
    });
  }
}
