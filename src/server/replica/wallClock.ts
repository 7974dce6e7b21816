import type { NodeId } from '../../raft/types.js';

/** A smaller difference between two clocks may be the delay of a message, and is ignored. */
const SKEW_MS = 60_000;
/** The last report of a peer counts for this long, which bridges a restart or an election. */
const REPORT_VALID_MS = 10 * 60_000;
/** After a jump of this server's clock, the time before the jump counts as possibly right for this long. */
const JUMP_DOUBTED_MS = 60 * 60_000;

/** A wall clock, as its difference from this process's monotonic clock. */
interface Reading {
  readonly offsetMs: number;
  readonly validUntilMs: number;
}

/**
 * The time of day for the history, as an interval. Changes get its end as their timestamp, and their age is measured
 * from its beginning, so a doubtful clock keeps versions longer and never shorter. With three or more clocks, the
 * median overrules a wrong one.
 */
export class WallClock {
  private readonly peers = new Map<NodeId, Reading>();
  private beforeJump: Reading | undefined;
  private offsetMs: number;
  private appliedAtWallMs = Infinity;
  private appliedAtMonotonicMs = Infinity;

  constructor(
    private readonly wallMs = (): number => Date.now(),
    private readonly monotonicMs = (): number => performance.now(),
  ) {
    this.offsetMs = wallMs() - monotonicMs();
  }

  heard(peer: NodeId, timeMs: number): void {
    const nowMs = this.monotonicMs();
    this.peers.set(peer, { offsetMs: timeMs - nowMs, validUntilMs: nowMs + REPORT_VALID_MS });
  }

  /** Records that this server has applied entries. */
  noteApplied(): void {
    this.appliedAtWallMs = this.wallMs();
    this.appliedAtMonotonicMs = this.monotonicMs();
  }

  /** At least this many whole milliseconds have passed since {@link noteApplied}, even if the clock has jumped. */
  get quietMs(): number {
    const monotonicMs = Math.ceil(this.monotonicMs() - this.appliedAtMonotonicMs);
    return Math.max(0, Math.min(this.wallMs() - this.appliedAtWallMs, monotonicMs) - 1);
  }

  now(): { readonly earliestMs: number; readonly latestMs: number } {
    const wallMs = this.wallMs();
    const nowMs = this.monotonicMs();
    const timesOf = (...readings: readonly (Reading | undefined)[]): number[] =>
      readings.flatMap((each) =>
        each !== undefined && each.validUntilMs > nowMs ? each.offsetMs + nowMs : [],
      );
    // A second jump is usually the correction of the first.
    if (Math.abs(wallMs - nowMs - this.offsetMs) > SKEW_MS && timesOf(this.beforeJump).length === 0)
      this.beforeJump = { offsetMs: this.offsetMs, validUntilMs: nowMs + JUMP_DOUBTED_MS };
    this.offsetMs = wallMs - nowMs;
    const all = [wallMs, ...timesOf(...this.peers.values())].sort((a, b) => a - b);
    const possible =
      all.length < 3
        ? [...all, ...timesOf(this.beforeJump)]
        : all.slice((all.length - 1) >> 1, (all.length >> 1) + 1);
    const times = possible.map((ms) => (Math.abs(ms - wallMs) <= SKEW_MS ? wallMs : Math.round(ms)));
    return { earliestMs: Math.min(...times), latestMs: Math.max(...times) };
  }
}
