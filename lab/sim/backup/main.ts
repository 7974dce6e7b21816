// Runs the simulation of a backup directory under many seeds. See docs/internals/verification.md.
import { Command, Option } from 'commander';
import { messageOf } from '../../../src/util/errors.js';
import { exitOnBadUsage, wholeNumber } from '../../kit/flagValues.js';
import { type Fault, FAULTS, runBackupWorld } from './backupWorld.js';

const FAILURES_SHOWN = 3;

const { seeds, seed, faults } = new Command('backup-sim')
  .description('check that a directory of backups restores what backup check offers, whatever happens to it')
  .option('--seeds <n>', 'how many', wholeNumber, 2_000)
  .option('--seed <n>', 'the first; printed', wholeNumber, Date.now() % 2 ** 31)
  .addOption(new Option('--faults <names...>', 'only these').choices(FAULTS))
  .exitOverride(exitOnBadUsage)
  .parse()
  .opts<{ seeds: number; seed: number; faults?: Fault[] }>();

let failures = 0;
for (let each = seed; each < seed + seeds; each += 1)
  await runBackupWorld(each, faults).catch((error: unknown) => {
    failures += 1;
    console.log(failures <= FAILURES_SHOWN ? messageOf(error) : messageOf(error).split('\n')[0]);
  });
console.log(
  `${seeds} seeds from ${seed}: ${failures === 0 ? 'no violation' : `${failures} with a violation`}`,
);
if (failures > 0) process.exitCode = 1;
