// The rates of a cluster with its state in memory, and of one with data directories. Each operation is compared with
// `ping` with as many clients, which is the bare cost of HTTP and XML, and with the same operation of another build.
import { KeyValueClient, MetadataClient, SurfStoreClient } from '../../../src/client/index.js';
import type { BenchCluster } from '../cluster.js';
import { describeConditions } from '../conditions.js';
import { type Build, buildsOf, startBuild, stopContenders } from '../contenders.js';
import { DiskSyncs } from '../diskSyncs.js';
import { selectRows, type Settings } from '../flags.js';
import { type Calls, ClusterLoad, type Result } from '../load/clusterLoad.js';
import { BENCH_KEY } from '../load/conversation.js';
import { highest, interleave, type Measured, printProgress, sum } from '../rounds.js';
import { type Column, ratioColumn, roundsTable } from '../tables.js';
import { REAL_VALUES } from '../values.js';

type ThroughputSettings = Settings<
  'servers' | 'rounds' | 'seconds' | 'warmUpSeconds',
  | 'clients'
  | 'cases'
  | 'values'
  | 'against'
  | 'secure'
  | 'bothSecure'
  | 'limited'
  | 'revisions'
  | 'allAddresses'
  | 'roundTripMs'
  | 'disksMs'
  | 'linksMs'
  | 'openLoop'
  | 'cpuProfile'
>;

/** An operation on one of the clusters of a build. */
interface Case extends Omit<Calls, 'clients'> {
  readonly durable: boolean;
}

/** With slow disks, both are the same durable cluster. */
interface Clusters extends Build {
  readonly inMemory: BenchCluster;
  readonly onDisk: BenchCluster;
}

const PING: Case = { name: 'ping', operation: 'ping', durable: false };
const CASES: readonly Case[] = [
  PING,
  { name: 'updatefile', operation: 'updatefile', durable: false },
  { name: 'updatefile, durable', operation: 'updatefile', durable: true },
  { name: 'getfileinfomap', operation: 'getfileinfomap', durable: false },
  { name: 'PUT of a key', operation: 'putKey', durable: false },
  { name: 'PUT of a key, through a follower', operation: 'putKey', durable: false, throughFollower: true },
  { name: 'PUT of a key, durable', operation: 'putKey', durable: true },
  { name: 'GET of a key', operation: 'getKey', durable: false },
  { name: 'GET of a key, durable', operation: 'getKey', durable: true },
  { name: 'GET of a key, from a follower', operation: 'getKey', durable: false, throughFollower: true },
];
const VALUE_CASES: readonly Case[] = REAL_VALUES.flatMap(({ name, bytes }) =>
  [false, true].map((throughFollower) => ({
    name: `PUT of ${name}${throughFollower ? ', through a follower' : ''}`,
    operation: { putBase64: bytes.toString('base64') },
    durable: true,
    throughFollower,
  })),
);
const FILES = 100;
const LIMITED_PERMISSION = 'write:files=file-,write:files=bench,write:keys=bench';

export async function measureThroughput(settings: ThroughputSettings): Promise<void> {
  // An open loop gets enough clients that a call seldom waits for its connection.
  const { rounds, openLoop, clients: counts = openLoop === undefined ? [1, 16, 64] : [64] } = settings;
  if (settings.limited === true && settings.revisions === true)
    throw new Error('--limited and --revisions exclude each other');
  const cases = casesOf(settings);
  const load = new ClusterLoad(settings);
  const contenders: Clusters[] = [];
  for (const build of buildsOf(settings)) contenders.push(await startClusters(build, settings));
  const syncs = new DiskSyncs();
  const rows = await interleave(
    counts.flatMap((clients) => cases.map((each) => ({ ...each, clients }))),
    {
      rounds,
      contenders,
      measure: ({ inMemory, onDisk }, row) => load.measure(row.durable ? onDisk : inMemory, row),
      afterRound: (round) => {
        syncs.measure();
        printProgress(round);
      },
    },
  );
  await stopContenders(
    contenders.flatMap(({ inMemory, onDisk }) => [inMemory, onDisk]),
    settings,
  );
  const byOperation = cases.flatMap(({ name }) => rows.filter((row) => row.name === name));
  console.log(`${legendOf(settings)}\n\n${tableOf(byOperation, openLoop !== undefined)}\n`);
  console.log(`appending 300 bytes to a file and syncing it: median ${syncs.medianMs.toFixed(2)} ms`);
}

async function startClusters(build: Build, settings: ThroughputSettings): Promise<Clusters> {
  const start = async (durable: boolean): Promise<BenchCluster> => {
    const cluster = await startBuild(build, settings, { durable, permission: permissionOf(build, settings) });
    await fill(cluster);
    if (build.role === 'ours' && settings.revisions === true) await listOnce(cluster);
    return cluster;
  };
  const inMemory = settings.disksMs === undefined ? await start(false) : undefined;
  const onDisk = await start(true);
  return { ...build, inMemory: inMemory ?? onDisk, onDisk };
}

/** Undefined for a cluster without TLS and tokens. */
function permissionOf(
  { role }: Build,
  { secure = false, bothSecure = false, limited = false }: ThroughputSettings,
): string | undefined {
  if (role === 'otherBuild') return limited || bothSecure ? 'write' : undefined;
  if (limited) return LIMITED_PERMISSION;
  return secure || bothSecure ? 'write' : undefined;
}

/** Gives the cluster some files and a key. */
async function fill(cluster: BenchCluster): Promise<void> {
  const client = cluster.connect(SurfStoreClient);
  // Concurrent calls would each need a TLS handshake, and a busy machine cannot finish them in time.
  for (let file = 0; file < FILES; file += 1) await client.updateFile(`file-${file}`, 1, ['d'.repeat(64)]);
  await cluster.connect(KeyValueClient).put(BENCH_KEY, ['d'.repeat(64)]);
}

/** Lists files and keys on every server, because a server builds its indexes for its first listing. */
async function listOnce(cluster: BenchCluster): Promise<void> {
  for (const server of cluster.servers) {
    const client = cluster.connect(MetadataClient, { servers: [server] });
    await Promise.all([client.getChanges({ of: 'files' }), client.getChanges({ of: 'keys' })]);
  }
}

/** The requested cases, and `ping`, with which the others are compared. Slow disks leave only the durable cases. */
function casesOf({ cases, values, disksMs }: ThroughputSettings): readonly Case[] {
  return selectRows(values === true ? [PING, ...VALUE_CASES] : CASES, cases && [PING.name, ...cases]).filter(
    ({ durable }) => durable || disksMs === undefined,
  );
}

function legendOf(settings: ThroughputSettings): string {
  const { servers, rounds, seconds, openLoop, limited = false } = settings;
  const secure = permissionOf({ role: 'ours' }, settings) !== undefined;
  return [
    `${servers} servers, ${describeConditions({ ...settings, secure })}${limited ? ', a limited token' : ''}, ${FILES}+ files`,
    `medians of ${rounds} rounds of ${seconds} s`,
    ...(openLoop === undefined
      ? []
      : [
          `an open loop of ${openLoop} calls a second, with latencies from the moment a call is due, and the maximum of all rounds`,
        ]),
    'CPU time per operation, of the leader and of all followers together',
    'garbage collection of the leader, and the longest time its event loop was held up',
  ].join('; ');
}

/** A result, with what the table takes from its row and from the row of `ping`. */
interface Figures extends Result {
  readonly clients?: number;
  readonly ofPing?: number;
}

function tableOf(rows: readonly Measured<Calls, Result>[], isOpenLoop: boolean): string {
  const withPing = rows.map(({ name, clients, rounds }) => {
    // In an open loop all operations are equally fast.
    const ping = isOpenLoop
      ? undefined
      : rows.find((row) => row.name === PING.name && row.clients === clients);
    return {
      name,
      rounds: rounds.map((round, index) => {
        const ofPing = round.ours.perSecond / (ping?.rounds[index]?.ours.perSecond ?? Number.NaN);
        return { ...round, ours: { ...round.ours, clients, ofPing } };
      }),
    };
  });
  const column = (head: string, digits: number, key: keyof Figures): Column<Figures> => ({
    head,
    digits,
    pick: ({ ours }) => ours[key],
  });
  // A median would hide an event that happened once in all rounds.
  const tail = [
    column('p99.9 ms', 2, 'p999Ms'),
    { ...column('max ms', 1, 'maxMs'), merge: highest },
    { ...column('unanswered', 0, 'unanswered'), merge: sum },
  ];
  return roundsTable<Figures>('operation', withPing, [
    column('clients', 0, 'clients'),
    column('per second', 0, 'perSecond'),
    column('p50 ms', 2, 'p50Ms'),
    column('p99 ms', 2, 'p99Ms'),
    ...(isOpenLoop ? tail : []),
    column('leader CPU µs', 0, 'leaderCpuMicros'),
    column('followers CPU µs', 0, 'followersCpuMicros'),
    column('GC ms/s', 1, 'gcMsPerSecond'),
    column('loop delay ms', 1, 'loopDelayMaxMs'),
    column('of ping', 2, 'ofPing'),
    ratioColumn('of the other', 'otherBuild', ({ perSecond }) => perSecond),
    {
      head: 'its CPU µs',
      digits: 0,
      pick: ({ otherBuild }) => otherBuild && otherBuild.leaderCpuMicros + otherBuild.followersCpuMicros,
    },
  ]);
}
