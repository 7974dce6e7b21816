// A revert is undone by the revisions of its writes, which identify them exactly, even where no authors are recorded.
import type { RevertStore } from './store.js';

/** Revisions, written as `12-15,19`. */
export class RevisionSet {
  private readonly ranges: { first: number; last: number }[] = [];

  /** Undefined for invalid text. */
  static parse(text: string): RevisionSet | undefined {
    const set = new RevisionSet();
    for (const part of text.split(',')) {
      const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(part.trim()) ?? [];
      const range = { first: Number(from), last: Number(to) };
      if (!Number.isSafeInteger(range.last) || range.first < 1 || range.first > range.last) return undefined;
      set.ranges.push(range);
    }
    return set;
  }

  /** The revision before the oldest member; undefined for an empty set. */
  get before(): number | undefined {
    return this.ranges.length === 0
      ? undefined
      : this.ranges.reduce((min, { first }) => Math.min(min, first), Infinity) - 1;
  }

  /** An upper bound, if ranges overlap. */
  get size(): number {
    return this.ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  }

  has(revision: number): boolean {
    return this.ranges.some(({ first, last }) => first <= revision && revision <= last);
  }

  /** Wraps a client, so that the revision of each of its writes is added to this set. */
  recordWrites(client: RevertStore['client']): RevertStore['client'] {
    return {
      ...client,
      transact: async (steps, options) => {
        const outcome = await client.transact(steps, options);
        if (outcome.applied) this.ranges.push({ first: outcome.revision, last: outcome.revision });
        return outcome;
      },
    };
  }

  toString(): string {
    const joined: typeof this.ranges = [];
    for (const range of [...this.ranges].sort((a, b) => a.first - b.first)) {
      const previous = joined.at(-1);
      if (previous === undefined || range.first > previous.last + 1) joined.push({ ...range });
      else previous.last = Math.max(previous.last, range.last);
    }
    return joined.map(({ first, last }) => (first === last ? first : `${first}-${last}`)).join(',');
  }
}
