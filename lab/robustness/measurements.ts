import { quantile } from '../../src/util/format.js';

/** Times of one kind, in milliseconds. */
class Times {
  private readonly values: number[] = [];

  add(ms: number): void {
    this.values.push(ms);
  }

  get count(): number {
    return this.values.length;
  }

  /** 0 when there is none. */
  get medianMs(): number {
    return this.quantileMs(0.5);
  }

  get maxMs(): number {
    return this.quantileMs(1);
  }

  quantileMs(share: number): number {
    const sorted = this.values.toSorted((a, b) => a - b);
    return sorted.length === 0 ? 0 : Math.round(quantile(sorted, share));
  }

  toJSON(): unknown {
    const { count, medianMs, maxMs } = this;
    const [p90Ms, p95Ms, p99Ms] = [0.9, 0.95, 0.99].map((share) => this.quantileMs(share));
    return { count, medianMs, p90Ms, p95Ms, p99Ms, maxMs };
  }
}

/** The figures of one kind of fault on one kind of cluster. */
interface Series {
  readonly times: Record<string, Times>;
  /** How many faults led to how many new terms. */
  readonly newTerms: Record<number, number>;
}

/** What the timed faults of one or more runs have measured. */
export class Measurements {
  readonly series: Record<string, Series> = {};

  add(label: string, timesMs: Readonly<Record<string, number>>, terms: number): void {
    const { times, newTerms } = (this.series[label] ??= { times: {}, newTerms: {} });
    for (const [name, ms] of Object.entries(timesMs)) (times[name] ??= new Times()).add(ms);
    newTerms[terms] = (newTerms[terms] ?? 0) + 1;
  }

  get lines(): string[] {
    return Object.entries(this.series).map(([label, { times, newTerms }]) => {
      const spreads = Object.entries(times).map(
        ([name, { medianMs, maxMs }]) => `${name}: median ${medianMs}, max ${maxMs} ms`,
      );
      const terms = Object.entries(newTerms).map(([count, faults]) => `${count} after ${faults}`);
      return `${label}\n    ${spreads.join('; ')}; new terms: ${terms.join(', ')}`;
    });
  }
}
