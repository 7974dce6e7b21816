import { Command, InvalidArgumentError, Option } from 'commander';
import { wholeNumber } from '../sim/flagValues.js';
import { goals, type Goal } from './goals.js';
import {
  allowedKinds,
  COUNT_MAX,
  counted,
  defaultModel,
  diskKinds,
  drivers,
  grains,
  KINDS_MAX,
  modelWith,
  startNames,
  twinStarts,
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
  heartbeats: 'times of a heartbeat, at which a candidate also asks again',
  entries: 'writes of clients',
  reads: 'reads of clients',
  snapshots: 'snapshots that servers take',
  crashes: 'crashes by the hook, each with its restore',
  kills: 'ends of a process, which lose all that is not durable, each with a new start',
  losses: 'lost messages whose sender hears of it; any message may stay under way for ever',
  duplicates: 'messages that arrive twice, or that stay under way when their sender gives up',
  stalls: 'times that a leader finds its disk stuck, or its followers silent',
  handovers: 'times that a leader is asked to hand over, each of which may add a term; implies --no-symmetry',
  echoes: 'messages from the way to the start that arrive once more; implies --no-symmetry',
  wipes: 'ends of a process that lose all it has stored; without directories it then votes no more',
  rollbacks:
    'starts on an older copy of a directory, which the core cannot always notice; implies --directories',
  diskless: 'starts without --data-dir, each until the next kill of that server; implies --directories',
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
  return new Option(flag, `${text} (default: the first)`).choices(names);
}

export function exploreCommand(): Command {
  const command = new Command('explore')
    .description('visit every interleaving of the production core within bounds, and check every step')
    .option(
      '--servers <n>',
      `the size of the cluster (default: ${defaultModel.servers})`,
      between(1, SERVERS_MAX),
    )
    .option(
      '--terms <n>',
      `terms after those of the start (default: ${defaultModel.terms})`,
      between(0, COUNT_MAX),
    );
  for (const name of counted) {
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
    .option('--twin', 'one server may get a second process on an empty directory; implies --directories')
    .option(
      '--stranger',
      'as --twin, but the process has the file of another cluster, and needs no directory',
    )
    .option(
      '--join',
      'on a later, empty directory all servers but 0 start with --join; implies --directories',
    )
    .option(
      '--moved',
      'a server starts again with a cluster file in which one has moved; implies --directories',
    )
    .option('--large', 'every entry is larger than an append may be')
    .option('--in-flight <n>', 'leave out states with more messages under way', wholeNumber)
    .addOption(choice('--start <name>', 'the state to begin in, see below', startNames))
    .addOption(
      choice('--grain <name>', 'the size of an action; coarser grains leave out interleavings', grains),
    )
    .addOption(
      choice('--disks <kind>', 'writes are actions of their own, except on instant disks', diskKinds),
    )
    .option('--directories', 'servers have data directories with identities')
    .addOption(choice('--driver <name>', 'run RaftCore alone, or RaftNode around it', drivers))
    .option('--rebuild', 'rebuild the state of a core by replay instead of copying it')
    .option('--no-symmetry', 'tell states apart that differ in the names of the servers alone')
    .option('--no-reduction', 'switch the partial-order reduction off')
    .option('--depth <n>', 'stop after this many actions', wholeNumber)
    .option('--seconds <n>', 'stop after this much processor time for each worker', wholeNumber)
    .option('--memory <mb>', 'stop when the process needs more', between(256, 2 ** 20), 4096)
    .option('--workers <n>', 'the number of threads', between(1, 64), 1)
    .option(
      '--heal-every <n>',
      'check liveness from the end states and every nth other one; 0: never',
      wholeNumber,
      1000,
    )
    .addOption(
      new Option('--toward <goal>', 'find the shortest way to this event').choices(Object.keys(goals)),
    )
    .addOption(
      new Option(
        '--coverage [n]',
        "show the n rarest of the core's branches, each with the shortest way to it",
      )
        .argParser(wholeNumber)
        .preset('10')
        .conflicts(['workers', 'toward']),
    )
    .addOption(
      new Option('--corner [seed]', 'draw the model from a seed, and the next one when it is exhausted')
        .argParser(wholeNumber)
        .conflicts([...Object.keys(defaultModel), 'coverage', 'toward', 'replay']),
    )
    .option('--replay <moves>', 'play these moves, with commas between them, instead of searching')
    .option('--script <title>', 'print the story as a script for test/interaction/explored')
    .option('--levels', 'print the counts after each depth')
    .addHelpText('after', `\nStarts:\n${startLines.join('\n')}`);
}

/** @throws CommanderError, or ends the process, as the command is set up */
export function readFlags(command: Command, words: readonly string[]): ExploreFlags {
  const given = command.parse(words, { from: 'user' }).opts();
  const model = modelWith(Object.fromEntries(Object.entries(given).filter(([name]) => name in defaultModel)));
  if (model.servers < 3 && !['empty', 'leader'].includes(model.start))
    command.error(
      `error: the start "${model.start}" needs a majority without one server; use --servers 3 or more`,
    );
  if (model.servers < 3 && model.twin)
    command.error('error: a second process is admitted by a majority of the others; use --servers 3 or more');
  if (model.servers < 3 && model.wipes + model.rollbacks + model.diskless > 0)
    command.error('error: a lost disk is made up for by a majority of the others; use --servers 3 or more');
  if (model.stranger && twinStarts.includes(model.start))
    command.error(`error: the start "${model.start}" has its second process already; leave out --stranger`);
  if (allowedKinds(model).length > KINDS_MAX)
    command.error(`error: a search counts ${KINDS_MAX} kinds of action at most; set one of the bounds to 0`);
  if (given['corner'] !== undefined && given['seconds'] === undefined)
    command.error('error: --corner goes on without end; add --seconds');
  return { ...(given as Omit<ExploreFlags, 'model'>), model };
}
