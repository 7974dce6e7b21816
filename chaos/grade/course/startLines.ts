import { shown } from '../../../src/config/savedText.js';
import { UsageError } from '../../flags.js';

/** A line, or several if a quoted cell has line breaks in it. */
const ROW = /(?:(?<=^|[,;\t])"(?:[^"]|"")*"(?=[,;\t]|$)|.)+/gm;

/** A cell as spreadsheets write it, and the separator after it. */
const cellsBy = (separator: string): RegExp =>
  new RegExp(` *(?:"((?:[^"]|"")*)" *|([^${separator}]*))(?:${separator}|$)`, 'gy');

interface StartLineRules {
  /** The names of the submissions. */
  readonly names: readonly string[];
  /** @throws UsageError beginning with `where`, when no server can be started with the line */
  readonly check: (line: string, where: string) => void;
}

/**
 * The start lines of individual submissions, by name: a row for each, as `NAME: LINE` or as two cells of a spreadsheet.
 * Comments, headings above the first start line, and names without a line are skipped.
 *
 * @throws UsageError that names the row
 */
export function parseStartLines(
  text: string,
  file: string,
  { names, check }: StartLineRules,
): ReadonlyMap<string, string> {
  const lines = new Map<string, string>();
  const rows = [...text.matchAll(ROW)].filter(([row]) => !/^[\s,;]*$|^\s*"?#/.test(row));
  for (const { 0: row, index } of rows) {
    const where = `${file}, line ${text.slice(0, index).split('\n').length}`;
    const readings = readingsOf(row.trim());
    const [found] = readings.flatMap(([given, line]) =>
      namesLike(given, names).map((name) => ({ name, line })),
    );
    if (found === undefined) {
      if (lines.size === 0 && !row.includes('{')) continue;
      const [given = ''] = row.split(/[:,;\t]/);
      throw new UsageError(
        `${where}: there is no submission ${shown(given)}: write the name of its folder, a colon, and its start line`,
      );
    }
    if (found.line === '') continue;
    if (lines.has(found.name))
      throw new UsageError(`${where}: ${shown(found.name)} already has a start line`);
    check(found.line, where);
    lines.set(found.name, found.line);
  }
  if (lines.size === 0 && rows.length > 0)
    throw new UsageError(
      `${file} has no start line for any submission: write NAME: LINE, with the name of a folder`,
    );
  return lines;
}

/** A name may contain any separator, and be in any column: the first interpretation that names a submission wins. */
function readingsOf(row: string): (readonly [name: string, line: string])[] {
  const byColon = [...row.matchAll(/:/g)].map(
    ({ index }) => [unquoted(row.slice(0, index)), unquoted(row.slice(index + 1))] as const,
  );
  const byCells = [',', ';', '\t'].flatMap((separator) => {
    const cells = [...row.matchAll(cellsBy(separator))].map(([, quoted, plain = '']) =>
      (quoted?.replaceAll('""', '"') ?? plain).trim(),
    );
    const line = cells.find((cell) => cell.includes('{'));
    return cells.map((name, column) => [name, line ?? cells[column + 1] ?? ''] as const);
  });
  return [...byColon, ...byCells];
}

/** Without the quotes that YAML would put around the whole text. */
function unquoted(text: string): string {
  return text.trim().replace(/^"([^"]*)"$|^'([^']*)'$/, '$1$2');
}

/**
 * The name itself, or else the only one that differs in nothing but letter case, Unicode form and kind of white space.
 */
function namesLike(given: string, names: readonly string[]): string[] {
  if (names.includes(given)) return [given];
  const folded = (name: string): string => name.normalize('NFKC').toLowerCase().trim();
  const alike = names.filter((name) => folded(name) === folded(given));
  return alike.length === 1 ? alike : [];
}
