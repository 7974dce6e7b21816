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
/** `warmUp` of the Go program. */
const WARM_UP_MS = 500;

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
    await this.start(contender, await serversOf(contender), ['-fill', keys], ['mixed', 64, seconds]).output();
  }

  async measure(
    contender: Contender,
    { call, clients, value, isCold }: Case,
    seconds: number,
  ): Promise<Figures> {
    writeFileSync(this.valueFile, value);
    const flags = ['-value', this.valueFile, '-cold', isCold ? COLD_CALLS : 0];
    const servers = await serversOf(contender);
    const program = this.start(contender, servers, flags, [call, clients, seconds]);
    if (isCold) return JSON.parse(await program.output()) as Figures;
    await program.firstLine(LONG_TIMEOUT_MS);
    // A scrape costs as much as a hundred calls, so none falls into the measurement.
    const [requestsBefore] = await Promise.all([countRequests(servers, contender), sleep(WARM_UP_MS)]);
    const before = usageOf(servers);
    await sleep(seconds * 1000);
    const after = usageOf(servers);
    const { allCalls, ...measured } = JSON.parse(await program.output()) as Figures & { allCalls: number };
    const calls = measured.perSecond * seconds;
    return {
      ...measured,
      cpuMicros: (after.cpuMicros - before.cpuMicros) / calls,
      writes: (after.writes - before.writes) / calls,
      requests: ((await countRequests(servers, contender)) - requestsBefore) / allCalls,
    };
  }

  private start(
    { tls }: Contender,
    servers: readonly SystemServer[],
    flags: readonly (string | number)[],
    args: readonly (string | number)[],
  ): Program {
    const endpoints = (this.callsOnlyLeader ? servers.slice(0, 1) : servers).map(
      ({ host, port }) => `${host}:${port}`,
    );
    const login =
      tls === undefined
        ? []
        : ['-ca', join(tls.folder, 'ca.crt'), '-cert', tls.client.cert, '-key', tls.client.key];
    const command = [this.executable, ...login, ...flags, endpoints.join(','), ...args];
    return new Program(command.map(String));
  }
}

/** The leader comes first. */
async function serversOf({ system }: Contender): Promise<SystemServer[]> {
  const { leader, followers } = await system.roles();
  return [leader, ...followers];
}

async function countRequests(servers: readonly SystemServer[], { role }: Contender): Promise<number> {
  return role === 'counterpart' ? Number.NaN : sum(await Promise.all(servers.map(countPeerRequests)));
}

function usageOf(servers: readonly SystemServer[]): Omit<Costs, 'requests'> {
  return {
    cpuMicros: sum(servers.map(({ pid }) => cpuMicros(pid))),
    writes: sum(servers.map(({ pid }) => writeCalls(pid))),
  };
}
