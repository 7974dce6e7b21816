// What a continuous backup costs: the follower and the cluster under a steady load, and the restore of many changes.
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ChangeWriter } from '../../../src/backup/changes/changeWriter.js';
import { readCatalog } from '../../../src/backup/catalog.js';
import { lastMomentOf } from '../../../src/backup/changes/periods.js';
import { KeyValueClient, MetadataClient } from '../../../src/client/index.js';
import { Cluster, LONG_TIMEOUT_MS, temporaryFolder } from '../../cluster/cluster.js';
import { type Program, surfstore } from '../../cluster/program.js';
import { cpuMicros, memoryMib } from '../../cluster/usage.js';
import { timed, until } from '../../cluster/waiting.js';
import type { Settings } from '../flags.js';
import { highest, interleave, printProgress, sum } from '../rounds.js';
import { type Column, ratioColumn, roundsTable } from '../tables.js';

const CLIENTS = 64;
const KEYS = 10_000;
const VALUE = 'v'.repeat(32);
const CHANGES_PER_PAGE = 500;
const PAGES_PER_FILE = 200;

type FollowSettings = Settings<'rate' | 'seconds' | 'rounds' | 'changes'>;

/** One turn of writes. CPU time and bytes are those of one write. A turn without a follower has only the first two. */
interface Turn {
  readonly writes: number;
  readonly serversMicros: number;
  readonly followerMicros?: number;
  readonly followerMib?: number;
  readonly bytes?: number;
  readonly delayMs?: number;
  readonly gaps?: number;
}

const COLUMNS: readonly Column<Turn>[] = [
  { head: 'writes', digits: 0, pick: ({ ours }) => ours.writes },
  { head: 'servers CPU µs', digits: 0, pick: ({ ours }) => ours.serversMicros },
  {
    ...ratioColumn('of the turn without, at most', 'counterpart', (turn: Turn) => turn.serversMicros),
    merge: highest,
  },
  { head: 'follower CPU µs', digits: 0, pick: ({ ours }) => ours.followerMicros },
  { head: 'follower MiB, at most', digits: 0, pick: ({ ours }) => ours.followerMib, merge: highest },
  { head: 'bytes', digits: 0, pick: ({ ours }) => ours.bytes },
  { head: 'ms until recorded, at most', digits: 0, pick: ({ ours }) => ours.delayMs, merge: highest },
  { head: 'gaps', digits: 0, pick: ({ ours }) => ours.gaps, merge: sum },
];

export async function measureFollowCost(settings: FollowSettings): Promise<void> {
  const { rate, seconds, rounds, changes } = settings;
  const cluster = await Cluster.start(3, { durable: true });
  const client = cluster.connect(KeyValueClient);
  const write = (): Promise<Turn> => writeForTurn(cluster, client, settings);
  await write();
  const rows = await interleave([{ name: String(rate) }], {
    rounds,
    contenders: [{ role: 'counterpart' }, { role: 'ours' }] as const,
    measure: ({ role }) => (role === 'ours' ? follow(cluster, write) : write()),
    afterRound: printProgress,
  });
  console.log(`${rounds} turns of ${seconds} s with a follower, and as many without; costs of one write\n`);
  console.log(`${roundsTable('writes per second', rows, COLUMNS)}\n`);
  for (const count of changes) await measureRestore(cluster, count);
}

async function startFollower(cluster: Cluster, directory: string): Promise<Program> {
  const follower = surfstore(['backup', 'follow', cluster.configFile, directory]);
  await until('the first base', () => follower.stdout.includes('is the base'), LONG_TIMEOUT_MS);
  return follower;
}

async function writeForTurn(
  cluster: Cluster,
  client: KeyValueClient,
  { rate, seconds }: FollowSettings,
): Promise<Turn> {
  const cpu = (): number => sum(cluster.ids.map((id) => cpuMicros(cluster.process(id).pid)));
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
  return { writes, serversMicros: (cpu() - before) / writes };
}

async function follow(cluster: Cluster, write: () => Promise<Turn>): Promise<Turn> {
  const directory = temporaryFolder();
  const follower = await startFollower(cluster, directory);
  const before = cpuMicros(follower.pid);
  const turn = await write();
  const { revision } = await cluster.connect(MetadataClient).getHistory();
  const isRecorded = (): boolean => (lastMomentOf(readCatalog(directory).periods)?.revision ?? 0) >= revision;
  const { tookMs } = await timed(() => until('the last write is recorded', isRecorded));
  const folder = join(directory, 'changes');
  const figures = {
    ...turn,
    followerMicros: (cpuMicros(follower.pid) - before) / turn.writes,
    followerMib: memoryMib(follower.pid, 'VmHWM'),
    bytes: sum(readdirSync(folder).map((name) => statSync(join(folder, name)).size)) / turn.writes,
    delayMs: tookMs,
    gaps: readCatalog(directory).periods.length - 1,
  };
  await follower.kill();
  return figures;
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
