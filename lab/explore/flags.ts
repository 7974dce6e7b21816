import { Command, InvalidArgumentError, Option } from 'commander';
import { wholeNumber } from '../kit/flagValues.js';
import { goals, type Goal } from './goals.js';
import {
  allowedKinds,
  COUNT_MAX,
  countedKinds,
  defaultModel,
  diskKinds,
  drivers,
  granularities,
  KINDS_MAX,
  modelWith,
  startNames,
  duplicateStarts,
  type CountedKind,
  type ClusterModel,
} from './model.js';
import { starts } from './starts.js';

/** The command line: a model, and what to do with it. */
interface ExploreFlags {
  readonly model: ClusterModel;
  readonly depth?: number;
  readonly seconds?: number;
  readonly memory: number;
  readonly workers: number;
  readonly healEvery: number;
  readonly toward?: Goal;
  readonly coverage?: number;
  readonly corner?: number | true;
  readonly replay?: string;
  readonly script?: string;
  readonly levels?: boolean;
}

const SERVERS_MAX = 5;

const countedTexts: Readonly<Record<CountedKind, string>> = {
  timeouts: 'election timeouts (default: one for each term)',
  heartbeats: 'heartbeat timeouts, at which a candidate also resends its vote requests',
  entries: 'client writes',
  reads: 'client reads',
  snapshots: 'snapshots that servers take',
  crashes: 'calls of the crash hook, each followed by a restore',
  kills: 'process kills, which lose all state that is not durable, each followed by a restart',
  losses: 'message losses that the sender notices; any message may also be delayed forever',
  duplicates: 'messages that are delivered twice, or stay in flight after their sender has timed out',
  stalls: 'times that a leader finds its disk stuck, or its followers silent',
  handovers: 'leadership transfers, each of which may add a term; implies --no-symmetry',
  echoes: 'messages from before the initial state that are delivered again; implies --no-symmetry',
  wipes: 'restarts on an empty disk; without --directories the server then never votes again',
  rollbacks:
    'restarts on a rolled-back data directory, which the core cannot always detect; implies --directories',
  diskless:
    'restarts without --data-dir, each lasting until the next kill of that server; implies --directories',
  changes:
    'commands that add or remove a server, or give a --legacy cluster its first configuration; implies --directories and --no-symmetry',
};

function between(least: number, most: number): (text: string) => number {
  return (text) => {
    const number = wholeNumber(text);
    if (number < least || number > most)
      throw new InvalidArgumentError(`Write a number from ${least} to ${most}.`);
    return number;
  };
}

function choice(flag: string, text: string, names: readonly string[]): Option {
  return new Option(flag, `${text} (default: ${names[0] ?? ''})`).choices(names);
}

export function exploreCommand(): Command {
  const command = new Command('explore')
    .description(
      'bounded model checker: visit every interleaving of the production Raft core, and check every step.\nThe options from --timeouts to --changes limit how often each action may occur in a run.',
    )
    .option(
      '--servers <n>',
      `the size of the cluster (default: ${defaultModel.servers})`,
      between(1, SERVERS_MAX),
    )
    .option(
      '--terms <n>',
      `new terms after the initial state (default: ${defaultModel.terms})`,
      between(0, COUNT_MAX),
    );
  for (const name of countedKinds) {
    const usual = name === 'timeouts' ? '' : ` (default: ${defaultModel[name]})`;
    const value = name === 'snapshots' ? '[n]' : '<n>';
    command.addOption(
      new Option(`--${name} ${value}`, countedTexts[name] + usual)
        .argParser(between(0, COUNT_MAX))
        .preset(name === 'snapshots' ? '1' : undefined),
    );
  }
  const startLines = startNames.map((name) => `  ${name.padEnd(10)} ${starts[name].text}`);
  return command
    .option(
      '--twin',
      'one server may get a duplicate process (same id) on an empty directory; implies --directories',
    )
    .option(
      '--stranger',
      'like --twin, but the process has the cluster file of another cluster, and needs no directory',
    )
    .option(
      '--join',
      'servers other than 0 use --join when they start on a replacement directory; implies --directories',
    )
    .option(
      '--moved',
      'a restarted server reads a cluster file in which an address has changed; implies --directories',
    )
    .option(
      '--spare <n>',
      'the last n servers are not members at first, and wait with --join; implies --directories and --no-symmetry',
      between(0, SERVERS_MAX - 1),
    )
    .option(
      '--legacy',
      'the servers begin on old directories, without a configuration; implies --directories',
    )
    .option(
      '--forgetful',
      'the rules of real servers in memory: with --wipes the data must survive, and with --losses too, one history must remain',
    )
    .option('--window <n>', 'the number of appends that may be in flight to a follower', between(1, 3))
    .option('--large', 'every entry is larger than the size limit of an append')
    .option('--in-flight <n>', 'skip states with more than n messages in flight', wholeNumber)
    .addOption(choice('--start <name>', 'the initial state; see below', startNames))
    .addOption(
      choice(
        '--grain <name>',
        'the granularity of an action: one message, a request with its response, or consecutive requests to one peer; coarser ones search deeper but skip interleavings',
        granularities,
      ),
    )
    .addOption(
      choice(
        '--disks <kind>',
        'the kind of disk; except on instant disks, each write completes in a separate action',
        diskKinds,
      ),
    )
    .option('--directories', 'servers have data directories with identities')
    .addOption(choice('--driver <name>', 'run RaftCore alone, or RaftNode around it', drivers))
    .option('--rebuild', 'rebuild the state of a core by replay instead of copying it')
    .option('--no-symmetry', 'disable symmetry reduction, which merges states that differ only in server ids')
    .option('--no-reduction', 'disable partial-order reduction')
    .option('--depth <n>', 'stop after this many actions', wholeNumber)
    .option('--seconds <n>', 'stop after this much CPU time per worker', wholeNumber)
    .option('--memory <mb>', 'stop when the process needs more memory than this', between(256, 2 ** 20), 4096)
    .option('--workers <n>', 'the number of threads', between(1, 64), 1)
    .option(
      '--heal-every <n>',
      'check liveness from every final state and every nth other state; 0: never',
      wholeNumber,
      1000,
    )
    .addOption(
      new Option('--toward <goal>', 'find the shortest trace to this event').choices(Object.keys(goals)),
    )
    .addOption(
      new Option(
        '--coverage [n]',
        'show the n least executed branches of the core, each with its shortest trace',
      )
        .argParser(wholeNumber)
        .preset('10')
        .conflicts(['workers', 'toward']),
    )
    .addOption(
      new Option('--corner [seed]', 'search random models, starting with this seed; needs --seconds')
        .argParser(wholeNumber)
        .conflicts([...Object.keys(defaultModel), 'coverage', 'toward', 'replay']),
    )
    .option('--replay <moves>', 'replay this comma-separated list of moves instead of searching')
    .option('--script <title>', 'print the trace as a script for test/interaction/explored')
    .option('--levels', 'print the counts after each depth')
    .addHelpText('after', `\nInitial states (--start):\n${startLines.join('\n')}`);
}

/** @throws CommanderError, or ends the process, as the command is set up */
export function readFlags(command: Command, words: readonly string[]): ExploreFlags {
  const given = command.parse(words, { from: 'user' }).opts();
  const model = modelWith(Object.fromEntries(Object.entries(given).filter(([name]) => name in defaultModel)));
  const members = model.servers - model.spare;
  if (members < 1) command.error('error: a cluster needs a member; use a lower --spare, or more --servers');
  if (model.spare > 0 && !['empty', 'leader'].includes(model.start))
    command.error(`error: the initial state "${model.start}" needs all servers as members; omit --spare`);
  if (model.servers < 3 && !['empty', 'leader'].includes(model.start))
    command.error(
      `error: the initial state "${model.start}" needs a majority while one server is missing; use --servers 3 or more`,
    );
  if (members < 3 && model.twin)
    command.error(
      'error: promoting a duplicate process needs a majority without that server; use --servers 3 or more',
    );
  if (members < 3 && model.wipes + model.rollbacks + model.diskless > 0)
    command.error(
      'error: recovering from a lost disk needs a majority without that server; use --servers 3 or more',
    );
  if (model.forgetful && (model.directories || model.kills > 0))
    command.error(
      'error: a forgetful server has no directory that outlasts a kill; use --wipes or --crashes',
    );
  if (model.stranger && duplicateStarts.includes(model.start))
    command.error(
      `error: the initial state "${model.start}" already has a duplicate process; omit --stranger`,
    );
  if (allowedKinds(model).length > KINDS_MAX)
    command.error(
      `error: a search supports at most ${KINDS_MAX} kinds of action; set one of the bounds to 0`,
    );
  if (given['corner'] !== undefined && given['seconds'] === undefined)
    command.error('error: --corner never ends by itself; add --seconds');
  return { ...(given as Omit<ExploreFlags, 'model'>), model };
}
