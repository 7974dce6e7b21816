// The output of `log --prefix` and `kv log --prefix`.
import type { Burst, Moment, NameSpace } from '../../client/index.js';
import { shellWord } from '../../config/ownCommand.js';
import { BURSTS, BURSTS_MAX } from '../../protocol/activity.js';
import { linesOf, lineText, newestLines } from '../../protocol/activityLines.js';
import { type AuthorFilter, filterText, isAttributed, isFiltering } from '../../protocol/authors.js';
import { print, printJsonLines, terminalText, warn } from '../shared/command.js';
import { localTime } from '../shared/moment.js';
import { authorFlagsText, tableWithAuthors } from './authorFlags.js';
import type { LogSource } from './logSources.js';

export interface LogFlags extends AuthorFilter {
  readonly timeout: number;
  readonly output: 'table' | 'json';
  readonly limit?: number;
  readonly prefix?: true;
  readonly since?: Moment;
  readonly fromBackup?: string;
}

export async function printActivity(
  source: LogSource,
  config: string,
  of: NameSpace,
  prefix: string,
  flags: LogFlags,
): Promise<void> {
  const { output, since, by, byKind, byNote, fromBackup } = flags;
  const limit = Math.min(BURSTS_MAX, flags.limit ?? (since === undefined ? BURSTS : BURSTS_MAX));
  // A line of the table may join several bursts, and must not lack the first of them.
  const asked = output === 'json' ? limit : BURSTS_MAX;
  const { bursts, more, oldest, truncated } = await source.activity({
    of,
    prefix,
    since,
    by,
    byKind,
    byNote,
    limit: asked,
  });
  const all = output === 'json' ? [] : linesOf(bursts);
  const lines = newestLines(all, limit);
  if (bursts.length === 0) {
    const hint = await source.hint(
      { of, name: prefix, isPrefix: true },
      of === 'keys' ? 'use log' : 'use kv log',
    );
    warn(
      `${source.title} has no changes of ${of} under ${JSON.stringify(prefix)}${isFiltering(flags) ? ` by ${filterText(flags)}` : ''}${since === undefined ? '' : ' since then'}${hint}`,
    );
  } else if (output === 'json') await printJsonLines(bursts);
  else {
    const rows = lines.map(
      (line) => [line, String(line.before), periodOf(line), terminalText(lineText(of, line), true)] as const,
    );
    print(tableWithAuthors(['BEFORE', 'LOCAL TIME', 'CHANGE'], rows));
    const command = `surfstore revert ${shellWord(config)} ${shellWord(prefix)} --prefix${of === 'keys' ? ' --keys' : ''}${fromBackup === undefined ? '' : ` --from-backup ${shellWord(fromBackup)}`}`;
    const whose = isFiltering(flags) ? "this author's" : 'all';
    if (!isFiltering(flags) && lines.some(isAttributed))
      print('to undo only the changes of one author, add --by NAME or --by-note NOTE to the next command');
    const full = `${command}${authorFlagsText(flags)} --to BEFORE`;
    print(terminalText(`to undo a line and ${whose} later changes: ${full}`));
  }
  if (more || lines.length < all.length)
    warn(
      `older changes are not shown: ${limit < BURSTS_MAX ? 'raise --limit, or ' : ''}give a longer prefix`,
    );
  else if (truncated)
    warn(
      `the changes before revision ${oldest} have been discarded; for those, see revert --partial and --from-backup`,
    );
}

/** Such as `2026-12-01 14:02:11 to 14:02:14`. */
function periodOf({ first_time: first, last_time: last }: Burst): string {
  const [from = '', to = ''] = [first, last].map((time) => (time === undefined ? 'now' : localTime(time)));
  return from === to ? from : `${from} to ${to.replace(from.slice(0, from.indexOf(' ') + 1), '')}`;
}
