import {
  POINT_MS,
  POINTS_MAX,
  type Latency,
  type Measurement,
  type Point,
  type ServerRates,
} from '../../protocol/sample.js';

/** A server's newest measurement also counts for this long after it was taken. */
const CURRENT_MS = 1.5 * POINT_MS;

/** What one server contributes to a point. */
interface Contribution {
  readonly rates: ServerRates | null;
  readonly latency: Latency | null;
  readonly waitingCalls: number | null;
  readonly eventLoopMs: number | null;
}

/** The history of one server, and when it arrived, by this server's clock. */
interface History {
  readonly arrivedAtMs: number;
  readonly measurements: readonly Measurement[];
}

/**
 * The points of the charts. While there is a viewer, they are computed from the samples of the servers. The times
 * without a viewer are filled in from the histories that the servers have recorded.
 */
export class ChartPoints {
  private readonly histories = new Map<number, History>();
  private live: Point[] = [];
  private past: Point[] = [];

  /** The newest points, in the order of time. */
  get all(): Point[] {
    return [...this.past, ...this.live].sort((a, b) => a.atMs - b.atMs).slice(-POINTS_MAX);
  }

  get lastLiveAtMs(): number {
    return this.live.at(-1)?.atMs ?? 0;
  }

  /** @param contributions by server id */
  addLive(atMs: number, contributions: ReadonlyMap<number, Contribution>): Point {
    const point = pointOf(atMs, byId(contributions));
    this.live = [...this.live.slice(1 - POINTS_MAX), point];
    return point;
  }

  addHistory(server: number, measurements: readonly Measurement[], nowMs: number): void {
    this.histories.set(server, { arrivedAtMs: nowMs, measurements });
    const firstMs = nowMs - POINTS_MAX * POINT_MS;
    this.live = this.live.filter(({ atMs }) => atMs >= firstMs);
    this.past = [];
    for (let atMs = firstMs; atMs < nowMs; atMs += POINT_MS) {
      if (this.live.some((point) => Math.abs(point.atMs - atMs) < POINT_MS)) continue;
      const contributions = byId(this.histories).map((history) => measurementAt(history, atMs));
      if (contributions.some((each) => each !== undefined)) this.past.push(pointOf(atMs, contributions));
    }
  }
}

/** An array whose positions are the server ids, which may have gaps. */
function byId<Value>(values: ReadonlyMap<number, Value>): (Value | undefined)[] {
  return Array.from({ length: Math.max(-1, ...values.keys()) + 1 }, (_value, id) => values.get(id));
}

/** Each measurement covers the time since the previous one. Its age is relative, so the clocks need not agree. */
function measurementAt(history: History | undefined, atMs: number): Measurement | undefined {
  const first = history?.measurements[0];
  const last = history?.measurements.at(-1);
  if (history === undefined || first === undefined || last === undefined) return undefined;
  const agoMs = history.arrivedAtMs - atMs;
  if (agoMs >= first.agoMs + POINT_MS || agoMs < last.agoMs - CURRENT_MS) return undefined;
  return history.measurements.find((each) => each.agoMs <= agoMs) ?? last;
}

function pointOf(atMs: number, servers: readonly (Contribution | undefined)[]): Point {
  const sum = (valueOf: (server: Contribution) => number | null | undefined): number | null => {
    const present = servers.flatMap((server) => (server && valueOf(server)) ?? []);
    return present.length === 0 ? null : present.reduce((total, value) => total + value, 0);
  };
  // Only a leader measures the latency of writes. Around an election there may be two.
  const [latency] = servers.flatMap((server) => server?.latency ?? []).sort((a, b) => b.p99Ms - a.p99Ms);
  return {
    atMs,
    writes: sum(({ rates }) => rates?.writes),
    reads: sum(({ rates }) => rates?.reads),
    p50Ms: latency?.p50Ms ?? null,
    p99Ms: latency?.p99Ms ?? null,
    waiting: sum(({ waitingCalls }) => waitingCalls) ?? 0,
    eventLoopMs: servers.map((server) => server?.eventLoopMs ?? null),
  };
}
