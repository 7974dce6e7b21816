import { open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { BLOCK_BYTES_MAX, isKey, SYNC_BLOCK_BYTES } from '../../protocol/blocks.js';
import { OWN_FOLDER } from '../../protocol/treeNames.js';
import { NodeFileSystem } from '../../sync/folder/nodeFileSystem.js';
import { SyncState } from '../../sync/folder/state.js';

/** The default block size of `blocks verify`. */
export const VERIFY_BLOCK_BYTES = 4_096;

/**
 * The blocks of all files below a folder. A file or folder that cannot be read is skipped.
 *
 * @param blockSize undefined: the size that sync has recorded for each file, and both defaults
 */
export async function* blocksIn(
  top: string,
  blockSize: number | undefined,
  onSkipped: (error: unknown) => void,
): AsyncIterable<Buffer> {
  const recorded = new Map<string, number>();
  const sizesOf = (path: string): Iterable<number> =>
    blockSize === undefined
      ? new Set([recorded.get(path.normalize()) ?? SYNC_BLOCK_BYTES, SYNC_BLOCK_BYTES, VERIFY_BLOCK_BYTES])
      : [blockSize];
  async function* below(folder: string): AsyncIterable<Buffer> {
    const entries = (await readdir(folder, { withFileTypes: true }).catch(onSkipped)) ?? [];
    if (blockSize === undefined && entries.some(({ name }) => name === OWN_FOLDER))
      await addRecordedSizes(folder, recorded).catch(onSkipped);
    for (const entry of entries) {
      const path = join(folder, entry.name);
      try {
        if (entry.isDirectory()) yield* below(path);
        if (!entry.isFile()) continue;
        // In a data directory or a backup, each file is one block, of any size.
        const bytes = isKey(entry.name) ? (await stat(path)).size : 0;
        if (bytes > 0 && bytes <= BLOCK_BYTES_MAX) yield* readBlocks(path, bytes);
        for (const size of sizesOf(path)) yield* readBlocks(path, size);
      } catch (error) {
        onSkipped(error);
      }
    }
  }
  yield* below(top);
}

async function addRecordedSizes(folder: string, sizes: Map<string, number>): Promise<void> {
  const neverSynced = { id: '', profile: 'tree', cluster: undefined, servers: [] } as const;
  const { state } = await SyncState.load(new NodeFileSystem(folder), neverSynced);
  for (const [name, { blockSize }] of state.base) sizes.set(join(folder, name).normalize(), blockSize);
}

async function* readBlocks(path: string, blockSize: number): AsyncIterable<Buffer> {
  const file = await open(path);
  try {
    for (let at = 0; ; at += blockSize) {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(blockSize), 0, blockSize, at);
      // An empty file has a block, too.
      if (bytesRead === 0 && at > 0) return;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}
