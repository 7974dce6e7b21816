import type { BatchLimits } from '../util/batches.js';

/** A block and its key. */
export interface NamedBlock {
  readonly hash: string;
  readonly block: Uint8Array;
}

/** Larger blocks are sent individually. */
export const SMALL_BLOCK_BYTES = 64 * 1024;

/** The limits of a request with many small blocks. */
export const blockBatches: BatchLimits<NamedBlock> = {
  atOnce: 4,
  itemsMax: 256,
  bytesMax: 1024 * 1024,
  bytesOf: ({ block }) => block.byteLength,
};

const HASH_BYTES = 32;
const HEAD_BYTES = HASH_BYTES + 4;

/** Packs blocks into one body. For each: its SHA-256 (32 bytes), its length (4 bytes, big-endian), and its bytes. */
export function packBlocks(blocks: readonly NamedBlock[]): Buffer {
  return Buffer.concat(
    blocks.flatMap(({ hash, block }) => {
      const head = Buffer.alloc(HEAD_BYTES, hash, 'hex');
      head.writeUInt32BE(block.byteLength, HASH_BYTES);
      return [head, block];
    }),
  );
}

/** The blocks in a body, without verifying their hashes; undefined if the body is truncated. */
export function unpackBlocks(body: Buffer): NamedBlock[] | undefined {
  const blocks: NamedBlock[] = [];
  for (let at = 0; at < body.length;) {
    const from = at + HEAD_BYTES;
    if (from > body.length) return undefined;
    const hash = body.toString('hex', at, at + HASH_BYTES);
    at = from + body.readUInt32BE(at + HASH_BYTES);
    if (at > body.length) return undefined;
    blocks.push({ hash, block: body.subarray(from, at) });
  }
  return blocks;
}
