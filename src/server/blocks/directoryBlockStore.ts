import { randomBytes } from 'node:crypto';
import { constants, statSync, unlinkSync, type Stats } from 'node:fs';
import { mkdir, open, readdir, readFile, rename, stat, unlink, utimes, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { codeOf, messageOf } from '../../util/errors.js';
import {
  type DiskSpace,
  diskSpaceOf,
  PRIVATE_DIRECTORY,
  PRIVATE_FILE,
  syncDirectory,
} from '../storage/fileSystem.js';
import {
  BlockStoreFullError,
  checkRoom,
  checkSize,
  isTruncated,
  type BlockStore,
  type BlockStoreLimits,
  type BlockUsage,
  type StoredBlock,
  type PutResult,
} from './blockStore.js';
import { BLOCK_BYTES_MAX, isKey, keyOf } from '../../protocol/blocks.js';
import { BlocksUnavailableError } from './clusterBlocks.js';

/** A block's last-use time is refreshed only when it is older than this, so most requests write nothing. */
const RENEWED_AFTER_MS = 60_000;

/**
 * The disk space that blocks must leave free, or a tenth of a small disk. The write-ahead log is on the same disk, and
 * a server that cannot write its log exits.
 */
const RESERVE_BYTES = 256 * 1024 * 1024;
const RESERVE_SHARE = 10;
/** The same for inodes, of which each block takes one. */
const RESERVE_INODES = 1_024;

/** The number of files to remove before yielding to the event loop. */
const REMOVED_PER_TURN = 32;

/** In a shared directory, an unfinished file of this age is taken to be left over from a killed process. */
const ABANDONED_MS = 60 * 60 * 1000;

const DAMAGED = 'damaged';
const UNFINISHED = '.new';
/** The file that tests whether a full disk has room again. */
const TRIAL = 'health-check';

interface DirectoryBlockStoreOptions {
  readonly limits?: Partial<BlockStoreLimits>;
  /** A block does not match its hash, or cannot be read; its file was moved to `path`. */
  readonly onCorrupt?: (hash: string, path: string) => void;
  /** The file system has refused something; called once for each kind of error. */
  readonly onProblem?: (reason: string) => void;
  /** Whether other processes may be writing blocks to the directory, as concurrent backups do. */
  readonly isShared?: boolean;
  /** Called for each new file and folder, before it is used. */
  readonly onCreated?: (path: string) => Promise<void>;
  /** The space of the disk, for tests. */
  readonly space?: (path: string) => Promise<DiskSpace>;
}

/**
 * Stores blocks as files: `ab/abcd...` for the hash `abcd...`. A file gets its name only once it is durable, so it is
 * either complete or absent. Every read is verified, and a corrupt file is quarantined in `damaged`. A file system
 * error affects only the one block or folder, and is thrown as BlocksUnavailableError.
 */
export class DirectoryBlockStore implements BlockStore {
  private readonly limits: BlockStoreLimits;
  private readonly made = new Set<string>();
  /** By path: the first sync of each folder in which an existing block was found. */
  private readonly synced = new Map<string, Promise<void>>();
  /** By hash: the tail of the chain of pending changes. */
  private readonly changes = new Map<string, Promise<unknown>>();
  private blocks = 0;
  private bytes = 0;
  private damaged = 0;
  /** The bytes of the blocks being written, which the disk's free space does not reflect yet. */
  private arriving = 0;
  /** Resolves when the blocks that existed at startup are counted. Anything that removes a file waits for it. */
  private readonly counted: Promise<void>;
  /** Blocks that were written during that count. */
  private readonly early = new Set<string>();
  private isCounted = false;
  /** A random tag in the names of this process's temporary files. */
  private readonly incarnation = randomBytes(6).toString('hex');
  private unfinished = 0;
  /** The last-use time of blocks whose mtime cannot be set, for example because another user owns the file. */
  private readonly usedAt = new Map<string, number>();
  /** The kinds of errors that `onProblem` has been called for. */
  private readonly problems = new Set<string>();

  private constructor(
    private readonly root: string,
    private readonly options: DirectoryBlockStoreOptions,
  ) {
    this.limits = {
      bytesMax: Infinity,
      blocksMax: Infinity,
      blockBytesMax: BLOCK_BYTES_MAX,
      ...options.limits,
    };
    this.counted = this.count();
  }

  /** @throws a file system error when the directory cannot be created */
  static async open(path: string, options: DirectoryBlockStoreOptions = {}): Promise<DirectoryBlockStore> {
    const root = resolve(path);
    if ((await mkdir(root, { recursive: true, mode: PRIVATE_DIRECTORY })) !== undefined) {
      await options.onCreated?.(root);
      await syncDirectory(dirname(root));
    }
    return new DirectoryBlockStore(root, options);
  }

  async put(block: Uint8Array, hash?: string): Promise<PutResult> {
    checkSize(block, this.limits);
    const key = hash ?? keyOf(block);
    // A private copy: the caller may change the bytes while they are written.
    const bytes = new Uint8Array(block);
    return this.changing(key, async () => {
      const stored = await this.verified(key).catch(() => 'in the way' as const);
      if (stored === undefined) await this.write(key, bytes);
      else if (stored === 'in the way') await this.replace(key, bytes);
      else await this.renew(key);
      return { hash: key, isNew: !(stored instanceof Uint8Array) };
    }).catch(this.fail);
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    if (!isKey(hash)) return undefined;
    const block = await readIfExists(this.pathOf(hash)).catch(this.fail);
    if (block === undefined || (block !== 'unreadable' && keyOf(block) === hash)) return block;
    // Another call may have quarantined the file and stored a good copy, so check again with exclusive access.
    return this.changing(hash, () => this.verified(hash)).catch(this.fail);
  }

  async has(hashes: readonly string[]): Promise<string[]> {
    const found = new Map(await Promise.all([...new Set(hashes)].map((hash) => this.presenceOf(hash))));
    return hashes.filter((hash) => found.get(hash));
  }

  async *list(onSkipped?: (error: unknown) => void): AsyncIterable<StoredBlock> {
    for await (const { name: hash, path } of this.entries(onSkipped)) {
      const stats = path === this.pathOf(hash) ? await this.statOf(hash, onSkipped) : undefined;
      if (stats !== undefined)
        yield { hash, bytes: stats.size, usedAt: Math.max(stats.mtimeMs, this.usedAt.get(hash) ?? 0) };
    }
  }

  async remove(
    hashes: readonly string[],
    isKept: (hash: string) => boolean,
    onSkipped?: (error: unknown) => void,
  ): Promise<string[]> {
    const removed: string[] = [];
    await this.counted;
    for (const [position, hash] of hashes.entries()) {
      if (position % REMOVED_PER_TURN === 0) await nextTurn();
      try {
        const stats = isKey(hash) ? statSync(this.pathOf(hash), { throwIfNoEntry: false }) : undefined;
        if (stats === undefined || isKept(hash)) continue;
        unlinkSync(this.pathOf(hash));
        this.countRemoved(stats.size);
        this.usedAt.delete(hash);
        removed.push(hash);
      } catch (error) {
        this.skip(error, onSkipped);
      }
    }
    return removed;
  }

  async usage(): Promise<BlockUsage> {
    await this.counted;
    const { blocks, bytes, damaged } = this;
    return { blocks, bytes, damaged };
  }

  async requireRoom(refusedBytes?: number): Promise<void> {
    const space = await this.space();
    requireInodes(space, 0);
    if (refusedBytes === undefined && space?.inodes?.free !== 0) return;
    const byteLength = refusedBytes ?? 0;
    checkRoom({ byteLength }, { bytes: this.bytes, blocks: this.blocks }, this.limits);
    this.requireSpace(space, byteLength, this.arriving + byteLength);
    // The figures of a file system do not show a quota.
    const path = join(this.root, TRIAL);
    try {
      await writeFile(path, new Uint8Array(byteLength), { mode: PRIVATE_FILE });
    } catch (error) {
      if (isNoSpace(error))
        throw new BlockStoreFullError(byteLength, 'its disk has no space, inodes or quota left');
      throw error;
    } finally {
      await unlink(path).catch(() => undefined);
    }
  }

  /** Like {@link requireRoom}, but only by the figures of the file system. @throws BlockStoreFullError */
  async requireSpaceFor(bytes: number): Promise<void> {
    this.requireSpace(await this.space(), bytes, bytes);
  }

  private space(): Promise<DiskSpace | null> {
    return (this.options.space ?? diskSpaceOf)(this.root);
  }

  private pathOf(hash: string): string {
    return join(this.root, hash.slice(0, 2), hash);
  }

  /** Serializes the changes to one block. */
  private async changing<T>(hash: string, change: () => Promise<T>): Promise<T> {
    const before = this.changes.get(hash) ?? Promise.resolve();
    const result = before.then(change, change);
    this.changes.set(hash, result);
    try {
      return await result;
    } finally {
      if (this.changes.get(hash) === result) this.changes.delete(hash);
    }
  }

  /** The block, if it exists and matches its hash. A corrupt file is quarantined. */
  private async verified(hash: string): Promise<Uint8Array | undefined> {
    const path = this.pathOf(hash);
    const block = await readIfExists(path);
    if (block === undefined || (block !== 'unreadable' && keyOf(block) === hash)) return block;
    await this.counted;
    // Create the folder every time, because operators delete it.
    await this.makeFolder(join(this.root, DAMAGED));
    const aside = join(this.root, DAMAGED, hash);
    const stats = await statIfExists(path);
    await rename(path, aside);
    await syncDirectory(dirname(path));
    if (stats?.isFile() === true) this.countRemoved(stats.size);
    this.damaged += 1;
    this.options.onCorrupt?.(hash, aside);
    return undefined;
  }

  private async write(hash: string, block: Uint8Array): Promise<void> {
    const { bytesMax, blocksMax } = this.limits;
    if (bytesMax < Infinity || blocksMax < Infinity) {
      await this.counted;
      checkRoom(block, { bytes: this.bytes, blocks: this.blocks }, this.limits);
    }
    if (!this.isCounted) this.early.add(hash);
    this.blocks += 1;
    this.bytes += block.byteLength;
    this.arriving += block.byteLength;
    try {
      await this.writeIfRoom(hash, block).catch(async (error: unknown) => {
        if (codeOf(error) !== 'ENOENT') throw error;
        // A folder of the store has been removed. The data directory itself is not recreated: it may be a mount point.
        this.made.clear();
        await this.makeFolder(this.root);
        await this.writeIfRoom(hash, block);
      });
    } catch (error) {
      this.countRemoved(block.byteLength);
      if (isNoSpace(error)) throw new BlockStoreFullError(block.byteLength, 'its disk is full');
      throw error;
    } finally {
      this.arriving -= block.byteLength;
    }
  }

  /** Overwrites a file that cannot be read or cannot be quarantined. */
  private async replace(hash: string, block: Uint8Array): Promise<void> {
    await this.counted;
    const before = await this.statOf(hash);
    await this.write(hash, block);
    if (before !== undefined) this.countRemoved(before.size);
  }

  private async writeIfRoom(hash: string, block: Uint8Array): Promise<void> {
    const space = await this.space();
    this.requireSpace(space, block.byteLength, this.arriving);
    if (freeInodesOf(space) > 2 * RESERVE_INODES) return this.writeDurably(this.pathOf(hash), block);
    // Near the limit, concurrent writes would together use up the reserve.
    return this.changing('inodes', async () => {
      requireInodes(await this.space(), block.byteLength);
      await this.writeDurably(this.pathOf(hash), block);
    });
  }

  /**
   * @param unwrittenBytes of this block and of the others that are being written
   * @throws {BlockStoreFullError}
   */
  private requireSpace(space: DiskSpace | null, blockBytes: number, unwrittenBytes: number): void {
    if (space === null) return;
    const { size, free } = space;
    const reserve = Math.min(RESERVE_BYTES, size / RESERVE_SHARE);
    if (free - unwrittenBytes >= reserve) return;
    throw new BlockStoreFullError(
      blockBytes,
      `its disk has ${free} bytes left, and ${Math.floor(reserve)} stay free for the log of the server`,
    );
  }

  private async writeDurably(path: string, block: Uint8Array): Promise<void> {
    const folder = dirname(path);
    if (!this.made.has(folder)) await this.makeFolder(folder);
    this.unfinished += 1;
    const unfinished = `${path}.${this.incarnation}.${this.unfinished}${UNFINISHED}`;
    const handle = await open(unfinished, 'wx', PRIVATE_FILE);
    try {
      try {
        await handle.writeFile(block);
        await this.options.onCreated?.(unfinished);
        await handle.sync();
      } finally {
        await handle.close();
      }
      await rename(unfinished, path);
    } catch (error) {
      await unlink(unfinished).catch(() => undefined);
      throw error;
    }
    await syncDirectory(folder);
  }

  /** Creates a folder durably, unless it exists. */
  private async makeFolder(path: string): Promise<void> {
    try {
      await mkdir(path, PRIVATE_DIRECTORY);
      await this.options.onCreated?.(path);
      await syncDirectory(dirname(path));
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error;
    }
    this.made.add(path);
  }

  private async presenceOf(hash: string): Promise<[string, boolean]> {
    const stats = await this.statOf(hash);
    if (stats === undefined || isTruncated(hash, stats.size)) return [hash, false];
    await this.renew(hash, stats);
    return [hash, true];
  }

  private async renew(hash: string, stats?: Stats): Promise<void> {
    // An earlier process may have been killed after it renamed the block's file, and before it synced the folder.
    for (const folder of [dirname(this.pathOf(hash)), this.root]) await this.syncOnce(folder);
    const { mtimeMs = 0 } = stats ?? (await this.statOf(hash)) ?? {};
    const now = Date.now();
    if (now - mtimeMs > RENEWED_AFTER_MS)
      await utimes(this.pathOf(hash), now / 1000, now / 1000).catch(() => this.usedAt.set(hash, now));
  }

  private syncOnce(folder: string): Promise<void> {
    const sync = this.synced.get(folder) ?? syncDirectory(folder).catch((error: unknown) => this.skip(error));
    this.synced.set(folder, sync);
    return sync;
  }

  /** Undefined unless the block has a file that can be stat'ed. */
  private async statOf(hash: string, onSkipped?: (error: unknown) => void): Promise<Stats | undefined> {
    if (!isKey(hash)) return undefined;
    const stats = await statIfExists(this.pathOf(hash)).catch((error: unknown) =>
      this.skip(error, onSkipped),
    );
    return stats?.isFile() === true ? stats : undefined;
  }

  /** Every entry of the block folders that can be read. */
  private async *entries(
    onSkipped?: (error: unknown) => void,
  ): AsyncIterable<{ readonly name: string; readonly path: string }> {
    const namesIn = async (path: string): Promise<string[]> =>
      (await readdir(path).catch((error: unknown) => this.skip(error, onSkipped))) ?? [];
    for (const folder of await namesIn(this.root))
      if (/^[0-9a-f]{2}$/.test(folder))
        for (const name of await namesIn(join(this.root, folder)))
          yield { name, path: join(this.root, folder, name) };
  }

  /** Counts the existing blocks, and removes the unfinished files of earlier processes. */
  private async count(): Promise<void> {
    for await (const { name, path } of this.entries()) {
      if (name.endsWith(UNFINISHED) && !name.includes(this.incarnation))
        await this.removeAbandoned(path).catch(() => undefined);
      const stats = path === this.pathOf(name) ? await this.statOf(name) : undefined;
      if (stats === undefined || this.early.has(name)) continue;
      this.blocks += 1;
      this.bytes += stats.size;
    }
    this.isCounted = true;
    this.early.clear();
  }

  private async removeAbandoned(path: string): Promise<void> {
    if (this.options.isShared !== true || Date.now() - (await stat(path)).mtimeMs > ABANDONED_MS)
      await unlink(path);
  }

  private skip(error: unknown, onSkipped?: (error: unknown) => void): undefined {
    const { code, syscall } = error as NodeJS.ErrnoException;
    const kind = `${code} ${syscall}`;
    if (!this.problems.has(kind)) this.options.onProblem?.(messageOf(error));
    this.problems.add(kind);
    onSkipped?.(error);
    return undefined;
  }

  private readonly fail = (error: unknown): never => {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    this.skip(error);
    throw new BlocksUnavailableError(`cannot access the block directory: ${messageOf(error)}`);
  };

  private countRemoved(bytes: number): void {
    this.blocks -= 1;
    this.bytes -= bytes;
  }
}

/** Some network file systems always report 0. Where that is true, a write fails by itself. */
function freeInodesOf(space: DiskSpace | null): number {
  const free = space?.inodes?.free ?? 0;
  return free > 0 ? free : Infinity;
}

/** @throws {BlockStoreFullError} */
function requireInodes(space: DiskSpace | null, blockBytes: number): void {
  const free = freeInodesOf(space);
  // A block may need a folder as well as a file.
  if (free - 2 >= Math.min(RESERVE_INODES, (space?.inodes?.size ?? 0) / RESERVE_SHARE)) return;
  throw new BlockStoreFullError(
    blockBytes,
    `its disk has ${free} inodes left (see df -i), which stay free for the log of the server`,
  );
}

function isNoSpace(error: unknown): boolean {
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(codeOf(error) ?? '');
}

/** `unreadable`: the disk cannot read back what was written, or it is not a file. */
async function readIfExists(path: string): Promise<Uint8Array | 'unreadable' | undefined> {
  try {
    // Opening a pipe would block forever.
    const flag = constants.O_RDONLY | constants.O_NONBLOCK;
    const { buffer, byteOffset, byteLength } = await readFile(path, { flag });
    return new Uint8Array(buffer, byteOffset, byteLength);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    if (codeOf(error) === 'EIO' || codeOf(error) === 'EISDIR') return 'unreadable';
    throw error;
  }
}

async function statIfExists(path: string): Promise<Stats | undefined> {
  try {
    return await stat(path);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
