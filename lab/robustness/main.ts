import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { Argument, Command, InvalidArgumentError, Option } from 'commander';
import { redirectWarnings } from '../../src/client/cluster/warnings.js';
import { disksOption, linksOption } from '../cluster/unequalServers.js';
import { exitOnBadUsage, wholeNumber, positive } from '../kit/flagValues.js';
import { runBatch } from './batch.js';
import { matrix, randomPlan, runsOf, transientFaults } from './combinations.js';
import { faults } from './faults/index.js';
import { dataKinds } from './full/dataKinds.js';
import { needsIdleMachine, nightlyRuns } from './night.js';
import { defaultPlan, expectations, flagsOf, optionalParts, type Plan } from './plan.js';
import { runAndExit } from './report.js';
import { scenarios, type Scenario } from './scenarios.js';
import { HEAP_MIB } from './testbed.js';
import { workloads } from './workloads/index.js';

// The workloads check the warnings in their answers.
redirectWarnings(() => undefined);

/** Far more than any run of the nightly checks takes. */
const UNATTENDED_RUN_MS_MAX = 15 * 60_000;

interface Flags extends Partial<Plan> {
  readonly seed: number;
  readonly all?: boolean;
  readonly night?: boolean;
  readonly programs?: boolean;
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
  .option(
    '--rounds <n>',
    `inject the list of faults this often; also the bursts of an overload, and the trees of reverts (default: ${defaultPlan.rounds})`,
    positive,
  )
  .option('--seconds <n>', 'and for at least this long', wholeNumber)
  .option('--servers <n>', `servers at the start (default: ${defaultPlan.servers})`, positive)
  .option(
    '--clients <n>',
    `clients of files, appends, locks and writes (default: ${defaultPlan.clients})`,
    positive,
  )
  .option('--transactions <n>', 'etcd creates at least this many keys beside canceled streams', wholeNumber)
  .option('--files <n>', `in the trees of folders and rescue (default: ${defaultPlan.files})`, positive)
  .option(
    '--data-mib <n>',
    `the large file of folders, and the keys of backup (default: ${defaultPlan.dataMib})`,
    wholeNumber,
  )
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
  .option('--memory <MiB>', 'the resident memory that no server may exceed (default: 1024)', positive)
  .option('--filled', 'an overload begins with a full store and a full history')
  .option(
    '--from <file>',
    'the program with which an upgrade begins (default: the last release)',
    programFile,
  )
  .option('--main <file>', 'the main.js of another build, to be tested in place of this one', programFile)
  .option('--seed <n>', 'fixes the random choices, but not the timing', wholeNumber, Date.now() % 2 ** 30)
  .optionsGroup('Many runs:')
  .option('--all', 'every scenario')
  .option('--night', 'the core scenarios, and those whose turn the seed selects; installs nothing')
  .option('--programs', "the scenarios that install other people's programs")
  .option('--matrix', 'every fault under every workload')
  .option('--random <minutes>', 'start random combinations for this long', positive)
  .option('--jobs <n>', 'runs at the same time, apart from timed ones', positive, 2)
  .addHelpText(
    'after',
    `\nScenarios:\n${rows.map(([name, { about }]) => `  ${name.padEnd(24)}${about}`).join('\n')}`,
  )
  .exitOverride(exitOnBadUsage)
  .parse();

const {
  all = false,
  night = false,
  programs = false,
  matrix: isMatrix = false,
  random = 0,
  jobs,
  ...changes
} = command.opts<Flags>();
const chosen = rows.filter(
  ([name, { when }]) => all || command.args.includes(name) || (programs && when === 'programs'),
);
const listed = [
  ...chosen.map(([, { run }]) => run),
  ...(night ? nightlyRuns(changes.seed) : []),
  ...(isMatrix ? matrix() : []),
];

if (listed.length + random === 0) {
  if ((changes.workloads ?? changes.faults ?? changes.full) === undefined) command.help({ error: true });
  listed.push({});
}
const plans = listed.flatMap((run) => runsOf({ ...run, ...changes }));
const [plan] = plans;
console.log(`seed ${changes.seed}`);
if (plan === undefined || plans.length > 1 || random > 0)
  process.exitCode = await runBatch(
    [
      { runs: commandsOf(plans.filter((each) => !needsIdleMachine(each))), jobs },
      { runs: commandsOf(plans.filter(needsIdleMachine)), jobs: 1 },
      { runs: commandsOf(randomPlans()), jobs },
    ],
    night || programs || random > 0 ? UNATTENDED_RUN_MS_MAX : undefined,
  );
else {
  if (plan.during !== undefined && plan.faults === undefined) command.error('error: --during needs --faults');
  if ((plan.without ?? plan.history) !== undefined && plan.full === undefined)
    command.error('error: --without and --history need --full');
  await runAndExit(plan);
}

function* commandsOf(runs: Iterable<Partial<Plan>>): Generator<string[]> {
  for (const run of runs) yield flagsOf(run);
}

function* randomPlans(): Generator<Partial<Plan>> {
  const endsAt = performance.now() + random * 60_000;
  for (let { seed } = changes; performance.now() < endsAt; seed += 1)
    yield { ...randomPlan(seed), ...changes, seed };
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
