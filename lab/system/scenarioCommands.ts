// The commands of `field` that run a scenario of the robustness harness, with their own flags and larger defaults.
import type { Command } from 'commander';
import { whyNoSlowSyncs } from '../cluster/slowSyncs.js';
import { shapes } from '../robustness/faults/shapes.js';
import type { Plan } from '../robustness/plan.js';
import { runAndExit } from '../robustness/report.js';
import { scenarios } from '../robustness/scenarios.js';
import { wholeNumber, wholeNumbers } from '../kit/flagValues.js';
import { Prng } from '../kit/prng.js';

type Flags<Own = object> = Partial<Omit<Plan, keyof Own>> & Own;

const SERVERS = ['--servers <n>', 'number of servers', wholeNumber] as const;
const CLIENTS = ['--clients <n>', 'clients that write and read meanwhile', wholeNumber, 64] as const;
const SECONDS = ['--seconds <n>', 'duration of the faults', wholeNumber] as const;

const SIZES = ['--servers <list>', 'cluster sizes', wholeNumbers] as const;

/** Builds are measured in turn, this many losses at a time, so that other load on the machine affects all alike. */
const LOSSES_IN_A_ROW = 10;

interface FailoverFlags {
  readonly losses: number;
  readonly servers: number[];
  readonly idle: number[];
  readonly against?: string;
}

/** @param command adds a command that has `--seed` and `--main` */
export function addScenarioCommands(command: (name: string, description: string) => Command): void {
  const scenario = (name: keyof typeof scenarios): Command => command(name, scenarios[name].about);

  scenario('kills')
    .option('--kills <n>', 'minimum number of kills', wholeNumber, 100)
    .option(...SERVERS, 3)
    .option('--snapshot-entries <n>', 'passed to the servers', wholeNumber, 200)
    .action(({ kills, ...flags }: Flags<{ kills: number }>) =>
      runAndExit({ ...scenarios.kills.run, ...flags, rounds: kills }),
    );

  scenario('locks')
    .option(...SECONDS, 300)
    .option('--shells <n>', 'shells that compete for the lock', wholeNumber, 4)
    .action(({ shells, ...flags }: Flags<{ shells: number }>) =>
      runAndExit({ ...scenarios.locks.run, ...flags, clients: shells }),
    );

  scenario('blocks')
    .option(...SECONDS, 600)
    .action((flags: Flags) => runAndExit({ ...scenarios.blocks.run, ...flags }));

  scenario('lost-disks')
    .option('--runs <n>', 'number of clusters, run one after another with consecutive seeds', wholeNumber, 50)
    .action(({ runs, ...flags }: Flags<{ runs: number; seed: number }>) => {
      const planOf = (seed: number): Flags => ({
        ...scenarios['lost-disks'].run,
        ...flags,
        seed,
        servers: new Prng(seed).chance(0.75) ? 3 : 5,
      });
      return runAndExit(...Array.from({ length: runs }, (_none, run) => planOf(flags.seed + run)));
    });

  scenario('moves')
    .option(...SERVERS, 5)
    .option(...CLIENTS)
    .action((flags: Flags<{ servers: number }>) =>
      runAndExit({ ...scenarios.moves.run, ...flags, rounds: flags.servers }),
    );

  scenario('resize')
    .option(...CLIENTS)
    .option('--kills', 'also kill and restart servers during the changes')
    .option(
      '--proxies',
      'give each server a cluster file of its own, which reaches the others through proxies',
    )
    .action(({ kills, ...flags }: Flags<{ kills?: true }>) =>
      runAndExit({ ...scenarios.resize.run, ...flags, ...(kills && { during: ['kill'], expect: [] }) }),
    );

  scenario('rotation')
    .option(...SERVERS, 3)
    .option(...CLIENTS)
    .action((flags: Flags) => runAndExit({ ...scenarios.rotation.run, ...flags }));

  command('upgrade', 'rolling upgrade from the last release, downgrade, and upgrade again')
    .option('--from <main>', 'the older program (default: the last release)')
    .option(...SERVERS, 5)
    .option(...CLIENTS)
    .option('--in-memory', 'without data directories')
    .action((flags: Flags<{ from?: string; clients: number }>) =>
      runAndExit({ ...scenarios['mixed-releases'].run, ...flags, clients: Math.ceil(flags.clients / 2) }),
    );

  scenario('shapes')
    .option('--runs <n>', 'runs of each shape', wholeNumber, 20)
    .option(...SIZES, [3, 4, 5, 7])
    .action(({ runs, servers: sizes, ...flags }: Flags<{ runs: number; servers: number[] }>) => {
      const plans = sizes.map((servers) => {
        const rounds = runs * shapes.filter((shape) => shape.servers === servers).length;
        return { ...scenarios.shapes.run, ...flags, servers, rounds };
      });
      return runAndExit(...plans.filter(({ rounds }) => rounds > 0));
    });

  scenario('slow-disk')
    .option('--losses <n>', 'leader failures for each delay', wholeNumber, 60)
    .option('--sync-ms <list>', 'how long a sync takes', wholeNumbers, [0, 300, 520, 700, 1000])
    .option(...SERVERS, 3)
    .action(async ({ losses, syncMs: delays, ...flags }: Flags<{ losses: number; syncMs: number[] }>) => {
      const plan = { ...scenarios['slow-disk'].run, ...flags, rounds: Math.ceil(losses / 2) };
      const whyNot = whyNoSlowSyncs();
      if (whyNot === undefined) await runAndExit(...delays.map((syncMs) => ({ ...plan, syncMs })));
      else console.log(`skipped: syncs cannot be delayed here: ${whyNot}`);
    });

  scenario('slow-links')
    .option(...SERVERS, 5)
    .option('--mbit <n>', 'speed of each link in each direction, in Mbit/s', wholeNumber, 50)
    .action((flags: Flags) => runAndExit({ ...scenarios['slow-links'].run, ...flags }));

  command('failover', 'how long until a lost leader is replaced, and what idle servers send')
    .option('--losses <n>', 'number of crashes, of kills and of pauses, for each size', wholeNumber, 30)
    .option(...SIZES, [3, 5, 10])
    .option('--idle <list>', 'sizes of the idle clusters', wholeNumbers, [3, 5, 10])
    .option('--against <main>', 'the main.js of another build, measured in turn with this one')
    .action((flags: Flags<FailoverFlags>) => runAndExit(...planFailovers(flags)));

  scenario('handover')
    .option('--restarts <n>', 'restarts of the leader, and as many of a follower', wholeNumber, 30)
    .option(...SERVERS, 5)
    .option(...CLIENTS)
    .action(({ restarts, ...flags }: Flags<{ restarts: number }>) =>
      runAndExit({ ...scenarios.handover.run, ...flags, rounds: restarts }),
    );

  scenario('crowd')
    .option('--handshakes <n>', 'handshakes in each burst', wholeNumber, 1_000)
    .option('--rounds <n>', 'number of bursts', wholeNumber, 5)
    .action((flags: Flags) => runAndExit({ ...scenarios.crowd.run, ...flags }));

  scenario('noise')
    .option('--minutes <n>', 'how long faults are injected, for each size', wholeNumber, 10)
    .option(...SIZES, [3])
    .option(
      '--refusal-at-all',
      'also make the leader appear down to all followers, which may cause an election',
    )
    .action((options: Flags<{ minutes: number; servers: number[]; refusalAtAll?: true }>) => {
      const { minutes, servers: sizes, refusalAtAll, ...flags } = options;
      const faults = [refusalAtAll === true ? 'noise-with-refusals' : 'noise'];
      const plan = { ...scenarios.noise.run, ...flags, faults, seconds: 60 * minutes };
      return runAndExit(...sizes.map((servers) => ({ ...plan, servers })));
    });
}

function* planFailovers({
  losses,
  servers: sizes,
  idle,
  against,
  ...flags
}: Flags<FailoverFlags>): Iterable<Flags> {
  const builds = against === undefined ? [flags.main] : [flags.main, against];
  const forEachBuild = (plan: Flags): Flags[] =>
    builds.map((main) => ({ ...scenarios.failover.run, ...flags, ...plan, main }));
  for (const servers of idle)
    yield* forEachBuild({ servers, faults: ['idle'], rounds: 1, proxies: true, inMemory: true });
  for (const servers of sizes)
    for (const fault of scenarios.failover.run.faults)
      for (let done = 0; done < losses; done += LOSSES_IN_A_ROW) {
        const rounds = Math.min(LOSSES_IN_A_ROW, losses - done);
        yield* forEachBuild({ servers, faults: [fault], rounds, inMemory: fault !== 'leader-kill' });
      }
}
