import { isBehind } from './safetyChecks.js';
import type { RemoteFile } from './plan.js';
import type { SyncState } from './state.js';
import type { RemoteMap } from './store.js';

/** The version of a base entry whose name the store has forgotten: every version that it may have now is higher. */
const FORGOTTEN = 0;

/**
 * Makes the base fit a store that has forgotten names of deleted files, which otherwise looks like one that went back in
 * time. A file is taken for forgotten only if the same cluster has forgotten names since this folder last looked, and
 * had got as far as the file's version. It keeps its content in the base, so an unchanged copy is deleted, not sent again.
 *
 * @returns the map, with a tombstone for each forgotten file that the folder may still have
 */
export function followForgetting(state: SyncState, map: RemoteMap): RemoteMap {
  const { forgotten: now } = map;
  if (now === undefined) return map;
  const { names = 0, cluster = now.cluster } = state.header.forgotten ?? {};
  const isNews = cluster === now.cluster && now.names > names;
  const tombstones: [string, RemoteFile][] = [];
  for (const [name, entry] of now.names === 0 ? [] : state.base) {
    const remote = map.files.get(name);
    const foreign = map.foreign.get(name);
    if (entry.version > now.version || (foreign?.version ?? 0) > entry.version) continue;
    const isMissing = remote === undefined && foreign === undefined;
    const isForgotten = entry.version === FORGOTTEN || (isNews && isBehind(entry, remote));
    // A deletion that both sides know needs no record, whatever has happened to the store.
    if (entry.content === null && (isMissing || isForgotten)) state.rebase(name, undefined);
    else if (isForgotten) {
      if (entry.version !== FORGOTTEN) state.rebase(name, { ...entry, version: FORGOTTEN });
      if (isMissing) tombstones.push([name, { version: FORGOTTEN, content: null }]);
    }
  }
  return tombstones.length === 0 ? map : { ...map, files: new Map([...map.files, ...tombstones]) };
}

/** Records what the store had forgotten at this look. An open update may yet add a name to the base that it concerns. */
export function noteForgetting(state: SyncState, { forgotten }: RemoteMap): void {
  if (forgotten === undefined || state.intents.size > 0) return;
  state.setHeader({ forgotten: { names: forgotten.names, cluster: forgotten.cluster } });
}
