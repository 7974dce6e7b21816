// The flags that select an author, and the columns that show one.
import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  type Attribution,
  AUTHOR_KINDS,
  authorText,
  isAttributed,
  cleanNote,
} from '../../protocol/authors.js';
import { terminalText } from '../shared/command.js';
import { table } from '../shared/table.js';

export function addAuthorFlags(command: Command): Command {
  return command
    .option('--by <name>', 'only the changes made with the token or certificate of this name', requireText)
    .addOption(
      new Option('--by-kind <kind>', 'only the changes made by this kind of author').choices(AUTHOR_KINDS),
    )
    .option(
      '--by-note <text>',
      'only the changes with this note; by default, sync uses the host name as its note',
      requireText,
    );
}

/** An unset variable must not select everybody, or nobody. */
function requireText(text: string): string {
  if (cleanNote(text) === '') throw new InvalidArgumentError('It cannot be empty; log shows the authors.');
  return text;
}

/** A table with columns for authors and notes, unless they would say nothing. */
export function tableWithAuthors(
  heading: readonly string[],
  rows: readonly (readonly [Attribution, ...string[]])[],
): string {
  const hasNotes = rows.some(([{ note }]) => note !== undefined);
  const added = hasNotes ? 2 : Number(rows.some(([change]) => isAttributed(change)));
  return table(
    [...heading, ...['AUTHOR', 'NOTE'].slice(0, added)],
    rows.map(([{ author, note = '' }, ...cells]) => [
      ...cells,
      ...[authorText(author), note].slice(0, added).map((text) => terminalText(text, true)),
    ]),
  );
}
