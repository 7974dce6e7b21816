/**
 * `npm run soak`: a soak test. Writes a given number of updates to a given number of files and prints the memory of
 * each server along the way. Then it restarts all servers at once, and finally wipes a follower's disk and measures how
 * the follower catches up under load.
 */
import { Command } from 'commander';
import { SurfStoreClient } from '../../src/client/index.js';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { BenchCluster } from './cluster.js';
import { soakValues } from './soakValues.js';
import { pause, timed } from '../cluster/waiting.js';

interface Settings {
  readonly servers: number;
  readonly updates: number;
  readonly files: number;
  readonly clients: number;
  readonly points: number;
  readonly memory?: boolean;
  readonly delays?: boolean;
  readonly snapshotEntries?: string;
  readonly valuesMib?: number;
}

/** Clients that update their files over and over; each file belongs to one client, so that versions are known. */
class Load {
  updates = 0;
  private readonly versions: number[];

  constructor(
    private readonly client: SurfStoreClient,
    private readonly settings: Settings,
  ) {
    this.versions = Array<number>(settings.files).fill(0);
  }

  async runUntil(isDone: () => boolean): Promise<void> {
    const { clients, files } = this.settings;
    const work = async (worker: number): Promise<void> => {
      for (let file = worker; !isDone(); file = file + clients < files ? file + clients : worker) {
        this.updates += 1;
        const version = (this.versions[file] ?? 0) + 1;
        const hash = `${file.toString(16).padStart(8, '0')}${version.toString(16).padStart(56, '0')}`;
        const applied = await this.client.updateFile(nameOf(file), version, [hash]);
        if (!applied) throw new Error(`${nameOf(file)} refused version ${version}`);
        this.versions[file] = version;
      }
    };
    await Promise.all(Array.from({ length: Math.min(clients, files) }, (_, worker) => work(worker)));
  }

  /** @throws Error when a file does not have the last acknowledged version */
  async check(): Promise<void> {
    const map = await this.client.getFileInfoMap();
    for (const [file, version] of this.versions.entries()) {
      const found = map.get(nameOf(file))?.version ?? 0;
      if (found !== version) throw new Error(`${nameOf(file)} has version ${found}, not ${version}`);
    }
  }
}

function nameOf(file: number): string {
  return `file-${file}`;
}

async function run(settings: Settings): Promise<void> {
  const cluster = await BenchCluster.open(settings.servers, {
    durable: settings.memory !== true,
    measuresDelays: settings.delays === true,
    flags: settings.snapshotEntries === undefined ? [] : ['--snapshot-entries', settings.snapshotEntries],
  });
  if (settings.valuesMib === undefined) await soakUpdates(cluster, settings);
  else await soakValues(cluster, settings.valuesMib);
}

async function soakUpdates(cluster: BenchCluster, settings: Settings): Promise<void> {
  const client = cluster.connect(SurfStoreClient);
  const load = new Load(client, settings);
  await grow(cluster, client, load, settings);
  await load.check();
  if (cluster.durable) {
    await restartAll(cluster, client);
    await load.check();
  }
  await replaceDisk(cluster, client, load, settings);
  await load.check();
  console.log('every acknowledged update is there');
}

async function grow(
  cluster: BenchCluster,
  client: SurfStoreClient,
  load: Load,
  settings: Settings,
): Promise<void> {
  const { updates, points } = settings;
  const servers = cluster.ids.map((id) => ` MiB of ${id} |`).join('');
  console.log(
    `| updates | per second |${servers} term |\n|---:|---:|${'---:|'.repeat(settings.servers)}---:|`,
  );
  for (let point = 1; point <= points; point += 1) {
    const before = load.updates;
    const startedAt = performance.now();
    await load.runUntil(() => load.updates >= Math.round((updates * point) / points));
    const perSecond = ((load.updates - before) * 1000) / (performance.now() - startedAt);
    const memory = cluster.ids.map((id) => ` ${cluster.memoryMib(id).toFixed(0)} |`).join('');
    console.log(`| ${load.updates} | ${perSecond.toFixed(0)} |${memory} ${await termOf(client)} |`);
  }
  await reportDelays(cluster, settings, 'while the files were written');
}

async function restartAll(cluster: BenchCluster, client: SurfStoreClient): Promise<void> {
  await cluster.kill(...cluster.ids);
  const startedAt = performance.now();
  const starts = await Promise.all(cluster.ids.map((id) => timed(() => cluster.startServer(id))));
  await client.findLeader();
  const leaderMs = performance.now() - startedAt;
  await client.getFileInfoMap();
  const servedMs = performance.now() - startedAt;
  console.log(
    `all killed and started again: ready after ${starts.map(({ tookMs }) => tookMs.toFixed(0)).join(', ')} ms, ` +
      `a leader after ${leaderMs.toFixed(0)} ms, the first listing after ${servedMs.toFixed(0)} ms`,
  );
}

async function replaceDisk(
  cluster: BenchCluster,
  client: SurfStoreClient,
  load: Load,
  settings: Settings,
): Promise<void> {
  const leader = await client.findLeader();
  const follower = cluster.ids.find((id) => id !== leader.id) ?? 0;
  const term = await termOf(client);
  // The next report then covers only the refill.
  if (settings.delays === true) for (const id of cluster.ids) await cluster.loopDelay(id);
  let isRefilled = false;
  const working = load.runUntil(() => isRefilled);
  const before = load.updates;
  await cluster.kill(follower);
  if (cluster.durable) cluster.wipe(follower);
  const startedAt = performance.now();
  await cluster.startServer(follower);
  const { commitIndex } = await client.status(leader.id);
  while ((await client.status(follower)).lastApplied < commitIndex) await pause();
  const tookMs = performance.now() - startedAt;
  isRefilled = true;
  await working;
  console.log(
    `the empty follower had all ${commitIndex} entries after ${tookMs.toFixed(0)} ms, start included; ` +
      `${load.updates - before} updates meanwhile; term ${term} before, ${await termOf(client)} after`,
  );
  await reportDelays(cluster, settings, 'while the follower was caught up');
}

async function reportDelays(cluster: BenchCluster, { delays }: Settings, when: string): Promise<void> {
  if (delays !== true) return;
  for (const id of cluster.ids) {
    const { maxMs, p99Ms, gcMaxMs } = await cluster.loopDelay(id);
    console.log(
      `event loop of ${id} ${when}: held up for ${maxMs.toFixed(1)} ms at most, 99 % below ${p99Ms.toFixed(1)} ms; longest garbage collection ${gcMaxMs.toFixed(1)} ms`,
    );
  }
}

async function termOf(client: SurfStoreClient): Promise<number> {
  const { id } = await client.findLeader();
  return (await client.status(id)).term;
}

const program = new Command('soak')
  .description('writes to a cluster of this build for a long time, restarts it, and replaces a disk')
  .option('--servers <n>', 'size of the cluster', Number, 3)
  .option('--updates <n>', 'how many updates', Number, 1_000_000)
  .option('--files <n>', 'to how many files', Number, 1_000)
  .option('--clients <n>', 'calls at the same time', Number, 64)
  .option('--points <n>', 'points of the curve', Number, 20)
  .option('--snapshot-entries <n>', 'passed to the servers')
  .option(
    '--values-mib <n>',
    'instead: large values under keys, so many MiB together, and the memory they take',
    Number,
  )
  .option('--memory', 'state in memory, no data directories')
  .option('--delays', 'measure how long the event loops of the servers are held up');
program.parse();
await runAndCleanUp(() => run(program.opts<Settings>()));
