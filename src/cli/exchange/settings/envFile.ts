// Reads a `.env` file. `util.parseEnv` would drop a line that it does not understand, and knows no line numbers.
import { shown } from '../../../config/savedText.js';
import { lineAt, LineError, type Setting } from './setting.js';

/** Neither a comment of another language, nor a flag or the end of Base64 that continues the line before. */
const ASSIGNMENT = /^\s*(?:export\s+)?(?![;-]|\/\/)([^\s=#"'`+]+)\s*=(?!=\s*$)\s*/;
const QUOTES = ['"', "'", '`'];
const BLANK_OR_COMMENT = /^\s*(?:#|$)/;
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\' };

/** @param text with line feeds as its line ends @throws LineError */
export function* readEnv(text: string): Generator<Setting, void, undefined> {
  const endOfLine = (from: number): number =>
    text.includes('\n', from) ? text.indexOf('\n', from) : text.length;
  for (let at = 0, line = 1; at < text.length; line += 1) {
    const row = text.slice(at, endOfLine(at));
    const rowAt = at;
    at += row.length + 1;
    if (BLANK_OR_COMMENT.test(row)) continue;
    const [opening, name] = ASSIGNMENT.exec(row) ?? [];
    if (opening === undefined || name === undefined)
      throw new LineError(
        line,
        'this line is neither NAME=VALUE nor a comment with #; put a value of several lines in quotes',
      );
    const quote = row.charAt(opening.length);
    if (!QUOTES.includes(quote)) {
      yield { name, line, value: withoutComment(row.slice(row.indexOf('=') + 1)).trim() };
      continue;
    }
    const from = rowAt + opening.length + 1;
    const to = findClosingQuote(text, from, quote);
    if (to < 0) throw new LineError(line, `the value of ${shown(name)} lacks its closing quote`);
    at = endOfLine(to) + 1;
    if (!BLANK_OR_COMMENT.test(text.slice(to + 1, at)))
      throw new LineError(
        line,
        `text follows the closing quote of the value of ${shown(name)}; inside double quotes, write \\" for a quote and \\\\ for a backslash`,
      );
    const quoted = text.slice(from, to);
    const value =
      quote === '"'
        ? quoted.replace(/\\([^])/g, (escape, letter: string) => ESCAPES[letter] ?? escape)
        : quoted;
    yield { name, line, value };
    line += lineAt(quoted, quoted.length) - 1;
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
