// The content of a file as blocks, in the format of the sync client. The library and the command line share this code.
import { BLOCK_BYTES_MAX, blockBytesFor, BLOCKS_MAX, blocksOf, keyOf } from '../../protocol/blocks.js';
import { contentIn } from '../../protocol/hashLists.js';
import { forEachOf } from '../../util/concurrency.js';
import { ClientError, isEpochMoved } from '../cluster/errors.js';
import type { StoredBlocks } from '../cluster/httpBlocks.js';

/** The number of blocks that are held in memory and transferred together. */
const BLOCKS_AT_ONCE = 16;

export const FILE_BYTES_MAX = BLOCKS_MAX * BLOCK_BYTES_MAX;

/** A failure that concerns only one file, such as a missing block. */
export class ContentError extends ClientError {
  constructor(message: string) {
    super('refused', message, 'notDone');
  }
}

/** The blocks of a cluster. Each method retries by itself. */
export interface RemoteBlocks {
  storedBlocks(hashes: readonly string[]): Promise<StoredBlocks>;
  /** When it resolves, the block is stored as durably as the store allows. */
  putBlock(hash: string, block: Uint8Array): Promise<void>;
  /** Undefined when no server has it. The bytes are not verified. */
  getBlock(hash: string): Promise<Uint8Array | undefined>;
}

/** How many blocks the store is asked for at once. */
export const HASHES_PER_QUESTION = 1_000;

/** Like {@link RemoteBlocks.storedBlocks}, for any number of hashes. */
export async function storedAmong(
  store: Pick<RemoteBlocks, 'storedBlocks'>,
  hashes: Iterable<string>,
): Promise<StoredBlocks> {
  const all = [...hashes];
  const stored = new Set<string>();
  let epoch: number | undefined;
  for (let at = 0; at === 0 || at < all.length; at += HASHES_PER_QUESTION) {
    const answer = await store.storedBlocks(all.slice(at, at + HASHES_PER_QUESTION));
    for (const hash of answer.stored) stored.add(hash);
    // The first answer is the oldest: if the epoch moves before the last one, the update is refused.
    epoch ??= answer.epoch;
  }
  return { stored, epoch };
}

/**
 * @param size the expected number of bytes, which decides the block size; 0 if unknown
 * @param tooLong the message for content that exceeds what this block size allows
 */
export async function* splitContent(
  chunks: AsyncIterable<Buffer>,
  size: number,
  tooLong = (bytesMax: number) => `a stream of more than ${bytesMax} bytes needs the option size`,
): AsyncIterable<Buffer> {
  const blockBytes = blockBytesFor(size);
  let count = 0;
  for await (const block of blocksOf(chunks, blockBytes)) {
    if ((count += 1) > BLOCKS_MAX) throw new ContentError(tooLong(BLOCKS_MAX * blockBytes));
    yield block;
  }
}

/**
 * Stores the blocks, and then the file's entry, so that a failed upload leaves the old version.
 *
 * @param commit writes the entry, unless a garbage collection has begun since the epoch
 */
export async function writeContent<Result>(
  store: RemoteBlocks,
  blocks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  commit: (hashes: readonly string[], epoch: number | undefined) => Promise<Result | 'epochMoved'>,
): Promise<Result> {
  const hashes: string[] = [];
  const group = new Map<string, Uint8Array>();
  let epoch: number | undefined;
  const sendGroup = async (): Promise<void> => {
    const known = await store.storedBlocks([...group.keys()]);
    epoch ??= known.epoch;
    await forEachOf(group, BLOCKS_AT_ONCE, async ([hash, block]) => {
      if (!known.stored.has(hash)) await store.putBlock(hash, block);
    });
    group.clear();
  };
  for await (const block of blocks) {
    const hash = keyOf(block);
    hashes.push(hash);
    if (group.set(hash, block).size === BLOCKS_AT_ONCE) await sendGroup();
  }
  if (group.size > 0) await sendGroup();
  for (;;) {
    const result = await commit(hashes, epoch).catch((error: unknown) => {
      if (isEpochMoved(error)) return 'epochMoved' as const;
      throw error;
    });
    if (result !== 'epochMoved') return result;
    const known = await storedAmong(store, hashes);
    if (!hashes.every((hash) => known.stored.has(hash)))
      throw new ContentError(
        'blocks gc removed blocks during the upload, and nothing was stored: run it again',
      );
    ({ epoch } = known);
  }
}

/** The verified blocks of a file. A deleted file has none. @throws ContentError */
export async function* readContent(
  store: RemoteBlocks,
  name: string,
  hashList: unknown,
): AsyncIterable<Uint8Array> {
  const content = contentIn(hashList) ?? [];
  if ('reason' in content)
    throw new ContentError(`${JSON.stringify(name)} has no content: ${content.reason}; get shows that list`);
  const fetch = async (hash: string): Promise<Uint8Array> => {
    const block = await store.getBlock(hash);
    if (block !== undefined && keyOf(block) === hash) return block;
    throw new ContentError(
      `block ${hash} of ${JSON.stringify(name)} is ${block === undefined ? 'missing' : 'corrupt'}, so the ` +
        'output is incomplete: run surfstore blocks verify, or store the file again',
    );
  };
  for (let at = 0; at < content.length; at += BLOCKS_AT_ONCE)
    // With `yield*` on an array, Node.js 24 replaces an error that is thrown into this generator by a TypeError.
    for (const block of await Promise.all(content.slice(at, at + BLOCKS_AT_ONCE).map(fetch))) yield block;
}
