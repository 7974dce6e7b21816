import type { NamedChange, RemovedRecord } from '../../protocol/records.js';
import { CopyOnWriteMap } from './copyOnWriteMap.js';
import { bytesOfRecord } from '../../protocol/sizes.js';
import { SortedSet } from './sortedSet.js';

/** An empty set of changes, ordered by revision and then by name. */
export function changeOrder(): SortedSet<NamedChange> {
  return new SortedSet((a, b) => a.revision < b.revision || (a.revision === b.revision && a.name < b.name));
}

/**
 * The most recently removed names, so that a change feed can report their removal. The list is bounded, and does not
 * count towards the size of the state, so a delete always frees space.
 */
export class RemovedNames {
  readonly revisions = new CopyOnWriteMap<number>();
  /** Holds the removals as the records of a change feed, so that the pages of all readers share them. */
  readonly order = changeOrder();
  /** The highest revision that was dropped from the list. A reader that is further behind may have missed a removal. */
  horizon = 0;
  bytes = 0;

  /** @param name must not be in the list */
  add(name: string, revision: number): void {
    this.revisions.set(name, revision);
    const record: RemovedRecord = { name, revision, removed: true };
    this.order.add(record);
    this.bytes += bytesOfRecord(name, 0);
  }

  delete(name: string): void {
    const revision = this.revisions.get(name);
    if (revision !== undefined) this.drop({ name, revision });
  }

  /** Drops the oldest names until the list fits. The order does not depend on how this server received the names. */
  trim(bytesMax: number): void {
    while (this.bytes > bytesMax) {
      const oldest = this.order.first;
      if (oldest === undefined) return;
      this.drop(oldest);
      this.horizon = oldest.revision;
    }
  }

  private drop(removal: NamedChange): void {
    this.revisions.delete(removal.name);
    this.order.delete(removal);
    this.bytes -= bytesOfRecord(removal.name, 0);
  }
}
