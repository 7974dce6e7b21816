import { isZeros, unlessRefused } from './folder/fileSystem.js';
import { keyOf } from '../protocol/blocks.js';
import type { Content } from './plan/plan.js';
import { TRANSFERS_AT_ONCE, type Round } from './round.js';

/** The size of the largest block; a client that sent a larger one did not use this store. */
const FOREIGN_BLOCK_BYTES_MAX = 64 * 1024 * 1024;

/** Thrown when one of a file's blocks is neither in the folder nor in the store. */
export class MissingBlock extends Error {
  override readonly name = 'MissingBlock';
}

/** The part of a file that has already been downloaded. */
interface Prefix {
  readonly blocks: number;
  readonly bytes: number;
  readonly blockSize: number;
}

export const NO_PREFIX: Prefix = { blocks: 0, bytes: 0, blockSize: 0 };

/** Where a block can be read in the local folder. A location without a path stands for a block of zeros. */
interface BlockLocation {
  readonly path: string | undefined;
  readonly offset: number;
  readonly length: number;
}

/**
 * Verified blocks for the downloads of one round. Each is fetched from the store at most once: a block that the folder
 * had, or has received since, is read from there.
 */
export class BlockSource {
  private places: Map<string, BlockLocation> | undefined;
  /** The files outside the scope whose blocks have been added. */
  private readonly added = new Set<string>();
  /** The final names of temporary files that have been moved into place. */
  private readonly names = new Map<string, string>();
  /** Blocks that have been requested but not yet written. */
  private readonly inFlight = new Map<string, Promise<Uint8Array | undefined>>();

  constructor(
    private readonly round: Pick<Round, 'files' | 'store' | 'scan' | 'emit' | 'state' | 'fileWith'>,
  ) {}

  /**
   * The leading blocks of a partial download that match `content`. Other downloads can use them from then on.
   *
   * @param likelySize a guess at the block size; if it is wrong, the first block is fetched for its length
   */
  async verifiedPrefix(content: Content, path: string, likelySize: number): Promise<Prefix> {
    const [first = ''] = content;
    const file = await this.round.files.open(path);
    try {
      const head = await file.read(0, likelySize);
      const blockSize = (keyOf(head) === first ? head : await this.find(first))?.length ?? 0;
      let blocks = 0;
      let bytes = 0;
      for (const hash of content) {
        const block = await file.read(bytes, blockSize);
        if (keyOf(block) !== hash) break;
        this.remember(hash, block, path, bytes);
        this.spared(block);
        blocks += 1;
        bytes += block.length;
      }
      return { blocks, bytes, blockSize };
    } finally {
      await file.close();
    }
  }

  /**
   * Passes the blocks that follow `prefix` to `write`, in order. `write` appends them to the file at `path`.
   *
   * @throws MissingBlock
   */
  async copy(
    content: Content,
    path: string,
    prefix: Prefix,
    write: (block: Uint8Array, index: number) => Promise<void>,
  ): Promise<void> {
    const ahead: Promise<Uint8Array | undefined>[] = [];
    let { bytes: offset, blocks: index } = prefix;
    try {
      for (const hash of content.slice(index)) {
        for (const next of content.slice(index + ahead.length, index + TRANSFERS_AT_ONCE))
          ahead.push(this.ask(next));
        const block = await ahead.shift();
        if (block === undefined)
          throw new MissingBlock(`block ${index} of ${content.length} is on no server that answers`);
        await write(block, index);
        this.remember(hash, block, path, offset);
        // Keep the block in memory during a run of equal blocks, instead of reading it back for each repetition.
        if (content[index + 1] !== hash) this.inFlight.delete(hash);
        offset += block.length;
        index += 1;
      }
    } finally {
      for (const hash of content.slice(index, index + TRANSFERS_AT_ONCE)) this.inFlight.delete(hash);
    }
  }

  /** Records that a temporary file has been moved into place. */
  moved(path: string, name: string): void {
    this.names.set(path, name);
  }

  private remember(hash: string, block: Uint8Array, path: string, offset: number): void {
    this.known().set(hash, { path: isZeros(block) ? undefined : path, offset, length: block.length });
  }

  private ask(hash: string): Promise<Uint8Array | undefined> {
    const shared = this.inFlight.get(hash);
    const block = shared?.then((bytes) => this.spared(bytes)) ?? this.find(hash);
    if (shared === undefined) this.inFlight.set(hash, block);
    // Avoid an unhandled rejection. The download that awaits this block reports the failure.
    block.catch(() => undefined);
    return block;
  }

  private async find(hash: string): Promise<Uint8Array | undefined> {
    const { store, emit } = this.round;
    // Another operation, or the user, may have moved the file.
    const localBlock = await unlessRefused(this.ownBlock(hash));
    if (localBlock !== undefined) return this.spared(localBlock);
    const block = await store.getBlock(hash);
    // Wrong bytes count as a missing block.
    if (block === undefined || block.length > FOREIGN_BLOCK_BYTES_MAX || keyOf(block) !== hash)
      return undefined;
    emit({ kind: 'bytes', direction: 'down', bytes: block.length });
    return block;
  }

  private spared(block: Uint8Array | undefined): Uint8Array | undefined {
    if (block !== undefined) this.round.emit({ kind: 'spared', bytes: block.length });
    return block;
  }

  private async ownBlock(hash: string): Promise<Uint8Array | undefined> {
    const place = this.known().get(hash) ?? this.outsideScope(hash);
    if (place === undefined) return undefined;
    if (place.path === undefined) return new Uint8Array(place.length);
    const file = await this.round.files.open(this.names.get(place.path) ?? place.path);
    try {
      // A file that is still being written does not include its trailing zeros yet.
      const block = new Uint8Array(place.length);
      block.set(await file.read(place.offset, place.length));
      return keyOf(block) === hash ? block : undefined;
    } finally {
      await file.close();
    }
  }

  private known(): Map<string, BlockLocation> {
    if (this.places !== undefined) return this.places;
    this.places = new Map();
    for (const [path, { content, blockSize, stat }] of this.round.scan.files)
      this.add(path, content, blockSize, stat.size);
    return this.places;
  }

  private outsideScope(hash: string): BlockLocation | undefined {
    const path = this.round.fileWith?.(hash);
    if (path === undefined || this.added.has(path)) return undefined;
    this.added.add(path);
    const entry = this.round.state.base.get(path);
    if (entry?.stamp !== undefined) this.add(path, entry.content ?? [], entry.blockSize, entry.stamp.size);
    return this.known().get(hash);
  }

  private add(path: string, content: Content, blockSize: number, size: number): void {
    const places = this.known();
    for (const [index, hash] of content.entries()) {
      const offset = index * blockSize;
      const length = Math.max(0, Math.min(blockSize, size - offset));
      if (!places.has(hash)) places.set(hash, { path, offset, length });
    }
  }
}
