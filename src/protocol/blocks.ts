import { createHash } from 'node:crypto';

/** The largest block that any store accepts. */
export const BLOCK_BYTES_MAX = 8 * 1024 * 1024;

/** A request body for `POST /blocks/stored` that shows whether a server and its disk or object store are alive. */
export const PING = { hashes: ['0'.repeat(64)] };

/** The key of a block: the SHA-256 of its bytes. */
export function keyOf(block: Uint8Array): string {
  return createHash('sha256').update(block).digest('hex');
}

/**
 * Normalizes a block hash from a client: a SHA-256 in upper- or lower-case hex, or in base64. Leading zeros may be
 * missing, because Java programs often print a hash as a number.
 *
 * @returns undefined when the text is not a hash
 */
export function keyFrom(text: string): string | undefined {
  if (/^[0-9a-f]{56,64}$/i.test(text)) return text.toLowerCase().padStart(64, '0');
  return /^[a-z0-9+/]{43}=$/i.test(text) ? Buffer.from(text, 'base64').toString('hex') : undefined;
}

/** The keys in a hash list, in order. A tombstone and the mark of an empty file are not keys. */
export function keysIn(hashList: unknown): string[] {
  const items: readonly unknown[] = Array.isArray(hashList) ? hashList : [hashList];
  return items.flatMap((item) => {
    if (item instanceof Uint8Array) return item.length === 32 ? [Buffer.from(item).toString('hex')] : [];
    return typeof item === 'string' ? (keyFrom(item) ?? []) : [];
  });
}

/** Whether the text has the form of a key: 64 lower-case hex digits. */
export function isKey(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text);
}
