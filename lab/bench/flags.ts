// Every flag of the benchmarks. A case names those that it takes, and gives its own defaults.
import { resolve } from 'node:path';
import { InvalidArgumentError, Option } from 'commander';
import { disksOption, linksOption } from '../cluster/unequalServers.js';
import { positive, wholeNumber } from '../kit/flagValues.js';

interface Flag<Value> {
  /** What follows the name of the flag. A switch has nothing. */
  readonly argument?: string;
  readonly about: string;
  readonly parse: (text: string) => Value;
}

function flag<Value>(argument: string, about: string, parse: (text: string) => Value): Flag<Value> {
  return { argument, about, parse };
}

/** @param about can follow "with" and "without" */
function toggle(about: string): Flag<boolean> {
  return { about, parse: Boolean };
}

function duration(text: string): number {
  const seconds = Number(text);
  if (!Number.isFinite(seconds) || seconds <= 0) throw new InvalidArgumentError('Write a number above 0.');
  return seconds;
}

const positives = (text: string): readonly number[] => text.split(',').map(positive);
const delays = (text: string): readonly number[] => text.split(',').map(wholeNumber);
const names = (text: string): readonly string[] => text.split(';').map((name) => name.trim());
const path = (text: string): string => resolve(text);

const FLAGS = {
  // What is measured, and for how long.
  rounds: flag('<n>', 'repetitions of each measurement', positive),
  seconds: flag('<s>', 'the length of one measurement', duration),
  warmUpSeconds: flag('<s>', 'the load that comes first, and is not measured', duration),
  warmUpRounds: flag('<n>', 'rounds that follow that load, and are not counted', positive),
  idleSeconds: flag('<s>', 'how long the idle clients are measured', duration),
  cases: flag('<names>', 'only these rows, separated by semicolons', names),
  cold: toggle('only the first calls of a new cluster'),
  cpuProfile: flag('<dir>', 'write CPU profiles of our servers there', path),
  seed: flag('<n>', 'fixes the random choices', wholeNumber),

  // The contenders.
  against: flag('<main.js>', 'measure another build in turn with this one', path),
  etcd: toggle('etcd instead of this build, and no limit on memory'),
  syncthing: toggle('Syncthing beside our client'),

  // The servers.
  servers: flag('<n>', 'the size of the cluster', positive),
  secure: toggle('TLS and logins'),
  bothSecure: toggle('TLS and logins also for the build of --against, which --secure leaves plain'),
  limited: toggle('TLS and logins for both builds, and a token of this build that is limited to prefixes'),
  revisions: toggle('a listing first, so that this build maintains the indexes of its change feeds'),
  inMemory: toggle('the state in memory, and no data directories'),
  roundTripMs: flag('<ms>', 'put a relay with this round trip between the servers', wholeNumber),
  disksMs: flag('<list>', disksOption.description, delays),
  linksMs: flag('<list>', linksOption.description, delays),
  snapshotEntries: flag('<n>', 'passed to the servers', positive),
  heap: flag('<MiB>', 'the heap of each server', positive),
  memory: flag('<MiB>', 'fail if the resident memory of a server exceeds this', positive),

  // The load.
  clients: flag('<list>', 'numbers of clients', positives),
  allAddresses: toggle('clients at the followers too, for the calls that every server answers'),
  openLoop: flag('<rate>', 'calls per second; latencies are counted from when a call was due', positive),
  rate: flag('<n>', 'writes per second', positive),
  updates: flag('<n>', 'the number of updates', positive),

  // The data.
  values: toggle('values of 4 KB and 100 KB, of random bytes and of JSON text'),
  keys: flag('<n>', 'other keys in the store', wholeNumber),
  files: flag('<n>', 'the number of small files', positive),
  largeFiles: flag('<n>', 'the number of files with 1,024 blocks', positive),
  largeMib: flag('<MiB>', 'the size of the large file', positive),
  size: flag('<MiB>', 'random binary values of 2 to 5 KB', positive),
  history: flag('<MiB>', 'old versions that are kept', wholeNumber),
  changes: flag('<list>', 'the numbers of changes that are restored', positives),
  trees: flag('<list>', 'the numbers of files in the trees', positives),
  from: flag('<folder>', 'the tree that is copied, several times if it is too small', path),
  bytesMax: flag('<n>', 'leave out larger files', wholeNumber),
};

export type FlagName = keyof typeof FLAGS;

export type Flags = { readonly [Name in FlagName]: ReturnType<(typeof FLAGS)[Name]['parse']> };

/** The flags of a case: those that have a default, and those that may be absent. */
export type Settings<Given extends FlagName, Optional extends FlagName = never> = Pick<Flags, Given> &
  Partial<Pick<Flags, Optional>>;

/** A switch that is on by default becomes `--no-NAME`. */
export function optionOf(name: FlagName, byDefault?: Flags[FlagName]): Option {
  const { argument, about, parse }: Flag<unknown> = FLAGS[name];
  const words = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  if (argument !== undefined)
    return new Option(`--${words} ${argument}`, about).argParser(parse).default(byDefault);
  return byDefault === true
    ? new Option(`--no-${words}`, `without ${about}`)
    : new Option(`--${words}`, `with ${about}`);
}

/** The rows that `--cases` names, or all without that flag. @throws Error for an unknown name */
export function selectRows<Row extends { readonly name: string }>(
  rows: readonly Row[],
  wanted: readonly string[] | undefined,
): readonly Row[] {
  const known = rows.map(({ name }) => name);
  const unknown = wanted?.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`"${unknown}" is none of the rows: ${known.join('; ')}`);
  return rows.filter(({ name }) => wanted?.includes(name) ?? true);
}
