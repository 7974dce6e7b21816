// The largest uses of history, leases and file streams must neither exhaust a server nor cost the cluster its leader.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { KeyValueClient, type Lease, MetadataClient } from '../../../src/client/index.js';
import { REMOVED_KEYS_MAX } from '../../../src/protocol/history.js';
import { BATCH_STEPS } from '../../../src/revert/steps.js';
import { forEachOf } from '../../../src/util/concurrency.js';
import { memoryMib, diskBytes } from '../../cluster/usage.js';
import { type Cluster, LONG_TIMEOUT_MS, temporaryFolder } from '../../cluster/cluster.js';
import { Program } from '../../cluster/program.js';
import { timed } from '../../cluster/waiting.js';
import { forbidElections } from '../checks/elections.js';
import type { Fault } from '../faults/fault.js';
import type { Testbed } from '../testbed.js';
import { loadScript } from './script.js';

const CLIENTS = 64;
const SAMPLES = 10;
const LEASES = 10_000;
const LEASE_TTL_MS = 10_000;
const STREAM_MIB_MAX = 100;

interface Setup {
  readonly bed: Testbed;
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
  'endless-overwrites': bound((setup) =>
    levelsOff(setup, 1_000_000, (at) => setup.keys.put(`key/${at % 1_000}`, String(at).padEnd(100))),
  ),
  // The default history is full only after about 70,000 appends.
  'endless-appends': bound((setup) =>
    levelsOff(setup, 300_000, (at) => setup.keys.append('list', String(at))),
  ),
  'largest-prefix': bound(deleteLargestPrefix),
  'many-leases': bound(keepLeasesAlive),
  'largest-stream': bound(streamLargeFile),
};

function bound(play: (setup: Setup) => Promise<Outcome>): Fault {
  return loadScript({}, async ({ bed, operator, say }) => {
    const { cluster } = bed;
    const clients = { client: cluster.connect(MetadataClient), keys: cluster.connect(KeyValueClient) };
    const { holds, figures } = await play({ bed, cluster, leader: await operator.leader(), ...clients });
    assert.ok(holds, `the bound does not hold: ${JSON.stringify(figures)}`);
    say(JSON.stringify(figures));
  });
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

async function deleteLargestPrefix({ bed, client }: Setup): Promise<Outcome> {
  for (const batch of upTo(REMOVED_KEYS_MAX / BATCH_STEPS))
    await client.transact(upTo(BATCH_STEPS).map((at) => ({ key: `jobs/${batch}/${at}`, value: at })));
  const checkTerm = await forbidElections(bed);
  let deleted = 0;
  const { tookMs } = await timed(async () => (deleted = await client.deletePrefix('jobs/')));
  // The servers free the memory afterwards, which must not cause an election either.
  await sleep(3_000);
  await checkTerm();
  return {
    holds: deleted === REMOVED_KEYS_MAX,
    figures: { deleted, tookMs: Math.round(tookMs) },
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
