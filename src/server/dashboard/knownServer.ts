import { LOST_MS } from '../../health/clusterSummary.js';
import type {
  Election,
  Lag,
  Latency,
  ServerRates,
  ServerSample,
  ServerView,
  CallReading,
  Readings,
} from '../../protocol/sample.js';
import type { CommitHistory } from '../../health/commitHistory.js';

/** Two readings that are further apart than this do not give a current rate. */
const SPAN_MS_MAX = 15_000;

/** Counters of one server, and when they were read, by its clock. */
export interface TimedReadings {
  readonly atMs: number;
  readonly uptimeSeconds: number;
  readonly readings: Readings;
}

/** The rates per second between two readings; null if the server restarted in between or they are too far apart. */
export function ratesBetween(before: TimedReadings | null, after: TimedReadings): ServerRates | null {
  if (before === null || !isPair(before, after)) return null;
  const seconds = (after.atMs - before.atMs) / 1000;
  const rate = (valueOf: (readings: Readings) => number): number =>
    Math.max(0, (valueOf(after.readings) - valueOf(before.readings)) / seconds);
  return {
    writes: rate(({ writes }) => writes.answered),
    reads: rate(({ reads }) => reads.answered),
    fromPeers: rate(({ fromPeers }) => fromPeers),
    fromClients: rate(({ fromClients }) => fromClients),
  };
}

/** The p50 and p99 latency of the writes between two readings; null if there were none. */
export function latencyBetween(before: TimedReadings | null, after: TimedReadings): Latency | null {
  if (before === null || !isPair(before, after)) return null;
  const counts = differences(before.readings.writes, after.readings.writes);
  const { boundsMs } = after.readings;
  const p50Ms = quantile(counts, boundsMs, 0.5);
  const p99Ms = quantile(counts, boundsMs, 0.99);
  return p50Ms === null || p99Ms === null ? null : { p50Ms, p99Ms };
}

function isPair(before: TimedReadings, after: TimedReadings): boolean {
  const spanMs = after.atMs - before.atMs;
  return spanMs > 0 && spanMs <= SPAN_MS_MAX && after.uptimeSeconds >= before.uptimeSeconds;
}

function differences(before: CallReading, after: CallReading): number[] {
  return after.buckets.map((count, bucket) => Math.max(0, count - (before.buckets[bucket] ?? 0)));
}

/**
 * Estimates a quantile from a histogram by linear interpolation within a bucket. Values beyond the last bound count as
 * that bound.
 */
export function quantile(
  counts: readonly number[],
  boundsMs: readonly number[],
  share: number,
): number | null {
  const all = counts.reduce((sum, count) => sum + count, 0);
  if (all === 0) return null;
  let left = share * all;
  for (const [bucket, count] of counts.entries()) {
    const from = boundsMs[bucket - 1] ?? 0;
    const to = boundsMs[bucket];
    if (to === undefined) return from;
    if (count >= left && count > 0) return from + (to - from) * (left / count);
    left -= count;
  }
  return boundsMs.at(-1) ?? null;
}

/** Consecutive timeouts after which a server counts as down. A busy machine occasionally misses one poll. */
const SILENCES_MAX = 2;
/** The minimum window for computing rates. */
const RATE_MS = 900;

/** The collector's state for one server. */
export class KnownServer {
  /** When it was last polled, successfully or not; null if never. */
  triedAt: number | null = null;
  rates: ServerRates | null = null;
  latency: Latency | null = null;
  elections: readonly Election[] = [];
  private sample: ServerView['sample'] = null;
  /** The last sample before a period without viewers. If the server is down afterwards, this may explain why. */
  private forgotten: ServerView['sample'] = null;
  private sampledAt = 0;
  private failure: string | null = null;
  private lag: Lag | null = null;
  /** Consecutive failed polls. */
  private silences = 0;
  private base: TimedReadings | null = null;

  constructor(
    readonly id: number,
    private readonly commits: CommitHistory,
  ) {}

  /** Whether its latest sample shows it as a leader with a quorum. */
  get isLeading(): boolean {
    const { sample, failure } = this;
    return (
      failure === null && sample?.lifecycle === 'running' && sample.role === 'leader' && sample.hasQuorum
    );
  }

  /** Whether it is the leader and has not heard from `other` recently. */
  hasLost(other: number): boolean {
    const peer = this.isLeading ? this.sample?.peers.find(({ id }) => id === other) : undefined;
    return peer !== undefined && (peer.contactMs === null || peer.contactMs >= LOST_MS);
  }

  get isGone(): boolean {
    return this.failure !== null;
  }

  get waitingCalls(): number | null {
    return this.failure === null ? (this.sample?.waiting.calls ?? null) : null;
  }

  get eventLoopMs(): number | null {
    return this.failure === null ? (this.sample?.eventLoopMs ?? null) : null;
  }

  /** @param nowMs the time on a monotonic clock */
  answered({ readings, elections, history, ...sample }: ServerSample, nowMs: number): void {
    this.elections = elections;
    this.triedAt = nowMs;
    this.sampledAt = nowMs;
    this.sample = sample;
    this.failure = null;
    this.silences = 0;
    this.commits.note(nowMs, sample.commitIndex);
    this.lag = this.commits.lagOf(sample.lastApplied, nowMs);
    if (this.base !== null && sample.atMs - this.base.atMs < RATE_MS) return;
    const { atMs, uptimeSeconds } = sample;
    const taken = { atMs, uptimeSeconds, readings };
    // The first sample gives no rates, but its history does.
    const newest = history?.at(-1);
    this.rates = ratesBetween(this.base, taken) ?? newest?.rates ?? null;
    this.latency = latencyBetween(this.base, taken) ?? newest?.latency ?? null;
    this.base = taken;
  }

  /**
   * @param isSilent the poll timed out. The server may only be slow, so it counts as down only if it times out again
   */
  failed(reason: string, isSilent: boolean, nowMs: number): void {
    this.triedAt = nowMs;
    this.silences += 1;
    if (isSilent && this.silences < SILENCES_MAX) return;
    this.failure = reason;
    this.sample ??= this.forgotten;
    this.rates = null;
    this.latency = null;
    this.base = null;
  }

  forget(): void {
    this.triedAt = null;
    this.forgotten = this.sample ?? this.forgotten;
    this.sample = null;
    this.elections = [];
    this.failure = null;
    this.silences = 0;
    this.lag = null;
    this.rates = null;
    this.latency = null;
    this.base = null;
  }

  view(address: string, leader: KnownServer | undefined, nowMs: number): ServerView {
    const { id, sample, failure, rates, lag } = this;
    const sinceContactMs = leader?.sample?.peers.find((peer) => peer.id === id)?.contactMs ?? null;
    return {
      id,
      address,
      sample,
      ageMs: sample === null ? null : Math.round(nowMs - this.sampledAt),
      failure,
      rates,
      lag,
      contactMs: leader === this ? null : sinceContactMs,
    };
  }
}
