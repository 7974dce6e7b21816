// What a continuous backup costs: the follower and the cluster under a steady load, and the restore of many changes.
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { ChangeWriter } from '../../src/backup/changes/changeWriter.js';
import { readCatalog } from '../../src/backup/catalog.js';
import { lastMomentOf } from '../../src/backup/changes/periods.js';
import { KeyValueClient, MetadataClient } from '../../src/client/index.js';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../cluster/cluster.js';
import { type Program, surfstore } from '../cluster/program.js';
import { cpuMicros, memoryMib } from '../cluster/usage.js';
import { timed, until } from '../cluster/waiting.js';

const CLIENTS = 64;
const KEYS = 10_000;
const VALUE = 'v'.repeat(32);
const CHANGES_PER_PAGE = 500;
const PAGES_PER_FILE = 200;

const { rate, seconds, rounds, changes } = new Command()
  .option('--rate <number>', 'writes per second', Number, 2_000)
  .option('--seconds <number>', 'the length of each turn', Number, 15)
  .option('--rounds <number>', 'turns with, and turns without a follower', Number, 3)
  .option('--changes <numbers...>', 'the sizes of the restores', ['1000000', '10000000'])
  .parse()
  .opts<{ rate: number; seconds: number; rounds: number; changes: string[] }>();

async function startFollower(cluster: Cluster, directory: string): Promise<Program> {
  const follower = surfstore(['backup', 'follow', cluster.configFile, directory]);
  await until('the first base', () => follower.stdout.includes('is the base'), LONG_TIMEOUT_MS);
  return follower;
}

/** Writes at the rate for one turn. Returns the number of writes, and the servers' CPU time. */
async function turn(cluster: Cluster, client: KeyValueClient): Promise<{ writes: number; micros: number }> {
  const cpu = (): number => cluster.ids.reduce((sum, id) => sum + cpuMicros(cluster.process(id).pid), 0);
  const startedAt = performance.now();
  const before = cpu();
  let writes = 0;
  const write = async (): Promise<void> => {
    while (performance.now() - startedAt < seconds * 1_000) {
      const early = startedAt + (writes * 1_000) / rate - performance.now();
      if (early > 0) await sleep(20);
      else await client.put(`app/key-${(writes += 1) % KEYS}`, VALUE);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, write));
  return { writes, micros: cpu() - before };
}

async function measureLoad(cluster: Cluster): Promise<void> {
  const client = cluster.connect(KeyValueClient);
  const metadata = cluster.connect(MetadataClient);
  await turn(cluster, client);
  for (let round = 1; round <= rounds; round += 1) {
    const alone = await turn(cluster, client);
    const directory = temporaryFolder();
    const follower = await startFollower(cluster, directory);
    const before = cpuMicros(follower.pid);
    const { writes, micros } = await turn(cluster, client);
    const { revision } = await metadata.getHistory();
    const isRecorded = (): boolean =>
      (lastMomentOf(readCatalog(directory).periods)?.revision ?? 0) >= revision;
    const { tookMs } = await timed(() => until('the last write is recorded', isRecorded));
    const folder = join(directory, 'changes');
    const bytes = readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
    const figures = [
      `${Math.round(writes / seconds)} writes/s`,
      `servers ${Math.round(micros / writes)} µs per write, ${(micros / writes / (alone.micros / alone.writes)).toFixed(2)} of the turn without`,
      `follower ${Math.round((cpuMicros(follower.pid) - before) / writes)} µs per write, at most ${Math.round(memoryMib(follower.pid, 'VmHWM'))} MiB`,
      `${Math.round(bytes / writes)} bytes per change`,
      `the last write recorded after ${Math.round(tookMs)} ms`,
      `${readCatalog(directory).periods.length - 1} gaps`,
    ];
    console.log(`round ${round}: ${figures.join('; ')}`);
    await follower.kill();
  }
}

/** A real base, followed by generated overwrites, because a follower would begin a new base long before. */
async function measureRestore(cluster: Cluster, count: number): Promise<void> {
  const directory = temporaryFolder();
  await (await startFollower(cluster, directory)).kill();
  const [period] = readCatalog(directory).periods;
  if (period === undefined) throw new Error('the follower has recorded nothing');
  const { headers, end } = period;
  const [base] = period.bases;
  let { through } = end;
  const { timeline } = end;
  const author = { kind: 'token', name: 'app' };
  for (let done = 0, number = (headers.at(-1)?.number ?? 0) + 1; done < count; number += 1) {
    const writer = await ChangeWriter.create(directory, { number, through, timeline, base, bytes: 0 });
    for (let page = 0; page < PAGES_PER_FILE && done < count; page += 1, done += CHANGES_PER_PAGE) {
      const records = Array.from({ length: CHANGES_PER_PAGE }, (_, at) => {
        const name = `new/key-${(done + at) % KEYS}`;
        const version = Math.floor((done + at) / KEYS) + 1;
        return {
          of: 'keys',
          name,
          revision: through.revision + at + 1,
          value: VALUE,
          created: 1,
          version,
          author,
        };
      });
      through = { revision: through.revision + CHANGES_PER_PAGE, time: through.time };
      await writer.append(records, { through, timeline });
    }
  }
  const restore = surfstore([
    'backup',
    'restore',
    directory,
    cluster.configFile,
    '0',
    '--data-dir',
    temporaryFolder(),
  ]);
  const { value, tookMs } = await timed(() => restore.output());
  console.log(`restore of ${count} changes: ${(tookMs / 1_000).toFixed(1)} s; ${value.split('\n')[0]}`);
  rmSync(join(directory, 'changes'), { recursive: true });
}

try {
  const cluster = await Cluster.start(3, { durable: true });
  await measureLoad(cluster);
  for (const count of changes) await measureRestore(cluster, Number(count));
} finally {
  await stopEverything();
}
