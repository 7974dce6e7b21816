import { attributesEntryOf, isAttributesEntry, directoryOf } from '../../protocol/treeNames.js';
import { fetchAgain } from './missingFiles.js';
import type { Scan } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';

/**
 * Records which synced paths are ignored, and drops the records of those that are missing when their rule is removed.
 * Deleting an ignored file is a local matter: without its record it is downloaded again, not deleted in the store. A
 * file that is still there keeps its record, so that a change on one side is no conflict.
 */
export function followIgnoreRules(state: SyncState, scan: Scan, isIgnored: (path: string) => boolean): void {
  const { base, intents, attributes } = state;
  for (const records of [base, intents, attributes])
    for (const path of records.keys())
      if (isIgnored(path) && !isAttributesEntry(path)) state.setIgnored(path, true);
  const skipped = new Set(scan.skipped.map(({ name }) => name));
  for (const path of state.ignored) {
    if (scan.isIgnored(path)) continue;
    const name = path.replace(/\/$/, '');
    const entry = attributesEntryOf(directoryOf(path));
    // A pending update may still add a record.
    if (skipped.has(name) || intents.has(path) || intents.has(entry)) continue;
    state.setIgnored(path, false);
    if (!(name === path ? scan.files : scan.folders).has(name)) fetchAgain(state, path);
  }
}
