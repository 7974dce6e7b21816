import { Command } from 'commander';
import fc from 'fast-check';
import { exitOnBadUsage, wholeNumber } from '../../kit/flagValues.js';
import { checkTriple, triples } from './planWorld.js';

// Checks the sync planner on many random triples of trees. A failing triple is shrunk and printed. See
// docs/internals/verification.md.

const flags = new Command('sync-plans')
  .description('check the sync planner on random triples of folder, store and base (the last synced state)')
  .option('--triples <n>', 'how many', wholeNumber, 1_000_000)
  .option('--seed <n>', 'draws them; printed', wholeNumber, Date.now() % 2 ** 31)
  .exitOverride(exitOnBadUsage)
  .parse()
  .opts<{ triples: number; seed: number }>();

const startedAt = performance.now();
const result = fc.check(fc.property(triples, checkTriple), { numRuns: flags.triples, seed: flags.seed });
const seconds = ((performance.now() - startedAt) / 1000).toFixed(0);
if (result.failed) {
  process.stdout.write(`${fc.defaultReportMessage(result) ?? 'failed'}\n`);
  process.exitCode = 1;
}
process.stdout.write(
  `${result.numRuns} triples with seed ${flags.seed} in ${seconds} s: ${result.failed ? 'violation found' : 'no violation'}\n`,
);
