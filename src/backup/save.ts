import { createWriteStream, existsSync } from 'node:fs';
import { rename, rm, utimes } from 'node:fs/promises';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { HASHES_MAX } from '../server/blocks/clusterBlocks.js';
import { forEachOf, type Progress } from '../util/concurrency.js';
import { DirectoryBlockStore } from '../server/blocks/directoryBlockStore.js';
import { PRIVATE_FILE, syncDirectory } from '../server/storage/fileSystem.js';
import { codeOf } from '../util/errors.js';
import { makeBackupDirectory, publish, removeAbandoned, unfinishedPathIn } from './backupDirectory.js';
import { LAST_LINE, linesOf } from './backupFile.js';
import type { BackupSource } from './backupSource.js';
import type { BackupSummary } from './backupSummary.js';
import { type AbsentLine, BackupError, Seal } from '../protocol/backupFormat.js';
import { giveToFollower } from './ownership.js';
import { PruneFence } from './pruneFence.js';
import { BLOCKS_AT_ONCE, SavedBlocks } from './savedBlocks.js';

/** How often the state is downloaded again when garbage collection removes blocks during the save. */
const ATTEMPTS_MAX = 3;

/** The calls that a save makes to the cluster. */
type SaveSource = Pick<BackupSource, 'state' | 'stored' | 'epoch' | 'block'>;

/** A backup that is durable, with all its blocks. */
interface SavedBackup extends BackupSummary {
  readonly file: string;
  readonly blocks: number;
  /** The number of its blocks that were missing or corrupt in the directory, and had to be fetched. */
  readonly fetched: number;
}

/**
 * Adds a backup to a directory. The file gets its final name last, when the file and all its blocks are durable.
 *
 * @throws BackupError, or an error of the file system or of the block store
 */
export async function saveBackup(
  source: SaveSource,
  directory: string,
  progress?: Progress,
  unfinished = unfinishedPathIn(directory),
): Promise<SavedBackup> {
  await makeBackupDirectory(directory);
  const saved = new SavedBlocks(directory, progress);
  const copier = new BlockCopier(source, saved, await openBlockStore(directory));
  await removeAbandoned(directory);
  try {
    const { hashes, ...backup } = await copyState(source, copier, unfinished);
    if (backup.absent.size > 0) await addAbsent(unfinished, backup.absent);
    await giveToFollower(directory, unfinished);
    await touchBlocks(saved, hashes);
    await syncBlocks(saved, hashes);
    const file = await publish(unfinished, directory);
    return { ...backup, file, blocks: hashes.length, fetched: copier.fetched };
  } finally {
    for (const path of [unfinished, `${unfinished}.absent`]) await rm(path, { force: true });
  }
}

/** The store that writes the blocks of a directory of backups. */
export function openBlockStore(directory: string): Promise<DirectoryBlockStore> {
  const onCreated = (path: string): Promise<void> => giveToFollower(directory, path);
  return DirectoryBlockStore.open(new SavedBlocks(directory).folder, { isShared: true, onCreated });
}

/**
 * Downloads the state and its blocks. A block that the cluster lacks either never existed, since hash lists are opaque,
 * or was garbage-collected after its file changed: the grace period counts from a block's last use, not from that
 * change. A later state distinguishes the two cases, because it no longer refers to a collected block.
 */
async function copyState(
  source: SaveSource,
  copier: BlockCopier,
  path: string,
): Promise<BackupSummary & { readonly hashes: readonly string[] }> {
  let known: ReadonlySet<string> = new Set();
  for (let attempt = 1; ; attempt += 1) {
    const backup = await source.state(path);
    const needed = backup.referenced;
    const absent = await copier.copy(needed, known);
    const result = { ...backup, absent, hashes: [...needed].filter((hash) => !absent.has(hash)) };
    if ([...absent].every((hash) => known.has(hash))) return result;
    known = absent;
    if (attempt < ATTEMPTS_MAX) continue;
    // Do not download the state again unless a collection has begun. Clients that store their blocks elsewhere may
    // refer to new missing blocks all the time.
    if ((await source.epoch()) === backup.epoch) return result;
    throw new BackupError(
      'failed',
      'blocks are collected faster than they are saved; save when no blocks gc runs',
    );
  }
}

/** Copies blocks from a cluster to a directory of backups. */
class BlockCopier {
  fetched = 0;
  private readonly verified = new Set<string>();

  constructor(
    private readonly source: SaveSource,
    private readonly saved: SavedBlocks,
    private readonly store: DirectoryBlockStore,
  ) {}

  /**
   * Copies the needed blocks. Blocks of earlier backups are verified too, because a corrupt block would otherwise spoil
   * every later backup.
   *
   * @param known blocks that the cluster lacked a moment ago
   *
   * @returns the blocks that the cluster lacks
   */
  async copy(needed: ReadonlySet<string>, known: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    const { source, saved, verified } = this;
    await PruneFence.revokeAll(saved.folder);
    // A prune may have deleted a verified block while the state was downloaded again.
    const open = [...needed].filter((hash) => !verified.has(hash) || !existsSync(saved.pathOf(hash)));
    const absent = new Set<string>();
    // Ask first, because the request restarts the grace period of these blocks.
    for (const part of partsOf(open.filter((hash) => !existsSync(saved.pathOf(hash))))) {
      const stored = await source.stored(part);
      for (const hash of part) if (known.has(hash) && !stored.has(hash)) absent.add(hash);
    }
    await saved.forEach(open, async (hash) => {
      if (absent.has(hash)) return;
      if ((await saved.read(hash)) !== undefined || (await this.fetch(hash))) verified.add(hash);
      else absent.add(hash);
    });
    return absent;
  }

  private async fetch(hash: string): Promise<boolean> {
    const block = await this.source.block(hash);
    if (block === undefined) return false;
    await this.store.put(block, hash);
    this.fetched += 1;
    return true;
  }
}

/** Makes the blocks at least as recent as the backup's file, so that a cleanup by age never deletes them first. */
async function touchBlocks(saved: SavedBlocks, hashes: readonly string[]): Promise<void> {
  const now = new Date();
  await forEachOf(hashes, BLOCKS_AT_ONCE, (hash) =>
    utimes(saved.pathOf(hash), now, now).catch((error: unknown) => {
      // The block may belong to another user, or be on a file system that cannot set times.
      if (codeOf(error) === 'ENOENT') throw error;
    }),
  );
}

/** A save that was killed, or is still running, may have created these names without syncing them. */
async function syncBlocks(saved: SavedBlocks, hashes: readonly string[]): Promise<void> {
  const folders = new Set(hashes.map((hash) => dirname(saved.pathOf(hash))));
  await forEachOf([...folders, saved.folder, dirname(saved.folder)], BLOCKS_AT_ONCE, syncDirectory);
}

export function* partsOf(hashes: readonly string[]): Iterable<string[]> {
  for (let from = 0; from < hashes.length; from += HASHES_MAX) yield hashes.slice(from, from + HASHES_MAX);
}

/** Lists the absent blocks under the checksum, so that a check can tell them from blocks that the backup has lost. */
async function addAbsent(path: string, hashes: ReadonlySet<string>): Promise<void> {
  async function* pieces(): AsyncIterable<Buffer | string> {
    const seal = new Seal();
    for await (const line of linesOf(path)) if (!line.startsWith(LAST_LINE)) yield seal.endLine(line);
    for (const absent of partsOf([...hashes].sort()))
      yield seal.endLine(JSON.stringify({ absent } satisfies AbsentLine));
    yield `${seal.line}\n`;
  }
  await pipeline(pieces, createWriteStream(`${path}.absent`, { mode: PRIVATE_FILE }));
  await rename(`${path}.absent`, path);
}
