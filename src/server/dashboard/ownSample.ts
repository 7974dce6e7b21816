import { type IntervalHistogram, monitorEventLoopDelay } from 'node:perf_hooks';
import { mismatchesOf } from '../../driver/peerProblems.js';
import type { ElectionLog } from '../../health/electionLog.js';
import type {
  AlertConditions,
  ConfigurationSample,
  DiskSample,
  Readings,
  ServerSample,
} from '../../protocol/sample.js';
import type { StatusSource } from '../replica/statusSource.js';

/** The counters of a server. */
export interface ReadingsSource {
  readings(): Promise<Readings>;
}

interface OwnSampleOptions {
  readonly source: StatusSource;
  readonly metrics: ReadingsSource;
  readonly elections: ElectionLog;
  /** Calls waiting for a leader, which come in addition to those waiting for the log. */
  readonly leaderlessCalls: () => number;
  /** Undefined when the server has no data directory. */
  readonly disk?: (() => DiskSample) | undefined;
  readonly chaosHooks: boolean;
  readonly concerns: () => AlertConditions;
}

/** Takes samples of this server. Nothing is measured until the first sample is requested. */
export class OwnSample {
  private readonly eventLoop = new EventLoopWatch();

  constructor(private readonly options: OwnSampleOptions) {}

  async take(): Promise<ServerSample> {
    const { source, metrics, elections, leaderlessCalls, disk, chaosHooks, concerns } = this.options;
    const readings = await metrics.readings();
    const { node, tickMs } = source;
    const { core, lifecycle, lastApplied, waitingCalls, oldestCall, unreachableFrom } = node.status;
    const { files, keys, stateBytes, stateBytesMax } = source.counts();
    return {
      id: source.id,
      clusterSize: source.members.ids.length,
      configuration: configurationSample(source.members),
      version: source.version,
      atMs: Date.now(),
      uptimeSeconds: source.uptimeSeconds(),
      lifecycle,
      role: core.role,
      term: core.term,
      leader: core.leader,
      votedFor: core.votedFor,
      hasQuorum: core.hasQuorum,
      snapshotIndex: core.snapshotIndex,
      lastIndex: core.lastIndex,
      commitIndex: core.commitIndex,
      lastApplied,
      electionTimeoutMs: core.electionTimeoutTicks * tickMs,
      electionElapsedMs: core.electionElapsedTicks * tickMs,
      waiting: {
        calls: waitingCalls + leaderlessCalls(),
        // `NodeMetrics` sets `startedAt` from this same clock.
        oldestMs: oldestCall === undefined ? null : Math.round(performance.now() - oldestCall.startedAt),
        oldestIsWrite: oldestCall?.kind === 'write',
      },
      unreachableFrom,
      estranged: mismatchesOf(core, source.misconfiguredPeers),
      isLearner: core.standing === 'learner',
      isJoining: core.isWaiting,
      whyNoBootstrap: source.whyNoBootstrap?.(),
      slowWriteMs: source.slowDisks?.slowWriteMs,
      unusedAddresses: source.members.unusedAddresses,
      peers: core.peers.map(({ id, matchIndex, contactTicks }) => ({
        id,
        matchIndex,
        contactMs: contactTicks === undefined ? null : contactTicks * tickMs,
      })),
      files,
      keys,
      stateBytes,
      stateBytesMax,
      memory: source.memory.sample,
      disk: disk?.() ?? null,
      chaosHooks,
      eventLoopMs: this.eventLoop.look(),
      concerns: concerns(),
      readings,
      elections: elections.list(),
    };
  }

  close(): void {
    this.eventLoop.stop();
  }
}

function configurationSample({
  configuration,
  list,
}: StatusSource['members']): ConfigurationSample | undefined {
  const { index, isReconfigured = false } = configuration;
  return index === 0
    ? undefined
    : { index, isReconfigured, members: list.map(({ id, state }) => ({ id, state })) };
}

/** The sampling interval of the event loop delay. */
const RESOLUTION_MS = 20;
/** Measuring stops after this long without a reader. */
const UNWATCHED_MS = 10_000;
/** The histogram is reset at most this often, so that concurrent readers hardly affect each other. */
const SPAN_MS = 1_000;

/** The histogram includes the sampling interval, even when the loop is idle. */
export function maximumLagMs({ count, max }: IntervalHistogram, resolutionMs: number): number {
  return count === 0 ? 0 : Math.max(0, max / 1e6 - resolutionMs);
}

/** Measures the event loop delay while samples are being requested. */
class EventLoopWatch {
  private histogram: IntervalHistogram | undefined;
  private timer: NodeJS.Timeout | undefined;
  private since = 0;
  private lastMs = 0;

  /** The maximum delay in the last one to two seconds; null on the first call. */
  look(): number | null {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.stop(), UNWATCHED_MS).unref();
    if (this.histogram === undefined) {
      this.histogram = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
      this.histogram.enable();
      this.since = performance.now();
      this.lastMs = 0;
      return null;
    }
    const worstMs = maximumLagMs(this.histogram, RESOLUTION_MS);
    if (performance.now() - this.since < SPAN_MS) return Math.max(worstMs, this.lastMs);
    this.histogram.reset();
    this.since = performance.now();
    this.lastMs = worstMs;
    return worstMs;
  }

  stop(): void {
    clearTimeout(this.timer);
    this.histogram?.disable();
    this.histogram = undefined;
  }
}
