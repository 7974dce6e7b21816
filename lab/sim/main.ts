// `npm run sim`: deterministic simulation of the production code under random faults.
import { Command, Option } from 'commander';
import { readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { raftPage } from '../../src/config/builtFiles.js';
import { expandHomePaths } from '../../src/config/homePaths.js';
import { shellWord } from '../../src/util/shellWord.js';
import { toolCommand } from '../kit/toolCommand.js';
import { disableDebuggerSignal } from '../../src/process/signals.js';
import { watchOutput } from '../../src/process/stdio.js';
import { utf8Text } from '../../src/util/utf8.js';
import { counted } from '../../src/util/format.js';
import type { Condition } from './conditions.js';
import { checkClientHistory } from './historyCheck.js';
import { runInMemory } from './inMemory/memoryRun.js';
import { generatePlan } from './generatePlan.js';
import { exitOnBadUsage, wholeNumber } from '../kit/flagValues.js';
import { bugNamed, conditionsFlag } from './simFlags.js';
import { runPlan, type RunOptions, type RunResult } from './run.js';
import { canPageReplay, isPlan, linkToRun } from './runLink.js';
import { shrinkPlan } from './shrink.js';
import { Summary } from './summary.js';

interface Flags {
  readonly seeds: number;
  readonly seed: number;
  readonly hours?: number;
  readonly servers?: number;
  readonly with: readonly Condition[];
  readonly inMemory?: boolean;
  readonly bug?: string;
  readonly plan?: string;
  readonly trace?: boolean;
  readonly hashes?: boolean;
  readonly shrink: boolean;
  readonly keepGoing?: boolean;
}

/** Every n-th run is made twice, and the traces are compared. */
const TWICE_EVERY = 100;
const PROGRESS_MS = 10_000;
const SHRINK_RUNS = 400;
const HOUR_MS = 3_600_000;

// Refusals are errors by the thousand; the stack of each would cost more than the rest of the run.
Error.stackTraceLimit = 1;
disableDebuggerSignal();
watchOutput();

const program = new Command('sim')
  .description('deterministic simulation: run the production code in simulated clusters under random faults')
  .configureHelp({ helpWidth: 80, commandUsage: (command) => `surfstore sim ${command.usage()}` })
  .addHelpText('after', '\n`surfstore sim --open LINK` replays a link to raft.html.')
  .option('--seeds <n>', 'how many seeds to run', wholeNumber, 1000)
  .option('--seed <n>', 'the first seed', wholeNumber, 1)
  .option('--hours <n>', 'stop after this many simulated cluster-hours', Number)
  .option('--servers <n>', 'the size of every cluster (default: random)', wholeNumber)
  .addOption(conditionsFlag())
  .addOption(
    new Option('--in-memory', 'kill and restart servers that have no data directories').conflicts([
      'with',
      'bug',
      'plan',
      'hours',
      'hashes',
    ]),
  )
  .option('--bug <id>', 'inject one of the bugs that raft.html demonstrates into every server', bugNamed)
  .option(
    '--plan <file>',
    'run the plan (cluster, clients and faults) in this JSON file instead of a random one',
  )
  .option('--trace', 'print every event')
  .option('--hashes', "print a hash of each seed's events, to compare two builds")
  .addOption(new Option('--shrink', 'the default').default(true).hideHelp())
  .option('--no-shrink', 'when a run fails, do not search for a smaller plan that also fails')
  .option('--keep-going', 'continue after a run that failed')
  .exitOverride(exitOnBadUsage);
const flags = expandHomePaths(program).parse().opts<Flags>();

const { bug } = flags;
const watched: RunOptions = { checkHistory: checkClientHistory, bug };
const self = toolCommand('sim', import.meta.filename);

if (flags.inMemory === true) process.exitCode = await runSeedsInMemory();
else process.exitCode = flags.plan === undefined ? await runSeeds() : await replay(flags.plan);

async function runSeedsInMemory(): Promise<number> {
  const totals = { runs: 0, kills: 0, drops: 0, survivals: 0, longestElectionMs: 0, violations: 0 };
  const servers = flags.servers === undefined ? '' : ` --servers ${flags.servers}`;
  for (let seed = flags.seed; seed < flags.seed + flags.seeds; seed += 1) {
    const { violation, ...counts } = runInMemory(seed, flags.servers, withTrace().onTraceLine);
    totals.runs += 1;
    for (const name of ['kills', 'drops', 'survivals'] as const) totals[name] += counts[name];
    totals.longestElectionMs = Math.max(totals.longestElectionMs, Math.round(counts.longestElectionMs));
    // Lets the promises of the run's writes settle, and signals arrive.
    await setImmediate();
    if (violation === undefined) continue;
    totals.violations += 1;
    process.stdout.write(
      `seed ${seed} failed; reproduce with: ${self} --in-memory --seed ${seed} --seeds 1${servers} --trace\nVIOLATION of ${violation.message}\n`,
    );
    if (flags.keepGoing !== true) break;
  }
  process.stdout.write(
    `${counted(totals.runs, 'run')} from seed ${flags.seed}: ${counted(totals.kills, 'kill')}, ${counted(totals.survivals, 'round')} that the data had to survive, ` +
      `${counted(totals.drops, 'state')} dropped, longest election ${totals.longestElectionMs} ms, ${counted(totals.violations, 'violation')}\n`,
  );
  return totals.violations === 0 ? 0 : 1;
}

async function runSeeds(): Promise<number> {
  const summary = new Summary();
  let reportedAt = performance.now();
  let failures = 0;
  for (let seed = flags.seed; seed < flags.seed + flags.seeds; seed += 1) {
    const result = await runSeed(seed);
    summary.add(result);
    if (flags.hashes === true) process.stdout.write(`seed ${seed} trace ${result.traceHash}\n`);
    if (result.violation !== null) {
      failures += 1;
      await report(result);
      if (flags.keepGoing !== true) break;
    }
    if (performance.now() - reportedAt > PROGRESS_MS) {
      reportedAt = performance.now();
      process.stderr.write(`seed ${seed}: ${summary.oneLine()}\n`);
    }
    if (flags.hours !== undefined && summary.simulatedMs >= flags.hours * HOUR_MS) break;
  }
  process.stdout.write(`${summary.text()}\n`);
  return failures === 0 ? 0 : 1;
}

async function runSeed(seed: number): Promise<RunResult> {
  const limits = flags.servers === undefined ? {} : { servers: flags.servers };
  const plan = generatePlan(seed, { ...limits, conditions: flags.with });
  const result = await runPlan(plan, withTrace());
  if (result.violation !== null || seed % TWICE_EVERY !== 0) return result;
  const again = await runPlan(plan, watched);
  if (again.traceHash === result.traceHash) return result;
  const message = `the same seed produced two different traces: ${result.traceHash} and ${again.traceHash}`;
  return { ...result, violation: { rule: 'determinism', message, lastEvents: [] } };
}

async function replay(file: string): Promise<number> {
  let plan: unknown;
  try {
    plan = JSON.parse(utf8Text(readFileSync(file), file));
  } catch (error) {
    process.stderr.write(`${file} cannot be read as a plan: ${String(error)}\n`);
    return 1;
  }
  if (!isPlan(plan)) {
    process.stderr.write(`${file} does not contain a valid plan\n`);
    return 2;
  }
  const result = await runPlan(plan, withTrace());
  if (result.violation === null) {
    process.stdout.write(`no violation; trace ${result.traceHash}, ${result.traceEvents} events\n`);
    return 0;
  }
  print(result);
  await printLink(result);
  return 1;
}

/** Prints the violation, and the command that reproduces it. */
async function report(failed: RunResult): Promise<void> {
  const { seed } = failed.plan;
  const conditions = flags.with.length === 0 ? '' : ` --with ${flags.with.join(',')}`;
  const servers = flags.servers === undefined ? '' : ` --servers ${flags.servers}`;
  const planted = bug === undefined ? '' : ` --bug ${bug}`;
  process.stdout.write(
    `seed ${seed} failed; reproduce with: ${self} --seed ${seed} --seeds 1${servers}${conditions}${planted} --trace\n`,
  );
  if (!flags.shrink) {
    print(failed);
    await printLink(failed);
    return;
  }
  const smallest = await shrinkPlan(failed, (plan) => runPlan(plan, watched), SHRINK_RUNS);
  const file = join(tmpdir(), `surfstore-sim-${seed}.json`);
  writeFileSync(file, `${JSON.stringify(smallest.plan, null, 2)}\n`);
  print(smallest);
  const { faults, clients } = smallest.plan;
  const operations = smallest.operations.length;
  process.stdout.write(
    `shrunk to ${counted(faults.length, 'fault')}, ${counted(clients.length, 'client')}, ${counted(operations, 'operation')}; reproduce with: ${self} --plan ${shellWord(file)}${planted} --trace\n`,
  );
  await printLink(smallest);
}

function print({ violation }: RunResult): void {
  if (violation === null) return;
  process.stdout.write(
    `${violation.lastEvents.join('\n')}\nVIOLATION of "${violation.rule}": ${violation.message}\n`,
  );
}

/** The whole run is in the link. */
async function printLink({ plan }: RunResult): Promise<void> {
  if (!canPageReplay(plan)) return;
  const link = await linkToRun({ plan, bug });
  process.stdout.write(`or view it in a browser: ${raftPage.href}${link}\n`);
}

function withTrace(): RunOptions {
  if (flags.trace !== true) return watched;
  return { ...watched, onTraceLine: (line) => process.stdout.write(`${line}\n`) };
}
