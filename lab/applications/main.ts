import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Argument, Command } from 'commander';
import { shellWord } from '../../src/util/shellWord.js';
import { stopEverything, temporaryFolder } from '../cluster/cluster.js';
import { surfstore } from '../cluster/program.js';
import { buildGo } from '../etcd/goPrograms.js';
import { type Package, provide } from '../etcd/installation.js';
import type { RunRecord } from '../kit/runRecord.js';
import { exitOnBadUsage, wholeNumber } from '../kit/flagValues.js';
import { forEachOf } from '../../src/util/concurrency.js';

interface Counter {
  readonly name: string;
  readonly isWrong?: true;
  readonly needs?: readonly Package[];
  /** A command that takes a number of seconds, and prints `counted N, stored M` at its end. */
  readonly command: () => string | Promise<string>;
}

const counters: readonly Counter[] = [
  {
    name: 'etcdctl-wrong',
    isWrong: true,
    needs: ['etcd-client'],
    command: () => 'bash lab/applications/counter.sh wrong',
  },
  { name: 'etcdctl', needs: ['etcd-client'], command: () => 'bash lab/applications/counter.sh correct' },
  { name: 'http-wrong', isWrong: true, command: () => 'python3 lab/applications/counter.py wrong' },
  { name: 'http', command: () => 'python3 lab/applications/counter.py correct' },
  {
    name: 'go',
    needs: ['golang-go', 'golang-etcd-server-dev'],
    command: async () => shellWord(await buildGo('counter')),
  },
  { name: 'library', command: () => 'node --import tsx lab/applications/counter.ts' },
  { name: 'shared', command: () => 'node --import tsx lab/applications/sharedCounter.ts' },
];

/** The share of seeds with which a wrong counter must fail. A correct one must pass with all. */
const CAUGHT_SHARE_MIN = 0.9;
/** A counter that takes this much longer than it should is hanging. */
const OVERTIME_SECONDS = 60;

const program = new Command('applications')
  .description('runs wrong and correct counters under `surfstore chaos --run`')
  .addArgument(new Argument('[counters...]', 'by default all').choices(counters.map(({ name }) => name)))
  .option('--seeds <n>', 'runs of each counter', wholeNumber, 10)
  .option('--seconds <n>', 'duration of a run', wholeNumber, 30)
  .option('--servers <n>', 'servers of each run', wholeNumber, 3)
  .option('--jobs <n>', 'runs at a time; too many delay the elections', wholeNumber, 2)
  .exitOverride(exitOnBadUsage)
  .parse();
const { seeds, seconds, servers, jobs } =
  program.opts<Record<'seeds' | 'seconds' | 'servers' | 'jobs', number>>();
if (Math.min(seeds, seconds, jobs) < 1) program.error('--seeds, --seconds and --jobs must be at least 1');

/** Whether the run lost answers, had a call through the proxies for each increment, and ended as it should for this counter. */
async function runsAsExpected({ name, isWrong }: Counter, command: string, seed: number): Promise<boolean> {
  const out = temporaryFolder();
  const flags = ['--seed', `${seed}`, '--duration', `${seconds + OVERTIME_SECONDS}`, '--out', out];
  const monkey = surfstore([
    'chaos',
    '--managed',
    '--servers',
    `${servers}`,
    ...flags,
    '--run',
    `${command} ${seconds}`,
  ]);
  const status = await monkey.closed;
  const file = join(out, 'result.json');
  const { application } = JSON.parse(
    existsSync(file) ? readFileSync(file, 'utf8') : '{}',
  ) as Partial<RunRecord>;
  const { faults = [], output = [], calls = 0 } = application ?? {};
  const lost = faults.filter(({ kind }) => kind === 'lost-answer').length;
  const last = output.findLast(({ text }) => text.startsWith('counted'))?.text ?? 'no count';
  const [counted = NaN, stored = NaN] = last.match(/\d+/g)?.map(Number) ?? [];
  // Each lost answer must belong to an increment that the wrong counter has missed.
  const isRight = isWrong ? status === 1 && stored >= counted + lost : status === 0;
  const isExpected = isRight && lost > 0 && calls >= stored;
  console.log(`  ${name}, seed ${seed}: exit code ${status}, ${last}, lost answers ${lost}`);
  if (!isExpected) console.log(monkey.stderr + monkey.stdout);
  return isExpected;
}

async function check(counter: Counter): Promise<void> {
  if (!provide(counter.name, counter.needs ?? [])) return;
  const command = await counter.command();
  let expected = 0;
  await forEachOf(Array(seeds).keys(), jobs, async (place) => {
    if (await runsAsExpected(counter, command, place + 1)) expected += 1;
  });
  const isMet = expected >= seeds * (counter.isWrong ? CAUGHT_SHARE_MIN : 1);
  const verb = counter.isWrong ? 'was caught' : 'passed';
  console.log(`${isMet ? 'PASS' : 'FAIL'} ${counter.name} ${verb} with ${expected} of ${seeds} seeds`);
  if (!isMet) process.exitCode = 1;
}

try {
  for (const counter of counters)
    if (program.args.length === 0 || program.args.includes(counter.name)) await check(counter);
} finally {
  await stopEverything();
}
