// The output of `log --prefix` and `kv log --prefix`.
import type { Burst, Moment, NameSpace } from '../../client/index.js';
import { BURSTS, BURSTS_MAX } from '../../protocol/activity.js';
import { type Line, linesOf, lineText, newestLines } from '../../protocol/activityLines.js';
import {
  type AuthorFilter,
  filterText,
  isChosenNote,
  isFiltering,
  matcherOf,
  REVERT_NOTE,
  revertNote,
} from '../../protocol/authors.js';
import { print, printJsonLines, terminalText, warn } from '../shared/command.js';
import { localTime } from '../shared/moment.js';
import { tableWithAuthors } from './authorFlags.js';
import type { LogSource } from './logSources.js';
import { filterForAuthor } from '../../revert/selection.js';
import { type RevertArguments, revertLine } from './revertLine.js';

/** The number of authors for whom a revert is offered. */
const AUTHORS_MAX = 3;

export interface LogFlags extends AuthorFilter {
  readonly timeout: number;
  readonly output: 'table' | 'json';
  readonly limit?: number;
  readonly prefix?: true;
  readonly since?: Moment;
  readonly values?: boolean;
  readonly fromBackup?: string;
}

export async function printActivity(
  source: LogSource,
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
    printReverts(lines, all, {
      of,
      name: prefix,
      isPrefix: true,
      fromBackup,
      by,
      byKind,
      byNote,
      to: 'BEFORE',
    });
  }
  if (more || lines.length < all.length)
    warn(
      `older changes are not shown: ${limit < BURSTS_MAX ? 'raise --limit, or ' : ''}give a longer prefix`,
    );
  else if (truncated)
    warn(
      `some changes before revision ${oldest} have been discarded; to revert to before that, give a longer prefix, or see revert --partial and --from-backup`,
    );
}

/**
 * Offers a revert for each of the latest authors and commits that are not undone yet, and then the form for any line.
 * @param all includes the lines beyond `--limit`
 */
function printReverts(lines: readonly Line[], all: readonly Line[], revert: RevertArguments): void {
  const offered = new Set<string>();
  for (const line of isFiltering(revert) ? [] : lines) {
    const { note } = line;
    const isCommit = revert.of === 'keys' && note !== undefined && isChosenNote(note);
    const author = isCommit ? { byNote: note } : filterForAuthor(line);
    // A revert skips expiring keys.
    if (author === undefined || line.kind === 'expiring') continue;
    const undoNote = revertNote(undefined, author);
    if (isCommit && all.some((later) => later.before > line.before && later.note === undoNote)) continue;
    const who = filterText(author);
    if (offered.has(who) || offered.size === AUTHORS_MAX) continue;
    offered.add(who);
    // The writes of one commit or revert may take several lines.
    const run = isCommit || note?.startsWith(REVERT_NOTE) === true ? all.filter(matcherOf(author)) : [line];
    const to = Math.min(...run.map(({ before }) => before));
    const deletesNewer = run.some(({ parts }) => parts.some(({ kind }) => kind === 'created'));
    // Without --to, the revert finds the beginning of the commit, which may not be listed. It cannot do that in a backup.
    const isWhole = isCommit && revert.fromBackup === undefined;
    const start = isWhole ? { to: undefined } : { to, deletesNewer, isAtomic: isCommit };
    const command = revertLine({ ...revert, ...author, ...start });
    const what = isWhole
      ? `the commit ${JSON.stringify(note)}, which is all changes with that note`
      : `the changes of ${who} after revision ${to}`;
    print(terminalText(`to undo only ${what}: ${command}`));
  }
  const whose = isFiltering(revert) ? "this author's" : "everybody's";
  print(`to undo a line and ${whose} later changes, but keep new names: ${revertLine(revert)}`);
}

/** Such as `2026-12-01 14:02:11 to 14:02:14`. */
function periodOf({ first_time: first, last_time: last }: Burst): string {
  const [from = '', to = ''] = [first, last].map((time) => (time === undefined ? 'now' : localTime(time)));
  return from === to ? from : `${from} to ${to.replace(from.slice(0, from.indexOf(' ') + 1), '')}`;
}
