// Writes many updates to a few files, and prints the memory of each server along the way. Then it restarts all servers at
// once, and finally wipes a follower's disk and measures how the follower catches up under load.
import { SurfStoreClient } from '../../../src/client/index.js';
import { pause, timed } from '../../cluster/waiting.js';
import { checkServers } from '../../robustness/checks/servers.js';
import { BenchCluster } from '../cluster.js';
import type { Settings } from '../flags.js';
import { figure, labelledTable, tableRow } from '../tables.js';

type SoakSettings = Settings<'servers' | 'updates' | 'files' | 'memory', 'snapshotEntries' | 'inMemory'>;

const CLIENTS = 64;
/** The number of rows in the table. */
const POINTS = 20;

/** Clients that update their files over and over; each file belongs to one client, so that versions are known. */
class Load {
  updates = 0;
  private readonly versions: number[];

  constructor(
    private readonly client: SurfStoreClient,
    private readonly files: number,
  ) {
    this.versions = Array<number>(files).fill(0);
  }

  async runUntil(isDone: () => boolean): Promise<void> {
    const { files } = this;
    const work = async (worker: number): Promise<void> => {
      for (let file = worker; !isDone(); file = file + CLIENTS < files ? file + CLIENTS : worker) {
        this.updates += 1;
        const version = (this.versions[file] ?? 0) + 1;
        const hash = `${file.toString(16).padStart(8, '0')}${version.toString(16).padStart(56, '0')}`;
        const applied = await this.client.updateFile(nameOf(file), version, [hash]);
        if (!applied) throw new Error(`${nameOf(file)} refused version ${version}`);
        this.versions[file] = version;
      }
    };
    await Promise.all(Array.from({ length: Math.min(CLIENTS, files) }, (_, worker) => work(worker)));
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

/** @throws Error if an update is lost, or a server exits or exceeds its memory */
export async function soak(settings: SoakSettings): Promise<void> {
  const { servers, files, memory, snapshotEntries, inMemory = false } = settings;
  const cluster = await BenchCluster.open(servers, {
    durable: !inMemory,
    flags: snapshotEntries === undefined ? [] : ['--snapshot-entries', String(snapshotEntries)],
  });
  const client = cluster.connect(SurfStoreClient);
  const load = new Load(client, files);
  await grow(cluster, client, load, settings);
  await load.check();
  if (cluster.durable) {
    await restartAll(cluster, client);
    await load.check();
  }
  await replaceDisk(cluster, client, load);
  await load.check();
  checkMemory(cluster, memory);
  console.log('every acknowledged update is there');
}

function checkMemory(cluster: BenchCluster, boundMib: number): void {
  checkServers(
    cluster.ids.map((id) => cluster.process(id)),
    new Set(),
    boundMib,
  );
}

async function grow(
  cluster: BenchCluster,
  client: SurfStoreClient,
  load: Load,
  { updates, memory }: SoakSettings,
): Promise<void> {
  console.log(
    labelledTable(['updates', 'per second', ...cluster.ids.map((id) => `MiB of ${id}`), 'term'], []),
  );
  for (let point = 1; point <= POINTS; point += 1) {
    const before = load.updates;
    const { tookMs } = await timed(() =>
      load.runUntil(() => load.updates >= Math.round((updates * point) / POINTS)),
    );
    const perSecond = ((load.updates - before) * 1000) / tookMs;
    const figures = [
      load.updates,
      perSecond,
      ...cluster.ids.map((id) => cluster.memoryMib(id)),
      await termOf(client),
    ];
    console.log(tableRow(figures.map((value) => figure(value, 0))));
    checkMemory(cluster, memory);
  }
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

async function replaceDisk(cluster: BenchCluster, client: SurfStoreClient, load: Load): Promise<void> {
  const leader = await client.findLeader();
  const follower = cluster.ids.find((id) => id !== leader.id) ?? 0;
  const term = await termOf(client);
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
}

async function termOf(client: SurfStoreClient): Promise<number> {
  const { id } = await client.findLeader();
  return (await client.status(id)).term;
}
