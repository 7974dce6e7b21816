// Three durable servers beside three of etcd, measured in turn through etcd's own Go client.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startEtcdCluster } from '../bench/peers/etcd.js';
import { median } from '../bench/results.js';
import { REAL_VALUES } from '../bench/values.js';
import { Cluster, LONG_TIMEOUT_MS, temporaryFolder } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { buildGo } from './goPrograms.js';
import { runCheckPerf } from './perf.js';

type Figures = Readonly<Record<'perSecond' | 'p50Ms' | 'p99Ms', number>>;
type Pair = readonly [ours: Figures, etcd: Figures];

interface Case {
  readonly operation: string;
  readonly clients: number;
  /** @default 300 bytes of text */
  readonly value?: (typeof REAL_VALUES)[number];
}

const ROUNDS = 5;
const VALUE_CASES: readonly Case[] = REAL_VALUES.flatMap((value) =>
  ['put', 'range'].map((operation) => ({ operation, clients: 16, value })),
);
const CASES: readonly Case[] = [
  ...[256, 16, 1].flatMap((clients) => ['put', 'range', 'txn'].map((operation) => ({ operation, clients }))),
  ...[1_000, 1].map((clients) => ({ operation: 'watch', clients })),
];

/** Prints the medians of the rounds. Each ratio is taken within its round. */
export async function checkSpeed({
  seconds = 2,
  values = false,
}: {
  readonly seconds?: number;
  readonly values?: boolean;
}): Promise<void> {
  const load = await buildGo('load');
  const ours = await Cluster.start(3, { durable: true, flags: ['--etcd'], startMs: LONG_TIMEOUT_MS });
  const etcd = await startEtcdCluster(3);
  const file = join(temporaryFolder(), 'value');
  const measure = async (port: number, { operation, clients, value }: Case): Promise<Figures> => {
    const command = [load, `127.0.0.1:${port}`, operation, String(clients), String(seconds)];
    if (value !== undefined) writeFileSync(file, value.bytes);
    const program = new Program(value === undefined ? command : [...command, file]);
    return JSON.parse(await program.output()) as Figures;
  };
  const rows = (values ? VALUE_CASES : CASES).map((each) => ({ ...each, pairs: [] as Pair[] }));
  for (let round = 1; round <= ROUNDS; round += 1) {
    for (const row of rows)
      row.pairs.push([
        await measure(ours.port(await ours.leader()), row),
        await measure((await etcd.roles()).leader.port, row),
      ]);
    console.error(`round ${round} of ${ROUNDS}`);
  }
  console.log(
    "| call | clients | per second | etcd's | ratio | p50 ms | etcd's | ratio | p99 ms | etcd's | ratio |",
  );
  for (const { operation, clients, value, pairs } of rows) {
    const call = value === undefined ? operation : `${operation}, ${value.name}`;
    const rates = operation === 'watch' ? ['', '', ''] : cells(pairs, 'perSecond', 0);
    console.log(
      `| ${[call, clients, ...rates, ...cells(pairs, 'p50Ms', 1), ...cells(pairs, 'p99Ms', 1)].join(' | ')} |`,
    );
  }
  if (values) return;
  const leaders = { ours: ours.port(await ours.leader()), etcd: (await etcd.roles()).leader.port };
  for (const [name, port] of Object.entries(leaders))
    console.log(
      `check perf, ${name}: ${await runCheckPerf(['etcdctl', '--endpoints', `127.0.0.1:${port}`])}`,
    );
}

function cells(pairs: readonly Pair[], figure: keyof Figures, digits: number): string[] {
  return [
    median(pairs.map(([ours]) => ours[figure])).toFixed(digits),
    median(pairs.map(([, etcd]) => etcd[figure])).toFixed(digits),
    median(pairs.map(([ours, etcd]) => ours[figure] / etcd[figure])).toFixed(2),
  ];
}
