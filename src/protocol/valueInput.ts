// How the servers and the commands read the values that users give them.
import { isUtf8 } from 'node:buffer';

/** The members of a step that store these bytes. Text is always stored as a string, so equal bytes are equal values. */
export function valueOfBytes(bytes: Buffer): { readonly value: string; readonly encoding?: 'base64' } {
  return isUtf8(bytes)
    ? { value: bytes.toString() }
    : { value: bytes.toString('base64'), encoding: 'base64' };
}

/** Explains why JSON.parse rejected a text with this error, with hints for common mistakes. Quotes nothing. */
export function notJson(what: string, text: string, error: unknown): string {
  if (text.trim() === '') return `${what} is empty`;
  const sample = outsideStrings(text.slice(0, HINT_CHARS_MAX));
  const hint = JSON_MISTAKES.find(([pattern]) => pattern.test(sample))?.[1];
  const { message } = error as Error;
  const reason = message.endsWith(' is not valid JSON')
    ? `Unexpected character at position ${findSyntaxError(text, message)}`
    : message;
  return `${what} is not JSON: ${reason}${hint === undefined ? '' : `; JSON ${hint}`}`;
}

/** V8 gives the position of an error, or the ten characters on either side of it, or neither at the end of the text. */
export function findSyntaxError(text: string, message: string): number {
  const [, excerpt] = /^Unexpected token .*?, \.{3}"(.*)"(?:\.{3})? is not valid JSON$/s.exec(message) ?? [];
  if (excerpt !== undefined) return text.indexOf(excerpt) + 10;
  if (message.endsWith(' is not valid JSON'))
    // The error is near the start, where the excerpt has no fixed length.
    try {
      JSON.parse(PADDING + text.slice(0, PADDING.length + 1));
    } catch (error) {
      return findSyntaxError(PADDING + text, (error as Error).message) - PADDING.length;
    }
  return Number(/at position (\d+)/.exec(message)?.[1] ?? text.trimEnd().length);
}

const PADDING = ' '.repeat(50);

/** Searching all of a long text for the mistake would block a server. */
const HINT_CHARS_MAX = 256 * 1024;

const JSON_MISTAKES = [
  [/^[^'\u2018-\u201f]*?(?:\/[/*]|#)/, 'allows no comments'],
  [/['\u2018-\u201f]/, 'requires straight double quotes'],
  [/,\s*[\]}]/, 'allows no trailing commas'],
] as const;

/** JSON text with blanks in place of the contents of its strings. */
export function outsideStrings(json: string): string {
  return json.replaceAll(/\\./g, '  ').replaceAll(/"[^"]*"?/g, (text) => '"'.padEnd(text.length - 1) + '"');
}

/** Enough digits to identify any double, so programs print no more. */
const DIGITS_MAX = 17;
/** Spares most texts the search: 16 digits before the point, 18 significant digits, or a tiny magnitude. */
const MAYBE_ROUNDED =
  /(?:^|[\s:,[-])(?:\d{16}|[1-9][\d.]{18}|0\.0*[1-9]\d{17}|0\.0{200})|\d[eE]-\d{3,}(?:[\s,\]}]|$)/;
const NUMBER = /(?<![\d.eE+-])-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?(?![\d.eE])/g;

/** The numbers of a JSON text that a double cannot hold, such as most 64-bit ids. */
export function findRoundedNumbers(json: string): { readonly digits: string; readonly index: number }[] {
  if (json.startsWith('"') || !MAYBE_ROUNDED.test(json)) return [];
  const rounded = [];
  for (const { 0: digits, index } of outsideStrings(json).matchAll(NUMBER))
    if (isRounded(digits)) rounded.push({ digits, index });
  return rounded;
}

/** An integer must be printed back as it is. A fraction may move to the nearest double, but not lose digits. */
function isRounded(number: string): boolean {
  if (number.length < 16 && !/e/i.test(number)) return false;
  const digits = significantDigits(number);
  const double = Number(number);
  if (digits.length > DIGITS_MAX || (double === 0 && digits !== '')) return true;
  // Like JSON.stringify, `toExponential` gives the fewest digits that identify the double.
  return /^-?\d+(?:\.0+)?$/.test(number) && digits !== significantDigits(double.toExponential());
}

function significantDigits(number: string): string {
  return /^-?0*([1-9](?:\d*[1-9])?)/.exec(number.replace('.', ''))?.[1] ?? '';
}

/**
 * Makes each number that would be rounded infinite. Parsing would hide the rounding, whereas `checkValue` refuses an
 * infinite number, and a member that nobody reads stays legal. Positions stay the same.
 */
export function exposeRounding(json: string): string {
  let exposed = '';
  for (const { digits, index } of findRoundedNumbers(json))
    exposed += json.slice(exposed.length, index) + '1e999'.padEnd(digits.length);
  return exposed + json.slice(exposed.length);
}
