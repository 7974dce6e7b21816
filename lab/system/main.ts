/**
 * `npm run field -- NAME`: system tests of real servers under production faults. Each command prints its seed, a table,
 * and its figures as one line of JSON. It exits with 1 if a guarantee was violated.
 */
import { Command, Option } from 'commander';
import { Prng } from '../kit/prng.js';
import { exitOnBadUsage, wholeNumber } from '../kit/flagValues.js';
import { messageOf } from '../../src/util/errors.js';
import { type BackupOptions, BackupRun } from './backup.js';
import { bounds, runBound } from './bounds.js';
import { runLanguages } from './languages.js';
import { Rescue, type RescueOptions } from './rescue.js';
import { revertTrees } from './treeReverts.js';
import { wipedMajority } from './wipedMajority.js';
import { addScenarioCommands } from './scenarioCommands.js';
import { stopEverything } from '../cluster/cluster.js';

const program = new Command('field')
  .description('system tests of real servers under production faults')
  .exitOverride(exitOnBadUsage);

command('languages', 'clients in six languages, each with a token and a private CA').action(
  async ({ main }: Flags) => {
    const { problems, ...names } = await runLanguages(main);
    finish(problems, names);
  },
);

command('wiped-majority', 'two of three servers lose their disks and start first, then the third one').action(
  async ({ main }: Flags) => {
    const { observations, violations } = await wipedMajority(main);
    for (const observation of observations) process.stdout.write(`${observation}\n`);
    finish(violations, { violations });
  },
);

command('reverts', 'randomly damaged trees are found in the log, reverted, and compared in two folders')
  .option('--seeds <n>', 'number of trees, with consecutive seeds', wholeNumber, 1_000)
  .action(async ({ seed, seeds }: Flags & { seeds: number }) => {
    const { counts, problems } = await revertTrees(seed, seeds);
    finish(problems, counts);
  });

command('rescue', 'one revert restores a damaged tree on two machines, while the leader is killed')
  .option('--files <n>', 'number of files in the tree', wholeNumber, 10_000)
  .option('--tree <dir>', 'copy the first files of this directory instead of generating files')
  .option('--gc', 'run blocks gc --grace 0s at the start, and with a retention time before the revert')
  .option('--watch', 'the second machine runs sync --watch during the revert')
  .option('--blocks <url>', 'the --blocks of the servers: an unused prefix of an object store')
  .action(({ seed, ...options }: Flags & RescueOptions) =>
    Rescue.run(options, new Prng(seed)).then(
      (tookMs) => finish([], { files: options.files, tookMs }),
      (error: unknown) => finish([messageOf(error)], {}),
    ),
  );

command('bounds', 'memory, disk and leadership under the largest uses of history, leases and file streams')
  .addOption(
    new Option('--cases <name...>', 'only these').choices(Object.keys(bounds)).default(Object.keys(bounds)),
  )
  .action(async ({ cases, main }: Flags & { cases: (keyof typeof bounds)[] }) => {
    const problems: string[] = [];
    for (const name of cases) {
      const { holds, figures } = await runBound(name, main);
      process.stdout.write(`${name} ${JSON.stringify(figures)}\n`);
      if (!holds) problems.push(name);
      await stopEverything();
    }
    finish(problems, { cases });
  });

command('backup', 'three servers are saved under load, and restored as five')
  .option('--clients <n>', 'clients that write meanwhile', wholeNumber, 64)
  .option('--megabytes <n>', 'size of the stored keys and values', wholeNumber, 100)
  .option('--damaged <n>', 'corrupt copies that must be refused, up to 20', wholeNumber, 20)
  .option('--joins', 'restore one server, and let the others join it', false)
  .action(async ({ seed, ...options }: Flags & Omit<BackupOptions, 'prng'>) => {
    const { figures, problems } = await BackupRun.run({ ...options, prng: new Prng(seed) });
    if ((figures.termsPassed ?? 0) > 0) problems.push('the leader was deposed while it was saved');
    finish(problems, figures);
  });

addScenarioCommands(command);

program.hook('preAction', (_program, chosen) => {
  process.stdout.write(`seed ${chosen.opts<Flags>().seed}\n`);
});

interface Flags {
  readonly seed: number;
  readonly main?: string;
}

function command(name: string, description: string): Command {
  return program
    .command(name)
    .description(description)
    .option('--seed <n>', 'fixes the random choices, but not the timing', wholeNumber, 1)
    .option('--main <file>', 'the main.js of another build to be tested in place of this one');
}

function finish(problems: readonly string[], summary: object): void {
  for (const problem of problems) process.stdout.write(`FAILED ${problem}\n`);
  process.stdout.write(`${JSON.stringify({ ...summary, problems })}\n`);
  process.exitCode = problems.length === 0 ? 0 : 1;
}

try {
  await program.parseAsync();
} finally {
  await stopEverything();
}
