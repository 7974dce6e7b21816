import { credentialsOf } from '../../src/client/cluster/credentials.js';
import { HttpClient, HttpError } from '../../src/wire/http/client.js';
import { questionTo, requestWithIdleTimeout } from '../../src/wire/http/idleTimeoutRequest.js';
import type { Endpoint } from './load/connection.js';

/**
 * The part of a server's /metrics that is about its runtime: garbage collection since its start, delays since the last
 * scrape.
 */
interface RuntimeMetrics {
  readonly takenAtMs: number;
  readonly gcMs: number;
  readonly loopDelayMaxMs: number;
}

/** How long a server was held up during a measurement. */
export interface RuntimeDelays {
  /** Milliseconds of garbage collection in each second. */
  readonly gcMsPerSecond: number;
  /** The longest delay of the event loop, garbage collection included. */
  readonly loopDelayMaxMs: number;
}

/** The servers sample their event loop at this interval, and count the whole time between two samples as a delay. */
const RESOLUTION_MS = 10;

const PEER_REQUESTS =
  /^surfstore_rpc_handled_total\{.*"surfstore\.(?:appendEntries|propose\w*|readIndex)".*$/gm;

/** Begins to watch one of our servers. Returns the function that ends the measurement. */
export async function watchRuntime(server: Endpoint): Promise<() => Promise<RuntimeDelays>> {
  const before = await read(server);
  return async () => {
    const after = await read(server);
    const seconds = (after.takenAtMs - before.takenAtMs) / 1000;
    return {
      gcMsPerSecond: (after.gcMs - before.gcMs) / seconds,
      loopDelayMaxMs: Math.max(0, after.loopDelayMaxMs - RESOLUTION_MS),
    };
  };
}

/** The requests that one of our servers has answered for other servers since its start. */
export async function countPeerRequests(server: Endpoint): Promise<number> {
  const lines = (await fetchMetrics(server)).match(PEER_REQUESTS) ?? [];
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' ') + 1)), 0);
}

async function read(server: Endpoint): Promise<RuntimeMetrics> {
  const page = await fetchMetrics(server);
  return { takenAtMs: performance.now(), ...runtimeMetricsOf(page) };
}

async function fetchMetrics(server: Endpoint): Promise<string> {
  const client = new HttpClient({
    keepAlive: false,
    credentials: server.secrets && credentialsOf(server.secrets),
  });
  const page = await requestWithIdleTimeout(client, questionTo(server, '/metrics'), { silenceMs: 60_000 });
  if (page instanceof HttpError) throw page;
  return page.body.toString();
}

/** @param page in the Prometheus text format */
export function runtimeMetricsOf(page: string): Omit<RuntimeMetrics, 'takenAtMs'> {
  const valuesOf = (name: string): number[] =>
    page
      .split('\n')
      .filter((line) => new RegExp(`^${name}[ {]`).test(line))
      .map((line) => Number(line.slice(line.lastIndexOf(' ') + 1)) * 1000);
  // One sum for each kind of collection; a kind that has not happened yet has none.
  const gcMs = valuesOf('nodejs_gc_duration_seconds_sum').reduce((sum, ms) => sum + ms, 0);
  const [loopDelayMaxMs = Number.NaN] = valuesOf('nodejs_eventloop_lag_max_seconds');
  return { gcMs, loopDelayMaxMs };
}
