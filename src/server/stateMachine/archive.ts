import type { Change } from './change.js';
import { ArchiveTree, type Gap } from './archiveTree.js';
import { paddingOfChange } from './footprint.js';
import { HistoryAuthors } from './historyAuthors.js';
import type { DateMark } from './historyDates.js';
import { SortedKeys } from './sortedKeys.js';
import { firstOf } from './sortedSet.js';

/** The budget of an archive is that of its history, up to this size. Replicated, and bounds each pass over an archive. */
export const ARCHIVE_BYTES_MAX = 16 * 1024 * 1024;
/** How long an archive keeps a replaced version if its history has no retention time. Replicated. */
export const ARCHIVE_FOR_MS = 30 * 24 * 60 * 60 * 1000;
/** Dates without changes are removed once there are about this many. */
const SPARE_MARKS = 64;

interface ArchivedChange<Stored> extends Change<Stored> {
  /** Its index in the order of the archive. */
  position: number;
  earlier: ArchivedChange<Stored> | undefined;
  later: ArchivedChange<Stored> | undefined;
}

/** One name, or all names with a prefix. */
export interface Names {
  readonly prefix: string;
  readonly isExact?: boolean | undefined;
  /** Considers only the changes that have a note. */
  readonly isNoted?: boolean | undefined;
}

/**
 * The changes of files, or of permanent keys, that have left the queue of a history. When it is full, it evicts from the
 * names that hold most, so that busy names do not displace quiet ones. A name always loses its oldest change first.
 */
export class Archive<Stored> {
  readonly tree = new ArchiveTree<ArchivedChange<Stored>>();
  /** The names whose newest change here has left no permanent record, which a listing of the past needs. */
  readonly removedNames = new SortedKeys();
  /** The dates from {@link start} up to the queue. Includes the first of them, and those that date a change. */
  marks: DateMark[] = [];
  size = 0;
  paddingBytes = 0;
  /** Called for each change that is evicted or discarded. */
  onRemoved: ((change: Change<Stored>) => void) | undefined;
  /** The changes, oldest first. A removed one leaves its revision in its place, so that a removal needs no search. */
  private order: (ArchivedChange<Stored> | number)[] = [];
  /** The index of the oldest change. */
  private head = 0;
  private readonly authors = new HistoryAuthors();

  /**
   * @param start no earlier change is kept
   * @param isCut whether there may have been earlier changes since the history was turned on
   */
  constructor(
    public start: number,
    public isCut: boolean,
  ) {}

  get bytes(): number {
    return this.tree.bytes + this.authors.bytes;
  }

  get first(): ArchivedChange<Stored> | undefined {
    return this.order[this.head] as ArchivedChange<Stored> | undefined;
  }

  /** The oldest revision after which no change of these names was lost, apart from those of keys that expire. */
  oldestFor({ prefix, isExact = false, isNoted = false }: Names): number {
    return Math.max(this.start, this.tree.gapOf(prefix, isExact)[isNoted ? 1 : 0]);
  }

  /** The changes from this revision on, oldest first. No entry may be applied during the iteration. */
  *from(revision: number): Generator<ArchivedChange<Stored>, void, undefined> {
    const { order } = this;
    for (
      let at = firstOf(order.length, (each) => revisionOf(order[each]) >= revision);
      at < order.length;
      at += 1
    ) {
      const change = order[at];
      if (typeof change === 'object') yield change;
    }
  }

  /** The first date at or after a revision. */
  markFrom(revision: number): DateMark | undefined {
    return this.marks[firstOf(this.marks.length, (at) => (this.marks[at]?.[0] ?? 0) >= revision)];
  }

  /** Takes the changes in their order. Keeps a copy, because the queue may retain the change with links of its own. */
  add(
    {
      name,
      revision,
      previous,
      isShared,
      bytes,
      isPermanent,
    }: Pick<Change<Stored>, 'name' | 'revision' | 'previous' | 'isShared' | 'bytes' | 'isPermanent'>,
    author: string | undefined,
  ): Change<Stored> {
    const change: ArchivedChange<Stored> = {
      name,
      revision,
      previous,
      isShared,
      bytes,
      exists: isPermanent,
      isPermanent,
      nameBytes: undefined,
      by: author === undefined ? undefined : this.authors.acquire(author),
      isLinked: true,
      hasLeft: false,
      copy: undefined,
      earlier: undefined,
      later: undefined,
      position: this.order.length,
    };
    this.tree.add(change);
    this.order.push(change);
    if (!isPermanent) this.removedNames.add(name);
    else if (change.earlier?.isPermanent === false) this.removedNames.delete(name);
    this.size += 1;
    this.paddingBytes += paddingOfChange(change);
    return change;
  }

  evictTo(bytesMax: number): void {
    while (this.bytes > bytesMax) {
      const change = this.tree.nextToEvict();
      if (change === undefined) return;
      const { revision, by } = change;
      this.remove(change, [revision, (by?.attribution.note ?? '') === '' ? 0 : revision]);
    }
  }

  discardBefore(revision: number): void {
    if (revision <= this.start) return;
    this.start = revision;
    this.isCut = true;
    for (let each = this.first; each !== undefined && each.revision < revision; each = this.first)
      this.remove(each);
    this.marks = this.marks.filter(([dated]) => dated >= revision);
  }

  /** Call only while no change is waiting to be added. */
  thinMarks(): void {
    if (this.marks.length <= this.size + (this.size >> 2) + SPARE_MARKS) return;
    const changes = this.from(0);
    let next = changes.next().value;
    this.marks = this.marks.filter(([dated], at) => {
      const isNeeded = at === 0 || (next?.revision ?? Infinity) <= dated;
      while ((next?.revision ?? Infinity) <= dated) next = changes.next().value;
      return isNeeded;
    });
  }

  private remove(change: ArchivedChange<Stored>, gap?: Gap): void {
    if (change.later === undefined && !change.isPermanent) this.removedNames.delete(change.name);
    this.tree.remove(change, gap);
    if (change.by !== undefined) this.authors.release(change.by);
    change.hasLeft = true;
    this.size -= 1;
    this.paddingBytes -= paddingOfChange(change);
    this.onRemoved?.(change);
    this.order[change.position] = change.revision;
    while (typeof this.order[this.head] === 'number') this.head += 1;
    if (this.order.length > 2 * this.size) this.closeGaps();
  }

  private closeGaps(): void {
    const changes = [...this.from(0)];
    changes.forEach((change, at) => (change.position = at));
    this.order = changes;
    this.head = 0;
  }
}

function revisionOf(place: { readonly revision: number } | number = 0): number {
  return typeof place === 'number' ? place : place.revision;
}
