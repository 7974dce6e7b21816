import { monitorEventLoopDelay } from 'node:perf_hooks';
import { POINT_MS, POINTS_MAX, type Measurement } from '../../protocol/sample.js';
import { latencyBetween, ratesBetween, type TimedReadings } from './knownServer.js';
import { maximumLagMs, type ReadingsSource } from './ownSample.js';

/** Coarser than the live samples, because each wake-up of an idle server costs CPU time. */
const LAG_RESOLUTION_MS = 100;

interface RecorderOptions {
  readonly metrics: ReadingsSource;
  readonly waitingCalls: () => number;
  readonly failed: (error: unknown) => void;
  /** A monotonic clock. @default `performance.now` */
  readonly clockMs?: () => number;
}

/** Measures this server once a second, with or without viewers, and keeps the last minutes for the charts. */
export class Recorder {
  private readonly recorded: (Omit<Measurement, 'agoMs'> & { readonly atMs: number })[] = [];
  private readonly eventLoop = monitorEventLoopDelay({ resolution: LAG_RESOLUTION_MS });
  private readonly clockMs: () => number;
  private readonly timer: NodeJS.Timeout;
  private previous: TimedReadings | null = null;

  constructor(private readonly options: RecorderOptions) {
    this.clockMs = options.clockMs ?? performance.now.bind(performance);
    this.eventLoop.enable();
    this.timer = setInterval(() => void this.measure().catch(options.failed), POINT_MS).unref();
  }

  /** The measurements, the oldest first. */
  history(): Measurement[] {
    const nowMs = this.clockMs();
    return this.recorded.map(({ atMs, ...measured }) => ({ agoMs: Math.round(nowMs - atMs), ...measured }));
  }

  close(): void {
    clearInterval(this.timer);
    this.eventLoop.disable();
  }

  private async measure(): Promise<void> {
    const { metrics, waitingCalls } = this.options;
    const { previous } = this;
    const atMs = this.clockMs();
    // The histogram misses a stall that begins right at its reset, but a long stall also delays this timer.
    const lateMs = previous === null ? 0 : atMs - previous.atMs - POINT_MS;
    const eventLoopMs = Math.max(maximumLagMs(this.eventLoop, LAG_RESOLUTION_MS), lateMs);
    this.eventLoop.reset();
    const current = { atMs, uptimeSeconds: atMs / 1000, readings: await metrics.readings() };
    this.previous = current;
    this.recorded.push({
      atMs,
      rates: ratesBetween(previous, current),
      latency: latencyBetween(previous, current),
      waitingCalls: waitingCalls(),
      eventLoopMs,
    });
    if (this.recorded.length > POINTS_MAX) this.recorded.shift();
  }
}
