// The largest uses of history, leases and file streams must neither exhaust a server nor cost the cluster its leader.
import { setTimeout as sleep } from 'node:timers/promises';
import { KeyValueClient, type Lease, MetadataClient } from '../../src/client/index.js';
import { REMOVED_KEYS_MAX } from '../../src/protocol/history.js';
import { STEPS_MAX } from '../../src/protocol/records.js';
import { forEachOf } from '../../src/util/concurrency.js';
import { memoryMib, diskBytes } from '../cluster/usage.js';
import { Cluster, LONG_TIMEOUT_MS, temporaryFolder } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { timed } from '../cluster/waiting.js';

const CLIENTS = 64;
const SAMPLES = 10;
const LEASES = 10_000;
const LEASE_TTL_MS = 10_000;
const STREAM_MIB_MAX = 100;

interface Setup {
  readonly cluster: Cluster;
  readonly leader: number;
  readonly client: MetadataClient;
  readonly keys: KeyValueClient;
}

interface Outcome {
  readonly holds: boolean;
  readonly figures: object;
}

export const bounds = {
  overwrites: (setup) =>
    levelsOff(setup, 1_000_000, (at) => setup.keys.put(`key/${at % 1_000}`, String(at).padEnd(100))),
  // The default history is full only after about 70,000 appends.
  appends: (setup) => levelsOff(setup, 300_000, (at) => setup.keys.append('list', String(at))),
  prefix: deleteLargestPrefix,
  leases: keepLeasesAlive,
  stream: streamLargeFile,
} satisfies Record<string, (setup: Setup) => Promise<Outcome>>;

/** Runs one case on a new durable cluster of three servers with default settings. */
export async function runBound(name: keyof typeof bounds, main: string | undefined): Promise<Outcome> {
  const cluster = await Cluster.start(3, { durable: true, main, startMs: LONG_TIMEOUT_MS });
  const leader = await cluster.leader(LONG_TIMEOUT_MS);
  const client = cluster.connect(MetadataClient);
  return bounds[name]({ cluster, leader, client, keys: cluster.connect(KeyValueClient) });
}

/** Linear growth would double the peak of the first half. */
async function levelsOff(
  { cluster, leader }: Setup,
  writes: number,
  write: (at: number) => Promise<void>,
): Promise<Outcome> {
  const figures = { memoryMib: [] as number[], diskMib: [] as number[] };
  for (let done = 0; done < writes; done += writes / SAMPLES) {
    await forEachOf(upTo(writes / SAMPLES), CLIENTS, (at) => write(done + at));
    figures.memoryMib.push(memoryOf(cluster, leader));
    figures.diskMib.push(Math.round(diskBytes(cluster.dataDir(leader)) / 2 ** 20));
  }
  const isLevel = (samples: number[]): boolean =>
    Math.max(...samples) < 1.5 * Math.max(...samples.slice(0, SAMPLES / 2));
  return { holds: Object.values(figures).every(isLevel), figures };
}

async function deleteLargestPrefix({ cluster, leader, client }: Setup): Promise<Outcome> {
  for (const batch of upTo(REMOVED_KEYS_MAX / STEPS_MAX))
    await client.transact(upTo(STEPS_MAX).map((at) => ({ key: `jobs/${batch}/${at}`, value: at })));
  const before = await cluster.term(leader);
  let deleted = 0;
  const { tookMs } = await timed(async () => (deleted = await client.deletePrefix('jobs/')));
  // The servers free the memory afterwards, which must not cause an election either.
  await sleep(3_000);
  const elections = (await cluster.term(leader)) - before;
  return {
    holds: deleted === REMOVED_KEYS_MAX && elections === 0,
    figures: { deleted, tookMs: Math.round(tookMs), elections },
  };
}

async function keepLeasesAlive({ cluster, client }: Setup): Promise<Outcome> {
  const leases: Lease[] = [];
  await forEachOf(upTo(LEASES), CLIENTS, async (at) => {
    const lease = await client.lease(LEASE_TTL_MS);
    leases.push(lease);
    await client.transact([{ key: `services/${at}`, value: at, lease: lease.id }]);
  });
  await sleep(LEASE_TTL_MS);
  await cluster.kill(await cluster.leader(LONG_TIMEOUT_MS));
  await sleep(2 * LEASE_TTL_MS);
  const aborted = leases.filter(({ signal }) => signal.aborted).length;
  const alive = await client.deletePrefix('services/');
  return { holds: alive === LEASES && aborted === 0, figures: { alive, aborted } };
}

async function streamLargeFile({ cluster, leader }: Setup): Promise<Outcome> {
  const before = cluster.ids.map((id) => memoryOf(cluster, id));
  let addedMib = before.map(() => 0);
  const timer = setInterval(() => {
    addedMib = addedMib.map((most, id) => Math.max(most, memoryOf(cluster, id) - (before[id] ?? 0)));
  }, 50);
  const script =
    'head -c 1073741824 /dev/urandom > large && curl -fsS -T large "$0" && curl -fsS "$0" | cmp - large';
  const curl = new Program(['sh', '-c', script, `http://127.0.0.1:${cluster.port(leader)}/files/large`], {
    cwd: temporaryFolder(),
  });
  const status = await curl.closed;
  clearInterval(timer);
  return {
    holds: status === 0 && Math.max(...addedMib) < STREAM_MIB_MAX,
    figures: { addedMib, errors: curl.stdout + curl.stderr },
  };
}

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_none, at) => at);
}

function memoryOf(cluster: Cluster, id: number): number {
  return Math.round(memoryMib(cluster.process(id).pid, 'VmRSS'));
}
