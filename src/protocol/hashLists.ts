// How clients write and interpret hash lists. The dashboard runs this module in a browser, without the APIs of Node.js.

/** How the course's clients mark a deleted file. */
const TOMBSTONE = '0';
/** The hash of the empty block. */
export const EMPTY_BLOCK = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';
/** How the course's clients write an empty file, besides a list without hashes. */
const EMPTY: ReadonlySet<unknown> = new Set(['-1', -1, EMPTY_BLOCK]);

/**
 * The hash list to send for a file. An empty file gets the hash of the empty block: Java clients read the first hash
 * without checking that there is one, and some clients treat an empty list as a deletion.
 */
export function hashListOf(content: readonly string[] | null): string[] {
  if (content === null) return [TOMBSTONE];
  return content.length === 0 ? [EMPTY_BLOCK] : [...content];
}

/** The content that a hash list stands for, or why it is invalid. Lists are opaque to the service. */
export function contentIn(hashList: unknown): readonly string[] | null | { readonly reason: string } {
  if (isTombstone(hashList)) return null;
  const items = itemsOf(hashList);
  if (items.length === 0 || (items.length === 1 && EMPTY.has(items[0]))) return [];
  const keys = items.map((item) => (typeof item === 'string' ? keyFrom(item) : undefined));
  return keys.every((key) => key !== undefined)
    ? keys
    : { reason: 'its hash list contains items that are not SHA-256 hashes' };
}

/** Whether the hash list marks a deleted file. */
export function isTombstone(hashList: unknown): boolean {
  const items = itemsOf(hashList);
  return items.length === 1 && (items[0] === TOMBSTONE || items[0] === 0);
}

/** A client may send a single item instead of a list. */
export function itemsOf(hashList: unknown): readonly unknown[] {
  return Array.isArray(hashList) ? hashList : [hashList];
}

const HEX_BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/**
 * Normalizes a block hash from a client: a SHA-256 in upper- or lower-case hex, or in base64. Leading zeros may be
 * missing, because Java programs often print a hash as a number.
 *
 * @returns undefined when the text is not a hash
 */
export function keyFrom(text: string): string | undefined {
  if (/^[0-9a-f]{56,64}$/i.test(text)) return text.toLowerCase().padStart(64, '0');
  if (!/^[a-z0-9+/]{43}=$/i.test(text)) return undefined;
  return atob(text)
    .split('')
    .map((byte) => HEX_BYTES[byte.charCodeAt(0)])
    .join('');
}
