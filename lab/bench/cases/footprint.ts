// What new files cost a durable server in memory, disk writes and restart time.
import { SurfStoreClient } from '../../../src/client/index.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { forEachOf } from '../../../src/util/concurrency.js';
import { writtenBytes } from '../../cluster/usage.js';
import { timed } from '../../cluster/waiting.js';
import type { BenchCluster } from '../cluster.js';
import { buildsOf, startBuild } from '../contenders.js';
import type { Settings } from '../flags.js';
import { interleave, median, printProgress } from '../rounds.js';
import { type Column, ratioColumn, roundsTable } from '../tables.js';

const CLIENTS = 64;
const HASHES = 4;
const RESTARTS = 3;
const HEADS = { residentMib: 'resident MiB', writtenMib: 'written MiB', restartMs: 'restart ms' };

type Footprint = Readonly<Record<keyof typeof HEADS, number>>;

const COLUMNS = (Object.keys(HEADS) as (keyof Footprint)[]).flatMap((key): Column<Footprint>[] => [
  { head: HEADS[key], digits: 0, pick: ({ ours }) => ours[key] },
  ratioColumn('of the other', 'otherBuild', (footprint) => footprint[key]),
]);

export async function measureFootprint(
  settings: Settings<'servers' | 'rounds' | 'files', 'against'>,
): Promise<void> {
  const { servers, rounds, files } = settings;
  const rows = await interleave([{ name: String(files) }], {
    rounds,
    contenders: buildsOf(settings),
    measure: async (build) => measureOnce(await startBuild(build, settings, { durable: true }), files),
    afterRound: printProgress,
  });
  console.log(
    `new files of ${HASHES} hashes on ${servers} servers; medians over the servers, ${RESTARTS} restarts and ${rounds} rounds\n`,
  );
  console.log(roundsTable('files', rows, COLUMNS));
}

async function measureOnce(cluster: BenchCluster, files: number): Promise<Footprint> {
  const client = cluster.connect(SurfStoreClient);
  await forEachOf(Array(files).keys(), CLIENTS, async (file) => {
    const hashes = Array.from({ length: HASHES }, (_none, at) => keyOf(Buffer.from(`${file} ${at}`)));
    await client.updateFile(`file-${file}`, 1, hashes);
  });
  const residentMib = median(cluster.ids.map((id) => cluster.memoryMib(id)));
  const writtenMib = median(cluster.ids.map((id) => writtenBytes(cluster.process(id).pid))) / 2 ** 20;
  await cluster.kill(...cluster.ids);
  const restartsMs: number[] = [];
  while (restartsMs.length < RESTARTS) {
    restartsMs.push((await timed(() => cluster.startServer(0))).tookMs);
    await cluster.kill(0);
  }
  return { residentMib, writtenMib, restartMs: median(restartsMs) };
}
