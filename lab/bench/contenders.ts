// Starts and stops what is compared: this build, another build, and etcd.
import { killPrograms } from '../cluster/program.js';
import { BenchCluster, type BenchOptions, type BenchTls } from './cluster.js';
import type { Settings } from './flags.js';
import { startEtcdCluster } from './peers/etcd.js';
import { interleave, type Measured, printProgress } from './rounds.js';
import type { System } from './system.js';

export interface Build {
  readonly role: 'ours' | 'otherBuild';
  /** The `main.js` of the other build. */
  readonly main?: string;
}

export type Contender = { readonly tls: BenchTls | undefined } & (
  | { readonly role: Build['role']; readonly system: BenchCluster }
  | { readonly role: 'counterpart'; readonly system: System }
);

type ClusterSettings = Settings<never, 'servers' | 'roundTripMs' | 'disksMs' | 'linksMs' | 'cpuProfile'>;
export type ComparisonSettings = Settings<
  'rounds',
  'warmUpRounds' | 'secure' | 'against' | 'roundTripMs' | 'cpuProfile'
>;

const SERVERS = 3;

export function buildsOf({ against }: Settings<never, 'against'>): Build[] {
  return [
    { role: 'ours' },
    ...(against === undefined ? [] : [{ role: 'otherBuild', main: against } as const]),
  ];
}

/** Resolves when the cluster has a leader, so that none starts while another is measured. */
export async function startBuild(
  { role, main }: Build,
  { servers = SERVERS, roundTripMs, disksMs, linksMs, cpuProfile }: ClusterSettings,
  options: BenchOptions,
): Promise<BenchCluster> {
  const nodeFlags =
    role === 'ours' && cpuProfile !== undefined ? ['--cpu-prof', `--cpu-prof-dir=${cpuProfile}`] : [];
  const cluster = await BenchCluster.open(servers, {
    ...options,
    main,
    nodeFlags,
    roundTripMs,
    disksMs,
    linksMs,
  });
  await cluster.roles();
  return cluster;
}

/** Ends all programs. A server writes its profile only if it is stopped gracefully. */
export async function stopContenders(
  systems: readonly System[],
  { cpuProfile }: ClusterSettings,
): Promise<void> {
  if (cpuProfile !== undefined)
    for (const system of systems) if (system instanceof BenchCluster) await system.stopAll();
  await killPrograms();
}

interface Comparison<Row, Figures> {
  readonly warmUp: (contender: Contender) => Promise<void>;
  /** Resolves with undefined if the contender has no such call. */
  readonly measure: (contender: Contender, row: Row) => Promise<Figures | undefined>;
}

/** Measures the rows on three durable servers of each build and of etcd. A cold row gets new clusters in each round. */
export async function measureBesideEtcd<Row extends { readonly isCold: boolean }, Figures>(
  rows: readonly Row[],
  settings: ComparisonSettings,
  { warmUp, measure }: Comparison<Row, Figures>,
): Promise<Measured<Row, Figures>[]> {
  const { rounds } = settings;
  const measured: Measured<Row, Figures>[] = [];
  for (const row of rows.filter(({ isCold }) => isCold)) {
    const singles: Measured<Row, Figures>[] = [];
    for (let round = 1; round <= rounds; round += 1)
      singles.push(
        ...(await withContenders(settings, (contenders) =>
          interleave([row], { rounds: 1, contenders, measure }),
        )),
      );
    measured.push({ ...row, rounds: singles.flatMap((single) => single.rounds) });
  }
  const warmRows = rows.filter(({ isCold }) => !isCold);
  if (warmRows.length === 0) return measured;
  return withContenders(settings, async (contenders) => {
    for (const contender of contenders) await warmUp(contender);
    // A longer load would not do: V8 drops the optimized code of the servers that are idle meanwhile.
    await interleave(warmRows, { rounds: settings.warmUpRounds ?? 0, contenders, measure });
    return [
      ...measured,
      ...(await interleave(warmRows, { rounds, contenders, measure, afterRound: printProgress })),
    ];
  });
}

async function withContenders<Result>(
  settings: ComparisonSettings,
  use: (contenders: readonly Contender[]) => Promise<Result>,
): Promise<Result> {
  const { secure = false, roundTripMs } = settings;
  const options = { durable: true, flags: ['--etcd'], permission: secure ? 'write' : undefined };
  const contenders: Contender[] = [];
  for (const build of buildsOf(settings)) {
    const system = await startBuild(build, settings, options);
    contenders.push({ role: build.role, system, tls: system.tls });
  }
  const tls = contenders[0]?.tls;
  contenders.push({
    role: 'counterpart',
    system: await startEtcdCluster(SERVERS, { tls, roundTripMs }),
    tls,
  });
  const result = await use(contenders);
  await stopContenders(
    contenders.map(({ system }) => system),
    settings,
  );
  return result;
}
