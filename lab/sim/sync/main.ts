import { Command, Option } from 'commander';
import { exitOnBadUsage, wholeNumber } from '../../kit/flagValues.js';
import { syncFaultKinds, type SyncFault } from './faults.js';
import { generateSyncPlan } from './syncPlan.js';
import { runSyncPlan, type SyncRunResult } from './syncRun.js';

// Folders, clients, cluster and blocks on the simulator, from seed to seed. See docs/internals/verification.md.

interface Flags {
  readonly seeds: number;
  readonly seed: number;
  readonly with?: readonly (SyncFault | 'none')[];
  readonly watch?: boolean;
  readonly trace?: boolean;
  readonly keepGoing?: boolean;
}

/** One in this many runs is repeated, and the traces are compared. */
const TWICE_EVERY = 100;
const PROGRESS_MS = 10_000;

// Refusals are errors by the thousand; the stack of each would cost more than the rest of the run.
Error.stackTraceLimit = 1;

const flags = new Command('sync-sim')
  .description(
    'deterministic simulation: run the production sync client, cluster and block stores under random faults',
  )
  .option('--seeds <n>', 'how many seeds to run', wholeNumber, 200)
  .option('--seed <n>', 'the first seed, by default taken from the clock', wholeNumber, Date.now() % 2 ** 31)
  .addOption(
    new Option(
      '--with <faults...>',
      'inject only these folder, disk and machine faults (default: a random set)',
    ).choices([...syncFaultKinds, 'none']),
  )
  .option('--watch', 'run incremental rounds in every seed, not only in those with late or lost events')
  .option('--trace', 'print every event')
  .option('--keep-going', 'continue after a run that failed')
  .configureOutput({ outputError: (text, write) => write(text) })
  .exitOverride(exitOnBadUsage)
  .parse()
  .opts<Flags>();

process.exitCode = await runSeeds();

async function runSeeds(): Promise<number> {
  const { seed: first, seeds, keepGoing = false } = flags;
  const startedAt = performance.now();
  const totals = new Map<string, number>();
  const failed: number[] = [];
  let runs = 0;
  let simulatedMs = 0;
  let reportedAt = startedAt;
  for (let seed = first; seed < first + seeds; seed += 1) {
    const result = await runSeed(seed);
    runs += 1;
    simulatedMs += result.simulatedMs;
    for (const [name, count] of Object.entries(result.counts))
      totals.set(name, (totals.get(name) ?? 0) + count);
    if (result.violation !== null) {
      failed.push(seed);
      report(seed, result);
      if (!keepGoing) break;
    }
    if (performance.now() - reportedAt > PROGRESS_MS) {
      reportedAt = performance.now();
      process.stderr.write(`seed ${seed}: ${runs} runs, ${failed.length} violations\n`);
    }
  }
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0);
  const lines = [
    `${runs} runs starting at seed ${first}, ${(simulatedMs / 3_600_000).toFixed(2)} simulated hours in ${seconds} s`,
    [...totals].map(([name, count]) => `${name} ${count}`).join(', '),
    `violations: ${failed.length}${failed.length === 0 ? '' : `, seeds ${failed.slice(0, 20).join(' ')}`}`,
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  return failed.length === 0 ? 0 : 1;
}

async function runSeed(seed: number): Promise<SyncRunResult> {
  const generated = generateSyncPlan(
    seed,
    flags.with?.filter((hardship) => hardship !== 'none'),
  );
  const plan = flags.watch === true ? { ...generated, isWatched: true } : generated;
  const onLine = flags.trace === true ? (line: string) => void process.stdout.write(`${line}\n`) : undefined;
  const result = await runSyncPlan(plan, onLine);
  if (result.violation !== null || seed % TWICE_EVERY !== 0) return result;
  const again = await runSyncPlan(plan);
  if (again.traceHash === result.traceHash) return result;
  const message = `the same seed produced two different traces: ${result.traceHash} and ${again.traceHash}`;
  return { ...result, violation: { rule: 'determinism', message, lastEvents: [] } };
}

function report(seed: number, { violation }: SyncRunResult): void {
  if (violation === null) return;
  const { lastEvents, rule, message } = violation;
  const again = `npm run check -- sync-sim --seed ${seed} --seeds 1 --trace${flags.watch === true ? ' --watch' : ''}${flags.with === undefined ? '' : ` --with ${flags.with.join(' ')}`}`;
  process.stdout.write(`${lastEvents.join('\n')}\nVIOLATION of "${rule}": ${message}\n`);
  process.stdout.write(`seed ${seed} failed; reproduce with: ${again}\n`);
}
