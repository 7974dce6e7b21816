/**
 * Load generator, in a process of its own: reads jobs from its parent, one at a time, and answers each with what it
 * measured. Speaks HTTP over plain sockets with prepared requests, so that it costs the machine as little as
 * possible next to the servers.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { quantile } from '../../../src/util/format.js';
import { Connection, type Endpoint } from './connection.js';
import { closedLoop, Observations, openLoop, type Window } from './loops.js';
import { conversationOf, type Operation } from './operations.js';
import { cpuMicros } from '../../cluster/usage.js';

/** One measurement: `clients` connections, each with one call at a time, for `durationMs` after `warmUpMs`. */
export interface Job {
  /** The clients are spread evenly over these. */
  readonly servers: readonly Endpoint[];
  readonly operation: Operation;
  readonly clients: number;
  readonly warmUpMs: number;
  readonly durationMs: number;
  /** The total rate at which calls are due. Without it, each call follows the answer to the previous one. */
  readonly ratePerSecond?: number;
  /** The prefix of the names that are written: client 3 writes to the key or file `LABEL-3`. */
  readonly label: string;
  /** The processes whose CPU time is measured. */
  readonly pids: readonly number[];
}

/** Latencies in milliseconds. */
export interface Measurement {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
  /** Replies other than the expected one. */
  readonly failed: number;
  /** Calls without a reply, which only an open loop gives up on. */
  readonly unanswered: number;
  /** CPU time per operation of each of the processes, in microseconds. */
  readonly cpuMicros: readonly number[];
}

async function measure(job: Job): Promise<Measurement> {
  const turns = Array.from({ length: job.clients }, () => job.servers).flat();
  const connections = await Promise.all(
    turns
      .slice(0, job.clients)
      .map((server, client) =>
        Connection.open(server, conversationOf(job.operation, `${job.label}-${client}`)),
      ),
  );
  try {
    return await measureOn(connections, job);
  } finally {
    for (const connection of connections) connection.close();
  }
}

async function measureOn(connections: readonly Connection[], job: Job): Promise<Measurement> {
  const startMs = performance.now();
  const fromMs = startMs + job.warmUpMs;
  const window: Window = { startMs, fromMs, endMs: fromMs + job.durationMs };
  const seen = new Observations();
  const { ratePerSecond } = job;
  const [cpuUsed] = await Promise.all([
    cpuWithin(window, job.pids),
    ratePerSecond === undefined
      ? closedLoop(connections, window, seen)
      : openLoop(connections, ratePerSecond, window, seen),
  ]);
  return measurementOf(job, seen, cpuUsed);
}

function measurementOf(job: Job, seen: Observations, cpuUsed: readonly number[]): Measurement {
  const sorted = seen.latenciesMs.toSorted((a, b) => a - b);
  return {
    perSecond: seen.replies / (job.durationMs / 1000),
    p50Ms: quantile(sorted, 0.5),
    p99Ms: quantile(sorted, 0.99),
    p999Ms: quantile(sorted, 0.999),
    maxMs: quantile(sorted, 1),
    failed: seen.failed,
    unanswered: seen.unanswered,
    cpuMicros: cpuUsed.map((micros) => micros / seen.replies),
  };
}

/** The CPU time that each process uses during the window. */
async function cpuWithin({ fromMs, endMs }: Window, pids: readonly number[]): Promise<number[]> {
  await sleep(fromMs - performance.now());
  const before = pids.map(cpuMicros);
  await sleep(endMs - performance.now());
  return pids.map((pid, index) => cpuMicros(pid) - (before[index] ?? 0));
}

process.on('message', (job: Job) => {
  measure(job).then(
    (measurement) => process.send?.(measurement),
    (error: unknown) => process.send?.({ error: String(error) }),
  );
});
