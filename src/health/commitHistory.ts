import type { Lag } from '../protocol/sample.js';

/** The cluster's commit index at one time. */
interface Commit {
  readonly atMs: number;
  readonly index: number;
}

/** The number of observations that are kept: several minutes at two per second. */
const COMMITS_MAX = 1_000;

/**
 * The history of the commit index, for computing replication lag. Servers are not polled at the same moment, so each is
 * compared with the commit index at the time of its answer, interpolated linearly between observations.
 */
export class CommitHistory {
  private readonly commits: Commit[] = [];

  /** @param atMs the time on a monotonic clock */
  note(atMs: number, index: number): void {
    const last = this.commits.at(-1);
    if (last !== undefined && index < last.index) return;
    // A period without commits needs only its first and last observation.
    if (last?.index === index && this.commits.at(-2)?.index === index) this.commits.pop();
    this.commits.push({ atMs, index });
    if (this.commits.length > COMMITS_MAX) this.commits.shift();
  }

  /** The lag of a server whose applied index was `applied` at `atMs`. A lower bound if the history is too short. */
  lagOf(applied: number, atMs: number): Lag {
    const entries = Math.max(0, Math.round(this.indexAt(atMs) - applied));
    return { entries, seconds: entries === 0 ? 0 : Math.max(0, (atMs - this.momentOf(applied)) / 1000) };
  }

  clear(): void {
    this.commits.length = 0;
  }

  private indexAt(atMs: number): number {
    const next = this.commits.findIndex((commit) => commit.atMs > atMs);
    const before = this.commits.at(next === -1 ? -1 : next - 1);
    const after = this.commits[next];
    if (next === 0 || before === undefined) return 0;
    if (after === undefined) return before.index;
    const share = (atMs - before.atMs) / (after.atMs - before.atMs);
    return before.index + share * (after.index - before.index);
  }

  /** The latest time at which the commit index was at most `index`. */
  private momentOf(index: number): number {
    const next = this.commits.findIndex((commit) => commit.index > index);
    const after = this.commits[next];
    const before = this.commits[next - 1];
    if (after === undefined) return this.commits.at(-1)?.atMs ?? 0;
    if (before === undefined) return after.atMs;
    const share = (index - before.index) / (after.index - before.index);
    return before.atMs + share * (after.atMs - before.atMs);
  }
}
