import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { findRoundedNumbers, notJson, outsideStrings, valueOfBytes } from '../../protocol/valueInput.js';
import type { JsonValue, KeyStep } from '../../client/index.js';
import { UsageError } from './command.js';
import { nameOf, readBytes, readInput } from './inputFile.js';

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
  const [text, ...more] = texts;
  if (json) {
    if (text === undefined || more.length > 0)
      throw new UsageError(`with --json there must be one value, got ${texts.length}`);
    return text === '-' ? givenValue([], { json, file: '-' }, config) : givenItem(text, flags);
  }
  if (text === undefined)
    throw new UsageError("no value was given: to read stdin, use --file -; for an empty list, --json '[]'");
  if (more.length === 0)
    throw new UsageError(
      `kv put stores a list: to store one value, use kv set; for a list of one string, --json '["VALUE"]'`,
    );
  return texts.map((each, at) => intact(each, `value ${at + 1}`));
}

/** The value that `set` stores: the argument, or the exact bytes of the file or of stdin. @throws CommandError */
export async function givenPlainValue(
  text: string | undefined,
  { file }: ValueFlags,
  config: string,
): Promise<Pick<KeyStep, 'value' | 'encoding'>> {
  if ((text === undefined) === (file === undefined))
    throw new UsageError('after the cluster and the key, give the value either as an argument or by --file');
  if (text !== undefined && text !== '-') return { value: intact(text, 'the value') };
  const bytes = await readBytes(file ?? '-', config);
  if (bytes.length > 0) return shorterFormOf(bytes);
  throw new UsageError(
    `${nameOf(file ?? '-')} is empty; nothing was written; for an empty value, give the argument ''`,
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
  if (text === '-')
    throw new UsageError(`kv append does not read stdin: give the item, or --json '"-"' for a dash`);
  // `"$(cat value.json)"` includes the file's byte order mark and line end.
  return json ? parsed(intact(text.trim(), 'the value'), 'the value') : intact(text, 'the value');
}

/** The hashes of `update`: the arguments, or the lines of the file that are not blank. @throws CommandError */
export async function givenHashes(
  texts: readonly string[],
  { file, allowEmpty = false }: ValueFlags & { readonly allowEmpty?: boolean },
  config?: string,
): Promise<readonly string[]> {
  if (file === undefined) {
    if (texts.join() === '-') return givenHashes([], { file: '-' }, config);
    if (texts.length > 0 || allowEmpty) return texts.map((each, at) => intact(each, `hash ${at + 1}`));
    throw new UsageError('no hash was given: to read stdin, use --file -; for an empty file, --allow-empty');
  }
  const lines = linesOf(await textOf(file, texts, config)).map((line) => line.trim());
  // Two hashes on a line, the output of sha256sum or the columns of a table would be stored as one hash that matches no block.
  const wrong = lines.findIndex((line) => !/^[!#-&(-+\--:<-~]*$/.test(line));
  if (wrong >= 0)
    throw new UsageError(
      `${nameOf(file)}, line ${wrong + 1} is not one hash: write one on each line, in ASCII, without blanks, quotes, commas or semicolons`,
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
  if (texts.length > 0) throw new UsageError('give the values as arguments or by --file, not both');
  return readInput(file, config);
}

/** Splits text at any kind of line ending, and drops the blank lines that editors leave at the end. */
function linesOf(text: string): string[] {
  const lines = text.split(/\r\n|\r|\n/);
  return lines.slice(0, lines.findLastIndex((line) => line.trim() !== '') + 1);
}

function parsed(text: string, name: string): JsonValue {
  let json: JsonValue;
  let members = 0;
  try {
    json = JSON.parse(text, (_name, value: unknown) => {
      if (value instanceof Object && !Array.isArray(value)) members += Object.keys(value).length;
      if (typeof value !== 'number' || Number.isFinite(value)) return value;
      throw new RangeError('a number is too large to be stored');
    }) as JsonValue;
  } catch (error) {
    throw new UsageError(notJson(name, text, error));
  }
  // Each member has one colon, and JSON.parse keeps only the last member of each name.
  if (outsideStrings(text).split(':').length - 1 > members)
    throw new UsageError(`${name} has the same name twice in one object: remove or rename one of them`);
  requireExactNumbers(text, name);
  return json;
}

/**
 * Numbers are stored as doubles, which cannot hold a 64-bit id, or a fraction with more than 17 digits.
 * @throws CommandError
 */
export function requireExactNumbers(json: string, name: string): void {
  const [rounded] = findRoundedNumbers(json);
  if (rounded !== undefined)
    throw new UsageError(
      `${name} has a number at position ${rounded.index} that would be rounded: put it in quotes, or store the text with kv set`,
    );
}

/**
 * Refuses the stray characters that `$(cat FILE)` leaves in an argument if the file was saved on Windows.
 * @throws CommandError
 */
export function intact(text: string, name: string): string {
  const stray = hasLostBytes(text)
    ? 'is not UTF-8: convert it with iconv'
    : STRAY_CHARACTERS.find(([pattern]) => pattern.test(text))?.[1];
  if (stray === undefined) return text;
  throw new UsageError(`${name} ${stray}; kv set --file stores the exact bytes of a file`);
}

const STRAY_CHARACTERS = [
  [/^\ufeff/, 'begins with a byte order mark: remove it'],
  [/\r$/, "ends with a carriage return: remove it with tr -d '\\r'"],
] as const;

/** Node.js puts U+FFFD in place of the invalid bytes of an argument. Only Linux shows whether it has done so. */
function hasLostBytes(argument: string): boolean {
  if (!argument.includes('\ufffd')) return false;
  try {
    const typed = readFileSync('/proc/self/cmdline');
    return !isUtf8(typed) || !typed.includes(argument);
  } catch {
    return true;
  }
}

function isJsonContainer(text: string): boolean {
  try {
    return typeof JSON.parse(text) === 'object';
  } catch {
    return false;
  }
}
