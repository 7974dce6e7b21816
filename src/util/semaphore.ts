import type { BudgetUsage } from './budget.js';

/** Runs a limited number of tasks at a time, in the order of their arrival. A task waits without a time limit. */
export class Semaphore implements BudgetUsage {
  readonly counts = { waits: 0, refusals: 0, evictions: 0 };
  used = 0;
  private readonly waiters: { readonly sinceMs: number; readonly admit: () => void }[] = [];

  /** @param limit at least 1; a function if it changes */
  constructor(private readonly limit: number | (() => number)) {}

  get capacity(): number {
    return typeof this.limit === 'number' ? this.limit : this.limit();
  }

  get waiting(): number {
    return this.waiters.length;
  }

  get longestWaitMs(): number {
    const [first] = this.waiters;
    return first === undefined ? 0 : performance.now() - first.sinceMs;
  }

  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.waiting === 0 && this.used < this.capacity) this.used += 1;
    else {
      this.counts.waits += 1;
      await new Promise<void>((admit) => this.waiters.push({ sinceMs: performance.now(), admit }));
    }
    try {
      return await task();
    } finally {
      this.used -= 1;
      while (this.waiting > 0 && this.used < this.capacity) {
        this.used += 1;
        this.waiters.shift()?.admit();
      }
    }
  }
}
