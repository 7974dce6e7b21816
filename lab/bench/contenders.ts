// Measures cases on this build, on etcd and on another build, in turn. Each has three durable servers.
import { killPrograms } from '../cluster/program.js';
import { BenchCluster, type BenchTls } from './cluster.js';
import { startEtcdCluster } from './peers/etcd.js';
import type { Cell, Rate, Round } from './ratios.js';
import type { System } from './results.js';

export interface ContenderOptions {
  readonly rounds?: number;
  /** Without TLS and logins. */
  readonly plain?: boolean;
  readonly roundTripMs?: number | undefined;
  /** The `main.js` of the other build. */
  readonly against?: string;
  readonly cpuProfile?: string;
}

export type Contender = { readonly tls: BenchTls | undefined } & (
  | { readonly role: 'ours' | 'otherBuild'; readonly system: BenchCluster }
  | { readonly role: 'counterpart'; readonly system: System }
);

interface Case {
  readonly name: string;
  /** A cold case gets new clusters in each round. */
  readonly isCold: boolean;
}

interface Plan<Each, Figures> extends ContenderOptions {
  readonly rounds: number;
  readonly warmUp: (contender: Contender) => Promise<void>;
  /** Resolves with undefined if the contender has no such call. */
  readonly measure: (contender: Contender, each: Each) => Promise<Figures | undefined>;
}

export async function measureCells<Each extends Case, Figures extends Rate>(
  cases: readonly Each[],
  plan: Plan<Each, Figures>,
): Promise<Cell<Figures>[]> {
  const cells = cases.map((each) => ({ each, name: each.name, rounds: [] as Round<Figures>[] }));
  const measureRound = async (
    cell: (typeof cells)[number],
    contenders: readonly Contender[],
  ): Promise<void> => {
    const round: Partial<Record<Contender['role'], Figures | undefined>> = {};
    for (const contender of contenders) round[contender.role] = await plan.measure(contender, cell.each);
    if (round.ours !== undefined) cell.rounds.push({ ...round, ours: round.ours });
  };
  for (const cell of cells.filter(({ each }) => each.isCold)) {
    for (let round = 1; round <= plan.rounds; round += 1) {
      const contenders = await startContenders(plan);
      await measureRound(cell, contenders);
      await stop(contenders, plan);
    }
  }
  const warmCells = cells.filter(({ each }) => !each.isCold);
  if (warmCells.length === 0) return cells;
  const contenders = await startContenders(plan);
  for (const contender of contenders) await plan.warmUp(contender);
  for (let round = 1; round <= plan.rounds; round += 1) {
    for (const cell of warmCells) await measureRound(cell, contenders);
    console.error(`round ${round} of ${plan.rounds}`);
  }
  await stop(contenders, plan);
  return cells;
}

/** Resolves when each has a leader, so that no cluster starts while another is measured. */
async function startContenders(options: ContenderOptions): Promise<Contender[]> {
  const { plain = false, roundTripMs, against, cpuProfile } = options;
  const start = async (
    role: 'ours' | 'otherBuild',
    nodeFlags: string[],
    main?: string,
  ): Promise<Contender> => {
    const permission = plain ? undefined : 'write';
    const flags = ['--etcd'];
    const system = await BenchCluster.open(3, {
      durable: true,
      flags,
      permission,
      nodeFlags,
      roundTripMs,
      main,
    });
    await system.roles();
    return { role, system, tls: system.tls };
  };
  const ours = await start(
    'ours',
    cpuProfile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${cpuProfile}`],
  );
  const { tls } = ours;
  return [
    ours,
    ...(against === undefined ? [] : [await start('otherBuild', [], against)]),
    { role: 'counterpart', system: await startEtcdCluster(3, { tls, roundTripMs }), tls },
  ];
}

async function stop(contenders: readonly Contender[], { cpuProfile }: ContenderOptions): Promise<void> {
  // A server writes its profile only if it is stopped gracefully.
  for (const { role, system } of contenders)
    if (role === 'ours' && cpuProfile !== undefined) await system.stopAll();
  await killPrograms();
}
