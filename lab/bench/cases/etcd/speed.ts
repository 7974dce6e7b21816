// Three durable servers beside three of etcd, measured in turn through etcd's own Go client.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { LONG_TIMEOUT_MS, temporaryFolder } from '../../../cluster/cluster.js';
import { Program } from '../../../cluster/program.js';
import { cpuMicros, writeCalls } from '../../../cluster/usage.js';
import { buildGo } from '../../../etcd/goPrograms.js';
import { describeConditions } from '../../conditions.js';
import { type ComparisonSettings, type Contender, measureBesideEtcd } from '../../contenders.js';
import type { Settings } from '../../flags.js';
import { sum } from '../../rounds.js';
import { countPeerRequests } from '../../serverMetrics.js';
import type { SystemServer } from '../../system.js';
import { type Column, rankingTable } from '../../tables.js';
import { type Case, type CaseOptions, casesOf } from './calls.js';

type SpeedSettings = CaseOptions &
  ComparisonSettings &
  Settings<'seconds' | 'warmUpSeconds' | 'keys' | 'allAddresses'>;

/** What all servers together have used. Requests between the servers are counted only for ours. */
type Costs = Readonly<Record<'cpuMicros' | 'writes' | 'requests', number>>;
/** The costs are those of one call. */
type Figures = Partial<Costs> & Readonly<Record<'perSecond' | 'p50Ms' | 'p99Ms', number>>;

const COLD_CALLS = 200;

const DETAILS: readonly Column<Figures>[] = [
  { head: 'p50 ms', digits: 2, pick: ({ ours }) => ours.p50Ms },
  { head: 'p99 ms', digits: 1, pick: ({ ours }) => ours.p99Ms },
  { head: "etcd's", digits: 1, pick: ({ counterpart }) => counterpart?.p99Ms },
  { head: 'CPU µs', digits: 0, pick: ({ ours }) => ours.cpuMicros },
  { head: "etcd's", digits: 0, pick: ({ counterpart }) => counterpart?.cpuMicros },
  { head: 'writes', digits: 1, pick: ({ ours }) => ours.writes },
  { head: 'requests to peers', digits: 2, pick: ({ ours }) => ours.requests },
];

export async function compareWithEtcd(settings: SpeedSettings): Promise<void> {
  const { seconds, warmUpSeconds, rounds, keys, allAddresses } = settings;
  const cases = casesOf(settings);
  const load = new Load(await buildGo('load', join(import.meta.dirname, 'go')), !allAddresses);
  const rows = await measureBesideEtcd(cases, settings, {
    warmUp: (contender) => load.warmUp(contender, keys, warmUpSeconds),
    measure: (contender, each) => load.measure(contender, each, seconds),
  });
  console.log(
    `${describeConditions(settings)}; ${keys} other keys; medians of ${rounds} rounds of ${seconds} s, or of the first ${COLD_CALLS} calls; ` +
      `costs of one call on all servers together\n\n${rankingTable(rows, 'etcd', DETAILS)}`,
  );
}

/** Runs the Go program. */
class Load {
  private readonly valueFile = join(temporaryFolder(), 'value');

  constructor(
    private readonly executable: string,
    private readonly callsOnlyLeader: boolean,
  ) {}

  /** Node.js runs code slowly until it has been called a few thousand times. */
  async warmUp(contender: Contender, keys: number, seconds: number): Promise<void> {
    const { program } = await this.start(contender, ['-fill', keys], ['mixed', 64, seconds]);
    await program.output();
  }

  async measure(
    contender: Contender,
    { call, clients, value, isCold }: Case,
    seconds: number,
  ): Promise<Figures> {
    writeFileSync(this.valueFile, value);
    const flags = ['-value', this.valueFile, '-cold', isCold ? COLD_CALLS : 0];
    const { program, servers } = await this.start(contender, flags, [call, clients, seconds]);
    if (isCold) return JSON.parse(await program.output()) as Figures;
    await program.firstLine(LONG_TIMEOUT_MS);
    const [before] = await Promise.all([costsOf(servers, contender), sleep(seconds * 1000)]);
    const after = await costsOf(servers, contender);
    const measured = JSON.parse(await program.output()) as Figures;
    const perCall = (cost: keyof Costs): number =>
      (after[cost] - before[cost]) / (measured.perSecond * seconds);
    return {
      ...measured,
      cpuMicros: perCall('cpuMicros'),
      writes: perCall('writes'),
      requests: perCall('requests'),
    };
  }

  private async start(
    { system, tls }: Contender,
    flags: readonly (string | number)[],
    args: readonly (string | number)[],
  ): Promise<{ program: Program; servers: SystemServer[] }> {
    const { leader, followers } = await system.roles();
    const servers = [leader, ...followers];
    const endpoints = (this.callsOnlyLeader ? [leader] : servers).map(({ host, port }) => `${host}:${port}`);
    const login =
      tls === undefined
        ? []
        : ['-ca', join(tls.folder, 'ca.crt'), '-cert', tls.client.cert, '-key', tls.client.key];
    const command = [this.executable, ...login, ...flags, endpoints.join(','), ...args];
    return { program: new Program(command.map(String)), servers };
  }
}

async function costsOf(servers: readonly SystemServer[], { role }: Contender): Promise<Costs> {
  return {
    cpuMicros: sum(servers.map(({ pid }) => cpuMicros(pid))),
    writes: sum(servers.map(({ pid }) => writeCalls(pid))),
    requests: role === 'counterpart' ? Number.NaN : sum(await Promise.all(servers.map(countPeerRequests))),
  };
}
