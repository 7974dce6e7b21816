import { forEachOf } from '../../util/concurrency.js';
import {
  type AsideBlock,
  type AsideBlocks,
  type BlockStore,
  BlockTooLargeError,
  type BlockUsage,
  type StoredBlock,
  type PutResult,
} from './blockStore.js';
import { BLOCK_BYTES_MAX, isKey, keyOf } from '../../protocol/blocks.js';
import { BlocksUnavailableError } from './clusterBlocks.js';
import type { S3HttpOptions } from './s3Http.js';
import { PAGE, type S3Location, S3Objects } from './s3Objects.js';

export type { S3Location };

/** One page of a listing costs less than checking this many blocks one by one. */
const ASKED_PER_PAGE = 50;
/** The most concurrent existence checks of one call. */
const ASKING_MAX = 16;
/** How many blocks a server remembers having written. */
const WRITTEN_MAX = 100_000;
/** Counting means listing everything: it is done at most this often. */
const COUNTED_FOR_MS = 60_000;

interface S3BlockStoreOptions extends S3HttpOptions {
  /** An object does not match its hash. */
  readonly onCorrupt?: (hash: string, name: string) => void;
  /** How long a count stays valid. */
  readonly countedForMs?: number;
}

/** Blocks in an S3-compatible object store that all servers share: `PREFIXab/abcd...`. Every read is verified. */
export class S3BlockStore implements BlockStore {
  readonly aside: S3AsideBlocks;
  private readonly objects: S3Objects;
  private damaged = 0;
  /** Some of the blocks that were stored through this server. */
  private readonly written = new Set<string>();
  /** A count does not expire while it is running. */
  private counted: { until: number; readonly usage: Promise<BlockUsage> } | undefined;
  /** Whether the bucket has passed a check. */
  private isChecked = false;

  constructor(
    location: S3Location,
    private readonly options: S3BlockStoreOptions = {},
  ) {
    this.objects = new S3Objects(location, (path) => this.aside.markEndangered(baseOf(path)), options);
    this.aside = new S3AsideBlocks(this.objects);
  }

  /** @throws BlocksUnavailableError when the bucket does not exist, or cannot be read */
  async check(): Promise<void> {
    await this.objects.check();
    this.isChecked = true;
  }

  /** Like {@link check}, but also tests a write, and times out after a few seconds. */
  probe(): Promise<void> {
    return this.objects.probe();
  }

  close(): void {
    this.objects.close();
  }

  async put(block: Uint8Array, hash?: string): Promise<PutResult> {
    if (block.byteLength > BLOCK_BYTES_MAX) throw new BlockTooLargeError(block.byteLength, BLOCK_BYTES_MAX);
    const key = hash ?? keyOf(block);
    // Always write: this repairs a corrupt object and refreshes an old one. Checking first would only take time.
    await this.objects.put(nameOf(key), block);
    const isNew = !this.written.has(key);
    if (this.written.size >= WRITTEN_MAX) this.written.clear();
    this.written.add(key);
    return { hash: key, isNew };
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    if (!isKey(hash)) return undefined;
    const name = nameOf(hash);
    // A block is copied back before it leaves the holding area, so a reader that finds neither copy must look again.
    const block =
      (await this.objects.get(name)) ?? (await this.aside.get(hash)) ?? (await this.objects.get(name));
    if (block === undefined || keyOf(block) === hash) return block;
    this.damaged += 1;
    this.options.onCorrupt?.(hash, name);
    return undefined;
  }

  async has(hashes: readonly string[]): Promise<string[]> {
    const wanted = new Set(hashes.filter(isKey));
    const stored = new Set<string>();
    const isAllSeen = await this.lookThrough(Math.floor(wanted.size / ASKED_PER_PAGE) * PAGE, ({ hash }) => {
      if (wanted.has(hash)) stored.add(hash);
    });
    const keys = isAllSeen ? [] : [...wanted].filter((key) => !stored.has(key));
    try {
      await forEachOf(keys, ASKING_MAX, async (key) => {
        if (await this.objects.has(nameOf(key))) stored.add(key);
      });
    } catch (error) {
      // The check may throw a more useful error.
      await this.check();
      throw error;
    }
    if (keys.length > 0 && (stored.size === 0 || !this.isChecked)) await this.check();
    return hashes.filter((hash) => stored.has(hash));
  }

  async *list(): AsyncIterable<StoredBlock> {
    for await (const { name, bytes, writtenAt } of this.objects.list('')) {
      const hash = baseOf(name);
      if (isKey(hash) && name === nameOf(hash)) yield { hash, bytes, usedAt: writtenAt };
    }
  }

  async remove(hashes: readonly string[], isKept: (hash: string) => boolean): Promise<string[]> {
    const removed: string[] = [];
    for (const hash of hashes) {
      if (!isKey(hash) || !(await this.objects.has(nameOf(hash))) || isKept(hash)) continue;
      await this.objects.remove(nameOf(hash));
      this.written.delete(hash);
      removed.push(hash);
    }
    return removed;
  }

  async usage(): Promise<BlockUsage> {
    const { countedForMs = COUNTED_FOR_MS } = this.options;
    if (this.counted === undefined || performance.now() >= this.counted.until) {
      const counted = { until: Infinity, usage: this.count() };
      this.counted = counted;
      counted.usage.then(
        () => (counted.until = performance.now() + countedForMs),
        () => (counted.until = 0),
      );
    }
    return { ...(await this.counted.usage), damaged: this.damaged };
  }

  /** Visits up to `blocksMax` blocks; true if that was all of them. */
  private async lookThrough(blocksMax: number, see: (block: StoredBlock) => void): Promise<boolean> {
    let seen = 0;
    if (blocksMax === 0) return false;
    for await (const block of this.list()) {
      see(block);
      seen += 1;
      if (seen === blocksMax) return false;
    }
    return true;
  }

  private async count(): Promise<BlockUsage> {
    let blocks = 0;
    let bytes = 0;
    for await (const block of this.list()) {
      blocks += 1;
      bytes += block.bytes;
    }
    return { blocks, bytes, damaged: 0 };
  }
}

const ASIDE = 'aside/';

/** The holding area in the bucket: `PREFIXaside/HASH-COLLECTION`. */
class S3AsideBlocks implements AsideBlocks {
  /** Blocks whose object may still be removed by a request in flight. */
  private readonly endangered = new Set<string>();

  constructor(private readonly objects: S3Objects) {}

  markEndangered(hash: string): void {
    if (isKey(hash)) this.endangered.add(hash);
  }

  copyOut(hash: string, collection: string): Promise<boolean> {
    return this.objects.copy(nameOf(hash), `${ASIDE}${hash}-${collection}`);
  }

  /**
   * Copies through this server, with verification, rather than within the store: corrupt bytes must not overwrite a
   * block that was stored again.
   */
  async copyBack({ hash, collection }: AsideBlock): Promise<void> {
    const name = `${ASIDE}${hash}-${collection}`;
    const block = await this.objects.get(name);
    if (block === undefined) throw new BlocksUnavailableError(`the object store does not find ${name} now`);
    if (keyOf(block) === hash) await this.objects.put(nameOf(hash), block);
    else if (!(await this.isIntact(hash)))
      throw new BlocksUnavailableError(
        `${name} is damaged, and a file needs it: run surfstore blocks verify`,
      );
    if (this.endangered.delete(hash))
      throw new BlocksUnavailableError(
        `${name} stays for now: the object store may yet carry out a DELETE of the block that it did not answer`,
      );
  }

  async remove({ hash, collection }: AsideBlock): Promise<void> {
    await this.objects.remove(`${ASIDE}${hash}-${collection}`);
    this.endangered.delete(hash);
  }

  async *list(start = ''): AsyncIterable<AsideBlock> {
    for await (const { name, bytes, writtenAt } of this.objects.list(`${ASIDE}${start}`)) {
      const [, hash, collection] = /^aside\/([0-9a-f]{64})-(.+)$/.exec(name) ?? [];
      if (hash !== undefined && collection !== undefined) yield { hash, collection, bytes, since: writtenAt };
    }
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    for await (const { collection } of this.list(hash)) {
      const block = await this.objects.get(`${ASIDE}${hash}-${collection}`);
      if (block !== undefined) return block;
    }
    return undefined;
  }

  private async isIntact(hash: string): Promise<boolean> {
    const block = await this.objects.get(nameOf(hash));
    return block !== undefined && keyOf(block) === hash;
  }
}

function nameOf(hash: string): string {
  return `${hash.slice(0, 2)}/${hash}`;
}

function baseOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
