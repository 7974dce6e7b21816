import { LOST_MS } from '../health/clusterSummary.js';
import type {
  Election,
  Lag,
  Latency,
  ServerRates,
  ServerSample,
  ServerView,
  CallReading,
  Readings,
} from '../health/sample.js';

/** Two readings that are further apart say nothing of now. */
const SPAN_MS_MAX = 15_000;

/** Counters of one server, and when they were read, by its clock. */
interface TimedReadings {
  readonly atMs: number;
  readonly uptimeSeconds: number;
  readonly readings: Readings;
}

/** Per second between two readings; null when the server started in between or they are too far apart. */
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

/** How long the writes between two readings took; null when there were none. */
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
 * The value below which this share of all lies, as though those of a bucket were spread evenly over it. Values beyond the last
 * bound count as that bound.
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

/** How far the cluster had committed at a moment. */
interface Commit {
  readonly atMs: number;
  readonly index: number;
}

/** Moments that are kept: some minutes at two a second. */
const COMMITS_MAX = 1_000;

/**
 * Remembers when the cluster had committed what. Servers are not asked at the same moment, so each is compared with what the
 * cluster had committed when that server answered; between two known moments the commit index is taken to have risen evenly.
 */
export class CommitHistory {
  private readonly commits: Commit[] = [];

  /** @param atMs by a clock that only goes forward */
  note(atMs: number, index: number): void {
    const last = this.commits.at(-1);
    if (last !== undefined && index < last.index) return;
    // A long time without commits takes two moments.
    if (last?.index === index && this.commits.at(-2)?.index === index) this.commits.pop();
    this.commits.push({ atMs, index });
    if (this.commits.length > COMMITS_MAX) this.commits.shift();
  }

  /**
   * How far a server that had applied this much at that moment was behind; where the history is too short, a lower
   * bound.
   */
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

  /** The last moment at which no more than this was committed. */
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

/** A busy machine misses a question now and then. */
const SILENCES_MAX = 2;
/** Rates are taken over at least this long. */
const RATE_MS = 900;

/** All that the collector knows of one server. */
export class KnownServer {
  /** When it was last asked, or looked at, with whatever outcome; null: never. */
  triedAt: number | null = null;
  rates: ServerRates | null = null;
  latency: Latency | null = null;
  elections: readonly Election[] = [];
  private sample: ServerView['sample'] = null;
  /** The last sample before a time without viewers. If the server is gone afterwards, it may say why. */
  private forgotten: ServerView['sample'] = null;
  private sampledAt = 0;
  private failure: string | null = null;
  private lag: Lag | null = null;
  /** Questions in a row that got no answer. */
  private silences = 0;
  private base: TimedReadings | null = null;

  constructor(
    readonly id: number,
    private readonly commits: CommitHistory,
  ) {}

  /** Whether it leads, as far as it has told. */
  get isLeading(): boolean {
    const { sample, failure } = this;
    return (
      failure === null && sample?.lifecycle === 'running' && sample.role === 'leader' && sample.hasQuorum
    );
  }

  /** Whether it leads, and has not heard from this other one lately. */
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

  /** @param nowMs by a clock that only goes forward */
  answered({ readings, elections, ...sample }: ServerSample, nowMs: number): void {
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
    this.rates = ratesBetween(this.base, taken);
    this.latency = latencyBetween(this.base, taken);
    this.base = taken;
  }

  /** @param isSilent it may only be slow: it is taken for gone when it is silent again, and asked before that */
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
    const contact = leader?.sample?.peers.find((peer) => peer.id === id)?.contactMs ?? null;
    return {
      id,
      address,
      sample,
      ageMs: sample === null ? null : Math.round(nowMs - this.sampledAt),
      failure,
      rates,
      lag,
      contactMs: leader === this ? null : contact,
    };
  }
}
