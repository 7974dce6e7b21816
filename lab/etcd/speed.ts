// Three durable servers beside three of etcd, measured in turn through etcd's own Go client.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCluster, type BenchTls } from '../bench/cluster.js';
import { describeConditions } from '../bench/conditions.js';
import { startEtcdCluster } from '../bench/peers/etcd.js';
import { median, type System, type SystemServer } from '../bench/results.js';
import { countPeerRequests } from '../bench/serverMetrics.js';
import { figure, labelledTable } from '../bench/tables.js';
import { generateJson, REAL_VALUES } from '../bench/values.js';
import { LONG_TIMEOUT_MS, temporaryFolder } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { cpuMicros, writeCalls } from '../cluster/usage.js';
import { buildGo } from './goPrograms.js';

export interface SpeedOptions {
  readonly seconds?: number;
  readonly rounds?: number;
  readonly values?: boolean;
  readonly cases?: string;
  readonly plain?: boolean;
  readonly leader?: boolean;
  readonly roundTripMs?: number;
  readonly against?: string;
  readonly cpuProfile?: string;
}

interface Case {
  readonly operation: string;
  readonly clients: number;
  /** @default 300 bytes of text */
  readonly value?: (typeof REAL_VALUES)[number];
}

/** What all servers together have used. Requests between the servers are counted only for ours. */
type Costs = Readonly<Record<'cpuMicros' | 'writes' | 'requests', number>>;
/** The costs are those of one call. */
type Figures = Costs & Readonly<Record<'perSecond' | 'p50Ms' | 'p99Ms', number>>;

interface Contender {
  readonly name: string;
  readonly system: System;
  readonly tls: BenchTls | undefined;
}

const DEPLOYED_CASES =
  'put:16:200,put:16:850,put:16:4000,range:16:200,range:16:850,range:16:4000,mixed:64:4000,put:1:850,range:1:850';
const LATENCY_CASES = 'put:16:1000,range:16:1000,put:1:1000,range:1:1000,put:16:100000';
const VALUE_CASES: readonly Case[] = REAL_VALUES.flatMap((value) =>
  ['put', 'range'].map((operation) => ({ operation, clients: 16, value })),
);
/** Node.js runs code slowly until it has been called a few thousand times. */
const WARM_UP_SECONDS = 4;

/** Prints the medians of the rounds. Each ratio is taken within its round. */
export async function checkSpeed(options: SpeedOptions): Promise<void> {
  const { seconds = 2, rounds = 5, plain = false, leader = false, roundTripMs, against } = options;
  const cases = casesOf(options);
  const load = await buildGo('load');
  const ours = await startOurs('ours', options);
  const contenders = [
    ours,
    ...(against === undefined ? [] : [await startOurs('the other build', options, against)]),
    { name: 'etcd', system: await startEtcdCluster(3, { tls: ours.tls, roundTripMs }), tls: ours.tls },
  ];
  for (const contender of contenders)
    await measure(load, contender, { operation: 'mixed', clients: 64 }, WARM_UP_SECONDS, leader);
  const rows = cases.map((each) => ({ each, rounds: [] as Figures[][] }));
  for (let round = 1; round <= rounds; round += 1) {
    for (const row of rows) {
      const figures: Figures[] = [];
      for (const contender of contenders)
        figures.push(await measure(load, contender, row.each, seconds, leader));
      row.rounds.push(figures);
    }
    console.error(`round ${round} of ${rounds}`);
  }
  const conditions = describeConditions({ secure: !plain, allAddresses: !leader, roundTripMs });
  console.log(
    `${conditions}; medians of ${rounds} rounds of ${seconds} s; costs of one call on all servers together\n`,
  );
  const heads = [
    'call',
    'system',
    'per second',
    'of etcd',
    'p50 ms',
    'p99 ms',
    'CPU µs',
    'writes',
    'requests to peers',
  ];
  console.log(
    labelledTable(
      heads,
      rows.flatMap((row) => linesOf(row.each, contenders, row.rounds)),
    ),
  );
  // A server writes its profile only if it is stopped gracefully.
  if (options.cpuProfile !== undefined) await ours.system.stopAll();
}

function casesOf({ values, cases, roundTripMs }: SpeedOptions): readonly Case[] {
  if (values === true) return VALUE_CASES;
  return (cases ?? (roundTripMs === undefined ? DEPLOYED_CASES : LATENCY_CASES)).split(',').map((text) => {
    const [, operation, clients, bytes] =
      /^(put|range|txn|watch|mixed):([1-9]\d*)(?::(\d+))?$/.exec(text) ?? [];
    if (operation === undefined)
      throw new Error(`"${text}" is not a case; write CALL:CLIENTS:BYTES, such as put:16:850`);
    const value =
      bytes === undefined ? undefined : { name: `${bytes} B`, bytes: generateJson(Number(bytes)) };
    return { operation, clients: Number(clients), ...(value && { value }) };
  });
}

async function startOurs(
  name: string,
  { plain, roundTripMs, cpuProfile }: SpeedOptions,
  main?: string,
): Promise<Contender & { readonly system: BenchCluster }> {
  const isProfiled = cpuProfile !== undefined && main === undefined;
  const system = await BenchCluster.open(3, {
    durable: true,
    flags: ['--etcd'],
    permission: plain === true ? undefined : 'write',
    nodeFlags: isProfiled ? ['--cpu-prof', `--cpu-prof-dir=${cpuProfile}`] : [],
    roundTripMs,
    main,
  });
  return { name, system, tls: system.tls };
}

async function measure(
  load: string,
  { system, tls }: Contender,
  { operation, clients, value }: Case,
  seconds: number,
  onlyLeader: boolean,
): Promise<Figures> {
  const { leader, followers } = await system.roles();
  const servers = [leader, ...followers];
  const flags =
    tls === undefined
      ? []
      : ['-ca', join(tls.folder, 'ca.crt'), '-cert', tls.client.cert, '-key', tls.client.key];
  if (value !== undefined) {
    const file = join(temporaryFolder(), 'value');
    writeFileSync(file, value.bytes);
    flags.push('-value', file);
  }
  const endpoints = (onlyLeader ? [leader] : servers).map(({ host, port }) => `${host}:${port}`).join(',');
  const program = new Program([load, ...flags, endpoints, operation, String(clients), String(seconds)]);
  const isOurs = system instanceof BenchCluster;
  await program.firstLine(LONG_TIMEOUT_MS);
  const [before] = await Promise.all([costsOf(servers, isOurs), sleep(seconds * 1000)]);
  const after = await costsOf(servers, isOurs);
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

async function costsOf(servers: readonly SystemServer[], countsRequests: boolean): Promise<Costs> {
  const sum = (values: readonly number[]): number => values.reduce((one, other) => one + other, 0);
  return {
    cpuMicros: sum(servers.map(({ pid }) => cpuMicros(pid))),
    writes: sum(servers.map(({ pid }) => writeCalls(pid))),
    requests: countsRequests ? sum(await Promise.all(servers.map(countPeerRequests))) : Number.NaN,
  };
}

/** @param rounds the figures of each contender in each round; etcd's come last */
function linesOf(
  { operation, clients, value }: Case,
  contenders: readonly Contender[],
  rounds: readonly Figures[][],
): string[][] {
  const call = [operation, ...(value === undefined ? [] : [value.name]), `${clients} at once`].join(', ');
  return contenders.map(({ name }, at) => {
    const of = (round: readonly Figures[], key: keyof Figures, index = at): number =>
      round.at(index)?.[key] ?? Number.NaN;
    const cell = (key: keyof Figures, digits: number): string =>
      figure(median(rounds.map((round) => of(round, key))), digits);
    const ratio = median(rounds.map((round) => of(round, 'perSecond') / of(round, 'perSecond', -1)));
    return [
      call,
      name,
      cell('perSecond', 0),
      figure(ratio, 2),
      cell('p50Ms', 1),
      cell('p99Ms', 1),
      cell('cpuMicros', 0),
      cell('writes', 2),
      cell('requests', 2),
    ];
  });
}
