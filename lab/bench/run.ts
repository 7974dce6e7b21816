/**
 * `npm run bench`: starts clusters of its own on free ports of this machine and measures them. The cases are run in
 * turn, round after round, and the medians over the rounds are printed as Markdown tables.
 */
import { Command, Option } from 'commander';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { disksOption, linksOption } from '../cluster/unequalServers.js';
import { measureFootprint } from './footprint.js';
import { compareLibraries } from './libraries/main.js';
import { LoadProcess } from './loadProcess.js';
import { measureOwnCases, type OwnCaseSettings } from './ownCases.js';
import { measureRestartPauses } from './restartPauses.js';
import { wholeNumber, wholeNumbers } from '../kit/flagValues.js';

interface Flags extends Omit<OwnCaseSettings, 'clients'> {
  readonly clients?: readonly number[];
  readonly libraries?: boolean;
  readonly cold?: boolean;
  readonly restarts?: number;
  readonly footprint?: number;
}

function clientsOf({ clients, openLoop }: Flags): readonly number[] {
  if (clients !== undefined) return clients;
  // Enough clients that a call seldom waits for its connection.
  if (openLoop !== undefined) return [64];
  return [1, 16, 64];
}

async function run(flags: Flags): Promise<string> {
  const settings = { ...flags, clients: clientsOf(flags) };
  if (flags.libraries === true) return compareLibraries(flags);
  if (flags.restarts !== undefined) return measureRestartPauses(settings, flags.restarts);
  if (flags.footprint !== undefined) return measureFootprint(settings, flags.footprint);
  const load = LoadProcess.start();
  return measureOwnCases(settings, load);
}

const OTHER_MODES = ['libraries', 'restarts', 'footprint'];

const program = new Command('bench')
  .description('measures clusters of this build on this machine')
  .option('--servers <n>', 'size of the cluster', Number, 3)
  .option('--rounds <n>', 'rounds over all cases', Number, 5)
  .option('--seconds <n>', 'length of one measurement', Number, 3)
  .option('--clients <list>', 'numbers of clients (default: 1,16,64)', wholeNumbers)
  .option(
    '--cases <names>',
    'only these, separated by semicolons; ping is added, except with --disks-ms',
    (text) => text.split(';').map((name) => name.trim()),
  )
  .option('--values', 'other cases: durable PUTs of 4 KB and 100 KB, of random bytes and of JSON text')
  .option('--against <main.js>', 'measure another build in turn with this one, and print the ratios')
  .addOption(
    new Option(
      '--limited',
      'both builds with tokens and TLS, and the token of this build limited to prefixes',
    ).conflicts('revisions'),
  )
  .option('--secure', 'with TLS and logins; the build of --against, which may be this one, runs without')
  .addOption(
    new Option('--both-secure', 'with TLS and logins, also for the build of --against').implies({
      secure: true,
    }),
  )
  .option('--all-addresses', 'spread the clients over all servers, for the calls that every server answers')
  .option('--round-trip-ms <ms>', 'put a relay with this round trip between the servers', wholeNumber)
  .addOption(disksOption.conflicts(OTHER_MODES))
  .addOption(linksOption.conflicts(OTHER_MODES))
  .option(
    '--revisions',
    'this build serves listings first, so that it maintains the indexes of its change feeds',
  )
  .option('--cpu-profile <dir>', 'write CPU profiles of the servers there')
  .option('--open-loop <rate>', 'calls per second; latencies are counted from when a call was due', Number)
  .addOption(
    new Option(
      '--restarts <n>',
      'instead: the pause in writes during graceful restarts of leaders and followers',
    )
      .argParser(Number)
      .conflicts([
        'cases',
        'against',
        'secure',
        'limited',
        'revisions',
        'cpuProfile',
        'openLoop',
        'allAddresses',
        'roundTripMs',
      ]),
  )
  .addOption(
    new Option(
      '--footprint <files>',
      'instead: memory, disk writes and restart time with this many new files',
    )
      .argParser(Number)
      .conflicts([
        'restarts',
        'cases',
        'secure',
        'limited',
        'revisions',
        'cpuProfile',
        'openLoop',
        'allAddresses',
        'roundTripMs',
      ]),
  )
  .addOption(
    new Option(
      '--libraries',
      'instead: each feature through the libraries and the command, beside clients of etcd; --cases takes the beginnings of names',
    ).conflicts(['restarts', 'footprint', 'values', 'limited', 'revisions', 'openLoop', 'clients']),
  )
  .option('--cold', 'with --libraries: the first calls of a new cluster');
program.parse();
const flags = program.opts<Flags>();
await runAndCleanUp(async () => {
  process.stdout.write(await run(flags));
});
