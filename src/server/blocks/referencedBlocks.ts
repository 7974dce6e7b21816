import { setImmediate as nextTurn } from 'node:timers/promises';
import type { HashList } from '../../protocol/command.js';
import { CompactSet } from '../../util/compactSet.js';
import { SLICE_CHARS } from '../../util/slices/sliced.js';
import type { FileView } from '../stateMachine/fileMetadata.js';

/** How long marking runs before yielding to the event loop. */
const TURN_MS_MAX = 5;

/** Anything that may be a SHA-256: hex, possibly without leading zeros, or base64 in either alphabet. */
const HEX = /[0-9a-f]{56,64}/gi;
const BASE64 = /[A-Za-z0-9+/_-]{43}/g;

/**
 * The keys of all blocks that files refer to. Hash lists are opaque, so marking is conservative: anything that looks like a
 * hash counts. A false match keeps an extra block, but never loses one.
 */
export async function referencedBlocks(files: FileView): Promise<ReadonlySet<string>> {
  const keys = new Set<string>();
  await visitBlocks(hashListsOf(files), (key) => keys.add(key));
  return keys;
}

/** The same for the mark phase of a server, whose heap could not hold the keys. */
export async function markBlocks(files: FileView): Promise<Pick<CompactSet, 'has'>> {
  const keys = new CompactSet();
  await visitBlocks(hashListsOf(files), (key) => keys.add(key));
  return keys;
}

/** Visits the key of each block in these lists, and yields to the event loop in between. A key may come more than once. */
export async function visitBlocks(
  hashLists: Iterable<HashList>,
  visit: (key: string) => unknown,
): Promise<void> {
  let turnEndsAt = performance.now() + TURN_MS_MAX;
  let found = 0;
  for (const hashList of hashLists)
    // A single file may have 100,000 hashes, so the time is checked inside it, too.
    for (const key of keysOf(hashList)) {
      if (key !== undefined) visit(key);
      found += 1;
      if (found % KEYS_PER_LOOK !== 0 || performance.now() < turnEndsAt) continue;
      await nextTurn();
      turnEndsAt = performance.now() + TURN_MS_MAX;
    }
}

export function* hashListsOf(files: FileView): Generator<HashList, void, undefined> {
  for (const [, { hashList }] of files) yield hashList;
}

/** The keys of one file, without yielding. */
export function blocksOf(hashList: HashList): string[] {
  return [...keysOf(hashList)].filter((key) => key !== undefined);
}

const KEYS_PER_LOOK = 64;

/** Undefined marks a part that had no key but still took time. */
type Keys = Generator<string | undefined, void, undefined>;

function* keysOf(hashList: HashList): Keys {
  if (typeof hashList === 'string') yield* keysInText(hashList);
  else if (typeof hashList !== 'object') yield undefined;
  else if ('base64' in hashList) yield* keysInBytes(hashList.base64);
  else if ('struct' in hashList)
    for (const [name, member] of hashList.struct) {
      yield* keysInText(name);
      yield* keysOf(member);
    }
  else if (Array.isArray(hashList)) for (const item of hashList as readonly HashList[]) yield* keysOf(item);
}

const DIGEST_BYTES = 32;

/** A binary value may hold hashes as text, or digests one after another. */
function* keysInBytes(base64: string): Keys {
  const bytes = Buffer.from(base64, 'base64');
  const text = bytes.toString('latin1');
  // A client may also have sent the hex digits as if they were base64.
  if (base64.search(HEX) >= 0) yield* keysInText(base64);
  if (bytes.length > DIGEST_BYTES && !/[^\s!-~]/.test(text)) yield* keysInText(text);
  else if (bytes.length === 0 || bytes.length % DIGEST_BYTES !== 0) yield* keysInText(base64);
  else
    for (let at = 0; at < bytes.length; at += DIGEST_BYTES)
      yield bytes.toString('hex', at, at + DIGEST_BYTES);
}

function* keysInText(text: string): Keys {
  let isHex = false;
  for (const hash of matchesOf(HEX, text)) {
    isHex = true;
    yield hash.toLowerCase().padStart(64, '0');
  }
  if (isHex) return;
  for (const hash of matchesOf(BASE64, text))
    yield Buffer.from(hash, hash.search(/[_-]/) < 0 ? 'base64' : 'base64url').toString('hex');
  yield undefined;
}

/** Matches long text lazily. Short text uses `match`, because `matchAll` copies the regular expression. */
function* matchesOf(pattern: RegExp, text: string): Generator<string, void, undefined> {
  if (text.length <= SLICE_CHARS) yield* text.match(pattern) ?? [];
  else for (const [match] of text.matchAll(pattern)) yield match;
}
