import { completed, type Sliced } from '../../util/slices/sliced.js';
import type { NamedChange, NameSpace, RemovedRecord } from '../../protocol/records.js';
import { changeOrder, RemovedNames } from './removedNames.js';
import { isWholeNumber, type Revisions } from './revisions.js';
import { SortedKeys } from './sortedKeys.js';
import type { SortedSet } from './sortedSet.js';
import { chained, recordsFrom, SnapshotError, type PartLoader, type StatePart } from './statePart.js';

/** The size of the list of removed names: about 100,000 names. Must be the same on every server. */
const REMOVED_BYTES_MAX = 16 * 1024 * 1024;

/** A few milliseconds of work among a million names. */
const NAMES_PER_SLICE = 500;

/** From this many removals in one entry on, the index is updated later and in slices, so that heartbeats continue. */
const MANY_REMOVALS = 10_000;

/** A few milliseconds of work, and more names than an entry can create. */
const BACKLOG_PER_SLICE = 2_000;

/** A stored file or key. It has no revision of its own if it was written before revisions were enabled. */
export interface Revised {
  readonly revision?: number | undefined;
}

/** Receives the changes of the files, or of the keys. */
export interface ChangeTracker {
  /** The revision for a record that is written now; undefined while revisions are not enabled. */
  readonly revision: number | undefined;
  /** Whether {@link changing} must be called. */
  readonly isTracking: boolean;
  /** Called just before a name is written (`exists`) or removed. */
  changing(name: string, before: Revised | undefined, exists: boolean): void;
  /** Called before one entry removes this many names. */
  expectRemovals(count: number): void;
}

/** The files, or the keys. */
interface Table {
  /** Must also return the names that are added during the iteration, and skip those that are removed. */
  names(): Iterator<string>;
  recordOf(name: string): Revised | undefined;
}

/** A snapshot record: a removed name with its revision, or the horizon. */
export type RemovalRecord =
  | { readonly removed: NameSpace; readonly name: string; readonly r: number }
  | { readonly removed: NameSpace; readonly horizon: number };

/** What a page needs: the changes after a revision, and during a listing also the order of names. */
export interface IndexNeed {
  readonly since: number;
  readonly isListing: boolean;
}

interface NameOrder {
  readonly names: SortedKeys;
  /** The names that have not been sorted in yet. */
  pending: Iterator<string> | undefined;
}

interface RevisionOrder {
  readonly writes: SortedSet<NamedChange>;
  /** `writes` has all names that were last written after this revision. */
  since: number;
  /** The scan of the table that will lower `since`. */
  scan?: { readonly pending: Iterator<string>; readonly since: number } | undefined;
}

/**
 * The names of one name space in the two orders that listings and change feeds need, and its removed names.
 *
 * Only the removed names are replicated state. The orders are derived from the table, and are built when they are first
 * needed; the order of revisions only as far back as a cursor has asked. Raising the feature level and loading a snapshot
 * therefore sort nothing, and a server without readers pays neither time nor memory for the orders.
 */
export class ChangeIndex implements ChangeTracker, StatePart<RemovalRecord> {
  /** Called for each name that is about to change, or without a name if any may have changed. */
  onChange: ((name?: string) => void) | undefined;
  private removed = new RemovedNames();
  /** The removals, and with revision 0 the creations, that `removed` does not reflect yet, from `next` on. */
  private backlog: { readonly changes: NamedChange[]; next: number } | undefined;
  private byName: NameOrder | undefined;
  private byRevision: RevisionOrder | undefined;

  constructor(
    private readonly space: NameSpace,
    private readonly table: () => Table,
    private readonly revisions: Pick<Revisions, 'isEnabled' | 'current'>,
    private readonly removedBytesMax = REMOVED_BYTES_MAX,
  ) {}

  get revision(): number | undefined {
    return this.revisions.isEnabled ? this.revisions.current : undefined;
  }

  /** The dashboard uses the order of names even while revisions are not enabled. */
  get isTracking(): boolean {
    return this.revisions.isEnabled || this.byName !== undefined;
  }

  /** {@link changesAfter} is complete only for a revision that is not below this. */
  get horizon(): number {
    this.catchUp(Infinity);
    return this.removed.horizon;
  }

  /** Whether reading {@link horizon} would first have to complete the work of a large removal. */
  get hasBacklog(): boolean {
    return this.backlog !== undefined;
  }

  /** The approximate size of the removed names, which snapshots contain although the state's size does not count them. */
  get removedBytes(): number {
    return this.removed.bytes;
  }

  /** Whether a name that does not exist now was, or may have been, removed at or before this revision. */
  mayHaveRemovedBy(revision: number): boolean {
    const { horizon, order } = this.removed;
    const pending = this.backlog?.changes[0];
    return horizon > 0 || ((order.first ?? pending)?.revision ?? Infinity) <= revision;
  }

  changing(name: string, before: Revised | undefined, exists: boolean): void {
    const { byName, byRevision, backlog } = this;
    if (!exists) byName?.names.delete(name);
    else if (before === undefined) byName?.names.add(name);
    if (!this.revisions.isEnabled) return;
    this.onChange?.(name);
    const revision = this.revisions.current;
    if (before === undefined || !exists) {
      const change = { name, revision: exists ? 0 : revision };
      if (backlog === undefined) this.updateRemoved(change);
      else backlog.changes.push(change);
    }
    if (before?.revision !== undefined) byRevision?.writes.delete({ name, revision: before.revision });
    if (exists) byRevision?.writes.add({ name, revision });
  }

  expectRemovals(count: number): void {
    if (count < MANY_REMOVALS) return;
    this.backlog ??= { changes: [], next: 0 };
    this.byRevision = undefined;
  }

  /** Continues the work that a large removal has left. Whatever reads the removed names completes that work first. */
  catchUp(most = BACKLOG_PER_SLICE): void {
    const { backlog } = this;
    if (backlog === undefined) return;
    for (const change of backlog.changes.slice(backlog.next, backlog.next + most)) this.updateRemoved(change);
    backlog.next += most;
    if (backlog.next >= backlog.changes.length) this.backlog = undefined;
    // Under further large removals the backlog may never end, and must not keep what it has passed.
    else if (2 * backlog.next > backlog.changes.length)
      this.backlog = { changes: backlog.changes.slice(backlog.next), next: 0 };
  }

  private updateRemoved({ name, revision }: NamedChange): void {
    if (revision === 0) this.removed.delete(name);
    else {
      this.removed.add(name, revision);
      this.removed.trim(this.removedBytesMax);
    }
  }

  /** Whether {@link prepare} has no work left. */
  isPrepared({ since, isListing }: IndexNeed): boolean {
    const isSorted = this.byName !== undefined && this.byName.pending === undefined;
    return (
      this.backlog === undefined && (isSorted || !isListing) && (this.byRevision?.since ?? Infinity) <= since
    );
  }

  /**
   * Builds the orders in slices, so that the two methods below are fast. Entries may be applied and snapshots installed
   * between the slices. This is only an optimization: those methods finish whatever work remains.
   */
  *prepare({ since, isListing }: IndexNeed): Sliced<void> {
    while (this.backlog !== undefined) {
      this.catchUp();
      yield;
    }
    yield* this.writesSince(since);
    if (isListing) yield* this.sortedNames();
  }

  /** The existing names with this prefix that sort after `after`, in the order of their bytes. */
  namesAfter(prefix: string, after: string | undefined, withBinary = false): Iterable<string> {
    return completed(this.sortedNames()).after(prefix, after, withBinary);
  }

  /** The names whose last change, which may be their removal, is after this revision; in the order of revisions. */
  *changesAfter(revision: number): Generator<NamedChange | RemovedRecord, void, undefined> {
    this.catchUp(Infinity);
    const first = { name: '', revision: revision + 1 };
    const removals = this.removed.order.from(first);
    let removal = removals.next();
    for (const write of completed(this.writesSince(revision)).from(first)) {
      for (; removal.done !== true && removal.value.revision <= write.revision; removal = removals.next())
        yield removal.value;
      yield write;
    }
    for (; removal.done !== true; removal = removals.next()) yield removal.value;
  }

  records(): Iterator<unknown> {
    this.catchUp(Infinity);
    const { space, horizon } = this;
    const horizons: RemovalRecord[] = horizon === 0 ? [] : [{ removed: space, horizon }];
    return chained([
      horizons.values(),
      recordsFrom(this.removed.revisions.freeze(), (name, r): RemovalRecord[] => [
        { removed: space, name, r },
      ]),
    ]);
  }

  load(): PartLoader<RemovalRecord> {
    const removed = new RemovedNames();
    return {
      add: (record) => {
        const { removed: space, name, r, horizon } = record as Readonly<Record<string, unknown>>;
        const isNewName = typeof name === 'string' && removed.revisions.get(name) === undefined;
        if (space === this.space && isNewName && isWholeNumber(r)) removed.add(name, r);
        else if (space === this.space && isWholeNumber(horizon) && removed.horizon === 0)
          removed.horizon = horizon;
        else
          throw new SnapshotError('a record of the snapshot is not a valid removed name, or is a duplicate');
      },
      install: () => {
        this.removed = removed;
        this.backlog = undefined;
        this.byName = undefined;
        this.byRevision = undefined;
        this.onChange?.();
      },
    };
  }

  /** The existing names in order. The first call sorts them, in slices. */
  *sortedNames(): Sliced<SortedKeys> {
    for (;;) {
      const order = (this.byName ??= { names: new SortedKeys(), pending: this.table().names() });
      if (order.pending === undefined || visitSome(order.pending, (name) => order.names.add(name))) {
        order.pending = undefined;
        return order.names;
      }
      yield;
    }
  }

  /** Records without a revision of their own are omitted, because they are older than every cursor. */
  private *writesSince(since: number): Sliced<SortedSet<NamedChange>> {
    for (;;) {
      const table = this.table();
      const { current } = this.revisions;
      const order = (this.byRevision ??= { writes: changeOrder(), since: current });
      if (order.since <= since) return order.writes;
      // Each scan at least doubles the covered range, so ever older cursors cause only a few scans.
      const scan = (order.scan ??= {
        pending: table.names(),
        since: Math.min(since, 2 * order.since - current),
      });
      const isDone = visitSome(scan.pending, (name) => {
        const revision = table.recordOf(name)?.revision;
        if (revision !== undefined && revision > scan.since) order.writes.add({ name, revision });
      });
      if (isDone) {
        order.since = scan.since;
        order.scan = undefined;
      } else yield;
    }
  }
}

/** Visits one slice's worth of names. Returns true at the end. */
function visitSome(names: Iterator<string>, visit: (name: string) => void): boolean {
  for (let count = 0; count < NAMES_PER_SLICE; count += 1) {
    const next = names.next();
    if (next.done === true) return true;
    visit(next.value);
  }
  return false;
}
