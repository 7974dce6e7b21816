import { createHash } from 'node:crypto';
import { itemsOf, keyFrom } from './hashLists.js';

/** The largest block that any store accepts. */
export const BLOCK_BYTES_MAX = 8 * 1024 * 1024;

/** The default block size of `sync`. `put` and `PUT /files` share it, so that equal contents have equal hash lists. */
export const SYNC_BLOCK_BYTES = 65_536;

/** A hash list of this length fits into one request. */
export const BLOCKS_MAX = 50_000;

/** The block size for a file: the default, doubled until the file has at most `blocksMax` blocks. */
export function blockBytesFor(fileBytes: number, blocksMax = BLOCKS_MAX): number {
  let blockBytes = SYNC_BLOCK_BYTES;
  while (fileBytes > blocksMax * blockBytes) blockBytes *= 2;
  return blockBytes;
}

/** A request body for `POST /blocks/stored` that shows whether a server and its disk or object store are alive. */
export const PING = { hashes: ['0'.repeat(64)] };

/** The key of a block: the SHA-256 of its bytes. */
export function keyOf(block: Uint8Array): string {
  return createHash('sha256').update(block).digest('hex');
}

/** The keys in a hash list, in order. A tombstone and the mark of an empty file are not keys. */
export function keysIn(hashList: unknown): string[] {
  return itemsOf(hashList).flatMap((item) => {
    if (item instanceof Uint8Array) return item.length === 32 ? [Buffer.from(item).toString('hex')] : [];
    return typeof item === 'string' ? (keyFrom(item) ?? []) : [];
  });
}

/** Whether the text has the form of a key: 64 lower-case hex digits. */
export function isKey(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text);
}

/** Splits a stream into blocks. An empty stream gives one empty block. */
export async function* blocksOf(chunks: AsyncIterable<Buffer>, blockBytes: number): AsyncIterable<Buffer> {
  let held: Buffer[] = [];
  let heldBytes = 0;
  let isEmpty = true;
  for await (const chunk of chunks) {
    held.push(chunk);
    for (heldBytes += chunk.length; heldBytes >= blockBytes; heldBytes -= blockBytes) {
      const bytes = Buffer.concat(held);
      held = [bytes.subarray(blockBytes)];
      isEmpty = false;
      yield bytes.subarray(0, blockBytes);
    }
  }
  if (heldBytes > 0 || isEmpty) yield Buffer.concat(held);
}
