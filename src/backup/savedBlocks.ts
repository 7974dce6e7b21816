import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { blocksOf, referencedBlocks } from '../server/blocks/referencedBlocks.js';
import { forEachOf, tracked, type Progress } from '../util/concurrency.js';
import { isKey, keyOf } from '../protocol/blocks.js';
import { EMPTY_BLOCK } from '../protocol/hashLists.js';
import type { FileView } from '../server/stateMachine/fileMetadata.js';
import { codeOf } from '../util/errors.js';
import { counted } from '../util/format.js';
import type { Backup } from './backupFile.js';
import type { BackupSummary } from './backupSummary.js';

/** The number of blocks that are read or written at a time. */
export const BLOCKS_AT_ONCE = 16;

/** Why a block cannot be read: it has no file, or its file does not hold it. */
export type BlockFault = 'missing' | 'corrupt';

/** Errors that concern one block. Others, such as a missing permission, say nothing about the backup. */
const FAULTS: ReadonlyMap<string | undefined, BlockFault> = new Map([
  ['ENOENT', 'missing'],
  ['ENOTDIR', 'missing'],
  ['EISDIR', 'corrupt'],
  ['EIO', 'corrupt'],
]);

/** The result of reading the blocks of a backup. */
export interface BlockCount {
  readonly blocks: number;
  readonly bytes: number;
  /** Blocks that the backup should have, but that are missing or corrupt. */
  readonly lost: ReadonlySet<string>;
  /** Blocks that the cluster could not provide, and that no later save has added. */
  readonly absent: ReadonlySet<string>;
}

/** The blocks that the backups in one directory share, named as in a data directory. This class never writes. */
export class SavedBlocks {
  readonly folder: string;

  /** @param progress receives the progress of {@link forEach} */
  constructor(
    directory: string,
    private readonly progress?: Progress,
  ) {
    this.folder = join(directory, 'blocks');
  }

  /** The blocks next to a backup file, whose path may be a symbolic link. */
  static async beside(file: string, progress?: Progress): Promise<SavedBlocks> {
    return new SavedBlocks(dirname(await realpath(file).catch(() => file)), progress);
  }

  pathOf(hash: string): string {
    return join(this.folder, hash.slice(0, 2), hash);
  }

  /** The verified block, or undefined if it is missing or corrupt. */
  async read(hash: string): Promise<Buffer | undefined> {
    const block = await this.readOrFault(hash);
    return typeof block === 'string' ? undefined : block;
  }

  private async readOrFault(hash: string): Promise<Buffer | BlockFault> {
    try {
      const block = await readFile(this.pathOf(hash));
      return keyOf(block) === hash ? block : 'corrupt';
    } catch (error) {
      const fault = FAULTS.get(codeOf(error));
      if (fault === undefined) throw error;
      return fault;
    }
  }

  /** Returns a function that tells which of some blocks are missing or corrupt, and that reads each block only once. */
  verifier(signal?: AbortSignal): (hashes: readonly string[]) => Promise<ReadonlyMap<string, BlockFault>> {
    const outcomes = new Map<string, BlockFault | 'intact'>();
    return async (hashes) => {
      const unread = hashes.filter((hash) => !outcomes.has(hash));
      signal?.throwIfAborted();
      await this.forEach(unread, async (hash) => {
        signal?.throwIfAborted();
        const block = await this.readOrFault(hash);
        outcomes.set(hash, typeof block === 'string' ? block : 'intact');
      });
      const faults = new Map<string, BlockFault>();
      for (const hash of hashes) {
        const outcome = outcomes.get(hash);
        if (outcome === 'missing' || outcome === 'corrupt') faults.set(hash, outcome);
      }
      return faults;
    };
  }

  /** The sizes of all other blocks in the folder, by hash. */
  async sizesExcept(hashes: ReadonlySet<string>): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for (const prefix of (await readdir(this.folder).catch(ifMissing)) ?? []) {
      if (!/^[0-9a-f]{2}$/.test(prefix)) continue;
      for (const name of (await readdir(join(this.folder, prefix)).catch(ifMissing)) ?? []) {
        if (!isKey(name) || hashes.has(name)) continue;
        const status = await stat(this.pathOf(name)).catch(ifMissing);
        if (status?.isFile() === true) sizes.set(name, status.size);
      }
    }
    return sizes;
  }

  /** Runs an action that reads or writes blocks for each item, several at a time. */
  forEach<T>(items: readonly T[], action: (item: T) => Promise<void>): Promise<void> {
    return forEachOf(items, BLOCKS_AT_ONCE, tracked(action, items.length, this.progress));
  }

  /** Reads every block that the files of a backup need. */
  async readAll(
    backup: Backup | Pick<BackupSummary, 'absent' | 'referenced'>,
    use: (block: Buffer, hash: string) => Promise<unknown> = () => Promise.resolve(),
  ): Promise<BlockCount> {
    const count = { blocks: 0, bytes: 0, lost: new Set<string>(), absent: new Set<string>() };
    const referenced =
      'state' in backup ? await referencedBlocks(backup.state.files.list()) : backup.referenced;
    await this.forEach([...referenced], async (hash) => {
      const block = await this.read(hash);
      if (block === undefined) {
        if (!backup.absent.has(hash)) count.lost.add(hash);
        else if (hash !== EMPTY_BLOCK) count.absent.add(hash);
        return;
      }
      count.blocks += 1;
      count.bytes += block.length;
      await use(block, hash);
    });
    return count;
  }

  /** Like {@link readAll}, for some files of a backup. */
  async readFiles(files: FileView, absent: ReadonlySet<string>): Promise<BlockCount> {
    return this.readAll({ absent, referenced: await referencedBlocks(files) });
  }
}

/** For `catch`: undefined if the path does not exist. */
export function ifMissing(error: unknown): undefined {
  if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return undefined;
  throw error;
}

/** The files of a backup, in any number of parts. */
type BackupFiles = Iterable<FileView> | AsyncIterable<FileView>;

const NAMES_SHOWN_MAX = 3;

/** The files that need any of these blocks. Clients do not always store the empty block, and no command needs it. */
export async function namesUsing(files: BackupFiles, hashes: ReadonlySet<string>): Promise<string[]> {
  const names: string[] = [];
  for await (const part of hashes.size === 0 ? [] : files)
    for (const [name, { hashList }] of part)
      if (blocksOf(hashList).some((hash) => hash !== EMPTY_BLOCK && hashes.has(hash))) names.push(name);
  return names;
}

/** For a message, such as `2 blocks of "a.txt", "b.txt"`. */
export async function blocksText(files: BackupFiles, hashes: ReadonlySet<string>): Promise<string> {
  return `${counted(hashes.size, 'block')} of ${namesText(await namesUsing(files, hashes)) || 'its files'}`;
}

/** For a message, such as `"a", "b", "c" and 2 more files`. */
export function namesText(names: Iterable<string>): string {
  const all = [...new Set(names)];
  const shown = all.slice(0, NAMES_SHOWN_MAX).map((name) => JSON.stringify(name));
  return (
    shown.join(', ') +
    (all.length > shown.length ? ` and ${counted(all.length - shown.length, 'more file')}` : '')
  );
}
