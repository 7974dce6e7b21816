import { BLOCK_BYTES_MAX, keyOf } from '../../protocol/blocks.js';

/**
 * Where a server keeps blocks of file contents, by the SHA-256 of their bytes. Blocks never change. Methods return
 * promises, so that a store may be on a disk or behind a network; `test/server/blocks/suite.ts` is the contract in
 * executable form and runs against every implementation.
 */
export interface BlockStore {
  /** Present only in a store that all servers share. */
  readonly aside?: AsideBlocks;

  /**
   * Stores a copy of a block. Storing it again refreshes its last-use time, and succeeds even when the store is full.
   * @param hash the block's key, if the caller has already computed it
   * @throws {BlockTooLargeError} when the block exceeds the size limit
   * @throws {BlockStoreFullError} when there is no space for it; stored blocks are never evicted
   */
  put(block: Uint8Array, hash?: string): Promise<PutResult>;

  /**
   * @param hash any text; one that is not the key of a stored block is simply not found
   * @returns a copy of the block, whose SHA-256 is the hash, or undefined when it is not stored
   */
  get(hash: string): Promise<Uint8Array | undefined>;

  /**
   * Also refreshes the last-use time of the stored blocks, because the caller is about to rely on them.
   * @param hashes any strings
   * @returns the hashes whose block is stored, in the order given, duplicates included
   */
  has(hashes: readonly string[]): Promise<string[]>;

  /**
   * All stored blocks, in no particular order; those added or removed during the iteration may or may not appear.
   *
   * @param onSkipped called for each part of the store that cannot be listed while the rest can
   */
  list(onSkipped?: (error: unknown) => void): AsyncIterable<StoredBlock>;

  /**
   * Removes blocks.
   * @param isKept called for each hash immediately before its removal. Unless the store is shared, nothing else runs
   * between a false result and the removal
   * @param onSkipped called for each block that cannot be removed while others can
   * @returns the hashes whose block was removed
   */
  remove(
    hashes: readonly string[],
    isKept: (hash: string) => boolean,
    onSkipped?: (error: unknown) => void,
  ): Promise<string[]>;

  /** May have to count the blocks first, which takes minutes in a large store. */
  usage(): Promise<BlockUsage>;

  /**
   * Checks that a new block could be stored. Absent in a shared store, whose probe covers its quota.
   * @param refusedBytes the size of a block that was refused, if any
   * @throws {BlockStoreFullError}
   */
  requireRoom?(refusedBytes?: number): Promise<void>;

  /** Aborts the requests in flight, which would keep the process alive. */
  close?(): void;
}

/**
 * The holding area to which garbage collection moves ("sets aside") the blocks of a shared store before it deletes
 * them. They can still be read there, but do not count as stored.
 */
export interface AsideBlocks {
  /** @returns false when the block is no longer stored */
  copyOut(hash: string, collection: string): Promise<boolean>;
  /** Resolves only when the block is certainly back in place, so that the copy can be removed. */
  copyBack(block: AsideBlock): Promise<void>;
  remove(block: AsideBlock): Promise<void>;
  list(): AsyncIterable<AsideBlock>;
}

/** A block that a collection has set aside. Several collections may have set aside the same block. */
export interface AsideBlock {
  readonly hash: string;
  readonly collection: string;
  readonly bytes: number;
  /** In milliseconds since 1970. */
  readonly since: number;
}

/**
 * The result of storing a block: its key (64 lower-case hex digits), and whether it is new. For a shared store, that is
 * only as far as this server knows.
 */
export interface PutResult {
  readonly hash: string;
  readonly isNew: boolean;
}

/** A block that a store holds. */
export interface StoredBlock {
  readonly hash: string;
  readonly bytes: number;
  /** When it was last stored or asked for, in milliseconds since 1970; accurate to a minute. */
  readonly usedAt: number;
}

/** The totals of a store. */
export interface BlockUsage {
  readonly blocks: number;
  readonly bytes: number;
  /** Blocks that were found to be corrupt since the store was opened. */
  readonly damaged: number;
}

/** Bounds of a store. */
export interface BlockStoreLimits {
  /** The total size of all blocks. */
  readonly bytesMax: number;
  readonly blocksMax: number;
  readonly blockBytesMax: number;
}

/** Thrown by {@link BlockStore.put} when a new block would exceed the store's limit on bytes or on blocks. */
export class BlockStoreFullError extends Error {
  override readonly name = 'BlockStoreFullError';
  readonly code = 'blockStoreFull';

  constructor(
    readonly blockBytes: number,
    readonly why: string,
  ) {
    super(`the block store is full: no room for a block of ${blockBytes} bytes; ${why}`);
  }
}

/** Thrown by {@link BlockStore.put} when a single block is larger than the store accepts, however empty it is. */
export class BlockTooLargeError extends Error {
  override readonly name = 'BlockTooLargeError';
  readonly code = 'blockTooLarge';

  constructor(
    readonly blockBytes: number,
    readonly blockBytesMax: number,
  ) {
    super(`the block is too large: ${blockBytes} bytes, at most ${blockBytesMax} are allowed`);
  }
}

const EMPTY_BLOCK = keyOf(new Uint8Array());

/** An interrupted copy of a directory leaves empty files, which must not count as stored blocks. */
export function isTruncated(hash: string, bytes: number): boolean {
  return bytes === 0 && hash !== EMPTY_BLOCK;
}

/** @throws {BlockTooLargeError} */
export function checkSize(block: Uint8Array, { blockBytesMax }: BlockStoreLimits): void {
  if (block.byteLength > blockBytesMax) throw new BlockTooLargeError(block.byteLength, blockBytesMax);
}

/**
 * Checks that the store has capacity for another block.
 * @throws {BlockStoreFullError}
 */
export function checkRoom(
  block: Pick<Uint8Array, 'byteLength'>,
  { bytes, blocks }: { readonly bytes: number; readonly blocks: number },
  { bytesMax, blocksMax }: BlockStoreLimits,
): void {
  if (bytes + block.byteLength <= bytesMax && blocks < blocksMax) return;
  throw new BlockStoreFullError(
    block.byteLength,
    `it holds ${bytes} of ${bytesMax} bytes in ${blocks} of ${blocksMax} blocks`,
  );
}

/**
 * A capacity of 256 MiB. The number of blocks is limited too, because the smallest blocks cost more in index overhead
 * than in data. Blocks of 1 KiB and more reach the byte limit first.
 */
const defaultBlockStoreLimits: BlockStoreLimits = {
  bytesMax: 256 * 1024 * 1024,
  blocksMax: 256 * 1024,
  blockBytesMax: BLOCK_BYTES_MAX,
};

interface MemoryBlock {
  readonly block: Uint8Array;
  usedAt: number;
}

/**
 * Blocks in memory: gone when the process ends, kept across `crash()` and `restore()`.
 *
 * Bytes are copied on their way in and out, so that what `get` returns has the hash it was asked for without being
 * hashed again.
 */
export class MemoryBlockStore implements BlockStore {
  readonly #blocks = new Map<string, MemoryBlock>();
  readonly #limits: BlockStoreLimits;
  #bytes = 0;

  /** @param now the time, for tests */
  constructor(
    limits: Partial<BlockStoreLimits> = {},
    private readonly now: () => number = Date.now,
  ) {
    this.#limits = { ...defaultBlockStoreLimits, ...limits };
  }

  /** Async, so that errors are rejections and are never thrown synchronously. */
  async put(block: Uint8Array, hash?: string): Promise<PutResult> {
    checkSize(block, this.#limits);
    const key = hash ?? keyOf(block);
    const known = this.#blocks.get(key);
    if (known !== undefined) known.usedAt = this.now();
    else this.#store(key, block);
    return Promise.resolve({ hash: key, isNew: known === undefined });
  }

  get(hash: string): Promise<Uint8Array | undefined> {
    const kept = this.#blocks.get(hash);
    return Promise.resolve(kept === undefined ? undefined : new Uint8Array(kept.block));
  }

  has(hashes: readonly string[]): Promise<string[]> {
    const stored = hashes.filter((hash) => {
      const kept = this.#blocks.get(hash);
      if (kept !== undefined) kept.usedAt = this.now();
      return kept !== undefined;
    });
    return Promise.resolve(stored);
  }

  async *list(): AsyncIterable<StoredBlock> {
    for (const [hash, { block, usedAt }] of this.#blocks)
      yield await Promise.resolve({ hash, bytes: block.byteLength, usedAt });
  }

  remove(hashes: readonly string[], isKept: (hash: string) => boolean): Promise<string[]> {
    const removed = hashes.filter((hash) => {
      const kept = this.#blocks.get(hash);
      if (kept === undefined || isKept(hash)) return false;
      this.#bytes -= kept.block.byteLength;
      return this.#blocks.delete(hash);
    });
    return Promise.resolve(removed);
  }

  usage(): Promise<BlockUsage> {
    return Promise.resolve({ blocks: this.#blocks.size, bytes: this.#bytes, damaged: 0 });
  }

  async requireRoom(refusedBytes?: number): Promise<void> {
    if (refusedBytes !== undefined) checkRoom({ byteLength: refusedBytes }, await this.usage(), this.#limits);
  }

  #store(hash: string, block: Uint8Array): void {
    checkRoom(block, { bytes: this.#bytes, blocks: this.#blocks.size }, this.#limits);
    // A private copy, not a slice of a pool or of a request body that it would keep alive.
    this.#blocks.set(hash, { block: new Uint8Array(block), usedAt: this.now() });
    this.#bytes += block.byteLength;
  }
}
