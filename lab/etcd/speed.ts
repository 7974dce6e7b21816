// Three durable servers beside three of etcd, measured in turn through etcd's own Go client.
import { startEtcdCluster } from '../bench/peers/etcd.js';
import { median } from '../bench/results.js';
import { Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { buildGo } from './goPrograms.js';
import { runCheckPerf } from './perf.js';

type Figures = Readonly<Record<'perSecond' | 'p50Ms' | 'p99Ms', number>>;
type Pair = readonly [ours: Figures, etcd: Figures];

const ROUNDS = 5;
const CASES = [
  ...[256, 16, 1].flatMap((clients) => ['put', 'range', 'txn'].map((operation) => ({ operation, clients }))),
  ...[1_000, 1].map((clients) => ({ operation: 'watch', clients })),
];

/** Prints the medians of the rounds. Each ratio is taken within its round. */
export async function checkSpeed({ seconds = 2 }: { readonly seconds?: number }): Promise<void> {
  const load = await buildGo('load');
  const ours = await Cluster.start(3, { durable: true, flags: ['--etcd'], startMs: LONG_TIMEOUT_MS });
  const etcd = await startEtcdCluster(3);
  const measure = async (port: number, { operation, clients }: (typeof CASES)[number]): Promise<Figures> => {
    const program = new Program([load, `127.0.0.1:${port}`, operation, String(clients), String(seconds)]);
    return JSON.parse(await program.output()) as Figures;
  };
  const rows = CASES.map((each) => ({ ...each, pairs: [] as Pair[] }));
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
  for (const { operation, clients, pairs } of rows) {
    const rates = operation === 'watch' ? ['', '', ''] : cells(pairs, 'perSecond', 0);
    console.log(
      `| ${[operation, clients, ...rates, ...cells(pairs, 'p50Ms', 1), ...cells(pairs, 'p99Ms', 1)].join(' | ')} |`,
    );
  }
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
