// Three durable servers beside three of etcd, measured in turn through etcd's own Go client.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeConditions } from '../bench/conditions.js';
import { type Contender, type ContenderOptions, measureCells } from '../bench/contenders.js';
import { type Detail, ratioTable } from '../bench/ratios.js';
import type { SystemServer } from '../bench/results.js';
import { countPeerRequests } from '../bench/serverMetrics.js';
import { LONG_TIMEOUT_MS, temporaryFolder } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { cpuMicros, writeCalls } from '../cluster/usage.js';
import { buildGo } from './goPrograms.js';
import { type Case, type CaseOptions, casesOf } from './speedCases.js';

export interface SpeedOptions extends CaseOptions, ContenderOptions {
  readonly seconds?: number;
  readonly leader?: boolean;
  readonly keys?: number;
}

/** What all servers together have used. Requests between the servers are counted only for ours. */
type Costs = Readonly<Record<'cpuMicros' | 'writes' | 'requests', number>>;
/** The costs are those of one call. */
type Figures = Partial<Costs> & Readonly<Record<'perSecond' | 'p50Ms' | 'p99Ms', number>>;

/** Node.js runs code slowly until it has been called a few thousand times. */
const WARM_UP_SECONDS = 4;
const COLD_CALLS = 200;

const DETAILS: readonly Detail<Figures>[] = [
  { head: 'p50 ms', digits: 2, pick: ({ ours }) => ours.p50Ms },
  { head: 'p99 ms', digits: 1, pick: ({ ours }) => ours.p99Ms },
  { head: "etcd's", digits: 1, pick: ({ counterpart }) => counterpart?.p99Ms },
  { head: 'CPU µs', digits: 0, pick: ({ ours }) => ours.cpuMicros },
  { head: "etcd's", digits: 0, pick: ({ counterpart }) => counterpart?.cpuMicros },
  { head: 'writes', digits: 1, pick: ({ ours }) => ours.writes },
  { head: 'requests to peers', digits: 2, pick: ({ ours }) => ours.requests },
];

export async function checkSpeed(options: SpeedOptions): Promise<void> {
  const { seconds = 1, rounds = 5, keys = 100_000, plain = false, leader = false, roundTripMs } = options;
  const load = new Load(await buildGo('load'), leader);
  const cells = await measureCells(casesOf(options), {
    ...options,
    rounds,
    warmUp: (contender) => load.warmUp(contender, keys),
    measure: (contender, each) => load.measure(contender, each, seconds),
  });
  const conditions = describeConditions({ secure: !plain, allAddresses: !leader, roundTripMs });
  console.log(
    `${conditions}; ${keys} other keys; medians of ${rounds} rounds of ${seconds} s, or of the first ${COLD_CALLS} calls; ` +
      `costs of one call on all servers together\n\n${ratioTable(cells, 'etcd', DETAILS)}`,
  );
}

/** Runs the Go program. */
class Load {
  private readonly valueFile = join(temporaryFolder(), 'value');

  constructor(
    private readonly executable: string,
    private readonly callsOnlyLeader: boolean,
  ) {}

  async warmUp(contender: Contender, keys: number): Promise<void> {
    const { program } = await this.start(contender, ['-fill', keys], ['mixed', 64, WARM_UP_SECONDS]);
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
  const sum = (values: readonly number[]): number => values.reduce((one, other) => one + other, 0);
  return {
    cpuMicros: sum(servers.map(({ pid }) => cpuMicros(pid))),
    writes: sum(servers.map(({ pid }) => writeCalls(pid))),
    requests: role === 'counterpart' ? Number.NaN : sum(await Promise.all(servers.map(countPeerRequests))),
  };
}
