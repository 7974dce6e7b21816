import type { NodeListener, RequestInFlight, TimedOperation } from '../../driver/listener.js';
import { APPEND_WINDOW_MAX } from '../../raft/config.js';
import type { Configuration } from '../../raft/membership/configuration.js';
import type { NodeId } from '../../raft/types.js';

/** A minimum covers between one and two periods of this length, which include many heartbeats. */
const PERIOD_MS = 10_000;
/**
 * Appends follow each other at no shorter intervals, nor faster than a disk can sync them. Within such a round trip,
 * servers wait for their processors rather than for the link, and more appends only cost time.
 */
const INTERVAL_MS_MIN = 1;

/** Load only adds to a duration, so the shortest recent one is that of the link or the disk itself. */
class RecentMinimum {
  private current = Infinity;
  private previous = Infinity;
  private periodEndsAtMs = Number.NEGATIVE_INFINITY;

  /** 0 before the first measurement. */
  get ms(): number {
    return this.current === Infinity ? 0 : Math.min(this.current, this.previous);
  }

  add(startedAtMs: number, nowMs: number): void {
    if (nowMs >= this.periodEndsAtMs) {
      this.previous = this.current;
      this.current = Infinity;
      this.periodEndsAtMs = nowMs + PERIOD_MS;
    }
    this.current = Math.min(this.current, nowMs - startedAtMs);
  }
}

/** Measures the round trips to the peers, and decides from them how many appends may be in flight. */
export class LinkTimes implements NodeListener {
  private readonly disk = new RecentMinimum();
  private readonly roundTrips = new Map<NodeId, RecentMinimum>();

  /** @param now the clock from which `NodeMetrics` sets `startedAt` */
  constructor(private readonly now: () => number) {}

  persisted({ startedAt }: TimedOperation): void {
    this.disk.add(startedAt, this.now());
  }

  requestEnded({ request, startedAt }: RequestInFlight, outcome: string): void {
    if (outcome === 'failed') this.roundTrips.delete(request.to);
    if (outcome !== 'answered') return;
    const roundTrip = this.roundTrips.get(request.to) ?? new RecentMinimum();
    this.roundTrips.set(request.to, roundTrip);
    roundTrip.add(startedAt, this.now());
  }

  configurationChanged({ members }: Configuration): void {
    for (const peer of this.roundTrips.keys())
      if (!members.some(({ id }) => id === peer)) this.roundTrips.delete(peer);
  }

  /** More than 1 only if the round trip takes longer than a millisecond, and longer than a write to this server's disk. */
  readonly windowOf = (peer: NodeId): number => this.windowFor(this.roundTrips.get(peer)?.ms ?? 0);

  /** The interval at which groups fill the window of the most distant follower that a majority needs. */
  readonly groupIntervalMs = (): number => {
    const sorted = [...this.roundTrips.values()].map(({ ms }) => ms).sort((a, b) => a - b);
    const roundTripMs = sorted[Math.ceil(sorted.length / 2) - 1] ?? 0;
    const window = this.windowFor(roundTripMs);
    return window > 1 ? Math.ceil(roundTripMs / window) : Infinity;
  };

  private windowFor(roundTripMs: number): number {
    const intervals = Math.ceil(roundTripMs / Math.max(INTERVAL_MS_MIN, this.disk.ms));
    return Math.min(APPEND_WINDOW_MAX, Math.max(1, intervals));
  }
}
