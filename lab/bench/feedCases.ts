// Listings and change feeds of this build and of etcd, measured in turn. This process is the client of both systems,
// over plain sockets, and decodes every name and value that it receives.
import { setTimeout as sleep } from 'node:timers/promises';
import { quantile } from '../../src/util/format.js';
import { Connection, type Endpoint } from './connection.js';
import type { FeedProtocol } from './protocols/conversation.js';
import { etcdFeed } from './protocols/etcdCalls.js';
import { ownFeed } from './protocols/http.js';
import { median, type System } from './results.js';
import type { RoundSettings } from './rounds.js';
import { figure, labelledTable } from './tables.js';

export interface FeedSettings extends RoundSettings {
  /** The number of keys that are listed. */
  readonly keys: number;
}

/** Both systems list with each of these page limits, and the faster listing counts. */
const PAGE_LIMITS = [1_000, 10_000];
const WATCHER_COUNTS = [1, 100];
/** The pause between the last delivery of a write and the next write. */
const PAUSE_MS = 10;

/** Milliseconds by the label of their row. */
type Times = ReadonlyMap<string, number>;

/** A table of the times of both systems, with their ratios. */
export async function compareFeeds(own: System, etcd: System, settings: FeedSettings): Promise<string> {
  const systems = [
    { system: own, protocol: ownFeed },
    { system: etcd, protocol: etcdFeed },
  ];
  for (const { system, protocol } of systems)
    await Connection.exchange((await system.roles()).leader, ...protocol.fill(settings.keys));
  const rounds: Times[][] = [];
  for (let round = 0; round <= settings.rounds; round += 1) {
    const times: Times[] = [];
    for (const { system, protocol } of systems)
      times.push(await measure((await system.roles()).leader, protocol, settings));
    // The first round is a warm-up.
    if (round > 0) rounds.push(times);
  }
  const rows = [...(rounds[0]?.[0]?.keys() ?? [])].map((label) => {
    const pairs = rounds.map((times) => times.map((each) => each.get(label) ?? Number.NaN));
    const medianOf = (pick: (ours: number, theirs: number) => number): string =>
      figure(median(pairs.map(([ours = 0, theirs = 0]) => pick(ours, theirs))), 2);
    return [
      label,
      medianOf((ours) => ours),
      medianOf((_, theirs) => theirs),
      medianOf((ours, theirs) => ours / theirs),
    ];
  });
  const heads = ['ours: POST /feed; etcd: Range and Watch', 'ours, ms', 'etcd, ms', 'time, ours / etcd'];
  return labelledTable(heads, rows);
}

async function measure(
  server: Endpoint,
  protocol: FeedProtocol,
  { keys, seconds }: FeedSettings,
): Promise<Times> {
  const listings: number[] = [];
  for (const limit of PAGE_LIMITS) listings.push(await listingMs(server, protocol, limit, keys));
  const times = new Map([[`list ${keys} keys with values`, Math.min(...listings)]]);
  for (const count of WATCHER_COUNTS) {
    const sorted = (await deliveriesMs(server, protocol, count, seconds)).sort((a, b) => a - b);
    times.set(`from a write to ${count} watching, p50`, quantile(sorted, 0.5));
    times.set(`from a write to ${count} watching, p99`, quantile(sorted, 0.99));
  }
  return times;
}

async function listingMs(
  server: Endpoint,
  protocol: FeedProtocol,
  limit: number,
  keys: number,
): Promise<number> {
  const progress = { listed: 0, more: true };
  const connection = await Connection.open(server, protocol.list(limit, progress));
  const startedAt = performance.now();
  while (progress.more) await connection.callAndWait();
  const tookMs = performance.now() - startedAt;
  await connection.close();
  if (progress.listed !== keys) throw new Error(`${progress.listed} of ${keys} keys were listed`);
  return tookMs;
}

/** The time from sending each write until each watcher has it. Every watcher has its own connection. */
async function deliveriesMs(
  server: Endpoint,
  protocol: FeedProtocol,
  count: number,
  seconds: number,
): Promise<number[]> {
  const writer = await Connection.open(server, protocol.write());
  const watchers = await Promise.all(
    Array.from({ length: count }, () => Connection.open(server, protocol.watch())),
  );
  await Promise.all(watchers.map((watcher) => watcher.callAndWait()));
  const latencies: number[] = [];
  for (const endsAt = performance.now() + seconds * 1000; performance.now() < endsAt;) {
    const deliveries = Promise.all(
      watchers.map((watcher) => watcher.callAndWait().then(() => performance.now())),
    );
    await sleep(PAUSE_MS);
    const sentAt = performance.now();
    const [deliveredAt] = await Promise.all([deliveries, writer.callAndWait()]);
    latencies.push(...deliveredAt.map((at) => at - sentAt));
  }
  await Promise.all([writer, ...watchers].map((connection) => connection.close()));
  return latencies;
}
