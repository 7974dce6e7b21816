// What differs between the systems in the capacity benchmark. Everything else goes through the etcd API.
import { join } from 'node:path';
import { Cluster, temporaryFolder } from '../../../cluster/cluster.js';
import type { Pod } from '../../../cluster/pod.js';
import { freePorts } from '../../../cluster/ports.js';
import { Program, surfstore } from '../../../cluster/program.js';
import { etcdCommand } from '../../peers/etcd.js';

const SERVERS = 3;
/** etcd's default of 100,000 would make a follower miss the log only after gigabytes of overwrites. */
const ETCD_SNAPSHOT_ENTRIES = 1_000;
/** etcd keeps this many entries before its snapshot, for slow followers. */
const ETCD_KEPT_ENTRIES = 5_000;
/** The most that etcd recommends. Its default quota of 2 GiB does not hold 2 GiB of values. */
const ETCD_QUOTA_BYTES = 8 * 2 ** 30;

/** Three durable servers, none of which has been started. */
export interface Contender {
  readonly ports: readonly number[];
  /** The metric that counts the snapshots which a process has received. */
  readonly installsMetric: string;
  /** Whether a client must compact the history, because the servers have no budget for it. */
  readonly needsCompactions: boolean;
  dataDir(id: number): string;
  launch(id: number): Program;
  /** An index before which the log of this server has no entries, given its last index. */
  firstIndex(id: number, lastIndex: number): Promise<number>;
  /** Each of these starts a command of the operator. */
  keepHistory?(mib: number): Program;
  health(): Program;
  backup(id: number): Program;
}

export async function prepareSurfStore(pod: Pod, main: string | undefined): Promise<Contender> {
  const env = { NODE_OPTIONS: [`--max-old-space-size=${pod.heapMib}`, ...pod.nodeFlags].join(' ') };
  const cluster = await Cluster.prepare(SERVERS, [...pod.flags, '--etcd'], { durable: true, env, main });
  const command = (name: string, ...args: readonly string[]): Program =>
    surfstore([...name.split(' '), cluster.configFile, ...args], { main, env });
  return {
    ports: cluster.ports,
    installsMetric: 'surfstore_raft_snapshots_installed_total',
    needsCompactions: false,
    dataDir: (id) => cluster.dataDir(id),
    launch: (id) => cluster.launch(id),
    firstIndex: (id) => readMetric(cluster.port(id), 'surfstore_raft_first_index'),
    keepHistory: (mib) => command('history keep', '--keys', `${mib}MiB`),
    health: () => command('health', '--wait', '5m'),
    backup: () => command('backup save', temporaryFolder()),
  };
}

export async function prepareEtcd(): Promise<Contender> {
  const directory = temporaryFolder();
  const ports = await freePorts(2 * SERVERS);
  const clientPorts = ports.filter((_port, at) => at % 2 === 0);
  const flags = [`--snapshot-count=${ETCD_SNAPSHOT_ENTRIES}`, `--quota-backend-bytes=${ETCD_QUOTA_BYTES}`];
  const etcdctl = (id: number, ...args: readonly string[]): Program =>
    new Program([
      'etcdctl',
      `--endpoints=127.0.0.1:${clientPorts[id] ?? 0}`,
      '--command-timeout=5m',
      ...args,
    ]);
  return {
    ports: clientPorts,
    installsMetric: 'etcd_snap_db_save_total_duration_seconds_count',
    needsCompactions: true,
    dataDir: (id) => join(directory, `etcd${id}`),
    launch: (id) => new Program([...etcdCommand(directory, ports, id), ...flags]),
    firstIndex: (_id, lastIndex) =>
      Promise.resolve(lastIndex - ETCD_KEPT_ENTRIES - 2 * ETCD_SNAPSHOT_ENTRIES),
    health: () => etcdctl(0, 'endpoint', 'health', '--cluster'),
    backup: (id) => etcdctl(id, 'snapshot', 'save', join(temporaryFolder(), 'backup.db')),
  };
}

export async function readMetric(port: number, name: string): Promise<number> {
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return Number(new RegExp(`^${name}\\S* (\\S+)`, 'm').exec(page)?.[1]);
}
