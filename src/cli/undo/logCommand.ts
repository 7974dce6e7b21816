import type { Command } from 'commander';
import type { NameSpace } from '../../client/index.js';
import { BURSTS } from '../../protocol/activity.js';
import { type Attribution, attributionOf, matcherOf } from '../../protocol/authors.js';
import { itemsOf } from '../../protocol/hashLists.js';
import type { Version } from '../../protocol/pagedReads.js';
import { liveRecord, NOUNS } from '../../protocol/records.js';
import { treatOutputAs } from '../../process/stdio.js';
import { counted } from '../../util/format.js';
import { explained } from '../operate/backupCommand.js';
import { type LogFlags, printActivity } from './activityLog.js';
import {
  addOutputFlags,
  clientCommand,
  CommandError,
  parseCount,
  print,
  printJsonLines,
  showsValues,
  terminalText,
  withClient,
} from '../shared/command.js';
import { exactLocalTime, MOMENT_HELP, parseMoment } from '../shared/moment.js';
import { addAuthorFlags, tableWithAuthors } from './authorFlags.js';
import { backupSource, historySource, type LogSource } from './logSources.js';

const VALUE_CHARS_MAX = 40;
const HASH_CHARS = 8;

/** Adds `log` for files, or `kv log` for keys. */
export function logCommand(parent: Command, of: NameSpace): void {
  const noun = NOUNS[of];
  const description = `list the versions of a ${noun}, or the recent changes under a prefix, newest first`;
  const command = addAuthorFlags(addOutputFlags(clientCommand(parent, 'log', description)));
  if (of === 'keys') command.option('--values', 'show the values also outside a terminal, as --json does');
  command
    .argument(
      of === 'files' ? '<name>' : '<key>',
      `name of the ${noun}; with --prefix, a prefix such as app/, or '' for all ${of}`,
    )
    .option('--prefix', 'summarize the changes of all names with this prefix, including deletions')
    .option('--since <when>', `only the changes after ${MOMENT_HELP}`, parseMoment)
    .option(
      '--limit <count>',
      `at most this many lines (default: all versions, or ${BURSTS} lines for a prefix)`,
      parseCount,
    )
    .option(
      '--from-backup <dir>',
      'read the directory of backup follow instead of the history; needs no running cluster',
    )
    .action((config: string, name: string, flags: LogFlags) => {
      const { fromBackup } = flags;
      const printFrom = (source: LogSource): Promise<void> => {
        treatOutputAs('stream');
        return flags.prefix === true
          ? printActivity(source, of, name, flags)
          : printVersions(source, of, name, flags);
      };
      return fromBackup === undefined
        ? withClient(config, flags, ({ client }) => printFrom(historySource(client)))
        : explained(`cannot read ${fromBackup}`, () => printFrom(backupSource(fromBackup)));
    });
}

async function printVersions(
  source: LogSource,
  of: NameSpace,
  name: string,
  { output, limit, since = 0, values = false, ...filter }: LogFlags,
): Promise<void> {
  const rows: [Attribution, ...string[]][] = [];
  const matches = matcherOf(filter);
  // A version has no time if it is very new, or older than the history.
  const oldest = typeof since === 'number' ? since + 1 : await source.oldest(of, name);
  let isFound = false;
  for await (const version of source.versions(of, name, since)) {
    const { revision, time } = version;
    isFound = true;
    if (revision < oldest) break;
    if (typeof since === 'string' && time !== undefined && time <= since) continue;
    if (!matches(version)) continue;
    if (output === 'json') await printJsonLines([version]);
    const change = terminalText(changeOf(version, showsValues({ values })));
    rows.push([
      attributionOf(version),
      String(revision),
      time === undefined ? '-' : exactLocalTime(time),
      change,
    ]);
    if (rows.length === limit) break;
  }
  if (!isFound) {
    const hint = await source.hint({ of, name, isPrefix: false }, of === 'files' ? 'use kv log' : 'use log');
    throw new CommandError(
      `${source.title} has no ${NOUNS[of]} ${JSON.stringify(name)}; for a folder or prefix, add --prefix${hint}`,
    );
  }
  if (output === 'table') print(tableWithAuthors(['REVISION', 'LOCAL TIME', 'CHANGE'], rows));
}

function changeOf(version: Version, showsValue: boolean): string {
  const record = liveRecord(version);
  if (record === undefined) return 'deleted';
  if ('hashlist' in record) {
    const hashes = itemsOf(record.hashlist);
    const first = typeof hashes[0] === 'string' ? ` (${hashes[0].slice(0, HASH_CHARS)}...)` : '';
    const origin =
      version.renamed_from === undefined ? '' : `, renamed from ${JSON.stringify(version.renamed_from)}`;
    return `version ${record.version}: ${counted(hashes.length, 'block')}${first}${origin}`;
  }
  const { value, encoding, lease, ttl_ms: ttlMs } = record;
  const text = !showsValue
    ? '(see --values)'
    : encoding === undefined
      ? shortened(JSON.stringify(value))
      : counted(Buffer.byteLength(value as string, encoding), 'byte');
  return `version ${record.version ?? 1}: ${'appended' in record ? 'appended ' : ''}${text}${lease === undefined ? '' : `, lease ${lease}`}${ttlMs === undefined ? '' : `, TTL ${ttlMs / 1_000}s`}`;
}

/** Keeps both ends, because an append changes the end of a list. */
function shortened(text: string): string {
  if (text.length <= VALUE_CHARS_MAX) return text;
  // A plain slice would keep the whole value in memory.
  return Buffer.from(
    `${text.slice(0, VALUE_CHARS_MAX / 2)}...${text.slice(-VALUE_CHARS_MAX / 2)}`,
  ).toString();
}
