/**
 * Preloaded into a server: measures how long its event loop is blocked once it has reported that it is ready, and on
 * each SIGUSR2 writes the figures since the previous one to the file LOOP_DELAY_FILE.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks';

/** In milliseconds; `gcMaxMs` is the longest pause for garbage collection, which is part of the delays. */
export interface LoopDelay {
  readonly maxMs: number;
  readonly gcMaxMs: number;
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
  process.on('SIGUSR2', () => {
    const seen: LoopDelay = {
      maxMs: Math.max(0, delays.max / 1e6 - RESOLUTION_MS),
      gcMaxMs,
    };
    delays.reset();
    gcMaxMs = 0;
    writeFileSync(`${file}.new`, JSON.stringify(seen));
    renameSync(`${file}.new`, file);
  });
}
