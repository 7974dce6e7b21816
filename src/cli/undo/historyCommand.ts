import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  type HistoryStatus,
  type HistoryUsage,
  type Moment,
  type NameSpace,
  type Client,
  connect,
} from '../../client/index.js';
import { HISTORY_BYTES, HISTORY_BYTES_MAX } from '../../protocol/history.js';
import { historyFor } from '../../protocol/pagedReads.js';
import { parseAge, refuseBareMinutes } from '../shared/duration.js';
import { findMembers, FIND_MS } from '../shared/clusterArgument.js';
import {
  addOutputFlags,
  clientCommand,
  print,
  terminalText,
  warn,
  UsageError,
  withClient,
} from '../shared/command.js';
import { MOMENT_HELP, parseMoment } from '../shared/moment.js';
import { listHeapWarnings, viewCluster } from '../operate/statusCommand.js';
import { table } from '../shared/table.js';

interface Flags {
  readonly timeout: number;
  readonly output: 'table' | 'json';
}

interface KeepFlags extends Flags {
  readonly files?: number;
  readonly keys?: number;
  readonly for?: number;
  readonly filesFor?: number;
  readonly keysFor?: number;
}

interface CompactFlags extends Flags {
  readonly files?: true;
  readonly keys?: true;
  readonly before?: Moment;
  readonly all?: true;
}

type Units = Readonly<Record<string, number>>;

const SIZE_UNITS: Units = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };
const AGE_UNITS: Units = { s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 };

export function historyCommand(program: Command): void {
  const history = program.command('history').description('manage how much history of files and keys is kept');
  addOutputFlags(
    clientCommand(history, 'status', 'show the size of the history, and how far back it can undo'),
  )
    .argument('[prefix]', 'show how far back the names with this prefix can be undone (default: all names)')
    .action((config: string, prefix: string | undefined, flags: Flags) =>
      printStatus(
        config,
        flags,
        (client) =>
          prefix === undefined ? client.call('getHistory', {}) : historyFor(client.records, { prefix }),
        prefix,
      ),
    );
  addOutputFlags(
    clientCommand(
      history,
      'keep',
      'set the retention time and the budgets; without flags, turn on each history that is off',
    ),
  )
    .option('--files <size>', 'the budget for files, such as 16MiB; 0 discards their history', parseBudget)
    .option('--keys <size>', 'the budget for keys, such as 16MiB; 0 discards their history', parseBudget)
    .option(
      '--for <age>',
      'the retention time of files and keys, such as 30d or 0s; turns their history on',
      parseRetention,
    )
    .option(
      '--files-for <age>',
      'the retention time of files only; blocks gc keeps the content of replaced versions for this long',
      parseRetention,
    )
    .option(
      '--keys-for <age>',
      'the retention time of keys only; the archive and a compaction through the etcd API keep replaced versions for this long',
      parseRetention,
    )
    .action(async (config: string, flags: KeepFlags) => {
      await printStatus(config, flags, (client) => keep(client, flags));
      // The budgets are set, so a failure to check them must not fail the command.
      await warnOfSmallHeaps(config).catch(() => undefined);
    });
  addOutputFlags(clientCommand(history, 'compact', 'discard old versions permanently'))
    .option('--before <when>', `discard the history before ${MOMENT_HELP}`, parseCutOff)
    .addOption(new Option('--all', 'discard all but the current versions').conflicts('before'))
    .option('--files', 'only the history of files')
    .option('--keys', 'only the history of keys')
    .action((config: string, flags: CompactFlags) => {
      const { files, keys, before, all } = flags;
      if ((before ?? all) === undefined)
        throw new UsageError('a compaction cannot be undone: give either --before WHEN or --all');
      return printStatus(config, flags, (client) =>
        client.call('compactHistory', {
          ...(files !== keys && { of: files === true ? 'files' : 'keys' }),
          ...(before !== undefined && { at: before }),
        }),
      );
    });
}

async function keep(client: Client, flags: KeepFlags): Promise<HistoryStatus> {
  const { files, keys, for: both, filesFor = both, keysFor = both } = flags;
  const now = await client.call('getHistory', {});
  if ((files ?? keys ?? filesFor ?? keysFor) === undefined)
    return client.call('keepHistory', {
      files_bytes: now.files.bytes_max || HISTORY_BYTES,
      keys_bytes: now.keys.bytes_max || HISTORY_BYTES,
    });
  const firstBudget = (of: NameSpace, forMs = 0): number | undefined =>
    forMs > 0 && now[of].bytes_max === 0 ? HISTORY_BYTES : undefined;
  return client.call('keepHistory', {
    files_bytes: files ?? firstBudget('files', filesFor),
    keys_bytes: keys ?? firstBudget('keys', keysFor),
    files_for_ms: filesFor,
    keys_for_ms: keysFor,
  });
}

async function warnOfSmallHeaps(config: string): Promise<void> {
  const cluster = await findMembers(config, FIND_MS);
  const client = connect({ servers: cluster.servers });
  const views = await viewCluster(cluster, client.cluster).finally(() => client.close());
  for (const warning of listHeapWarnings(views.flatMap(({ status }) => status ?? []))) warn(warning);
}

function parseCutOff(text: string): Moment {
  refuseBareMinutes(text);
  return parseMoment(text);
}

function parseRetention(text: string): number {
  return Math.round(parseAge(text));
}

function printStatus(
  config: string,
  { timeout, output }: Flags,
  call: (client: Client) => Promise<HistoryStatus>,
  prefix = '',
): Promise<void> {
  return withClient(config, { timeout }, async ({ client }) => {
    const status = await call(client);
    print(output === 'json' ? JSON.stringify(status) : statusText(status, prefix));
  });
}

function statusText(status: HistoryStatus, prefix: string): string {
  const spaces = ['files', 'keys'] as const;
  const rows = spaces.flatMap((of) => {
    const { bytes_max: budget, archive } = status[of];
    if (budget === 0) return [[of, 'off']];
    return [rowOf(of, status[of]), ...(archive === undefined ? [] : [rowOf(`archived ${of}`, archive)])];
  });
  const reaches = spaces.flatMap((of) => {
    const { bytes_max: budget, oldest, oldest_time: time } = status[of].archive ?? status[of];
    const names = prefix === '' ? `all ${of}` : `the ${of} under ${terminalText(JSON.stringify(prefix))}`;
    return budget === 0
      ? []
      : `${names} can be reverted back to revision ${oldest}${time ? ` (${time})` : ''}`;
  });
  const retention = (forMs: number, otherwise: string): string =>
    forMs === 0 ? `none, so ${otherwise}` : withUnit(forMs, AGE_UNITS);
  const forKeys =
    status.keys.archive === undefined
      ? 'etcdctl compact discards all replaced versions'
      : 'the archive keeps replaced versions for up to 30d';
  return [
    table(['HISTORY', 'BUDGET', 'USED', 'CHANGES', 'OLDEST REVISION', 'OLDEST TIME'], rows),
    `current revision: ${status.revision}`,
    `retention time of files: ${retention(status.files_for_ms, 'blocks gc --discard-versions discards all replaced versions')}`,
    `retention time of keys: ${retention(status.keys_for_ms ?? 0, forKeys)}`,
    ...reaches,
  ].join('\n');
}

function rowOf(title: string, usage: HistoryUsage): string[] {
  const { bytes_max: budget, bytes, changes, oldest, oldest_time: time = '-' } = usage;
  return [
    title,
    withUnit(budget, SIZE_UNITS),
    withUnit(bytes, SIZE_UNITS),
    String(changes),
    String(oldest),
    time,
  ];
}

function withUnit(amount: number, units: Units): string {
  const [unit = '', size = 1] =
    Object.entries(units).findLast(([, each], at) => at === 0 || each <= amount) ?? [];
  return `${Number((amount / size).toFixed(1))}${unit}`;
}

/** A unit is required: a bare 64 would mean bytes, and discard nearly everything. */
function parseBudget(text: string): number {
  if (text === '0') return 0;
  const [, count, unit = ''] = /^(\d+(?:\.\d+)?) ?(\w*B)$/.exec(text) ?? [];
  const units: Units = { ...SIZE_UNITS, kB: 1e3, MB: 1e6, GB: 1e9 };
  const bytes = Math.ceil(Number(count) * (units[unit] ?? Number.NaN));
  if (bytes <= HISTORY_BYTES_MAX) return bytes;
  throw new InvalidArgumentError('Write a size with its unit, such as 512KiB or 16MiB, up to 1GiB; or 0.');
}
