import { Command, Option } from 'commander';
import { exitOnBadUsage, wholeNumber } from '../kit/flagValues.js';
import { FoldersRun, type FoldersPlan } from './folders/foldersRun.js';
import { stopEverything } from '../cluster/cluster.js';
import { messageOf } from '../../src/util/errors.js';

// Two real folders on a real cluster: their clients are killed, or their servers are crashed. See docs/internals/verification.md.

interface Flags extends Omit<FoldersPlan, 'faults' | 'say'> {
  readonly chaos?: string;
}

const flags = new Command('sync-folders')
  .description('syncs two folders through the real command and three servers, kills clients, crashes servers')
  .option(
    '--seed <n>',
    'fixes the random choices, but not the timing; it is printed',
    wholeNumber,
    Date.now() % 2 ** 31,
  )
  .option('--rounds <n>', 'minimum number of rounds of edits', wholeNumber, 5)
  .option('--kills <n>', 'minimum number of client kills', wholeNumber, 0)
  .option('--files <n>', 'small files at the beginning', wholeNumber, 60)
  .option('--file-bytes <n>', 'size of each small file', wholeNumber, 3_000)
  .option('--large-mib <n>', 'size of a large file', wholeNumber, 2)
  .option('--block-size <n>', 'third argument of run-client.sh', wholeNumber, 4_096)
  .option('--edits <n>', 'changes of each user in a round', wholeNumber, 12)
  .addOption(
    new Option('--chaos [faults]', 'also run the chaos monkey, with these faults').preset('leader,crash'),
  )
  .exitOverride(exitOnBadUsage)
  .parse()
  .opts<Flags>();

const startedAt = performance.now();
const say = (text: string): void => void process.stdout.write(`${text}\n`);
say(`seed ${flags.seed}`);
const run = await FoldersRun.start({ ...flags, faults: flags.chaos, say });
const violation = await run.run().then(() => null, messageOf);
const seconds = Math.round((performance.now() - startedAt) / 1_000);
say(JSON.stringify({ ...flags, seconds, ...run.figures, violation }));
say(
  violation ??
    'both folders are equal after every round, nothing is lost, every exit code is the documented one',
);
process.exitCode = violation === null ? 0 : 1;
await stopEverything();
