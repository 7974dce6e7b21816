import type { Subject, Result } from './results.js';
import { KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
import { BenchCluster } from './cluster.js';
import { describeConditions } from './conditions.js';
import { DiskSyncs } from './diskSyncs.js';
import type { LoadProcess } from './loadProcess.js';
import { BENCH_KEY } from './protocols/conversation.js';
import { Rounds, type RoundSettings } from './rounds.js';
import {
  costColumns,
  figure,
  latencyColumns,
  legend,
  operationColumn,
  subjectTable,
  type Column,
} from './tables.js';
import { REAL_VALUES } from './values.js';

export interface OwnCaseSettings extends RoundSettings {
  readonly servers: number;
  readonly cases?: readonly string[];
  /** Whether the cases are writes of values of a real size. */
  readonly values?: boolean;
  readonly against?: string;
  /** Whether the other build runs with tokens and TLS if this one does. Otherwise it may be the same build. */
  readonly bothSecure?: boolean;
  /** Whether both builds run with tokens and TLS, and the token of this build is limited to prefixes. */
  readonly limited?: boolean;
  /** Whether this build serves listings first, so that it maintains the indexes of its change feeds. */
  readonly revisions?: boolean;
  readonly cpuProfile?: string;
}

/** An operation on one of the clusters of a build. */
interface Case extends Pick<Subject, 'name' | 'operation' | 'throughFollower'> {
  readonly durable: boolean;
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

/** The same case on this build, and on the other one if there is one. */
interface MeasuredCase {
  readonly own: Subject;
  readonly other?: Subject;
}

/**
 * Measures a cluster of this build that has its state in memory, and one with data directories. Each case is compared
 * with `ping` with as many clients, which is the bare cost of HTTP and XML, and with the same case of another build.
 */
export async function measureOwnCases(settings: OwnCaseSettings, load: LoadProcess): Promise<string> {
  const { servers, against, clients, limited = false } = settings;
  const own = await startBuild(settings, 'this build');
  const other =
    against === undefined
      ? undefined
      : await startBuild(
          { ...settings, secure: limited || settings.bothSecure === true, limited: false, revisions: false },
          'the other build',
          against,
        );
  const measured = casesOf(settings).map((one): MeasuredCase => ({
    own: own(one),
    ...(other && { other: other(one) }),
  }));
  const subjects = measured.flatMap((one) => [one.own, ...(one.other ? [one.other] : [])]);
  const syncs = new DiskSyncs();
  const results = await new Rounds(settings, load, subjects).run(() => syncs.measure());
  // A server writes its profile only if it is stopped gracefully.
  if (settings.cpuProfile !== undefined)
    for (const { system } of subjects) if (system instanceof BenchCluster) await system.stopAll();
  const owns = measured.map((one) => one.own);
  return [
    `${servers} servers, ${describeConditions({ ...settings, ...(limited && { secure: true }) })}${limited ? ', a limited token' : ''}, ${FILES}+ files; ${legend(settings)}`,
    '',
    subjectTable(columnsOf(settings, measured), owns, clients, results),
    '',
    `appending 300 bytes to a file and syncing it: median ${syncs.medianMs.toFixed(2)} ms`,
    '',
  ].join('\n');
}

/** Starts the clusters of a build; returns a function from a case to its subject. */
async function startBuild(
  settings: OwnCaseSettings,
  systemName: string,
  main?: string,
): Promise<(one: Case) => Subject> {
  const { servers, cpuProfile, roundTripMs, disksMs, linksMs } = settings;
  const { secure = false, limited = false, revisions = false } = settings;
  const nodeFlags = cpuProfile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${cpuProfile}`];
  const permission = limited ? LIMITED_PERMISSION : secure ? 'write' : undefined;
  const start = async (durable: boolean): Promise<BenchCluster> => {
    const cluster = await BenchCluster.open(servers, {
      durable,
      permission,
      nodeFlags,
      main,
      roundTripMs,
      disksMs,
      linksMs,
    });
    await fill(cluster);
    if (revisions) await listOnce(cluster);
    return cluster;
  };
  const inMemory = disksMs === undefined ? await start(false) : undefined;
  const onDisk = await start(true);
  return ({ durable, ...rest }) => ({
    ...rest,
    systemName,
    system: durable ? onDisk : (inMemory ?? onDisk),
    hasRuntimeMetrics: !limited,
  });
}

/** Gives the cluster some files and a key. */
async function fill(cluster: BenchCluster): Promise<void> {
  const client = cluster.connect(SurfStoreClient);
  await Promise.all(
    Array.from({ length: FILES }, (_, file) => client.updateFile(`file-${file}`, 1, ['d'.repeat(64)])),
  );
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
function casesOf({ cases, values, disksMs }: OwnCaseSettings): readonly Case[] {
  const all = (values === true ? [PING, ...VALUE_CASES] : CASES).filter(
    ({ durable }) => durable || disksMs === undefined,
  );
  return cases === undefined ? all : all.filter(({ name }) => name === PING.name || cases.includes(name));
}

function columnsOf(settings: OwnCaseSettings, measured: readonly MeasuredCase[]): readonly Column[] {
  const perSecond = (result: Result): number => result.perSecond;
  const cpu = (result: Result): number => result.leaderCpuMicros + result.followersCpuMicros;
  const shareOf = (head: string, otherOf: (subject: Subject) => Subject | undefined): Column => ({
    head,
    cell: (subject, clients, results) => {
      const other = otherOf(subject);
      return other === undefined ? '-' : figure(results.ratio(subject, other, clients, perSecond), 2);
    },
  });
  const otherOf = (subject: Subject): Subject | undefined =>
    measured.find(({ own }) => own === subject)?.other;
  const columns = [operationColumn, ...latencyColumns(settings), ...costColumns];
  // In an open loop all cases are equally fast.
  if (settings.openLoop === undefined && settings.disksMs === undefined)
    columns.push(shareOf('of ping', () => measured[0]?.own));
  if (settings.against === undefined) return columns;
  return [
    ...columns,
    shareOf('of the other', otherOf),
    {
      head: 'its CPU µs',
      cell: (subject, clients, results) => {
        const other = otherOf(subject);
        return other === undefined ? '-' : figure(results.median(other, clients, cpu), 0);
      },
    },
  ];
}
