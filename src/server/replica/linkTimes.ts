import type { NodeListener, RequestInFlight, TimedOperation } from '../../driver/listener.js';
import { APPEND_WINDOW_MAX } from '../../raft/config.js';
import type { Configuration } from '../../raft/membership/configuration.js';
import type { NodeId, RequestMessage } from '../../raft/types.js';

/** A minimum covers between one and two periods of this length, which include many heartbeats. */
const PERIOD_MS = 10_000;
/**
 * Appends follow each other at no shorter intervals, nor faster than a disk can sync them. Within such a round trip,
 * servers wait for their processors rather than for the link, and more appends only cost time.
 */
const INTERVAL_MS_MIN = 1;
/** The number of appends by which a follower is judged. */
const SAMPLES_MAX = 9;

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

/**
 * The lower quartile of the latest durations: load adds to many of them, and answers that are read together shorten a
 * few. They are forgotten after a period without a new one.
 */
class RecentQuartile {
  private samples: readonly number[] = [];
  private expiresAtMs = 0;

  /** 0 without a measurement. */
  msAt(nowMs: number): number {
    if (nowMs >= this.expiresAtMs) this.samples = [];
    return this.samples.toSorted((a, b) => a - b)[this.samples.length >> 2] ?? 0;
  }

  add(ms: number, nowMs: number): void {
    this.samples = [...this.samples.slice(1 - SAMPLES_MAX), ms];
    this.expiresAtMs = nowMs + PERIOD_MS;
  }
}

/**
 * The times of the requests to one peer. A follower serves pipelined appends one at a time, so its window holds the append
 * that it is serving, and as many more as it serves in a round trip. Further appends would only queue there, each for a
 * sync of its own, whereas entries that wait at the leader share one.
 */
class Link {
  readonly roundTrip = new RecentMinimum();
  window = 1;
  /** The service times of the appends with entries, which include a sync of the follower's disk. */
  private readonly storing = new RecentQuartile();
  /** Those of the pipelined appends. Only they reveal a proxy that takes a round trip for each request in turn. */
  private readonly pipelined = new RecentQuartile();
  private appendsAnswered = 0;
  private appendAnsweredAtMs = Number.NEGATIVE_INFINITY;

  answered(request: RequestMessage, startedAtMs: number, nowMs: number): void {
    this.roundTrip.add(startedAtMs, nowMs);
    if (request.type !== 'appendEntries') return;
    // The follower could begin once the append had arrived, and the previous one was done.
    const serviceMs = nowMs - Math.max(startedAtMs + this.roundTrip.ms, this.appendAnsweredAtMs);
    if (request.entries.length > 0) this.storing.add(serviceMs, nowMs);
    if (startedAtMs < this.appendAnsweredAtMs) this.pipelined.add(serviceMs, nowMs);
    this.appendAnsweredAtMs = nowMs;
    this.appendsAnswered += 1;
    // A failure starts the count anew. A follower whose appends time out still answers their repetitions quickly.
    if (this.appendsAnswered < SAMPLES_MAX) return;
    if (this.roundTrip.ms < INTERVAL_MS_MIN) {
      this.window = 1;
      return;
    }
    const intervalMs = Math.max(INTERVAL_MS_MIN, this.storing.msAt(nowMs), this.pipelined.msAt(nowMs));
    // The window opens by one append at a time, so that a queue is noticed while it is short.
    this.window = Math.min(
      APPEND_WINDOW_MAX,
      this.window + 1,
      1 + Math.floor(this.roundTrip.ms / intervalMs),
    );
  }
}

/** Measures the requests to the peers, and decides from them how many appends may be in flight. */
export class LinkTimes implements NodeListener {
  private readonly disk = new RecentMinimum();
  private readonly links = new Map<NodeId, Link>();

  /** @param now the clock from which `NodeMetrics` sets `startedAt` */
  constructor(private readonly now: () => number) {}

  persisted({ startedAt }: TimedOperation): void {
    this.disk.add(startedAt, this.now());
  }

  requestEnded({ request, startedAt }: RequestInFlight, outcome: string): void {
    if (outcome === 'failed') this.links.delete(request.to);
    if (outcome !== 'answered') return;
    const link = this.links.get(request.to) ?? new Link();
    this.links.set(request.to, link);
    link.answered(request, startedAt, this.now());
  }

  configurationChanged({ members }: Configuration): void {
    for (const peer of this.links.keys()) if (!members.some(({ id }) => id === peer)) this.links.delete(peer);
  }

  /** 0 if no peer answers. */
  get longestRoundTripMs(): number {
    return Math.max(0, ...[...this.links.values()].map(({ roundTrip }) => roundTrip.ms));
  }

  /** Whether the round trip takes longer than a millisecond, and longer than a write to this server's disk. */
  isDistant(peer: NodeId): boolean {
    return this.syncsPerRoundTrip(this.links.get(peer)) > 1;
  }

  /** More than 1 only for a distant peer. */
  readonly windowOf = (peer: NodeId): number => this.windowFor(this.links.get(peer));

  /** The interval at which groups fill the window of the most distant follower that a majority needs. */
  readonly groupIntervalMs = (): number => {
    const sorted = [...this.links.values()].sort((a, b) => a.roundTrip.ms - b.roundTrip.ms);
    const link = sorted[Math.ceil(sorted.length / 2) - 1];
    const window = this.windowFor(link);
    return link !== undefined && window > 1 ? Math.ceil(link.roundTrip.ms / window) : Infinity;
  };

  private windowFor(link: Link | undefined): number {
    if (link === undefined || link.window === 1) return 1;
    return Math.max(1, Math.min(link.window, this.syncsPerRoundTrip(link)));
  }

  private syncsPerRoundTrip(link: Link | undefined): number {
    return Math.ceil((link?.roundTrip.ms ?? 0) / Math.max(INTERVAL_MS_MIN, this.disk.ms));
  }
}
