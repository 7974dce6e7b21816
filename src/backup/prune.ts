import { lstat, readdir, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { basename, join, relative } from 'node:path';
import { isSystemName } from '../server/storage/fileNames.js';
import { syncDirectory } from '../server/storage/fileSystem.js';
import { codeOf } from '../util/errors.js';
import { isUnfinished, refuseDataDirectory, removeAbandoned } from './backupDirectory.js';
import { notUtf8 } from './backupFile.js';
import { summarizeBackup } from './backupSummary.js';
import { BackupError } from '../protocol/backupFormat.js';
import { type Catalog, readCatalog } from './catalog.js';
import {
  ChangeFile,
  changePathIn,
  CHANGES_FOLDER,
  endMarkIn,
  isChangeFile,
  pruneMarkIn,
  blocksOfChange,
} from './changes/changeFile.js';
import { giveToFollower } from './ownership.js';
import { hasBackupName, kindOfFile } from './packedBackups.js';
import { PruneFence } from './pruneFence.js';
import { findExpired, type RetentionRules, type SparedBackup } from './retention.js';
import { ifMissing, SavedBlocks } from './savedBlocks.js';

interface PruneOptions extends RetentionRules {
  readonly dryRun?: boolean;
}

/** What was deleted, or would be in a dry run. */
interface PruneResult {
  /** The paths of the backups, oldest first. */
  readonly files: readonly string[];
  /** The number of files of changes. */
  readonly changes: number;
  readonly blocks: number;
  readonly bytes: number;
  /** The number of backups that the rules keep. */
  readonly kept: number;
  /** The relative paths that may hold a backup which cannot be read. While there are any, no block is deleted. */
  readonly unreadable: readonly string[];
  /** Names a damaged or missing file of a continuous backup, which also keeps all blocks. */
  readonly damage?: string;
  readonly spared: readonly SparedBackup[];
}

/**
 * Deletes old backups, and then the blocks that no remaining backup needs. It may be killed at any point.
 *
 * @throws BackupError if a backup that would be kept is corrupt; or an error of the file system
 */
export async function pruneBackups(directory: string, options: PruneOptions): Promise<PruneResult> {
  refuseDataDirectory(directory);
  const catalog = readCatalog(directory);
  const count = catalog.backups.filter(({ isRenamed }) => !isRenamed).length;
  if (count === 0)
    throw new BackupError(
      'usage',
      `${directory} holds no backups; name the directory that backup save wrote`,
    );
  requireUtf8(catalog);
  const { backups: expired, changes: numbers, spared } = await findExpired(catalog, options);
  const files = expired.map((name) => join(directory, name));
  const changes = numbers.map((number) => changePathIn(directory, number));
  const deleted = new Set(numbers);
  const result = { files, changes: changes.length, kept: count - files.length, spared };
  if (options.dryRun !== true) await removeAbandoned(directory);
  const damage = catalog.problems.find(({ number }) => !deleted.has(number));
  const references = new BlockReferences(directory, damage?.text);
  await references.update([...expired, ...changes.map((path) => relative(directory, path))]);
  const saved = new SavedBlocks(directory);
  const unused = references.isIncomplete
    ? new Map<string, number>()
    : await saved.sizesExcept(references.hashes);
  if (options.dryRun !== true) await deleteFiles(catalog, files, deleted);
  const sizes =
    options.dryRun === true ? [...unused.values()] : await deleteBlocks(saved, unused, references);
  return {
    ...result,
    ...totalOf(sizes),
    unreadable: [...references.unreadable],
    ...(references.damage !== undefined && { damage: references.damage }),
  };
}

/** The header of such a file cannot be read, so it may be the last backup of its cluster, or the base of a kept moment. */
function requireUtf8({ directory, backups, chains }: Catalog): void {
  const unread = chains
    .flat()
    .flatMap(({ number, header }) => (header ? [] : changePathIn(directory, number)));
  const backup = backups.find(({ isNotUtf8 }) => isNotUtf8);
  const path = backup
    ? join(directory, backup.name)
    : unread.find((each) => new ChangeFile(each, { isHeaderOnly: true }).isNotUtf8);
  if (path !== undefined)
    throw new BackupError(
      'damaged',
      `nothing was pruned, because ${path} ${notUtf8(path)}, and can be deleted`,
    );
}

async function deleteFiles(
  { directory, chains }: Catalog,
  backups: readonly string[],
  changes: ReadonlySet<number>,
): Promise<void> {
  const numbers = chains.flat().map(({ number }) => number);
  const ends = numbers.filter((number, at) => !changes.has(number) && changes.has(numbers[at + 1] ?? 0));
  // Only a hint for a concurrent check, which must not keep a prune from making room on a full disk.
  if (changes.size > 0) await createEmpty(pruneMarkIn(directory)).catch(() => undefined);
  for (const file of backups) await rm(file, { force: true });
  if (numbers.length === 0) return;
  for (const number of ends) await createEmpty(endMarkIn(directory, number));
  if (ends.length > 0) await syncDirectory(join(directory, CHANGES_FOLDER));
  for (const number of changes)
    for (const path of [changePathIn(directory, number), endMarkIn(directory, number)])
      await rm(path, { force: true });
  await rm(pruneMarkIn(directory), { force: true });
  if (changes.size > 0) await syncDirectory(join(directory, CHANGES_FOLDER));
}

async function createEmpty(path: string): Promise<void> {
  await writeFile(path, '', { flag: 'wx' }).catch((error: unknown) => {
    if (codeOf(error) !== 'EEXIST') throw error;
  });
}

/** Deletes those of the blocks that no save has begun to use. @returns their sizes */
async function deleteBlocks(
  saved: SavedBlocks,
  unused: Map<string, number>,
  references: BlockReferences,
): Promise<number[]> {
  const sizes: number[] = [];
  while (unused.size > 0) {
    const fence = await PruneFence.create(saved.folder);
    try {
      await giveToFollower(references.directory, fence.path);
      await references.update();
      if (references.isIncomplete) break;
      // After a power failure, a deleted backup must not reappear without its blocks.
      await syncDirectory(references.directory);
      for (const [hash, size] of unused) {
        const outcome = references.hashes.has(hash) ? 'needed' : await fence.delete(saved.pathOf(hash));
        if (outcome === 'revoked') break;
        if (outcome === 'deleted') sizes.push(size);
        unused.delete(hash);
      }
    } finally {
      await fence.revoke();
    }
  }
  // Cleans up after prunes that were killed. A prune that is still running continues with a new fence.
  await PruneFence.revokeAll(saved.folder).catch(ifMissing);
  return sizes;
}

function totalOf(sizes: readonly number[]): Pick<PruneResult, 'blocks' | 'bytes'> {
  return { blocks: sizes.length, bytes: sizes.reduce((sum, size) => sum + size, 0) };
}

/** The blocks that the backups in a directory need, including renamed backups and saves in progress. */
class BlockReferences {
  readonly hashes = new Set<string>();
  /** The files and folders that may need any block. */
  readonly unreadable = new Set<string>();
  private readonly seen = new Set<string>();
  /** The real paths of the subfolders that the current update has entered. Symbolic links may form a cycle. */
  private readonly visited = new Set<string>();
  private ignored: ReadonlySet<string> = new Set();

  constructor(
    readonly directory: string,
    public damage: string | undefined,
  ) {}

  get isIncomplete(): boolean {
    return this.unreadable.size > 0 || this.damage !== undefined;
  }

  /** Reads the files that are new or have changed. @throws BackupError if a backup is corrupt */
  async update(ignored: readonly string[] = []): Promise<void> {
    this.visited.clear();
    this.ignored = new Set(ignored);
    // Two listings in this order, so that a save which finishes meanwhile is found under one of its names.
    for (const name of await readdir(this.directory)) if (isUnfinished(name)) await this.add(name);
    for (const name of await readdir(this.directory))
      if (!isUnfinished(name) && !isSystemName(name)) await this.add(name);
  }

  private async add(relativePath: string): Promise<void> {
    try {
      if (!this.ignored.has(relativePath)) await this.read(relativePath);
    } catch (error) {
      if (error instanceof BackupError || codeOf(error) === undefined) throw error;
      // For example, a folder of another user.
      this.unreadable.add(relativePath);
    }
  }

  private async read(relativePath: string): Promise<void> {
    const path = join(this.directory, relativePath);
    const name = basename(path);
    const status = await stat(path).catch(ifMissing);
    if (status?.isDirectory() === true && name !== 'blocks') await this.addFolder(relativePath);
    // The link may lead to a disk that is not mounted.
    if (status === undefined && hasBackupName(name) && (await lstat(path).catch(ifMissing)) !== undefined)
      this.unreadable.add(relativePath);
    if (status?.isFile() !== true) return;
    const version = `${relativePath} ${status.ino} ${status.size} ${status.mtimeMs}`;
    if (this.seen.has(version) && !isUnfinished(name)) return;
    try {
      const changed = isChangeFile(relativePath) ? this.blocksOfChanges(relativePath) : undefined;
      for (const hash of changed ?? (await summarizeBackup(path)).referenced) this.hashes.add(hash);
      this.seen.add(version);
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      // The file has just been removed, or is still being written.
      if (error.kind === 'usage' || (error.kind === 'damaged' && isUnfinished(name))) return;
      const kind = await kindOfFile(path, relativePath === name).catch(ifMissing);
      if (kind === 'corrupt') throw unknownBlocks(relativePath, error);
      if (kind === 'packed') this.unreadable.add(relativePath);
    }
  }

  private blocksOfChanges(relativePath: string): string[] {
    const file = new ChangeFile(join(this.directory, relativePath));
    if (file.damage !== undefined) this.damage ??= `${file.path} ${file.damage}`;
    return [...file.changes('files')].flatMap(blocksOfChange);
  }

  /** Backups that were moved into a subfolder still need their blocks, unless that folder has blocks of its own. */
  private async addFolder(folder: string): Promise<void> {
    const path = await realpath(join(this.directory, folder)).catch(ifMissing);
    if (path === undefined || this.visited.has(path)) return;
    this.visited.add(path);
    if ((await stat(join(path, 'blocks')).catch(ifMissing))?.isDirectory() === true) return;
    for (const name of (await readdir(path).catch(ifMissing)) ?? [])
      if (!isSystemName(name)) await this.add(join(folder, name));
  }
}

function unknownBlocks(name: string, { kind, message }: BackupError): BackupError {
  return new BackupError(
    kind,
    `cannot tell which blocks ${name} needs; repair it or move it out of the directory, and prune again (${message})`,
  );
}
