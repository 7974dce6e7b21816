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
import { runHandshakeBursts } from './handshakeBurst.js';
import { measureFailover } from './failover.js';
import { Printer } from '../robustness/measurements.js';
import { rollingRestarts } from './rollingRestarts.js';
import { runLanguages } from './languages.js';
import { falseElections, NoiseRun, noiseTable } from './noise.js';
import { Rescue, type RescueOptions } from './rescue.js';
import { revertTrees } from './treeReverts.js';
import { wipedMajority } from './wipedMajority.js';
import { shapes } from '../robustness/faults/shapes.js';
import { runShapes } from './shapeRun.js';
import { runSlowDisk } from './slowDisk.js';
import { slowLinkCases, runSlowLinks } from './slowLinks.js';
import { addScenarioCommands } from './scenarioCommands.js';
import { stopEverything } from '../cluster/cluster.js';
import { whyNoSlowSyncs } from '../cluster/slowSyncs.js';

const numbers = (text: string): number[] => text.split(',').map(wholeNumber);
const program = new Command('field')
  .description('system tests of real servers under production faults')
  .exitOverride(exitOnBadUsage);

command('shapes', 'partial partitions, in which servers reach only some of their peers')
  .option('--runs <n>', 'runs of each shape', wholeNumber, 20)
  .option('--servers <list>', 'cluster sizes', numbers, [3, 4, 5, 7])
  .action(async ({ seed, runs, servers, main }: Flags & { runs: number; servers: number[] }) => {
    const chosen = shapes.filter((shape) => servers.includes(shape.servers));
    const table = new Printer([52, -2, -7, -9, -6]);
    table.row('shape', 'N', 'served', 'median ms', 'max ms');
    const results = await runShapes(
      chosen,
      runs,
      new Prng(seed),
      main,
      ({ shape, isDemanded, served, times, late, violations }) => {
        const note = isDemanded ? '' : '  no connected majority: progress is not required';
        table.row(shape.name, shape.servers, `${served}/${runs}`, times.medianMs, `${times.maxMs}${note}`);
        if (isDemanded) for (const starvation of late) table.line(`    late; the servers ${starvation}`);
        for (const violation of new Set(violations)) table.line(`    VIOLATION: ${violation}`);
      },
    );
    const failed = results.filter(
      (result) => result.violations.length > 0 || (result.isDemanded && result.served < runs),
    );
    finish(
      failed.map(({ shape, served }) => `${shape.name} (${shape.servers}): ${served}/${runs}`),
      {
        shapes: results.map(({ shape, served, times }) => ({
          shape: shape.name,
          servers: shape.servers,
          served,
          times,
        })),
      },
    );
  });

command('slow-disk', 'leader failures while every disk sync is slow')
  .option('--losses <n>', 'leader failures for each delay', wholeNumber, 60)
  .option('--sync-ms <list>', 'how long a sync takes', numbers, [0, 300, 520, 700, 1000])
  .option('--servers <n>', 'number of servers', wholeNumber, 3)
  .action(
    async ({
      seed,
      losses,
      syncMs,
      servers,
      main,
    }: Flags & { losses: number; syncMs: number[]; servers: number }) => {
      const whyNot = whyNoSlowSyncs();
      if (whyNot !== undefined) {
        skip(`syncs cannot be delayed here: ${whyNot}`);
        return;
      }
      const table = new Printer([-7, -9, -9, -6, -16]);
      table.row('sync ms', 'replaced', 'median ms', 'max ms', 'write median ms', 'write max ms');
      const problems: string[] = [];
      const figures: unknown[] = [];
      for (const delayMs of syncMs) {
        const result = await runSlowDisk({ servers, losses, delayMs, prng: new Prng(seed + delayMs), main });
        const { replaced, leaderTimes, writeTimes, violation } = result;
        table.row(
          delayMs,
          `${replaced}/${losses}`,
          leaderTimes.medianMs,
          leaderTimes.maxMs,
          writeTimes.medianMs,
          writeTimes.maxMs,
        );
        if (violation !== null) problems.push(`syncs of ${delayMs} ms: ${violation}`);
        figures.push({ delayMs, losses, ...result });
        await stopEverything();
      }
      finish(problems, { results: figures });
    },
  );

command('slow-links', 'values of several megabytes over slow links')
  .option('--servers <n>', 'number of servers', wholeNumber, 5)
  .option('--mbit <n>', 'speed of each link in each direction, in Mbit/s', wholeNumber, 50)
  .action(async ({ servers, mbit, main }: Flags & { servers: number; mbit: number }) => {
    const table = new Printer([34, -10, -13, -6, -12, -15, -13]);
    table.row('what', 'acked ms', 'on all, ms', 'terms', 'small writes', 'their median ms', 'their max ms');
    const problems: string[] = [];
    const figures: unknown[] = [];
    for (const one of slowLinkCases) {
      const result = await runSlowLinks(one, { servers, mbit, main });
      const { ackedMs, replicatedMs, termsPassed, small, violation } = result;
      table.row(
        one.name,
        ackedMs ?? 'never',
        replicatedMs ?? 'never',
        termsPassed,
        small.count,
        small.medianMs,
        small.maxMs,
      );
      if (violation !== null) problems.push(`${one.name}: ${violation}`);
      figures.push({ name: one.name, ...result });
      await stopEverything();
    }
    finish(problems, { results: figures });
  });

command('languages', 'clients in six languages, each with a token and a private CA').action(
  async ({ main }: Flags) => {
    const table = new Printer([6, 0]);
    const problems: string[] = [];
    const [ran, skipped]: [string[], string[]] = [[], []];
    await runLanguages(main, (result) => {
      ('skipped' in result ? skipped : ran).push(result.name);
      if ('skipped' in result) table.row(result.name, `skipped: ${result.skipped}`);
      else if (result.problems.length > 0)
        problems.push(...result.problems.map((one) => `${result.name} ${one}`));
      else table.row(result.name, 'served; fails with a wrong token, and with another authority');
    });
    finish(problems, { ran, skipped });
  },
);

command('wiped-majority', 'two of three servers lose their disks and start first, then the third one').action(
  async ({ main }: Flags) => {
    const { observations, violations } = await wipedMajority(main);
    for (const observation of observations) process.stdout.write(`${observation}\n`);
    finish(violations, { violations });
  },
);

command('failover', 'how long until a lost leader is replaced, and what idle servers send')
  .option('--losses <n>', 'number of crashes, of kills and of pauses, for each size', wholeNumber, 30)
  .option('--servers <list>', 'cluster sizes', numbers, [3, 5, 10])
  .option('--idle <list>', 'sizes of the idle clusters', numbers, [3, 5, 10])
  .option('--against <main>', 'the main.js of another build, measured in turn with this one')
  .action(
    async ({
      seed,
      losses,
      servers,
      idle,
      main,
      against,
    }: Flags & { losses: number; servers: number[]; idle: number[]; against?: string }) => {
      const builds = against === undefined ? [main] : [main, against];
      const options = { losses, servers, idle, prng: new Prng(seed), builds };
      const { figures, problems } = await measureFailover(options, (line) =>
        process.stdout.write(`${line}\n`),
      );
      finish(problems, { figures });
    },
  );

command('reverts', 'randomly damaged trees are found in the log, reverted, and compared in two folders')
  .option('--seeds <n>', 'number of trees, with consecutive seeds', wholeNumber, 1_000)
  .action(async ({ seed, seeds }: Flags & { seeds: number }) => {
    const { counts, problems } = await revertTrees(seed, seeds);
    finish(problems, counts);
  });

command('handover', 'graceful restarts of leaders and followers under load')
  .option('--restarts <n>', 'restarts of the leader, and as many of a follower', wholeNumber, 30)
  .option('--servers <n>', 'number of servers', wholeNumber, 5)
  .option('--clients <n>', 'number of clients', wholeNumber, 64)
  .action(async (flags: Flags & { restarts: number; servers: number; clients: number }) => {
    const { figures, problems } = await rollingRestarts(flags, (line) => process.stdout.write(`${line}\n`));
    finish(problems, figures);
  });

command(
  'crowd',
  'bursts of TLS handshakes at the leader: all must be answered, and the leader must not change',
)
  .option('--handshakes <n>', 'handshakes in each burst', wholeNumber, 1_000)
  .option('--rounds <n>', 'number of bursts', wholeNumber, 5)
  .action(async (flags: Flags & { handshakes: number; rounds: number }) => {
    const { figures, problems } = await runHandshakeBursts(flags);
    finish(problems, figures);
  });

command('noise', 'connection and follower faults around a healthy leader, which must not change')
  .option('--minutes <n>', 'how long faults are injected, for each size', wholeNumber, 10)
  .option('--servers <list>', 'cluster sizes', numbers, [3])
  .option(
    '--refusal-at-all',
    'also make the leader appear down to all followers at once, which may cause an election',
  )
  .action(
    async ({
      seed,
      minutes,
      servers,
      refusalAtAll,
      main,
    }: Flags & { minutes: number; servers: number[]; refusalAtAll?: boolean }) => {
      const say = (line: string): void => void process.stdout.write(`${line}\n`);
      const problems: string[] = [];
      const figures: unknown[] = [];
      for (const size of servers) {
        const result = await NoiseRun.run({
          servers: size,
          prng: new Prng(seed),
          forMs: minutes * 60_000,
          refusalAtAll: refusalAtAll === true,
          main,
          say,
        });
        for (const line of noiseTable(size, result)) say(line);
        if (result.violation !== null) problems.push(`${size} servers: ${result.violation}`);
        for (const { term, candidate } of falseElections(result))
          problems.push(
            `${size} servers: server ${candidate} began term ${term} although the leader was alive`,
          );
        figures.push({ servers: size, ...result });
        await stopEverything();
      }
      finish(problems, { figures });
    },
  );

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

function skip(reason: string): void {
  process.stdout.write(`skipped: ${reason}\n`);
}

try {
  await program.parseAsync();
} finally {
  await stopEverything();
}
