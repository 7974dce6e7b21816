import { attributesEntryOf, directoryOf, isAttributesEntry } from '../../protocol/treeNames.js';
import type { Scan } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';

/**
 * Drops the records of a synced path that the folder lacks, so that it is downloaded again and not deleted in the
 * store.
 */
export function fetchAgain(state: SyncState, path: string): void {
  state.rebase(path, undefined);
  state.setAttributes(path, undefined);
  // The attributes of its folder are read again, which brings back an empty subfolder.
  state.rebase(attributesEntryOf(directoryOf(path)), undefined);
}

/** Undoes all local deletions that have not reached the store. */
export function fetchMissing(state: SyncState, scan: Scan): void {
  const skipped = scan.skipped.map(({ name }) => `${name}/`);
  for (const path of new Set([...state.base.keys(), ...state.attributes.keys()])) {
    const name = path.replace(/\/$/, '');
    if ((name === path ? scan.files : scan.folders).has(name) || state.base.get(path)?.content === null)
      continue;
    const isUnseen =
      isAttributesEntry(path) || scan.isIgnored(path) || skipped.some((each) => `${name}/`.startsWith(each));
    if (!isUnseen) fetchAgain(state, path);
  }
}
