import { Command } from 'commander';
import { stopEverything } from '../cluster/cluster.js';
import { exitOnBadUsage, wholeNumber } from '../sim/flagValues.js';
import { LocksRun, type LocksPlan } from './locks.js';

const plan = new Command('locks')
  .description(
    'runs `surfstore lock` from several shells, cuts links, and kills leaders and holders; needs flock(1)',
  )
  .option('--seed <n>', 'fixes the random choices, but not the timing', wholeNumber, Date.now() % 2 ** 31)
  .option('--seconds <n>', 'duration of the faults', wholeNumber, 300)
  .option('--shells <n>', 'shells that compete for the lock', wholeNumber, 4)
  .option('--main <file>', 'the main.js of another build, for servers and commands')
  .exitOverride(exitOnBadUsage)
  .parse()
  .opts<LocksPlan>();

const say = (text: string): void => void process.stdout.write(`${text}\n`);
say(`seed ${plan.seed}`);
try {
  const run = await LocksRun.start(plan);
  await run.run();
  say(JSON.stringify({ ...plan, ...run.counts, violations: run.violations.length }));
  say(run.violations.join('\n') || 'no two commands overlapped, the tokens rose, and the lock became free');
  process.exitCode = run.violations.length === 0 ? 0 : 1;
} finally {
  await stopEverything();
}
