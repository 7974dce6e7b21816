// Validates file names and hash lists. Whatever is stored must be representable in every later XML-RPC reply.
import type { HashList } from './command.js';
import type { Sliced } from '../util/slices/sliced.js';
import { CALL_LIMITS, readDouble } from '../wire/xmlrpc/parser.js';
import { indexOfForbidden } from '../wire/xml/text.js';
import { InputError } from './inputError.js';

/** Longest file name, in bytes of UTF-8. */
export const NAME_BYTES_MAX = 4096;

const ITEMS_PER_SLICE = 2_000;

/**
 * A file name that can be stored: 1 to 4096 bytes, only characters that XML can carry.
 * @throws InputError
 */
export function checkFileName(what: string, name: unknown): string {
  if (typeof name !== 'string') throw new InputError(`${what} must be a string`);
  if (name === '') throw new InputError(`${what} must not be empty`);
  const bytes = Buffer.byteLength(name);
  if (bytes > NAME_BYTES_MAX)
    throw new InputError(`${what} is ${bytes} bytes long; at most ${NAME_BYTES_MAX} are allowed`);
  if (indexOfForbidden(name) !== -1) throw new InputError(`${what} holds a character that XML cannot carry`);
  return name;
}

/**
 * Clients of libxmlrpc-c cannot read a reply with a character beyond the Basic Multilingual Plane: one such name hides
 * the whole map from them.
 *
 * @throws InputError
 */
export function refuseBeyondBmp(text: string): void {
  const beyond = /[\u{10000}-\u{10ffff}]/u.exec(text)?.[0];
  if (beyond === undefined) return;
  const code = beyond.codePointAt(0)?.toString(16).toUpperCase() ?? '';
  throw new InputError(
    `U+${code} is beyond the Basic Multilingual Plane, and this server was started with --names bmp: use other characters`,
  );
}

/**
 * Accepts exactly the JSON that `hashListFromXml` can produce.
 * @param checkText sees every string, and throws to refuse it
 * @throws InputError
 */
export function* checkHashList(hashList: unknown, checkText?: (text: string) => void): Sliced<HashList> {
  const pending: (readonly [items: readonly unknown[], depth: number])[] = [[[hashList], 0]];
  let count = 0;
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const [items, depth] = next;
    if (depth > CALL_LIMITS.depthMax)
      throw new InputError(`hashlist is nested more than ${CALL_LIMITS.depthMax} lists or structs deep`);
    for (const item of items) {
      if ((count += 1) % ITEMS_PER_SLICE === 0) yield;
      if (typeof item === 'string') {
        if (indexOfForbidden(item) !== -1)
          throw new InputError('hashlist holds a character that XML cannot carry');
        checkText?.(item);
      } else if (!isScalar(item)) pending.push([partsOf(item), depth + 1]);
    }
  }
  return hashList as HashList;
}

function isScalar(item: unknown): boolean {
  if (typeof item === 'boolean' || Number.isSafeInteger(item)) return true;
  const [tag, text] = taggedIn(item);
  if (typeof text !== 'string') return false;
  if (tag === 'base64') return Buffer.from(text, 'base64').toString('base64') === text;
  if (tag === 'double') return readDouble(text)?.text === text;
  const isInteger = tag === 'i8' && /^-?[1-9]\d{0,18}$/.test(text);
  return isInteger && !Number.isSafeInteger(Number(text)) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
}

/** The items of a list, or the names and values of a struct. @throws InputError for anything else */
function partsOf(item: unknown): readonly unknown[] {
  if (Array.isArray(item)) return item;
  const [tag, members] = taggedIn(item);
  const isStruct =
    tag === 'struct' &&
    Array.isArray(members) &&
    members.every(isMember) &&
    new Map(members).size === members.length;
  if (isStruct) return members.flat();
  throw new InputError(
    'hashlist must be a list of strings such as ["9f86d0…"], or another value that updatefile can store, in the ' +
      'JSON form in which this server returns it',
  );
}

function isMember(member: unknown): member is [string, unknown] {
  return Array.isArray(member) && member.length === 2 && typeof member[0] === 'string';
}

/** The name and value of an object's only member; empty for any other value. */
function taggedIn(item: unknown): readonly unknown[] {
  const members =
    typeof item === 'object' && item !== null && !Array.isArray(item) ? Object.entries(item) : [];
  return members.length === 1 ? (members[0] ?? []) : [];
}
