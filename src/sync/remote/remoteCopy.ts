import { isSame, type RemoteFile } from '../plan/plan.js';
import { PathMap } from '../plan/scope.js';
import type { ForeignFile, RemoteMap } from './store.js';

/** The store's files under their names in the folder. With a change feed, an update touches only the changed names. */
export class RemoteCopy {
  readonly files = new PathMap<RemoteFile>();
  readonly foreign = new PathMap<ForeignFile>();
  /** The names that have changed since the owner last cleared this set. */
  readonly changes = new Set<string>();
  private isFollowingFeed = false;

  /** The result is valid until the next call. */
  follow(map: RemoteMap, prefix: string): RemoteMap {
    const { files, foreign } = this;
    const changed = map.takeChanges?.();
    const isKnown = this.isFollowingFeed && changed !== undefined;
    this.isFollowingFeed = map.takeChanges !== undefined;
    for (const names of isKnown ? [] : [files.keys(), foreign.keys()])
      for (const name of names) this.update(name, map, prefix + name);
    for (const names of isKnown ? [changed] : [map.files.keys(), map.foreign.keys()])
      for (const name of names)
        if (name.startsWith(prefix)) this.update(name.slice(prefix.length), map, name);
    return { files, foreign, forgotten: map.forgotten };
  }

  private update(name: string, map: RemoteMap, nameInStore: string): void {
    const known = this.files.get(name);
    const file = map.files.get(nameInStore);
    const other = map.foreign.get(nameInStore);
    const isUnchanged =
      known?.version === file?.version &&
      isSame(known?.content ?? null, file?.content ?? null) &&
      this.foreign.get(name)?.version === other?.version;
    if (isUnchanged) return;
    this.changes.add(name);
    if (file === undefined) this.files.delete(name);
    else this.files.set(name, file);
    if (other === undefined) this.foreign.delete(name);
    else this.foreign.set(name, other);
  }
}
