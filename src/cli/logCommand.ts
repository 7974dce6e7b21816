import type { Command } from 'commander';
import type { NameSpace } from '../client/index.js';
import { itemsOf } from '../protocol/hashLists.js';
import { liveRecord, NOUNS } from '../protocol/records.js';
import { treatOutputAs } from '../server/process/stdio.js';
import { counted } from '../util/format.js';
import {
  addOutputFlags,
  clientCommand,
  CommandError,
  parseCount,
  print,
  printJsonLines,
  terminalText,
} from './command.js';
import { type Version, versionsOf } from './records.js';
import { withMetadataClient } from './revisionCommands.js';
import { table } from './table.js';

const VALUE_CHARS_MAX = 40;
const HASH_CHARS = 8;

interface LogFlags {
  readonly timeout: number;
  readonly output: 'table' | 'json';
  readonly limit?: number;
}

/** Adds `log` for files, or `kv log` for keys. */
export function logCommand(parent: Command, of: NameSpace): void {
  const noun = NOUNS[of];
  addOutputFlags(clientCommand(parent, 'log', `list the versions of a ${noun}, newest first`))
    .argument(of === 'files' ? '<name>' : '<key>', `name of the ${noun}`)
    .option('--limit <count>', 'at most this many versions (default: all)', parseCount)
    .action((config: string, name: string, { timeout, output, limit }: LogFlags) =>
      withMetadataClient(config, timeout, async (client) => {
        treatOutputAs('stream');
        const rows: string[][] = [];
        for await (const version of versionsOf(client, of, name)) {
          if (output === 'json') await printJsonLines([version]);
          if (
            rows.push([String(version.revision), version.time ?? '-', terminalText(changeOf(version))]) ===
            limit
          )
            break;
        }
        if (rows.length === 0)
          throw new CommandError(
            `the history has no ${noun} ${JSON.stringify(name)}; ${of === 'files' ? 'for a key, use kv log' : 'for a file, use log'}`,
          );
        if (output === 'table') print(table(['REVISION', 'TIME', 'CHANGE'], rows));
      }),
    );
}

function changeOf(version: Version): string {
  const record = liveRecord(version);
  if (record === undefined) return 'deleted';
  if ('hashlist' in record) {
    const hashes = itemsOf(record.hashlist);
    const first = typeof hashes[0] === 'string' ? ` (${hashes[0].slice(0, HASH_CHARS)}...)` : '';
    return `version ${record.version}: ${counted(hashes.length, 'block')}${first}`;
  }
  const { value, encoding, lease, ttl_ms: ttlMs } = record;
  const text =
    encoding === undefined
      ? shortened(JSON.stringify(value))
      : counted(Buffer.byteLength(value as string, encoding), 'byte');
  return `version ${record.version ?? 1}: ${text}${lease === undefined ? '' : `, lease ${lease}`}${ttlMs === undefined ? '' : `, TTL ${ttlMs / 1_000}s`}`;
}

/** Keeps both ends, because an append changes the end of a list. */
function shortened(text: string): string {
  if (text.length <= VALUE_CHARS_MAX) return text;
  // A plain slice would keep the whole value in memory.
  return Buffer.from(
    `${text.slice(0, VALUE_CHARS_MAX / 2)}...${text.slice(-VALUE_CHARS_MAX / 2)}`,
  ).toString();
}
