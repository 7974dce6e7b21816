import { once } from 'node:events';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { revisionMismatch } from '../../client/cluster/errors.js';
import type { KeyPage, KeyStep, Moment, Client } from '../../client/index.js';
import { shown } from '../../config/savedText.js';
import { listRecords } from '../../protocol/pagedReads.js';
import { plainTextOf } from '../../protocol/records.js';
import { treatOutputAs } from '../../process/stdio.js';
import { counted } from '../../util/format.js';
import {
  clientCommand,
  CommandError,
  parseCount,
  parseTimeToLive,
  print,
  printBytes,
  printJsonLines,
  terminalText,
  writeCommand,
  type ClientFlags,
  UsageError,
  withClient,
} from '../shared/command.js';
import { givenItem, givenPlainValue, givenValue, intact, type ValueFlags } from '../shared/givenValues.js';
import { noSuchKey } from '../shared/hints.js';
import { parseLeaseId, withLeaseHint, type GivenLease } from './leaseCommand.js';
import { atOption, missingAt } from '../shared/moment.js';

interface Flags extends ValueFlags, ClientFlags {
  readonly revision?: boolean;
  readonly ifRevision?: number;
  readonly ttl?: number;
  readonly lease?: GivenLease;
  readonly at?: Moment;
  readonly raw?: boolean;
  readonly prefix?: boolean;
  readonly all?: boolean;
}

interface ListFlags extends Flags {
  readonly after?: string;
  readonly limit?: number;
}

export function kvCommands(program: Command): void {
  const kv = program.command('kv').description('list, read and change keys');
  getCommand(kv);
  writeCommands(kv);
  listCommand(kv);
  deleteCommand(kv);
}

function getCommand(kv: Command): void {
  clientCommand(kv, 'get', 'show the value of a key, as JSON')
    .argument('<key>', 'name of the key')
    .option('--revision', 'print the revision of the key on a line before the value')
    .option('--json', 'has no effect: JSON is the default')
    .addOption(
      new Option('--raw', 'print text or bytes exactly as stored, without quotes or a line break').conflicts([
        'json',
        'prefix',
      ]),
    )
    .option('--prefix', 'print the record of each key that begins with KEY, as JSON lines')
    .addOption(atOption())
    .action((config: string, key: string, flags: Flags) =>
      (flags.prefix === true ? printPrefix : printRecord)(config, key, flags),
    );
}

function writeCommands(kv: Command): void {
  writeCommand(kv, 'set', 'store text under a key, or with --file any bytes')
    .argument('<key>', 'name of the key')
    .argument('[text]', 'the value; - reads it from stdin')
    .option('--file <file>', 'store the exact bytes of this file; - is stdin')
    .addOption(condition())
    .addOption(timeToLive())
    .addOption(
      new Option('--lease <id>', 'remove the key when this lease ends')
        .argParser(parseLeaseId)
        .conflicts('ttl'),
    )
    .action(async (config: string, key: string, text: string | undefined, flags: Flags) => {
      const { ttl, lease } = flags;
      intact(key, 'the key');
      const value = await givenPlainValue(text, flags, config);
      await transactOn(config, flags, {
        key,
        ...value,
        ...(ttl !== undefined && { ttl_ms: ttl }),
        ...(lease !== undefined && { lease: lease.id }),
      });
    });
  writeCommand(kv, 'put', 'store a list of strings under a key, or with --json any value')
    .argument('<key>', 'name of the key')
    .argument('[values...]', 'the strings of the list, at least two')
    .option('--json', 'take a single value, and parse it as JSON')
    .option('--file <file>', 'read the strings from this file, one on each line, or the JSON; - is stdin')
    .addOption(condition())
    .addOption(timeToLive())
    .action(async (config: string, key: string, texts: string[], flags: Flags) => {
      intact(key, 'the key');
      const value = await givenValue(texts, flags, config);
      const { ifRevision, ttl } = flags;
      if (ifRevision === undefined && ttl === undefined)
        await withClient(config, flags, ({ client }) => client.jsonKeys.write('put', key, value));
      else await transactOn(config, flags, { key, value, ...(ttl === undefined ? {} : { ttl_ms: ttl }) });
    });
  writeCommand(kv, 'append', 'add a string, or with --json any value, to the end of the list under a key')
    .argument('<key>', 'name of the key')
    .argument('<item>', 'the string or value to add')
    .option('--json', 'the item is JSON')
    .action(async (config: string, key: string, text: string, flags: Flags) => {
      intact(key, 'the key');
      const item = givenItem(text, flags);
      await withClient(config, flags, ({ client }) => client.jsonKeys.write('append', key, item));
    });
}

function listCommand(kv: Command): void {
  clientCommand(kv, 'list', 'list the keys in order, one on each line')
    .argument('[prefix]', 'only keys that begin with this', '')
    .option('--after <key>', 'only keys that come after this one')
    .option('--limit <count>', 'at most this many keys (default: all)', parseCount)
    .option('--json', 'write each key as a JSON string, so that a key with a line break stays on one line')
    .action((config: string, prefix: string, flags: ListFlags) =>
      withClient(config, flags, ({ client }) => printKeys(client, prefix, flags)),
    );
}

function deleteCommand(kv: Command): void {
  writeCommand(kv, 'delete', 'remove a key and its value')
    .argument('<key>', 'name of the key')
    .addOption(condition().conflicts('prefix'))
    .option('--prefix', 'atomically remove all keys that begin with KEY')
    .option('--all', "allow the empty prefix '', which removes every key")
    .action((config: string, key: string, flags: Flags) => {
      const { prefix = false, all = false } = flags;
      if (all ? !prefix : prefix && key === '')
        throw new UsageError("to delete every key, give the empty prefix '' with both --prefix and --all");
      if (prefix)
        return withClient(config, flags, async ({ client }) =>
          print(
            `deleted ${counted((await client.call('deletePrefix', { prefix: key, all })).deleted, 'key')}`,
          ),
        );
      if (flags.ifRevision !== undefined) return transactOn(config, flags, { key, delete: true });
      return withClient(config, flags, async (session) => {
        if (!(await session.client.jsonKeys.delete(key))) throw await noSuchKey(session, key, 'rm');
      });
    });
}

function timeToLive(): Option {
  return new Option('--ttl <duration>', 'remove the key after this time, from 1s to 24h').argParser(
    parseTimeToLive,
  );
}

function condition(): Option {
  return new Option(
    '--if-revision <revision>',
    'change the key only if it has this revision (0: only if it does not exist), and print the new revision',
  ).argParser((text) => {
    if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
    throw new InvalidArgumentError('Write the revision that kv get --revision prints, or 0.');
  });
}

function printRecord(config: string, key: string, { timeout, at, revision, raw }: Flags): Promise<void> {
  return withClient(config, { timeout }, async (session) => {
    const [record] = (await session.client.call('getRecords', { keys: [key], at })).keys;
    if (record === undefined || 'removed' in record)
      throw at === undefined ? await noSuchKey(session, key, 'cat') : missingAt('keys', key, at);
    const { value, encoding } = record;
    if (encoding !== undefined && raw !== true)
      throw new CommandError('the value is bytes that are not UTF-8, which JSON cannot show: add --raw');
    if (revision === true) print(String(record.revision));
    if (raw !== true) {
      print(JSON.stringify(value));
      return;
    }
    await printBytes([Buffer.from(plainTextOf(value), encoding)]);
    if (process.stdout.isTTY) print('');
  });
}

function printPrefix(config: string, prefix: string, { timeout, at }: Flags): Promise<void> {
  return withClient(config, { timeout }, async ({ client }) => {
    const { records } = await listRecords(client.records, { of: 'keys', prefix, at });
    treatOutputAs('stream');
    await printJsonLines([...records.values()].sort((a, b) => (a.name < b.name ? -1 : 1)));
  });
}

/** Runs one step under the condition of the flags. With a condition or a time to live, prints the new revision. */
function transactOn(
  config: string,
  { timeout, note, ifRevision, ttl, lease }: Flags,
  step: KeyStep,
): Promise<void> {
  return withClient(config, { timeout, note }, async ({ client }) => {
    const outcome = await withLeaseHint(
      lease,
      client.transact([ifRevision === undefined ? step : { ...step, ifRevision }]),
    );
    if (!outcome.applied) throw new CommandError(revisionMismatch(step.key, ifRevision));
    if ((ifRevision ?? ttl) !== undefined) print(String(outcome.revision));
  });
}

const PAGE_KEYS = 1_000;

async function printKeys(client: Client, prefix: string, flags: ListFlags): Promise<void> {
  treatOutputAs('stream');
  let left = flags.limit ?? Infinity;
  for (let after: string | null = flags.after ?? ''; after !== null && left > 0;) {
    const { keys, next }: KeyPage = await client.jsonKeys.list({
      prefix,
      after,
      limit: Math.min(left, PAGE_KEYS),
    });
    const broken = flags.json === true ? undefined : keys.find((key) => /[\r\n]/.test(key));
    // A script would mistake the lines of a key with a line break for other keys, and might delete those.
    if (broken !== undefined && !process.stdout.isTTY)
      throw new CommandError(`the key ${shown(broken)} has a line break in it: list the keys with --json`);
    if (keys.length > 0)
      print(keys.map((key) => (flags.json === true ? JSON.stringify(key) : terminalText(key))).join('\n'));
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
    left -= keys.length;
    after = next;
  }
}
