import type { Subject, Result, Results } from './results.js';
import { writeFileSync } from 'node:fs';
import { KeyValueClient } from '../../src/client/index.js';
import { chartSvg, type Series } from './chart.js';
import { BenchCluster, type BenchTls } from './cluster.js';
import { describeConditions } from './conditions.js';
import { DiskSyncs } from './diskSyncs.js';
import { compareFeeds, type FeedSettings } from './feedCases.js';
import type { LoadProcess } from './loadProcess.js';
import { startEtcdCluster, whyNoEtcd } from './peers/etcd.js';
import { startZooKeeperCluster, whyNoZooKeeper } from './peers/zookeeper.js';
import { BENCH_KEY, VALUE_BYTES, valueOf } from './protocols/conversation.js';
import { Rounds } from './rounds.js';
import {
  costColumns,
  figure,
  latencyColumns,
  legend,
  markdownTable,
  operationColumn,
  subjectTable,
  systemColumn,
} from './tables.js';

export interface ComparisonSettings extends FeedSettings {
  readonly servers: number;
  /** The file for a chart of write throughput. */
  readonly svg?: string;
}

const WRITE = 'durable write';
const WRITE_IN_MEMORY = 'write';
const READ = 'linearizable read';
const SWAP = 'compare-and-swap';

/** Our calls, for the table of ratios. */
const OWN_CALLS: Partial<Record<Subject['operation'] & string, string>> = {
  putValue: 'PUT at /keys',
  swapValue: 'POST /transactions',
  updatefile: 'updatefile',
  getKey: 'GET at /keys',
};

/** Clients write to the keys `client-0`, `client-1`, ... on every system. */
const LABEL = 'client';
/** Node.js and Java run code slowly until it has been called a few thousand times. */
const warmUp = { clients: 64, seconds: 5 };

/** All the ways to do the same operation on another system; the fastest one counts. */
interface Peer {
  readonly name: string;
  readonly color: Series['color'];
  readonly subjects: readonly Subject[];
}

/** Measures durable clusters of this build, of etcd and of ZooKeeper in the same rounds, and compares them. */
export async function comparePeers(settings: ComparisonSettings, load: LoadProcess): Promise<string> {
  const { subjects: own, tls } = await startOwn(settings);
  const peers = [...(await startEtcd(settings, tls)), ...(await startZooKeeper(settings))];
  const subjects = [...own, ...peers.flatMap((peer) => peer.subjects)].toSorted((a, b) => rank(a) - rank(b));
  const rounds = new Rounds(settings, load, subjects);
  await rounds.warmUp(warmUp);
  const syncs = new DiskSyncs();
  const results = await rounds.run(() => syncs.measure());
  if (settings.svg !== undefined) writeFileSync(settings.svg, pictureOf(own, peers, settings, results));
  const ours = own[0]?.system;
  const etcd = peers.find(({ name }) => name === 'etcd')?.subjects[0]?.system;
  const feeds =
    ours === undefined || etcd === undefined ? [] : [await compareFeeds(ours, etcd, settings), ''];
  const columns = [operationColumn, systemColumn, ...latencyColumns(settings), ...costColumns];
  return [
    `clusters of ${settings.servers}, values of ${VALUE_BYTES} bytes, ${describeConditions(settings)}; ${legend(settings)}`,
    '',
    subjectTable(columns, subjects, settings.clients, results),
    '',
    ...(settings.openLoop === undefined ? [ratioTable(own, peers, settings, results), ''] : []),
    ...feeds,
    'A read of ZooKeeper is sync, then getData: sync makes a server catch up with its leader, but no majority confirms',
    'that this one still leads, as one does for a read of ours and of etcd.',
    '',
    `appending 300 bytes to a file and syncing it: median ${syncs.medianMs.toFixed(2)} ms`,
    '',
  ].join('\n');
}

/** Subjects with the same operation are measured one after another. */
function rank({ name }: Subject): number {
  return [SWAP, READ].indexOf(name);
}

async function startOwn({ servers, secure, roundTripMs }: ComparisonSettings): Promise<{
  readonly subjects: readonly Subject[];
  readonly tls: BenchTls | undefined;
}> {
  const permission = secure === true ? 'write' : undefined;
  const start = async (durable: boolean): Promise<BenchCluster> => {
    const cluster = await BenchCluster.open(servers, { durable, permission, roundTripMs });
    await cluster.connect(KeyValueClient).put(BENCH_KEY, [valueOf(0)]);
    return cluster;
  };
  const durable = { systemName: 'ours', system: await start(true), hasRuntimeMetrics: true, label: LABEL };
  const inMemory = { ...durable, systemName: 'ours, in memory', system: await start(false) };
  const subjects: Subject[] = [
    { ...durable, name: WRITE, operation: 'putValue' },
    { ...inMemory, name: WRITE_IN_MEMORY, operation: 'putValue' },
    { ...durable, name: SWAP, operation: 'swapValue' },
    // Each measurement begins new files, at version 1.
    {
      system: durable.system,
      hasRuntimeMetrics: true,
      systemName: 'ours, updatefile',
      name: SWAP,
      operation: 'updatefile',
    },
    { ...durable, name: READ, operation: 'getKey' },
  ];
  return { subjects, tls: durable.system.tls };
}

async function startEtcd(
  { servers, roundTripMs }: ComparisonSettings,
  tls?: BenchTls,
): Promise<readonly Peer[]> {
  if (isMissing('etcd', whyNoEtcd())) return [];
  const system = await startEtcdCluster(servers, { tls, roundTripMs });
  const gateway = { systemName: 'etcd, JSON gateway', system, hasRuntimeMetrics: false, label: LABEL };
  const grpc = { ...gateway, systemName: 'etcd, gRPC' };
  const subjects: Subject[] = [
    { ...grpc, name: WRITE, operation: 'putOverGrpc' },
    { ...gateway, name: WRITE, operation: 'putThroughGateway' },
    { ...grpc, name: SWAP, operation: 'swapOverGrpc' },
    { ...grpc, name: READ, operation: 'rangeOverGrpc' },
    { ...gateway, name: READ, operation: 'rangeThroughGateway' },
  ];
  const served = subjects.filter(({ systemName }) => tls === undefined || systemName === grpc.systemName);
  return [{ name: 'etcd', color: 'orange', subjects: served }];
}

async function startZooKeeper({
  servers,
  clients,
  secure,
  roundTripMs,
}: ComparisonSettings): Promise<readonly Peer[]> {
  const isDirect = secure !== true && roundTripMs === undefined;
  if (isMissing('ZooKeeper', isDirect ? whyNoZooKeeper() : 'it runs only without TLS and relays here'))
    return [];
  const nodes = Array.from(
    { length: Math.max(warmUp.clients, ...clients) },
    (_, client) => `${LABEL}-${client}`,
  );
  const system = await startZooKeeperCluster(servers, nodes);
  const subject = { systemName: 'ZooKeeper', system, hasRuntimeMetrics: false, label: LABEL };
  return [
    {
      name: 'ZooKeeper',
      color: 'green',
      subjects: [
        { ...subject, name: WRITE, operation: 'setData' },
        { ...subject, name: READ, operation: 'syncAndGetData' },
      ],
    },
  ];
}

function isMissing(name: string, why: string | undefined): boolean {
  if (why !== undefined) process.stderr.write(`${name} is not measured: ${why}\n`);
  return why !== undefined;
}

/** One of our figures, relative to the same figure for a peer's fastest way. */
function ratioTable(
  own: readonly Subject[],
  peers: readonly Peer[],
  { clients }: ComparisonSettings,
  results: Results,
): string {
  const rows = own
    .filter(({ name }) => name !== WRITE_IN_MEMORY)
    .flatMap((ours) =>
      clients.map((count) => {
        const { name, operation } = ours;
        const cells = peers.flatMap((peer) => {
          const best = fastest(peer.subjects, name, count, results);
          if (best === undefined) return ['-', '-', '-'];
          return [
            figure(results.ratio(ours, best, count, perSecond), 2),
            figure(results.ratio(ours, best, count, cpuMicros), 2),
            best.systemName,
          ];
        });
        return [
          name,
          typeof operation === 'string' ? (OWN_CALLS[operation] ?? '') : '',
          String(count),
          ...cells,
        ];
      }),
    );
  const heads = [
    { head: 'operation', isText: true },
    { head: 'our call', isText: true },
    { head: 'clients' },
    ...peers.flatMap(({ name }) => [
      { head: `per second, ours / ${name}` },
      { head: `CPU of all servers, ours / ${name}` },
      { head: 'by', isText: true },
    ]),
  ];
  return markdownTable(heads, rows);
}

function fastest(
  subjects: readonly Subject[],
  name: string,
  clients: number,
  results: Results,
): Subject | undefined {
  const speed = (subject: Subject): number => results.median(subject, clients, perSecond);
  return subjects.filter((subject) => subject.name === name).toSorted((a, b) => speed(b) - speed(a))[0];
}

/** Writes per second by number of clients, for each system's fastest way. */
function pictureOf(
  own: readonly Subject[],
  peers: readonly Peer[],
  { clients, servers }: ComparisonSettings,
  results: Results,
): string {
  const pointsOf = (subjectOf: (count: number) => Subject | undefined): Pick<Series, 'points'> => ({
    points: clients.flatMap((count) => {
      const subject = subjectOf(count);
      return subject === undefined ? [] : [{ x: count, y: results.median(subject, count, perSecond) }];
    }),
  });
  return chartSvg({
    title: `Writes of ${VALUE_BYTES} bytes, ${servers} servers`,
    xLabel: 'clients, one write at a time each',
    yLabel: 'writes per second',
    series: [
      {
        name: 'SurfStore, in memory',
        color: 'blue',
        isDashed: true,
        ...pointsOf(() => own.find(({ name }) => name === WRITE_IN_MEMORY)),
      },
      { name: 'SurfStore', color: 'blue', ...pointsOf(() => own.find(({ name }) => name === WRITE)) },
      ...peers.map(({ name, color, subjects }) => ({
        name,
        color,
        ...pointsOf((count) => fastest(subjects, WRITE, count, results)),
      })),
    ],
  });
}

function perSecond(result: Result): number {
  return result.perSecond;
}

function cpuMicros({ leaderCpuMicros, followersCpuMicros }: Result): number {
  return leaderCpuMicros + followersCpuMicros;
}
