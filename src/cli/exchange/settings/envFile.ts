// Reads a `.env` file. `util.parseEnv` would drop a line that it does not understand, and knows no line numbers.
import { lineAt, LineError, type Setting } from './setting.js';

/** Neither a comment of another language, nor a flag or the end of Base64 that continues the line before. */
const ASSIGNMENT = /^\s*(?:export\s+)?(?![;-]|\/\/)([^\s=#"'`+]+)\s*=(?!=\s*$)\s*/;
const QUOTES = ['"', "'", '`'];
const BLANK_OR_COMMENT = /^\s*(?:#|$)/;
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\' };
/** Shells and some libraries remove the backslash of these escapes, and other libraries keep it. */
const DISPUTED_ESCAPE = /(?<!\\)(?:\\\\)*\\[$`!]/;
const DISPUTED =
  "tools disagree on \\$, \\`, \\! and $'...'; put the value in single quotes, exactly as it should be stored";
const EXPANDED =
  'tools disagree on whether $ is expanded here; write the value out, or put it in single quotes to store it as it is';
/** `${…}`, `$(…)`, a word like `$HOME`, or a name with an underscore, which no hash of a password has. */
const REFERENCE = /\$[{(]|(?<![A-Za-z\d$])\$[A-Z_][A-Z\d_]+\b|(?<!\$)\$(?:[A-Z]+_[A-Z]|[a-z]+_[a-z])/;
/** Base64 on two lines, the second of which looks like an empty variable. */
const WRAPPED_BASE64 = /^(?:[A-Za-z\d+/]{60,}\n[A-Za-z\d/]+|[A-Za-z\d+/]{16,}\n(?=.*[a-z/])[A-Za-z\d/]+)=$/;

/** The names that follow a `$`, each with its first line. */
type References = Map<string, number>;

/** @param text with line feeds as its line ends @throws LineError */
export function* readEnv(text: string): Generator<Setting, void, undefined> {
  const endOfLine = (from: number): number =>
    text.includes('\n', from) ? text.indexOf('\n', from) : text.length;
  const names = new Set<string>();
  const references: References = new Map();
  let previousValue = '';
  for (let at = 0, line = 1; at < text.length; line += 1) {
    const row = text.slice(at, endOfLine(at));
    const rowAt = at;
    at += row.length + 1;
    const joined = `${previousValue}\n${row.trim()}`;
    previousValue = '';
    if (joined.length % 4 === 1 && WRAPPED_BASE64.test(joined))
      throw new LineError(
        line,
        "this line seems to continue the Base64 of the line before; join the two lines, or write an empty value as ''",
      );
    if (BLANK_OR_COMMENT.test(row)) continue;
    const [opening, name] = ASSIGNMENT.exec(row) ?? [];
    if (opening === undefined || name === undefined)
      throw new LineError(
        line,
        'this line is neither NAME=VALUE nor a comment with #; put a value of several lines in quotes',
      );
    names.add(name);
    const quote = row.charAt(opening.length);
    if (!QUOTES.includes(quote)) {
      const value = withoutComment(row.slice(row.indexOf('=') + 1)).trim();
      if (/\\[$`!]|^\$'/.test(value)) throw new LineError(line, DISPUTED);
      checkDollars(value, line, references);
      yield { name, line, value };
      previousValue = value;
      continue;
    }
    const from = rowAt + opening.length;
    const { value, end } = readQuoted(text, from, line, references);
    at = endOfLine(end) + 1;
    if (!BLANK_OR_COMMENT.test(text.slice(end, at)))
      throw new LineError(
        line,
        `text follows the closing quote; inside double quotes, write \\" for a quote and \\\\ for a backslash`,
      );
    yield { name, line, value };
    line += lineAt(text.slice(from, end), Infinity) - 1;
  }
  for (const [name, line] of references) if (names.has(name)) throw new LineError(line, EXPANDED);
}

/**
 * Shells, Compose and many libraries expand `$`, and Node.js does not. Refuses what looks like a reference.
 * Any other name may be part of a password, so it counts only if the file defines it.
 *
 * @param text a part of a value that is unquoted or in double quotes @throws LineError
 */
function checkDollars(text: string, firstLine: number, references: References): void {
  for (const [at, row] of text.split('\n').entries()) {
    if (REFERENCE.test(row)) throw new LineError(firstLine + at, EXPANDED);
    for (const [, name = ''] of row.matchAll(/\$(\w+)/g))
      if (!references.has(name)) references.set(name, firstLine + at);
  }
}

/** As in a shell, parts in single and in double quotes may alternate: `'it'"'"'s'`. @throws LineError */
function readQuoted(
  text: string,
  start: number,
  line: number,
  references: References,
): { value: string; end: number } {
  let value = '';
  for (let from = start, partLine = line; ;) {
    const quote = text.charAt(from);
    const to = findClosingQuote(text, from + 1, quote);
    if (to < 0) throw new LineError(line, 'the value lacks its closing quote');
    const quoted = text.slice(from + 1, to);
    if (quote === '"') {
      const disputedAt = quoted.search(DISPUTED_ESCAPE);
      if (disputedAt >= 0) throw new LineError(partLine + lineAt(quoted, disputedAt) - 1, DISPUTED);
      checkDollars(quoted, partLine, references);
    }
    partLine += lineAt(quoted, Infinity) - 1;
    value +=
      quote === '"'
        ? quoted.replace(/\\([^])/g, (escape, letter: string) => ESCAPES[letter] ?? escape)
        : quoted;
    from = to + 1;
    if (![`'"`, `"'`].includes(text.slice(to, from + 1))) return { value, end: from };
  }
}

/** As in a shell, `#` begins a comment only after a blank. */
function withoutComment(value: string): string {
  const at = value.search(/\s#/);
  return at < 0 ? value : value.slice(0, at);
}

function findClosingQuote(text: string, from: number, quote: string): number {
  for (let at = from; at < text.length; at += 1) {
    if (text[at] === quote) return at;
    if (text[at] === '\\' && quote === '"') at += 1;
  }
  return -1;
}
