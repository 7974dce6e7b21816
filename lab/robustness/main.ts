import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { Argument, Command, InvalidArgumentError, Option } from 'commander';
import { redirectWarnings } from '../../src/client/cluster/warnings.js';
import { disksOption, linksOption } from '../cluster/unequalServers.js';
import { exitOnBadUsage, wholeNumber, positive } from '../kit/flagValues.js';
import { runBatch } from './batch.js';
import { matrix, randomPlan, transientFaults } from './combinations.js';
import { faults } from './faults/index.js';
import { dataKinds } from './full/dataKinds.js';
import { defaultPlan, expectations, flagsOf, optionalParts, type Plan } from './plan.js';
import { runAndExit } from './report.js';
import { scenarios, type Scenario } from './scenarios.js';
import { HEAP_MIB } from './testbed.js';
import { workloads } from './workloads/index.js';

// The workloads check the warnings in their answers.
redirectWarnings(() => undefined);

interface Flags extends Partial<Plan> {
  readonly seed: number;
  readonly all?: boolean;
  readonly short?: boolean;
  readonly long?: boolean;
  readonly except?: readonly string[];
  readonly turns: number;
  readonly matrix?: boolean;
  readonly random?: number;
  readonly jobs: number;
}

const rows: [string, Scenario][] = Object.entries(scenarios);

const command = new Command('robustness')
  .description('runs workloads on real servers under faults, and checks what the clients saw')
  .addArgument(new Argument('[scenario...]').choices(Object.keys(scenarios)))
  .optionsGroup('One run, or changes to a scenario:')
  .addOption(listOf('--workloads', 'run side by side', Object.keys(workloads)))
  .addOption(listOf('--faults', 'injected in this order', Object.keys(faults)))
  .addOption(listOf('--during', 'one of these is injected during each fault', transientFaults))
  .addOption(listOf('--expect', 'further checks, which only some faults allow', expectations))
  .option('--rounds <n>', `inject the list of faults this often (default: ${defaultPlan.rounds})`, positive)
  .option('--seconds <n>', 'and for at least this long', wholeNumber)
  .option('--servers <n>', `servers at the start (default: ${defaultPlan.servers})`, positive)
  .option(
    '--clients <n>',
    `clients of files, appends, locks and writes (default: ${defaultPlan.clients})`,
    positive,
  )
  .option('--transactions <n>', 'etcd creates at least this many keys beside canceled streams', wholeNumber)
  .option(
    '--snapshot-entries <n>',
    `passed to the servers (default: ${defaultPlan.snapshotEntries})`,
    positive,
  )
  .option(
    '--pause-ms <n>',
    `the longest pause of a client of writes (default: ${defaultPlan.pauseMs})`,
    wholeNumber,
  )
  .option(
    '--sync-ms <n>',
    'while a leader-* fault replaces the leader, each sync takes this much longer',
    wholeNumber,
  )
  .option('--mbit <n>', 'the speed of each link between two servers, in each direction', positive)
  .addOption(disksOption)
  .addOption(linksOption)
  .option('--handshakes <n>', `in each burst (default: ${defaultPlan.handshakes})`, wholeNumber)
  .option('--flags <list>', 'further flags of the servers, separated by commas', (text) => text.split(','))
  .option('--secure', 'with TLS and tokens')
  .option('--in-memory', 'without data directories')
  .option('--proxies', 'each server has its own cluster file, and reaches the others through proxies')
  .addOption(
    new Option(
      '--full <data>',
      'fill the state and the history of a small heap, overwrite them, and keep running health and backup save',
    ).choices(Object.keys(dataKinds)),
  )
  .addOption(listOf('--without', 'with --full, leave these out', optionalParts))
  .option(
    '--history <MiB>',
    `with --full, the budget of the history (default: ${defaultPlan.history})`,
    wholeNumber,
  )
  .option(
    '--heap <MiB>',
    `of each server (default: ${HEAP_MIB.usual}, or ${HEAP_MIB.full} with --full)`,
    positive,
  )
  .option(
    '--from <file>',
    'the program with which an upgrade begins (default: the last release)',
    programFile,
  )
  .option('--main <file>', 'the main.js of another build, to be tested in place of this one', programFile)
  .option('--seed <n>', 'fixes the random choices, but not the timing', wholeNumber, Date.now() % 2 ** 30)
  .optionsGroup('Many runs:')
  .option('--all', 'every scenario')
  .option('--short', 'every short scenario')
  .option('--long', 'every long scenario')
  .addOption(listOf('--except', 'of those, leave these out', Object.keys(scenarios)))
  .option('--turns <n>', 'of the long scenarios, run only one in n, which the seed selects', positive, 1)
  .option('--matrix', 'every fault under every workload')
  .option('--random <minutes>', 'start random combinations for this long', positive)
  .option('--jobs <n>', 'runs at the same time', positive, 1)
  .addHelpText(
    'after',
    `\nScenarios:\n${rows.map(([name, { about }]) => `  ${name.padEnd(16)}${about}`).join('\n')}`,
  )
  .exitOverride(exitOnBadUsage)
  .parse();

const {
  all = false,
  short: includesShort = all,
  long: includesLong = all,
  except = [],
  turns,
  matrix: isMatrix = false,
  random = 0,
  jobs,
  ...changes
} = command.opts<Flags>();
const long = rows.filter(([, { isLong }]) => isLong);
const hasTurn = (row: [string, Scenario]): boolean =>
  long.includes(row) ? includesLong && (long.indexOf(row) + changes.seed) % turns === 0 : includesShort;
const chosen = rows.filter(
  (row) => command.args.includes(row[0]) || (hasTurn(row) && !except.includes(row[0])),
);
const runs = [...chosen.map(([, { run }]) => run), ...(isMatrix ? matrix() : [])];
const [first = {}] = runs;

if (runs.length + random === 0 && (changes.workloads ?? changes.faults ?? changes.full) === undefined) {
  if (includesShort || includesLong) command.error('error: --except and --turns leave no scenario to run');
  command.help({ error: true });
}
console.log(`seed ${changes.seed}`);
if (runs.length > 1 || random > 0 || typeof first === 'string')
  process.exitCode = await runBatch(commands(), jobs);
else {
  const plan = { ...first, ...changes };
  if (plan.during !== undefined && plan.faults === undefined) command.error('error: --during needs --faults');
  if ((plan.without ?? plan.history) !== undefined && plan.full === undefined)
    command.error('error: --without and --history need --full');
  await runAndExit(plan);
}

function* commands(): Generator<string[]> {
  for (const run of runs)
    yield typeof run === 'string'
      ? [...run.split(' '), ...flagsOf(changes, {})]
      : ['robustness', ...flagsOf({ ...run, ...changes })];
  const endsAt = performance.now() + random * 60_000;
  for (let { seed } = changes; performance.now() < endsAt; seed += 1)
    yield ['robustness', ...flagsOf({ ...randomPlan(seed), ...changes, seed })];
}

function listOf(flag: string, description: string, names: readonly string[]): Option {
  return new Option(`${flag} <list>`, `${description}: ${names.join(', ')}`).argParser((text) => {
    const list = text === '' ? [] : text.split(',');
    if (list.every((name) => names.includes(name))) return list;
    throw new InvalidArgumentError(`Choose from ${names.join(', ')}, separated by commas.`);
  });
}

function programFile(path: string): string {
  if (!existsSync(path)) throw new InvalidArgumentError('There is no such file.');
  return resolve(path);
}
