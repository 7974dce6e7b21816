import { type Command, InvalidArgumentError } from 'commander';
import { fileURLToPath } from 'node:url';
import { shellWord } from '../src/util/shellWord.js';
import { toolCommand } from '../lab/kit/toolCommand.js';

export interface Flags {
  readonly managed?: boolean;
  readonly run?: string;
  readonly servers?: number;
  readonly dataDir?: string;
  readonly scenario?: string;
  readonly list?: boolean;
  readonly seed?: number;
  readonly duration: number;
  readonly clients: number;
  readonly kvClients?: number;
  readonly revisions?: boolean;
  readonly files: number;
  readonly faults?: string;
  readonly atMostDown?: number;
  readonly out?: string;
  readonly writeEvaluation?: string;
  readonly serverProgram?: string;
}

/** Adds all flags of the monkey. Their combinations are checked elsewhere. */
export function addFlags(command: Command): Command {
  return command
    .option('--managed', 'start a cluster on free ports of this machine, and stop it afterwards')
    .option(
      '--run <command>',
      'with --managed: test your own program. Runs this shell command with SURFSTORE_CLUSTER and ETCDCTL_ENDPOINTS set, injects faults until it ends, and fails if it fails. --duration and --clients then apply only if they are given',
    )
    .option('--servers <n>', 'with --managed: number of servers (default: 5)', whole(1, 10))
    .option('--data-dir <dir>', 'with --managed: the servers keep their state in DIR/serverN')
    .option('--scenario <name>', 'run this scenario instead of random faults')
    .option('--list', 'list the scenarios')
    .option(
      '--seed <n>',
      'seed of the faults and operations; it does not fix their timing (default: random)',
      whole(0, 2 ** 32 - 1),
    )
    .option('--duration <seconds>', 'length of the run', whole(1, 86_400), 60)
    .option('--clients <n>', 'number of clients that read and write files', whole(0, 200), 8)
    .option(
      '--kv-clients <n>',
      'number of clients that append to lists under keys (default: half of --clients)',
      whole(0, 200),
    )
    .option('--revisions', 'add clients that run transactions, watch keys and take a lock, and their checks')
    .option('--files <n>', 'number of files that the clients share', whole(1, 100), 5)
    .option(
      '--faults <list>',
      'without --scenario: faults to inject, separated by commas: crash, leader, majority, partition, isolate, one-way, bridge, flaky, with --managed kill, pause, and with --run lost-answer, cut-watch, stall',
    )
    .option(
      '--at-most-down <n>',
      'without --scenario: maximum number of servers down at once (default: a minority, except during the fault "majority")',
      whole(0, 100),
    )
    .option('--out <dir>', 'where the results go (default: chaos-results/DATE-SCENARIO-SEED)')
    .option(
      '--write-evaluation <file>',
      'run the scenario "evaluation", and write the statuses of the servers, with explanations, to FILE as Markdown',
    )
    .option('--server-program <file>', 'with --managed: run this JavaScript file as the server');
}

/** The parsed flags. With `--run`, the command decides how long the run takes, and has the store to itself. */
export function flagsOf(command: Command): Flags {
  const flags = command.opts<Flags>();
  if (flags.run === undefined) return flags;
  const isGiven = (name: keyof Flags): boolean => command.getOptionValueSource(name) !== 'default';
  return {
    ...flags,
    duration: isGiven('duration') ? flags.duration : Infinity,
    clients: isGiven('clients') ? flags.clients : 0,
  };
}

/** A parser of a flag whose value is a whole number in this range. */
export function whole(least: number, most: number): (text: string) => number {
  return (text) => {
    const number = /^\d{1,12}$/.test(text) ? Number(text) : NaN;
    if (number >= least && number <= most) return number;
    throw new InvalidArgumentError(`Give a whole number from ${least} to ${most}.`);
  };
}

/** Separates the monkey's own arguments from those after `--`, which are for its servers. */
export function splitArguments(all: readonly string[]): {
  readonly own: readonly string[];
  readonly serverFlags: readonly string[];
} {
  const place = all.indexOf('--');
  return place === -1
    ? { own: all, serverFlags: [] }
    : { own: all.slice(0, place), serverFlags: all.slice(place + 1) };
}

/** The command that starts the monkey from the current folder. */
function monkeyCommand(): string {
  return toolCommand('chaos', fileURLToPath(new URL('main.js', import.meta.url)));
}

/** The command that repeats the run: the original arguments, plus the seed that was generated. */
export function commandLine(own: readonly string[], serverFlags: readonly string[], seed: number): string {
  const hasSeed = own.some((word) => word === '--seed' || word.startsWith('--seed='));
  const words = [
    ...own,
    ...(hasSeed ? [] : ['--seed', String(seed)]),
    ...(serverFlags.length === 0 ? [] : ['--', ...serverFlags]),
  ];
  return [monkeyCommand(), ...words.map(shellWord)].join(' ');
}

/** Thrown when the command line is invalid; the message says why, in one line. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}
