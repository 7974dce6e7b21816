import { once } from 'node:events';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { revisionMismatch } from '../client/errors.js';
import { type KeyPage, type KeyStep, KeyValueClient, MetadataClient } from '../client/index.js';
import { shown } from '../config/savedText.js';
import { treatOutputAs } from '../server/process/stdio.js';
import {
  clientCommand,
  CommandError,
  parseTimeToLive,
  print,
  terminalText,
  withClientOf,
} from './command.js';
import { givenItem, givenValue, type ValueFlags } from './givenValues.js';
import { noSuchKey } from './hints.js';
import { withMetadataClient } from './revisionCommands.js';

interface Flags extends ValueFlags {
  readonly timeout: number;
  readonly revision?: boolean;
  readonly ifRevision?: number;
  readonly ttl?: number;
}

interface ListFlags extends Flags {
  readonly after?: string;
  readonly limit?: number;
}

export function kvCommands(program: Command): void {
  const kv = program.command('kv').description('list, read and change keys');
  clientCommand(kv, 'get', 'show the value of a key, as JSON')
    .argument('<key>', 'name of the key')
    .option('--revision', 'print the revision of the key on a line before the value')
    .option('--json', 'has no effect: the value is always printed as JSON')
    .action((config: string, key: string, { timeout, revision }: Flags) =>
      revision === true
        ? printRecord(config, timeout, key)
        : withClientOf(KeyValueClient, config, timeout, async ({ cluster, client }) => {
            const value = await client.get(key);
            if (value === undefined) throw await noSuchKey(cluster, key, 'cat');
            print(JSON.stringify(value));
          }),
    );
  clientCommand(kv, 'put', 'store a list of strings under a key, or with --json any value')
    .argument('<key>', 'name of the key')
    .argument('[values...]', 'the strings of the list, in order')
    .option('--json', 'take a single value, and parse it as JSON')
    .option('--file <file>', 'read the strings from this file, one on each line, or the JSON; - is stdin')
    .addOption(condition())
    .option('--ttl <duration>', 'remove the key after this time, from 1s to 24h', parseTimeToLive)
    .action(async (config: string, key: string, texts: string[], flags: Flags) => {
      const value = await givenValue(texts, flags, config);
      const { timeout, ifRevision, ttl } = flags;
      if (ifRevision === undefined && ttl === undefined)
        await withClientOf(KeyValueClient, config, timeout, ({ client }) => client.put(key, value));
      else await transactOn(config, flags, { key, value, ...(ttl === undefined ? {} : { ttl_ms: ttl }) });
    });
  clientCommand(kv, 'append', 'add a string, or with --json any value, to the end of the list under a key')
    .argument('<key>', 'name of the key')
    .argument('<item>', 'the string or value to add')
    .option('--json', 'the item is JSON')
    .action(async (config: string, key: string, text: string, flags: Flags) => {
      const item = givenItem(text, flags);
      await withClientOf(KeyValueClient, config, flags.timeout, ({ client }) => client.append(key, item));
    });
  clientCommand(kv, 'list', 'list the keys in order, one on each line')
    .argument('[prefix]', 'only keys that begin with this', '')
    .option('--after <key>', 'only keys that come after this one')
    .option('--limit <count>', 'at most this many keys (default: all)', count)
    .option('--json', 'write each key as a JSON string, so that a key with a line break stays on one line')
    .action((config: string, prefix: string, flags: ListFlags) =>
      withClientOf(KeyValueClient, config, flags.timeout, ({ client }) => printKeys(client, prefix, flags)),
    );
  clientCommand(kv, 'delete', 'remove a key and its value')
    .argument('<key>', 'name of the key')
    .addOption(condition())
    .action((config: string, key: string, flags: Flags) =>
      flags.ifRevision === undefined
        ? withClientOf(KeyValueClient, config, flags.timeout, async ({ cluster, client }) => {
            if (!(await client.delete(key))) throw await noSuchKey(cluster, key, 'rm');
          })
        : transactOn(config, flags, { key, delete: true }),
    );
}

function condition(): Option {
  return new Option(
    '--if-revision <revision>',
    'only if the key has this revision, or with 0 does not exist; prints the new revision',
  ).argParser((text) => {
    if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
    throw new InvalidArgumentError('Write the revision that kv get --revision prints, or 0.');
  });
}

function printRecord(config: string, deadlineMs: number, key: string): Promise<void> {
  return withClientOf(MetadataClient, config, deadlineMs, async ({ cluster, client }) => {
    const [record] = (await client.getRecords({ keys: [key] })).keys;
    if (record === undefined || 'removed' in record) throw await noSuchKey(cluster, key, 'cat');
    print(`${record.revision}\n${JSON.stringify(record.value)}`);
  });
}

/** Runs one step under the condition of the flags, and prints its revision. */
function transactOn(config: string, { timeout, ifRevision }: Flags, step: KeyStep): Promise<void> {
  return withMetadataClient(config, timeout, async (client) => {
    const outcome = await client.transact([ifRevision === undefined ? step : { ...step, ifRevision }]);
    if (outcome.applied) print(String(outcome.revision));
    else throw new CommandError(revisionMismatch(step.key, ifRevision));
  });
}

const PAGE_KEYS = 1_000;

async function printKeys(client: KeyValueClient, prefix: string, flags: ListFlags): Promise<void> {
  treatOutputAs('stream');
  let left = flags.limit ?? Infinity;
  for (let after: string | null = flags.after ?? ''; after !== null && left > 0;) {
    const { keys, next }: KeyPage = await client.list({ prefix, after, limit: Math.min(left, PAGE_KEYS) });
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

function count(text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw new InvalidArgumentError('Write a whole number, at least 1.');
  return Number(text);
}
