import type { ByteString } from '../../protocol/binaryNames.js';
import type { UnchangedPrefix } from '../../protocol/records.js';
import { Archive, ARCHIVE_BYTES_MAX, ARCHIVE_FOR_MS, type Names } from './archive.js';
import type { AuthorText } from './entry/author.js';
import type { Change, Life } from './change.js';
import type { Revised } from './changeIndex.js';
import { type Footprint, paddingOfChange } from './footprint.js';
import { HistoryAuthors } from './historyAuthors.js';
import { type DateMark, revisionSurelyBefore } from './historyDates.js';
import type { Revisions } from './revisions.js';
import { bytesOfRecord, CHANGE_BYTES } from '../../protocol/sizes.js';
import { mergedNames, SortedKeys, workOf } from './sortedKeys.js';
import { firstOf } from './sortedSet.js';

/** A few milliseconds of work. Each entry frees a slice, which is more names than an entry can create. */
const CHANGES_PER_SLICE = 4_000;
const LINKS_PER_SLICE = 500;
/** Bounds the work of the reader that comes first. A history with the default budget has fewer changes. */
const UNLINKED_MAX = 100_000;
/** How many changes each entry moves to the archive: as many as a transaction can add. Replicated. */
const MOVES_PER_ENTRY = 10_000;

/** The replicated state of a history besides its changes and dates. */
export interface Retention {
  /** The budget; 0 while no history is kept. */
  readonly bytesMax: number;
  /** The retention time: how long the archive, garbage collection and etcd's compaction keep a replaced version. */
  readonly forMs: number;
  /** The compaction revision. All changes from this revision on are kept. */
  readonly compactionRevision: number;
  /** All changes after this revision are kept. It is lower than `compactionRevision` if nothing has changed in between. */
  readonly completeAfter: number;
  /** The compaction revision that a client of etcd has set while a retention time kept the versions before it. */
  readonly etcdCompaction?: number;
  /** Whether the budget, and not a command, has last raised the compaction revision. */
  readonly compactedByBudget: boolean;
  readonly needsTimestamp: boolean;
  /** Present once the operator has set the budget. */
  readonly budgetSetByOperator?: true;
  /** Until the log is dated `untilMs`, the history may grow to twice its budget in order to keep `revision` readable. */
  readonly hold: { readonly revision: number; readonly untilMs: number } | null;
}

const NO_RETENTION: Retention = {
  bytesMax: 0,
  forMs: 0,
  compactionRevision: 0,
  completeAfter: 0,
  compactedByBudget: false,
  needsTimestamp: false,
  hold: null,
};

/** What a history needs to know of the files, or of the keys. */
export interface Versioned<Stored> {
  readonly current: (name: string) => Stored | undefined;
  readonly bytesOf: (name: string, record: Stored) => number;
  /** Absent for files, which never expire. */
  readonly expires?: (record: Stored) => boolean;
}

/** The figures of a history that are the same on every server. */
export type ReplicatedFigures = Pick<
  History<Revised>,
  | 'retention'
  | 'isKept'
  | 'bytes'
  | 'totalBytes'
  | 'size'
  | 'archived'
  | 'oldestFor'
  | 'lastRevision'
  | 'medianRevision'
  | 'etcdStart'
  | 'dates'
  | 'timeOf'
  | 'needsDate'
  | 'expiredBefore'
>;

/** All that a command can see of a history. No result may depend on what this server still has in memory. */
export type ReplicatedHistory<Stored extends Revised> = ReplicatedFigures &
  Pick<
    History<Stored>,
    | 'at'
    | 'knows'
    | 'mayHaveChanged'
    | 'keep'
    | 'markChosen'
    | 'compact'
    | 'compactForEtcd'
    | 'trim'
    | 'hold'
    | 'date'
  >;

/** What the state shows of a history to the rest of the server: figures, but no changes and no way to alter it. */
export type HistorySummary = ReplicatedFigures & Pick<History<Revised>, 'footprint'>;

/** The files or the keys. */
export interface TableWithHistory<Stored extends Revised> {
  readonly history: HistorySummary;
  recordOf(name: string): Stored | undefined;
}

/**
 * The whole history behind a table's summary, including its local part. Only `stateMachine` and `revisions` may import
 * this function. A command cannot call it, because the tables of a `CommandTarget` have no summary.
 */
export function historyOf<Stored extends Revised>(table: TableWithHistory<Stored>): History<Stored>;
export function historyOf(table: TableWithHistory<Revised>): History<Revised>;
export function historyOf(table: TableWithHistory<Revised>): History<Revised> {
  return table.history as History<Revised>;
}

/**
 * The recent changes of the files, or of the keys: a queue in the order of revisions, with a chain for each name. A
 * read at a past revision is the current state with the later changes undone.
 *
 * From feature level 7 on, a compacted change of a file or of a permanent key moves on to the {@link Archive}. Watchers,
 * backups and the etcd API need every change, so they read only the queue.
 *
 * The chains are derived from the queue. They are built for readers and in the background, so that a write only appends.
 *
 * The local part (the compacted changes that are still in memory, the chains and the pins) differs between servers. It
 * shares the queue with the {@link ReplicatedHistory}, so the two are separate types of one object.
 */
export class History<Stored extends Revised> {
  /** This much of the newest changes is retained even if it is compacted, so that the reads in progress can finish. */
  retainedBytesMin = 0;
  /** This server has all changes after this revision. */
  inMemoryAfter: number;
  /** Whether a continuous backup still needs the compacted changes of a revision. */
  isRetainedForBackup: ((revision: number) => boolean) | undefined;
  /** No reader may see the changes up to this revision, although they may still be in memory. */
  private erasedThrough = 0;
  private retainedBytes = 0;
  private paddingBytes = 0;
  private kept: Archive<Stored> | undefined;
  /** The size of the compacted changes that are waiting to move to the archive. */
  private movingBytes = 0;
  /** For each reader of a frozen copy: its last revision, and the size of its changes that were released since. */
  private readonly pins = new Set<{ readonly revision: number; bytes: number }>();
  private readonly authors = new HistoryAuthors();
  private readonly removed = new SortedKeys();
  private readonly state: { -readonly [Name in keyof Retention]: Retention[Name] };
  /** The changes before `head` are compacted. Those before `moved` have also left, and those before `freed` are unlinked. */
  private queue: (Change<Stored> | undefined)[] = [];
  private head = 0;
  private moved = 0;
  private freed = 0;
  /** The changes from here on are not in the chains yet. */
  private linked = 0;
  private total = 0;
  private readonly newest = new Map<string, Change<Stored>>();

  constructor(
    private readonly table: Versioned<Stored>,
    retention = NO_RETENTION,
    private marks: DateMark[] = [],
  ) {
    this.state = { ...retention };
    this.inMemoryAfter = retention.completeAfter;
  }

  get retention(): Retention {
    return this.state;
  }

  get archive(): Archive<Stored> | undefined {
    return this.kept;
  }

  /** No earlier change is kept, either in the archive or in the queue. */
  get start(): number {
    return this.kept?.start ?? this.state.compactionRevision;
  }

  private get archiveBytesMax(): number {
    return Math.min(this.state.bytesMax, ARCHIVE_BYTES_MAX);
  }

  /** The figures of the archive, including the changes that are moving there. */
  get archived(): (Pick<Archive<Stored>, 'start' | 'bytes' | 'size'> & { bytesMax: number }) | undefined {
    const { kept } = this;
    return (
      kept && {
        start: kept.start,
        bytes: kept.bytes + this.movingBytes,
        size: kept.size + this.head - this.moved,
        bytesMax: this.archiveBytesMax,
      }
    );
  }

  /** The oldest revision at which the files or the permanent keys with these names can be read. */
  oldestFor(names: Names): number {
    return this.kept?.oldestFor(names) ?? this.state.compactionRevision;
  }

  /** The beginning of the history as the etcd API shows it. */
  get etcdStart(): Pick<Retention, 'compactionRevision' | 'completeAfter'> {
    const { etcdCompaction = 0, compactionRevision, completeAfter } = this.state;
    if (etcdCompaction <= compactionRevision) return this.state;
    const hidden = this.queue[this.positionOf(etcdCompaction) - 1]?.revision ?? 0;
    return { compactionRevision: etcdCompaction, completeAfter: Math.max(completeAfter, hidden) };
  }

  /** {@link retainedFrom} has all changes after this revision. */
  get retainedAfter(): number {
    return Math.max(this.inMemoryAfter, this.erasedThrough);
  }

  /** The revision that divides the changes into an older and a newer half. */
  get medianRevision(): number | undefined {
    return this.queue[this.head + (this.size >> 1)]?.revision;
  }

  get isKept(): boolean {
    return this.state.bytesMax > 0;
  }

  /** The size of the queue. */
  get bytes(): number {
    return this.total + this.authors.bytes;
  }

  /** The size of the queue and the archive. */
  get totalBytes(): number {
    return this.bytes + this.movingBytes + (this.kept?.bytes ?? 0);
  }

  /** Includes the changes that are compacted but still retained. */
  get footprint(): Footprint {
    let pinnedBytes = 0;
    for (const { bytes } of this.pins) pinnedBytes += bytes;
    const { bytes = 0, paddingBytes = 0 } = this.kept ?? {};
    return {
      bytes: this.retainedBytes + this.authors.bytes + bytes,
      pinnedBytes,
      paddingBytes: this.paddingBytes + paddingBytes,
    };
  }

  get size(): number {
    return this.queue.length - this.head;
  }

  /** The revision of the last change, or the compaction revision if that is higher. */
  get lastRevision(): number {
    return Math.max(this.state.compactionRevision, this.queue[this.queue.length - 1]?.revision ?? 0);
  }

  /** Includes the names that have changes but no longer exist, which a listing of the past needs. */
  get removedNames(): SortedKeys {
    this.link();
    return this.removed;
  }

  /** Like {@link removedNames} under some prefixes, and includes the archive. */
  removedWithin(...query: Parameters<SortedKeys['within']>): ReturnType<SortedKeys['within']> {
    const queued = this.removedNames.within(...query);
    return this.kept === undefined ? queued : mergedNames(queued, this.kept.removedNames.within(...query));
  }

  /** The dates of the archive and of the queue, oldest first. */
  get dates(): readonly DateMark[] {
    const dates = this.datesFrom(this.state.compactionRevision);
    return this.kept?.marks.concat(dates) ?? dates;
  }

  datesFrom(revision: number, until = Infinity): readonly DateMark[] {
    return this.marks.slice(this.firstMarkFrom(revision), this.firstMarkFrom(until + 1));
  }

  lifeOf(record: Stored | undefined): Life {
    if (record === undefined) return 'deleted';
    return this.table.expires?.(record) === true ? 'expiring' : 'permanent';
  }

  /** Records a change. @param written the life of the name afterwards */
  add(
    name: string,
    revision: number,
    previous: Stored | undefined,
    written: Life,
    isShared = false,
    nameBytes?: ByteString,
  ): void {
    const bytes = this.bytesToReplace(name, isShared ? undefined : previous);
    this.queue.push({
      name,
      revision,
      previous,
      isShared,
      bytes,
      exists: written !== 'deleted',
      isPermanent: written === 'permanent',
      nameBytes,
      by: undefined,
      isLinked: false,
      hasLeft: false,
      copy: undefined,
      earlier: undefined,
      later: undefined,
    });
    this.total += bytes;
    this.retainedBytes += bytes;
    this.paddingBytes += paddingOfChange({ name, bytes });
  }

  /** Gives the newest changes their author: those of this revision, but at most `most`. */
  attribute(revision: number, author: AuthorText, most = Infinity): void {
    const { queue } = this;
    for (let at = queue.length - 1; at >= 0 && at >= queue.length - most; at -= 1) {
      const change = queue[at];
      if (change?.revision !== revision) return;
      change.by = this.authors.acquire(author);
    }
  }

  /** Adds the newest changes to the chains of their names. Whatever follows the chains completes this work first. */
  link(most = Infinity): void {
    const { queue, newest, removed } = this;
    for (const end = Math.min(queue.length, this.linked + most); this.linked < end; this.linked += 1) {
      const change = queue[this.linked];
      if (change === undefined) continue;
      const { name } = change;
      change.isLinked = true;
      change.earlier = newest.get(name);
      if (change.earlier !== undefined) {
        change.earlier.later = change;
        // A snapshot does not say what a change has written.
        change.earlier.isPermanent = this.lifeOf(change.previous) === 'permanent';
      }
      if (!change.exists) removed.add(name, change.nameBytes);
      else if (change.earlier?.exists === false) removed.delete(name);
      newest.set(name, change);
    }
  }

  /** Does one slice of {@link link}, and returns whether all changes are linked. */
  linkSome(): boolean {
    this.link(LINKS_PER_SLICE);
    return this.linked === this.queue.length;
  }

  /** The growth of the history by a change that replaces this record. */
  bytesToReplace(name: string, previous: Stored | undefined): number {
    return (
      CHANGE_BYTES + (previous === undefined ? bytesOfRecord(name, 0) : this.table.bytesOf(name, previous))
    );
  }

  /**
   * Called after each entry. Drops the oldest revisions until the budget is met, but never the newest one.
   * @param hasArchive whether the feature level has archives
   */
  settle(revision: number, hasArchive = false): void {
    const { state, queue } = this;
    if (hasArchive && this.isKept && this.kept === undefined)
      this.openArchive(state.compactionRevision, state.completeAfter < state.compactionRevision);
    const newest = queue.at(-1)?.revision;
    if (newest === revision) state.needsTimestamp = true;
    while (this.bytes > state.bytesMax) {
      const oldest = queue[this.head]?.revision;
      if (oldest === undefined || oldest === newest) break;
      // Authors do not count here, so that the note of a revert cannot evict its source.
      if (state.hold !== null && oldest >= state.hold.revision && this.total <= 2 * state.bytesMax) break;
      this.dropBefore(oldest + 1);
      state.compactedByBudget = true;
    }
    this.moveToArchive(this.archiveBytesMax);
    if (queue.length - this.linked > UNLINKED_MAX) this.link(CHANGES_PER_SLICE);
    if (this.freed < this.moved) this.release();
  }

  openArchive(start: number, isCut: boolean): Archive<Stored> {
    this.kept = new Archive(start, isCut);
    this.kept.onRemoved = (change) => this.notePinned(change);
    return this.kept;
  }

  /** For the loading of a snapshot, whose queue may begin with changes that are moving to the archive. */
  skipCompacted(): void {
    this.dropBefore(this.state.compactionRevision);
  }

  /** Changes the settings at this revision. A history that is turned on begins there. */
  keep(revision: number, bytesMax = this.state.bytesMax, forMs = this.state.forMs): void {
    const { state } = this;
    const restarts = state.bytesMax === 0 || bytesMax === 0;
    if (bytesMax > state.bytesMax) state.compactedByBudget = false;
    Object.assign(state, { bytesMax, forMs });
    if (!restarts) return;
    this.compact(revision);
    this.kept = undefined;
    state.completeAfter = revision;
    this.inMemoryAfter = revision;
  }

  /** Records that the operator has set the budget. */
  markChosen(): void {
    this.state.budgetSetByOperator = true;
  }

  /**
   * Discards the changes before a revision, from the queue and from the archive. A hold stays, because it may cover
   * later ones.
   * @param erases false lets a continuous backup read the earlier changes for as long as they are in memory
   */
  compact(revision: number, erases = true): void {
    this.raiseCompaction(revision, erases);
    this.discardArchived(revision);
  }

  /** Frees space: moves the changes before a revision to the archive, and evicts from there down to a size. */
  trim(revision: number, archiveBytes: number): void {
    this.raiseCompaction(revision, true);
    this.moveToArchive(archiveBytes);
  }

  private raiseCompaction(revision: number, erases: boolean): void {
    const { state } = this;
    const last = erases ? this.queue[this.positionOf(revision, this.freed) - 1] : undefined;
    this.erasedThrough = Math.max(this.erasedThrough, last?.revision ?? 0);
    if (revision <= state.compactionRevision) return;
    this.dropBefore(revision);
    state.compactedByBudget = false;
    // Without a date at or after the compaction revision, no time could be read.
    state.needsTimestamp = this.isKept && (state.needsTimestamp || this.timeOf(revision) === undefined);
  }

  /** Hides the versions before a revision from the etcd API, and keeps them for all other readers. */
  compactForEtcd(revision: number): void {
    this.state.etcdCompaction = Math.max(
      this.state.etcdCompaction ?? 0,
      Math.min(revision, this.lastRevision),
    );
  }

  /** The revision before which neither the retention time nor a revert needs any version. */
  expiredBefore(nowMs: number): number {
    const { forMs, hold } = this.state;
    return Math.min(
      forMs === 0 ? Infinity : revisionSurelyBefore(this.dates, nowMs - forMs),
      hold?.revision ?? Infinity,
    );
  }

  /** Concurrent holds merge into one that covers them all. False if the revision cannot be read any more. */
  hold(revision: number, untilMs: number): boolean {
    const { state } = this;
    if (!this.isKept || revision < this.start) return false;
    const other = state.hold ?? { revision, untilMs };
    state.hold = { revision: Math.min(revision, other.revision), untilMs: Math.max(untilMs, other.untilMs) };
    return true;
  }

  /** Whether an entry that calls {@link date} with these times would change anything. */
  needsDate(nowMs: number, seenAtMs = 0): boolean {
    return (
      this.state.needsTimestamp ||
      (this.state.hold?.untilMs ?? Infinity) <= nowMs ||
      this.moved < this.head ||
      this.archiveExpiry(seenAtMs) !== undefined
    );
  }

  /** @param seen from feature level 4 on: the changes after this revision were made after this time */
  date(revision: number, atMs: number, seen?: readonly [revision: number, atMs: number]): void {
    const { state, marks } = this;
    if (state.hold !== null && state.hold.untilMs <= atMs) state.hold = null;
    // Of the two times, this one is less likely to be ahead.
    const expiry = this.archiveExpiry(seen?.[1] ?? 0);
    if (expiry !== undefined) this.discardArchived(expiry);
    if (this.moved === this.head) this.kept?.thinMarks();
    if (!state.needsTimestamp) return;
    state.needsTimestamp = false;
    const outdated = this.firstMarkFrom(Math.min(state.compactionRevision, this.retainedAfter + 1));
    // Below feature level 4, a clock that was set back replaces the later dates.
    if (seen === undefined) while ((marks.at(-1)?.[1] ?? -Infinity) > atMs) marks.pop();
    if (2 * outdated > marks.length) marks.splice(0, outdated);
    const [first] = this.changesFrom((marks.at(-1)?.[0] ?? 0) + 1);
    if (seen === undefined) marks.push([revision, atMs]);
    else marks.push([revision, atMs, (first?.revision ?? revision) > seen[0] ? seen[1] : 0]);
  }

  /** The time by which this revision was written, if it is known. */
  timeOf(revision: number): number | undefined {
    const { compactionRevision } = this.state;
    if (revision < this.start) return undefined;
    const archived = revision < compactionRevision ? this.kept?.markFrom(revision) : undefined;
    return (archived ?? this.marks[this.firstMarkFrom(Math.max(revision, compactionRevision))])?.[1];
  }

  /** The record of a name at a revision. Where changes are missing, this is the next record that is known. */
  at(name: string, revision: number): Stored | undefined {
    let record = this.table.current(name);
    for (const change of this.changesOf(name)) {
      if (change.revision <= revision) break;
      record = change.previous;
    }
    return record;
  }

  /** Like {@link at}, for any revision from {@link inMemoryAfter} on. */
  retainedAt(name: string, revision: number): Stored | undefined {
    let record = this.table.current(name);
    if ((record?.revision ?? this.lastRevision) <= revision) return record;
    this.link();
    for (
      let each = this.newest.get(name);
      each !== undefined && each.revision > revision;
      each = each.earlier
    )
      record = each.previous;
    return record;
  }

  /**
   * The next changes from a revision above {@link inMemoryAfter} on. They may end within a revision.
   * @param skipped the number of changes to omit at the beginning
   * @param most in the units of {@link workOf}
   * @returns also the revision of the first change that has not fitted, if there is one
   */
  retainedSlice(
    revision: number,
    skipped: number,
    most: number,
  ): { readonly changes: Change<Stored>[]; readonly cutAt: number | undefined } {
    const { queue } = this;
    const changes: Change<Stored>[] = [];
    let at = this.positionOf(revision, this.freed) + skipped;
    for (let work = 0, each = queue[at]; each !== undefined && work < most; each = queue[(at += 1)]) {
      changes.push(each);
      work += workOf(each.name);
    }
    return { changes, cutAt: queue[at]?.revision };
  }

  /** Whether {@link at} is exact. Before the archive, that holds only at the very revision of a version that is kept. */
  knows(name: string, revision: number, revisions: Pick<Revisions, 'of'>): boolean {
    if (this.isKept && revision >= this.state.compactionRevision) return true;
    const record = this.at(name, revision);
    const isArchived = revision >= (this.kept?.start ?? Infinity);
    if (record !== undefined)
      return isArchived ? revisions.of(record) <= revision : revisions.of(record) === revision;
    // A missing key may have been one that expires.
    return isArchived && !this.table.expires && revision >= this.oldestFor({ prefix: name, isExact: true });
  }

  /** False only if the history shows that no permanent record with the prefix has changed after that revision. */
  mayHaveChanged({ prefix, since }: UnchangedPrefix): boolean {
    if (this.kept === undefined || since < this.oldestFor({ prefix })) return true;
    for (const change of this.keptFrom(since + 1))
      if (change.name.startsWith(prefix) && this.isArchivable(change)) return true;
    return false;
  }

  /** The record that a change wrote. Undefined for a removal, and for an expiring key that the archive has not kept. */
  writtenBy(change: Change<Stored>): Stored | undefined {
    this.link();
    const { name, later } = change;
    if (!('position' in change)) return later === undefined ? this.table.current(name) : later.previous;
    const next = later ?? this.firstInQueue(name);
    const record = next === undefined ? this.table.current(name) : next.previous;
    return record?.revision === change.revision ? record : undefined;
  }

  /** The oldest change of a name that has not moved to the archive. */
  firstInQueue(name: string): Change<Stored> | undefined {
    let first: Change<Stored> | undefined;
    this.link();
    for (let each = this.newest.get(name); each?.hasLeft === false; each = each.earlier) first = each;
    return first;
  }

  /** Newest first. */
  *changesOf(name: string): Generator<Change<Stored>, void, undefined> {
    this.link();
    for (let each = this.newest.get(name); each?.hasLeft === false; each = each.earlier) yield each;
    for (let each = this.kept?.tree.newestOf(name); each !== undefined; each = each.earlier) yield each;
  }

  /** Like {@link changesFrom}, and begins in the archive. */
  *keptFrom(revision: number): Generator<Change<Stored>, void, undefined> {
    if (this.kept !== undefined && revision < this.state.compactionRevision) yield* this.kept.from(revision);
    yield* this.changesFrom(revision, this.moved);
  }

  /** The changes in the queue from this revision on, oldest first. No entry may be applied during the iteration. */
  *changesFrom(revision: number, start = this.head): Generator<Change<Stored>, void, undefined> {
    const { queue } = this;
    for (
      let at = this.positionOf(revision, start), each = queue[at];
      each !== undefined;
      each = queue[(at += 1)]
    )
      yield each;
  }

  /** Like {@link changesFrom}, for any revision above {@link retainedAfter}. */
  retainedFrom(revision: number): Generator<Change<Stored>, void, undefined> {
    return this.changesFrom(revision, this.freed);
  }

  /** Like {@link keptFrom}, for a reader that yields to other work. It must not follow the links of a change that has left. */
  frozen(revision = 0): Change<Stored>[] {
    const archived: Change<Stored>[] = [...(this.kept?.from(revision) ?? [])];
    return archived.concat(this.queue.slice(this.positionOf(revision, this.moved)) as Change<Stored>[]);
  }

  /** Wraps a reader of a copy that was just {@link frozen}. Until it ends, the changes that it keeps alive count as pinned. */
  countAsPinned<Item>(reader: Iterator<Item>): Iterator<Item> {
    const pin = { revision: this.lastRevision, bytes: 0 };
    this.pins.add(pin);
    return {
      next: () => {
        const step = reader.next();
        if (step.done === true) this.pins.delete(pin);
        return step;
      },
      return: () => {
        this.pins.delete(pin);
        return reader.return?.() ?? { done: true, value: undefined };
      },
    };
  }

  /** A slice of background work: frees compacted changes, and links new changes. */
  free(): void {
    this.release();
    this.link(CHANGES_PER_SLICE);
  }

  /** Releases a slice of the compacted changes, which no reader can see any more. */
  private release(): void {
    const { queue } = this;
    for (
      const end = Math.min(this.moved, this.freed + CHANGES_PER_SLICE);
      this.freed < end;
      this.freed += 1
    ) {
      const change = queue[this.freed];
      if (change === undefined || (this.isKept && this.retainedBytes <= this.retainedBytesMin)) break;
      if (change.revision > this.erasedThrough && this.isRetainedForBackup?.(change.revision) === true) break;
      if (change.isLinked) this.unlink(change);
      this.retainedBytes -= change.bytes;
      this.paddingBytes -= paddingOfChange(change);
      if (!this.isArchivable(change)) this.notePinned(change);
      this.inMemoryAfter = Math.max(this.inMemoryAfter, change.revision);
      queue[this.freed] = undefined;
    }
    this.linked = Math.max(this.linked, this.freed);
    if (2 * this.freed <= queue.length) return;
    this.queue = queue.slice(this.freed);
    this.head -= this.freed;
    this.moved -= this.freed;
    this.linked -= this.freed;
    this.freed = 0;
  }

  private notePinned({ revision, bytes }: Change<Stored>): void {
    for (const pin of this.pins) if (revision <= pin.revision) pin.bytes += bytes;
  }

  private isArchivable({ revision, isPermanent, previous }: Change<Stored>): boolean {
    return (
      revision >= (this.kept?.start ?? Infinity) && (isPermanent || this.lifeOf(previous) === 'permanent')
    );
  }

  /** Takes a slice of the compacted changes, because one entry may compact millions. */
  private moveToArchive(bytesMax: number): void {
    const { kept } = this;
    const end = kept === undefined ? this.head : Math.min(this.head, this.moved + MOVES_PER_ENTRY);
    this.leaveBefore(end, kept);
    kept?.evictTo(bytesMax);
  }

  private discardArchived(revision: number): void {
    this.leaveBefore(this.positionOf(revision, this.moved));
    this.kept?.discardBefore(revision);
  }

  /** Lets the compacted changes before a position leave the queue. @param archive receives those that it keeps */
  private leaveBefore(end: number, archive?: Archive<Stored>): void {
    for (; this.moved < end; this.moved += 1) {
      const change = this.queue[this.moved];
      if (change === undefined) continue;
      change.hasLeft = true;
      this.movingBytes -= change.bytes;
      if (archive !== undefined && this.isArchivable(change))
        change.copy = archive.add(change, change.by?.text);
    }
  }

  /** The revision before which the archive has kept its changes for long enough; undefined if it has no such change. */
  private archiveExpiry(nowMs: number): number | undefined {
    const { forMs, hold, compactionRevision } = this.state;
    const oldest = this.kept?.first?.revision;
    const timeMs = nowMs - (forMs || ARCHIVE_FOR_MS);
    if (oldest === undefined || (this.timeOf(oldest) ?? Infinity) > timeMs) return undefined;
    const expired = revisionSurelyBefore(this.dates, timeMs);
    const revision = Math.min(expired, compactionRevision, hold?.revision ?? Infinity);
    return revision > oldest ? revision : undefined;
  }

  private unlink(change: Change<Stored>): void {
    const { name, later } = change;
    change.later = undefined;
    if (later !== undefined) later.earlier = undefined;
    else {
      this.newest.delete(name);
      if (!change.exists) this.removed.delete(name);
    }
  }

  private dropBefore(revision: number): void {
    const { queue } = this;
    for (
      let each = queue[this.head];
      each !== undefined && each.revision < revision;
      each = queue[(this.head += 1)]
    ) {
      this.total -= each.bytes;
      this.movingBytes += each.bytes;
      if (each.by !== undefined) this.authors.release(each.by);
      this.state.completeAfter = each.revision;
    }
    if (this.kept !== undefined)
      for (const mark of this.datesFrom(this.state.compactionRevision, revision - 1))
        this.kept.marks.push(mark);
    this.state.compactionRevision = revision;
  }

  private positionOf(revision: number, start = this.head): number {
    const { queue } = this;
    return start + firstOf(queue.length - start, (at) => (queue[start + at]?.revision ?? 0) >= revision);
  }

  private firstMarkFrom(revision: number): number {
    return firstOf(this.marks.length, (at) => (this.marks[at]?.[0] ?? 0) >= revision);
  }
}
