import { isAttributesEntry } from '../../protocol/treeNames.js';
import { isSame } from './plan.js';
import type { Scan } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';
import type { BaseEntry } from '../folder/baseFormat.js';

/**
 * Whether this folder, with its sync state, was copied or restored from a backup. The copy may have been interrupted,
 * so a missing file must not count as deleted, nor a truncated file as edited.
 *
 * @param isPlaceKnown this machine has synced at this path before
 */
export async function isCopy(state: SyncState, scan: Scan, isPlaceKnown: boolean): Promise<boolean> {
  const last = state.header.origin;
  if (last === undefined) {
    // A base written by an earlier version records only the files.
    const isOriginal = [...scan.files].some(
      ([name, { stat }]) => state.base.get(name)?.stamp?.inode === stat.inode,
    );
    return !isPlaceKnown && !isOriginal;
  }
  const now = await state.origin();
  if (now === undefined) return true;
  // One difference alone proves nothing: chown changes the ctime, and some disks renumber their inodes at each mount.
  return now.ctimeMs !== last.ctimeMs && (now.inode !== last.inode || now.birthtimeMs !== last.birthtimeMs);
}

/** The part of the base that is still valid in a copy, and the number of files that the copy lacks. */
export function baseOfCopy(
  { base, intents }: SyncState,
  scan: Scan,
): { readonly kept: ReadonlyMap<string, BaseEntry>; readonly missing: number } {
  const kept = new Map<string, BaseEntry>();
  let missing = 0;
  for (const [name, entry] of base) {
    if (isAttributesEntry(name) || intents.has(name)) continue;
    const { content, stamp, blockSize } = entry;
    const file = scan.files.get(name);
    if (content === null) kept.set(name, entry);
    else if (file === undefined) missing += scan.isIgnored(name) ? 0 : 1;
    else if (isSame(file.content, content) || file.stat.size > (stamp?.size ?? content.length * blockSize))
      kept.set(name, entry);
  }
  return { kept, missing };
}
