// The commands of `field` that run a scenario of the robustness harness, with their own flags and larger defaults.
import type { Command } from 'commander';
import { rollingReleases } from '../robustness/faults/upgrade.js';
import type { Plan } from '../robustness/plan.js';
import { runAndExit } from '../robustness/report.js';
import { scenarios } from '../robustness/scenarios.js';
import { wholeNumber } from '../kit/flagValues.js';
import { Prng } from '../kit/prng.js';

type Flags<Own = object> = Partial<Omit<Plan, keyof Own>> & Own;

const SERVERS = ['--servers <n>', 'number of servers', wholeNumber] as const;
const CLIENTS = ['--clients <n>', 'clients that write and read meanwhile', wholeNumber, 64] as const;
const SECONDS = ['--seconds <n>', 'duration of the faults', wholeNumber] as const;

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

  command(
    'upgrade',
    'rolling upgrade from an older version, downgrade, and upgrade until the feature level rises',
  )
    .option('--from <main...>', 'the older programs (default: the releases that allow it)')
    .option(...SERVERS, 5)
    .option(...CLIENTS)
    .option('--in-memory', 'without data directories')
    .action(({ from = rollingReleases(), ...flags }: Flags<{ from?: string[]; clients: number }>) => {
      const plan = { ...scenarios['feature-level'].run, ...flags, clients: Math.ceil(flags.clients / 2) };
      return runAndExit(...from.map((older) => ({ ...plan, from: older })));
    });
}
