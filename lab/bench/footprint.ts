import { SurfStoreClient } from '../../src/client/index.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { forEachOf } from '../../src/util/concurrency.js';
import { BenchCluster } from './cluster.js';
import { writtenBytes } from '../cluster/usage.js';
import { median } from './results.js';
import { figure, labelledTable } from './tables.js';
import { timed } from '../cluster/waiting.js';

const CLIENTS = 64;
const HASHES = 4;
const RESTARTS = 3;
const HEADS = ['build', 'resident MiB', 'written MiB', 'restart ms'];

interface FootprintSettings {
  readonly servers: number;
  readonly rounds: number;
  readonly against?: string;
}

/** What new files cost a durable server in memory, disk writes and restart time, as a Markdown table. */
export async function measureFootprint(
  { servers, rounds, against }: FootprintSettings,
  files: number,
): Promise<string> {
  const rows: string[][] = [];
  for (let round = 0; round < rounds; round += 1)
    for (const main of against === undefined ? [undefined] : [undefined, against]) {
      const figures = await measureOnce(await BenchCluster.open(servers, { durable: true, main }), files);
      rows.push([main === undefined ? 'this' : 'the other', ...figures.map((value) => figure(value, 0))]);
    }
  const legend = `${files} new files of ${HASHES} hashes on ${servers} servers; medians over the servers, and of ${RESTARTS} restarts`;
  return `${legend}\n\n${labelledTable(HEADS, rows)}\n`;
}

async function measureOnce(cluster: BenchCluster, files: number): Promise<number[]> {
  const { leader, followers } = await cluster.roles();
  const client = cluster.connect(SurfStoreClient);
  await forEachOf(Array(files).keys(), CLIENTS, async (file) => {
    const hashes = Array.from({ length: HASHES }, (_none, at) => keyOf(Buffer.from(`${file} ${at}`)));
    await client.updateFile(`file-${file}`, 1, hashes);
  });
  const residentMib = median(cluster.ids.map((id) => cluster.memoryMib(id)));
  const writtenMib = median([leader, ...followers].map(({ pid }) => writtenBytes(pid))) / 2 ** 20;
  await cluster.kill(...cluster.ids);
  const restartsMs: number[] = [];
  while (restartsMs.length < RESTARTS) {
    restartsMs.push((await timed(() => cluster.startServer(0))).tookMs);
    await cluster.kill(0);
  }
  return [residentMib, writtenMib, median(restartsMs)];
}
