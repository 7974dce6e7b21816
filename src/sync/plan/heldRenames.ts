import { shown } from '../../config/savedText.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import type { BaseEntry } from '../folder/baseFormat.js';
import { hashesOf, unlessRefused, type FileStat, type FileSystem } from '../folder/fileSystem.js';
import type { Scan } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';
import type { RemoteMap } from '../remote/store.js';
import { isSame } from './plan.js';

interface Sides {
  readonly scan: Scan;
  readonly map: RemoteMap;
}

type NamedEntry = readonly [name: string, entry: BaseEntry];

/** The synced files that have left the folder, and that a plan would delete in the store. */
export function findDeleted({ scan, map }: Sides, base: ReadonlyMap<string, BaseEntry>): NamedEntry[] {
  const skipped = new Set(scan.skipped.map(({ name }) => name));
  const deleted: NamedEntry[] = [];
  for (const [name, entry] of base) {
    if (entry.content === null || scan.files.has(name) || skipped.has(name)) continue;
    if (isAttributesEntry(name) || scan.isIgnored(name)) continue;
    if (isSame(entry.content, map.files.get(name)?.content ?? null)) deleted.push([name, entry]);
  }
  return deleted;
}

/**
 * Finds the deleted files that may now be at a path whose upload is held back. Deleting such a file in the store would
 * send only one half of a rename, and so remove the file from all other folders.
 *
 * A held file is the successor of a deleted file if it has the same inode. An editor may replace both the inode and the
 * content, so a held file that has changed since the deleted file did also counts if the two share their content or
 * an uncovered folder. A successor that an earlier sync has found remains one for as long as it is held back.
 *
 * @returns the new name by the old name
 */
export async function findHeldRenames(
  files: FileSystem,
  sides: Sides,
  { base, uncovered, header }: SyncState,
  heldPaths: readonly string[],
): Promise<Map<string, string>> {
  const renames = new Map<string, string>();
  const deleted = heldPaths.length === 0 ? [] : findDeleted(sides, base);
  if (deleted.length === 0) return renames;
  const listTraits = (name: string, content: string): string[] => [
    ...(content === '' ? [] : [`content ${content}`]),
    `folder ${uncovered.find(name) ?? name}`,
  ];
  const blockSizes = new Map(deleted.map(([, { stamp, blockSize }]) => [stamp?.size, blockSize]));
  const earlier = new Map(header.heldRenames);
  const byName = new Map<string | undefined, HeldFile>();
  const byInode = new Map<string, HeldFile>();
  const newestByTrait = new Map<string, HeldFile>();
  for await (const file of walk(files, heldPaths)) {
    byName.set(file.name, file);
    byInode.set(file.inode, file);
    // Without a stamp, the size of a deleted file is unknown.
    const blockSize = blockSizes.get(file.size) ?? blockSizes.get(undefined);
    const content = blockSize === undefined ? '' : await unlessRefused(readContent(files, file, blockSize));
    for (const trait of listTraits(file.name, content ?? ''))
      if (file.changedMs >= (newestByTrait.get(trait)?.changedMs ?? -Infinity))
        newestByTrait.set(trait, file);
  }
  for (const [name, { content, stamp }] of deleted) {
    const changedMs = stamp?.ctimeMs ?? -Infinity;
    const sameInode = stamp && byInode.get(stamp.inode);
    // A file system may give the inode of a deleted file to the next new file.
    const successor =
      sameInode !== undefined && (sameInode.birthtimeMs ?? 0) <= changedMs
        ? sameInode
        : listTraits(name, content?.join() ?? '')
            .map((trait) => newestByTrait.get(trait))
            .find((file) => file !== undefined && file.changedMs > changedMs);
    const newName = (byName.get(earlier.get(name)) ?? successor)?.name;
    if (newName !== undefined) renames.set(name, newName);
  }
  return renames;
}

export function heldRenameReason(newName: string): string {
  return (
    `it is not deleted in the store, because it may have been renamed to ${shown(newName)}, ` +
    'which is not uploaded: the deletion follows once that file is uploaded, ignored or removed'
  );
}

interface HeldFile extends FileStat {
  readonly name: string;
  readonly changedMs: number;
}

/** The files at these paths and below them, as far as they can be read. */
async function* walk(files: FileSystem, paths: readonly string[]): AsyncGenerator<HeldFile> {
  for (const path of paths) {
    const name = path.replace(/\/$/, '');
    const stat = await unlessRefused(files.stat(name));
    if (stat?.kind === 'file') yield { ...stat, name, changedMs: stat.ctimeMs ?? stat.mtimeMs };
    if (stat?.kind !== 'directory') continue;
    const entries = (await unlessRefused(files.list(name))) ?? [];
    yield* walk(
      files,
      entries.map((entry) => `${name}/${entry.name}`),
    );
  }
}

async function readContent(files: FileSystem, { name, size }: HeldFile, blockSize: number): Promise<string> {
  const file = await files.open(name);
  try {
    return (await hashesOf(file, blockSize, size)).join();
  } finally {
    await file.close();
  }
}
