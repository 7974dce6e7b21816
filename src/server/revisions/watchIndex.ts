import type { ByteString } from '../../protocol/binaryNames.js';
import { sharedPrefix, isWithin } from '../stateMachine/keyRange.js';
import type { NameRange } from '../stateMachine/sortedKeys.js';

/** The watchers of one range. */
export interface WatchGroup<Watcher> {
  readonly bounds: NameRange;
  /** Those that have received every change so far. */
  readonly idle: Set<Watcher>;
  size: number;
}

/** Finds the watched ranges that contain a key. Each range is filed under the prefix that all of its keys share. */
export class WatchIndex<Watcher> {
  private readonly byPrefix = new Map<ByteString, Map<string, WatchGroup<Watcher>>>();
  /** The number of prefixes of each length. A search costs one lookup for each length. */
  private readonly lengths = new Map<number, number>();

  join(bounds: NameRange): WatchGroup<Watcher> {
    const prefix = sharedPrefix(bounds);
    const groups = this.byPrefix.get(prefix) ?? new Map<string, WatchGroup<Watcher>>();
    if (groups.size === 0) this.countLength(prefix, 1);
    const group = groups.get(idOf(bounds)) ?? { bounds, idle: new Set<Watcher>(), size: 0 };
    this.byPrefix.set(prefix, groups.set(idOf(bounds), group));
    group.size += 1;
    return group;
  }

  leave(group: WatchGroup<Watcher>): void {
    if ((group.size -= 1) > 0) return;
    const prefix = sharedPrefix(group.bounds);
    const groups = this.byPrefix.get(prefix);
    groups?.delete(idOf(group.bounds));
    if (groups?.size !== 0) return;
    this.byPrefix.delete(prefix);
    this.countLength(prefix, -1);
  }

  /** @returns the work that it took: the number of lookups and of ranges that were compared */
  forEachIdle(key: ByteString, visit: (watcher: Watcher) => void): number {
    let work = this.lengths.size;
    for (const length of this.lengths.keys()) {
      const groups = length > key.length ? undefined : this.byPrefix.get(key.slice(0, length));
      if (groups === undefined) continue;
      work += groups.size;
      for (const { bounds, idle } of groups.values())
        if (idle.size > 0 && isWithin(bounds, key)) idle.forEach(visit);
    }
    return work;
  }

  private countLength({ length }: ByteString, change: number): void {
    const count = (this.lengths.get(length) ?? 0) + change;
    if (count === 0) this.lengths.delete(length);
    else this.lengths.set(length, count);
  }
}

function idOf({ from, end }: NameRange): string {
  return `${from.length} ${from}${end}`;
}
