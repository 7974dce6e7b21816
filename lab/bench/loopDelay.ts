/**
 * Preloaded into a server: measures how long its event loop is blocked once it has reported that it is ready, and on
 * each SIGUSR2 writes the figures since the previous one to the file LOOP_DELAY_FILE.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks';

/** In milliseconds; `gcMaxMs` is the longest pause for garbage collection, which is part of the delays. */
export interface LoopDelay {
  readonly maxMs: number;
  readonly p99Ms: number;
  readonly gcMaxMs: number;
  /** CPU time used. */
  readonly cpuMs: number;
  /**
   * The most CPU time, over all threads, between two timers of 5 ms. Unlike a delay it hardly depends on what else the
   * machine does.
   */
  readonly turnCpuMaxMs: number;
}

const RESOLUTION_MS = 5;
const file = process.env['LOOP_DELAY_FILE'];

if (file !== undefined) {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  let gcMaxMs = 0;
  const say = process.stdout.write.bind(process.stdout);
  process.stdout.write = ((...words: Parameters<typeof say>) => {
    delays.enable();
    gcMaxMs = 0;
    return say(...words);
  }) as typeof say;
  new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) gcMaxMs = Math.max(gcMaxMs, duration);
  }).observe({ entryTypes: ['gc'] });
  let turnCpuMaxMs = 0;
  let turnBegan = process.cpuUsage();
  setInterval(() => {
    const { user, system } = process.cpuUsage(turnBegan);
    turnCpuMaxMs = Math.max(turnCpuMaxMs, (user + system) / 1000);
    turnBegan = process.cpuUsage();
  }, RESOLUTION_MS).unref();
  let usedBefore = process.cpuUsage();
  process.on('SIGUSR2', () => {
    const { user, system } = process.cpuUsage(usedBefore);
    const seen: LoopDelay = {
      maxMs: Math.max(0, delays.max / 1e6 - RESOLUTION_MS),
      p99Ms: Math.max(0, delays.percentile(99) / 1e6 - RESOLUTION_MS),
      gcMaxMs,
      cpuMs: (user + system) / 1000,
      turnCpuMaxMs,
    };
    delays.reset();
    gcMaxMs = turnCpuMaxMs = 0;
    usedBefore = process.cpuUsage();
    writeFileSync(`${file}.new`, JSON.stringify(seen));
    renameSync(`${file}.new`, file);
  });
}
