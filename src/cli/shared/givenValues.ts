import { fstatSync } from 'node:fs';
import { notJson, outsideStrings, valueOfBytes } from '../../protocol/valueInput.js';
import type { JsonValue, KeyStep } from '../../client/index.js';
import { shown } from '../../config/savedText.js';
import { CommandError, EXIT, warn } from './command.js';
import { nameOf, readBytes, readInput } from './inputFile.js';

const DASH_WARNING = 'the value is the text "-"; to read the value from stdin, use --file -';

/** The flags that say where the values of a command come from, other than its arguments. */
export interface ValueFlags {
  readonly json?: boolean;
  /** A path, or `-` for stdin. */
  readonly file?: string;
}

/** The value that `put` stores: the list of the arguments or of the lines of the file, or one JSON value. @throws CommandError */
export async function givenValue(
  texts: readonly string[],
  flags: ValueFlags,
  config?: string,
): Promise<JsonValue> {
  const { file, json = false } = flags;
  if (file !== undefined) {
    const saved = await textOf(file, texts, config);
    return json ? parsed(saved, nameOf(file)) : linesOf(saved);
  }
  if (!json) {
    if (texts.length === 0 && isInputRedirected())
      warn('no value was given, so an empty list is stored; --file - reads stdin');
    if (texts.length === 1) hintAtJson(texts[0] ?? '');
    return warnedOf(texts);
  }
  const [text, ...more] = texts;
  if (text === undefined || more.length > 0)
    throw new CommandError(`with --json there must be one value, got ${texts.length}`, EXIT.usage);
  return givenItem(text, flags);
}

/** The value that `set` stores: the argument, or the exact bytes of the file. @throws CommandError */
export async function givenPlainValue(
  text: string | undefined,
  { file }: ValueFlags,
  config: string,
): Promise<Pick<KeyStep, 'value' | 'encoding'>> {
  if (text !== undefined && file === undefined) {
    if (text === '-') warn(DASH_WARNING);
    warnedOf([text]);
    return { value: text };
  }
  if (text !== undefined || file === undefined)
    throw new CommandError(
      'after the cluster and the key, give the value either as an argument or by --file',
      EXIT.usage,
    );
  const bytes = await readBytes(file, config);
  if (bytes.length > 0) return shorterFormOf(bytes);
  throw new CommandError(
    `${nameOf(file)} is empty; nothing was written; for an empty value, give the argument ''`,
    EXIT.usage,
  );
}

/** JSON takes six characters for a control character. The server stores Base64 of text as that text. */
function shorterFormOf(bytes: Buffer): Pick<KeyStep, 'value' | 'encoding'> {
  const plain = valueOfBytes(bytes);
  const value = bytes.toString('base64');
  return Buffer.byteLength(JSON.stringify(plain.value)) > value.length + 2
    ? { value, encoding: 'base64' }
    : plain;
}

/** The item that `append` adds: the argument, as it is or as JSON. @throws CommandError */
export function givenItem(text: string, { json = false }: ValueFlags): JsonValue {
  // `"$(cat value.json)"` includes the file's byte order mark.
  if (json) return parsed(text.replace(/^\ufeff/, ''), shown(text));
  hintAtJson(text);
  warnedOf([text]);
  return text;
}

/** The hashes of `update`: the arguments, or the lines of the file that are not blank. @throws CommandError */
export async function givenHashes(
  texts: readonly string[],
  { file }: ValueFlags,
  config?: string,
): Promise<readonly string[]> {
  if (file === undefined) return warnedOf(texts);
  const lines = linesOf(await textOf(file, texts, config)).map((line) => line.trim());
  // Two hashes on a line, the output of sha256sum or the columns of a table would be stored as one hash that matches no block.
  const wrong = lines.findIndex((line) => !/^[!#-&(-+\--:<-~]*$/.test(line));
  if (wrong >= 0)
    throw new CommandError(
      `${nameOf(file)}, line ${wrong + 1}: ${shown(lines[wrong] ?? '')} is not one hash: write one on each line, in ` +
        'ASCII, without blanks, quotes, commas or semicolons',
      EXIT.usage,
    );
  return lines.filter((line) => line !== '');
}

/** The JSON value in a file, or the list of its values if it has JSON Lines. @throws CommandError */
export async function givenJsonOrLines(file: string, config: string): Promise<JsonValue> {
  const text = await readInput(file, config);
  const [first = '', ...others] = linesOf(text.trim());
  if (others.length === 0 || !isJsonContainer(first)) return parsed(text, nameOf(file));
  return linesOf(text).flatMap((line, at) =>
    line.trim() === '' ? [] : [parsed(line, `${nameOf(file)}, line ${at + 1},`)],
  );
}

async function textOf(file: string, texts: readonly string[], config?: string): Promise<string> {
  if (texts.length > 0)
    throw new CommandError('give the values as arguments or by --file, not both', EXIT.usage);
  return readInput(file, config);
}

/** Splits text at any kind of line ending, and drops the blank lines that editors leave at the end. */
function linesOf(text: string): string[] {
  const lines = text.split(/\r\n|\r|\n/);
  return lines.slice(0, lines.findLastIndex((line) => line.trim() !== '') + 1);
}

function parsed(text: string, name: string): JsonValue {
  try {
    const json = JSON.parse(text, (_name, value: unknown) => {
      if (typeof value !== 'number' || Number.isFinite(value)) return value;
      throw new RangeError('a number is too large to be stored');
    }) as JsonValue;
    warnOfRounding(text);
    return json;
  } catch (error) {
    throw new CommandError(notJson(name, text, error).replaceAll(/\s*[\r\n]\s*/g, ' '), EXIT.usage);
  }
}

/** Numbers are stored as doubles, which cannot hold every integer above 2^53, such as a 64-bit id. */
export function warnOfRounding(json: string): void {
  const integers = outsideStrings(json).match(/(?<![\d.eE+-])-?\d{16,}(?![\d.eE])/g) ?? [];
  const rounded = integers.find(
    (digits) => Number(digits).toLocaleString('en', { useGrouping: false }) !== digits,
  );
  if (rounded !== undefined)
    warn(
      `the number ${rounded} is rounded to ${Number(rounded)}; write it as a string to keep all its digits`,
    );
}

/**
 * Warns about the stray characters that `$(cat FILE)` leaves in an argument if the file was saved on Windows. The
 * arguments are still stored unchanged.
 */
function warnedOf(texts: readonly string[]): readonly string[] {
  const odd = texts.find((text) => /^\ufeff|\r$|\ufffd/.test(text));
  if (odd !== undefined)
    warn(
      `${shown(odd)} is stored as it is, with a byte order mark, a carriage return or bytes that were no ` +
        'UTF-8; --file reads a file however it was saved',
    );
  return texts;
}

/** A JSON object or list that is given without `--json` is stored as a string, which is rarely meant. */
function hintAtJson(text: string): void {
  if (isJsonContainer(text))
    warn('the value is stored as a string in a list; add --json to store it as JSON');
}

/** After `put` with a single string. A string that looks like JSON has had its own hint. */
export function hintAtPlainText(text: string): void {
  if (text === '-') warn(DASH_WARNING);
  else if (!isJsonContainer(text))
    warn('kv put has stored a list of one string; to store plain text, use kv set');
}

function isJsonContainer(text: string): boolean {
  try {
    return typeof JSON.parse(text) === 'object';
  } catch {
    return false;
  }
}

function isInputRedirected(): boolean {
  const input = fstatSync(0);
  return input.isFIFO() || input.isFile();
}
