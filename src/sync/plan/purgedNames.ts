import { isBehind } from './safetyChecks.js';
import type { RemoteFile } from './plan.js';
import type { SyncState } from '../folder/state.js';
import type { BaseEntry } from '../folder/baseFormat.js';
import type { RemoteMap } from '../remote/store.js';

/** The version of a base entry whose tombstone the store has purged. Any version that the name has now is higher. */
const FORGOTTEN = 0;

/**
 * Adjusts the base after the store has purged tombstones, which would otherwise look like a rollback. A file counts as
 * purged only if the same cluster has purged tombstones since this folder's last sync, and the purge reached the file's
 * version. The base keeps the file's content, so an unchanged local copy is deleted, not uploaded again.
 *
 * @param base the part of the base that the map covers
 * @returns the map, with a tombstone for each purged file that the folder may still have
 */
export function applyPurges(
  state: SyncState,
  map: RemoteMap,
  base: ReadonlyMap<string, BaseEntry> = state.base,
): RemoteMap {
  const { forgotten: now } = map;
  if (now === undefined) return map;
  const { names = 0, cluster = now.cluster } = state.header.forgotten ?? {};
  const isNews = cluster === now.cluster && now.names > names;
  const tombstones: [string, RemoteFile][] = [];
  for (const [name, entry] of now.names === 0 ? [] : base) {
    const remote = map.files.get(name);
    const foreign = map.foreign.get(name);
    if (entry.version > now.version || (foreign?.version ?? 0) > entry.version) continue;
    const isMissing = remote === undefined && foreign === undefined;
    const isForgotten = entry.version === FORGOTTEN || (isNews && isBehind(entry, remote));
    // A deletion that both sides know about needs no record, whatever has happened to the store.
    if (entry.content === null && (isMissing || isForgotten)) state.rebase(name, undefined);
    else if (isForgotten) {
      if (entry.version !== FORGOTTEN) state.rebase(name, { ...entry, version: FORGOTTEN });
      if (isMissing) tombstones.push([name, { version: FORGOTTEN, content: null }]);
    }
  }
  return tombstones.length === 0 ? map : { ...map, files: new Map([...map.files, ...tombstones]) };
}

/** Records the store's purge counter, unless a pending update could still add a purged name to the base. */
export function recordPurges(state: SyncState, { forgotten }: RemoteMap): void {
  if (forgotten === undefined || state.intents.size > 0) return;
  state.setHeader({ forgotten: { names: forgotten.names, cluster: forgotten.cluster } });
}
