import type { ChangeResult, HashList } from '../../protocol/command.js';
import type { ChangeTracker, Revised } from './changeIndex.js';
import type { FileRecord } from '../../protocol/records.js';
import type { Footprint } from './footprint.js';
import { History, type HistorySummary, type Versioned } from './history.js';
import { type HistoryRecord, historyRecords, HistoryLoader } from './historyRecords.js';
import { isWholeNumber } from './revisions.js';
import { bytesOfRecord, bytesOfValue } from '../../protocol/sizes.js';
import { SizedMap } from './sizedMap.js';
import { type PartLoader, SnapshotError, type StatePart, chained, recordsFrom } from './statePart.js';

/** The record of a file. Never changed in place: an update makes a new record. */
export interface StoredFile extends Revised {
  readonly version: number;
  readonly hashList: HashList;
  /** Present only for a deleted file. */
  readonly deletion?: DeletionDate;
}

/** Shared by all files deleted between two `dateDeletions` entries, so that the later entry timestamps them at once. */
interface DeletionDate {
  /** They were deleted by this time, in milliseconds since 1970; undefined until that entry comes. */
  byMs: number | undefined;
}

/** A tombstone. Its timestamp is not part of its value: clients see only a version and a hash list. */
class DeletedFile implements StoredFile {
  readonly #deletion: DeletionDate;
  readonly #revision: number | undefined;

  constructor(
    readonly version: number,
    readonly hashList: HashList,
    deletion: DeletionDate,
    revision: number | undefined,
  ) {
    this.#deletion = deletion;
    this.#revision = revision;
  }

  get revision(): number | undefined {
    return this.#revision;
  }

  get deletion(): DeletionDate {
    return this.#deletion;
  }
}

/** How many tombstones were ever purged, and the highest version among them. Also a snapshot record. */
export interface Forgotten {
  readonly forgotten: number;
  readonly version: number;
}

const NOTHING_FORGOTTEN: Forgotten = { forgotten: 0, version: 0 };

type FileUpdate = StoredFile & { readonly name: string };

/**
 * Whether the hash list marks a deleted file. An empty list does not, because many clients use it for an empty file.
 */
export function isTombstone(hashList: HashList): boolean {
  const only: unknown = Array.isArray(hashList) && hashList.length === 1 ? hashList[0] : hashList;
  return only === '0' || only === 0;
}

type NamedFile = readonly [string, StoredFile];

/** Names and records, in order of the first update. */
export type FileList = readonly NamedFile[];

/** Names and records, which can be read only once. */
export type FileView = Iterable<NamedFile>;

/**
 * The file map: name -> version and hash list. An update is applied only if its version is exactly one above the stored
 * version (0 for a file never written). This is checked when the entry is applied, so exactly one of two concurrent
 * updates with the same version succeeds.
 *
 * A deleted file has its client's tombstone as its hash list. It stays in the map and keeps its version until it is
 * purged ("forgotten"); after that it behaves like a file never written.
 *
 * Snapshot records are `[name, version, hashList]`, followed by the tombstone's timestamp if it has one. A record with
 * a revision of its own is `[name, version, hashList, timestamp or null, revision]`.
 */
export class FileMetadata implements StatePart<readonly unknown[] | Forgotten | HistoryRecord> {
  /** Called with the name of each file that is written, and without one when a snapshot replaces all files. */
  onChange: ((name?: string) => void) | undefined;
  private files = new SizedMap<StoredFile>(bytesOfFile);
  /** Replaced when a snapshot is installed. */
  private past = new History(versioned(this.files));
  /**
   * A cached list of all files, built on first use. An update replaces one element, after copying the list if a reader
   * holds it: rebuilding a list of 100,000 files takes 10 ms, and copying it less than 1 ms.
   */
  private listed: NamedFile[] | undefined;
  private isListShared = false;
  /** Shared by the deletions since the last `dateDeletions` entry; undefined if there were none. */
  private undated: DeletionDate | undefined;
  private lost = NOTHING_FORGOTTEN;

  constructor(private readonly tracker?: ChangeTracker) {}

  /** The number of files, including tombstones that have not been purged. */
  get size(): number {
    return this.files.size;
  }

  /** The size of all files together, as {@link bytesOfRecord} counts it. */
  get bytes(): number {
    return this.files.bytes;
  }

  get history(): HistorySummary {
    return this.past;
  }

  get footprint(): Footprint {
    return this.files;
  }

  /** The share of a file in {@link bytes}; 0 when there is none. */
  bytesAt(name: string): number {
    return this.files.bytesAt(name);
  }

  /** By how much the update would change {@link bytes} if it were applied now. */
  growthBy({ name, version, hashList }: FileUpdate): number {
    return bytesOfFile(name, { version, hashList }) - this.files.bytesAt(name);
  }

  update({ name, version, hashList }: FileUpdate): ChangeResult {
    if (version !== this.versionOf(name) + 1) return 'refused';
    const deletion = isTombstone(hashList) ? (this.undated ??= { byMs: undefined }) : undefined;
    this.write(name, version, hashList, deletion);
    return 'applied';
  }

  /** Gives a file the current revision, and changes nothing else. */
  revise(name: string): void {
    const record = this.files.get(name);
    if (record !== undefined) this.write(name, record.version, record.hashList, record.deletion);
  }

  private write(name: string, version: number, hashList: HashList, deletion: DeletionDate | undefined): void {
    const revision = this.tracker?.revision;
    const record =
      deletion === undefined
        ? liveFile(version, hashList, revision)
        : new DeletedFile(version, hashList, deletion, revision);
    this.track(name, true);
    if (this.past.isKept) this.past.add(name, revision ?? 0, this.files.get(name), 'permanent');
    this.files.set(name, record);
    this.updateList(name, record);
    this.onChange?.(name);
  }

  private track(name: string, exists: boolean): void {
    if (this.tracker?.isTracking === true) this.tracker.changing(name, this.files.get(name), exists);
  }

  private updateList(name: string, record: StoredFile): void {
    if (this.listed === undefined) return;
    if (this.isListShared) this.listed = this.listed.slice();
    this.isListShared = false;
    this.listed[this.placeIn(this.listed, name)] = [name, record];
  }

  /** The position of a file in the list, or the end for a new file. */
  private placeIn(list: FileList, name: string): number {
    const ordinal = this.files.ordinalOf(name) ?? 0;
    if (list.length < this.files.size) return list.length;
    // The ordinal equals the position, unless earlier files were purged.
    if (list[ordinal]?.[0] === name) return ordinal;
    let low = 0;
    let high = list.length - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.files.ordinalOf(list[middle]?.[0] ?? name) ?? 0) < ordinal) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  get hasUndatedDeletions(): boolean {
    return this.undated !== undefined;
  }

  get forgotten(): Forgotten {
    return this.lost;
  }

  dateDeletions(atMs: number): ChangeResult {
    if (this.undated !== undefined) this.undated.byMs = atMs;
    this.undated = undefined;
    return 'applied';
  }

  /** Whether the file is a tombstone with a timestamp at or before `timeMs`. */
  wasDeletedBy(name: string, timeMs: number): boolean {
    return (this.files.get(name)?.deletion?.byMs ?? Infinity) <= timeMs;
  }

  /** By how much {@link forget} would lower {@link bytes}. */
  bytesFreedBy(names: readonly string[], deletedByMs: number): number {
    const due = [...new Set(names)].filter((name) => this.wasDeletedBy(name, deletedByMs));
    return due.reduce((sum, name) => sum + this.files.bytesAt(name), 0);
  }

  /** Purges the named files that were deleted by `deletedByMs`. The others were rewritten after they were selected. */
  forget(names: readonly string[], deletedByMs: number): ChangeResult {
    const before = this.lost;
    for (const name of names) {
      if (!this.wasDeletedBy(name, deletedByMs)) continue;
      const version = Math.max(this.lost.version, this.versionOf(name));
      this.lost = { forgotten: this.lost.forgotten + 1, version };
      // A purge is not recorded as a change, so the history must not reach back to the file's deletion.
      if (this.past.isKept) this.past.compact((this.files.get(name)?.revision ?? 0) + 1);
      this.track(name, false);
      this.files.delete(name);
      this.listed = undefined;
    }
    return this.lost === before ? 'missing' : 'applied';
  }

  /** Version of a file, 0 when it was never written. */
  versionOf(name: string): number {
    return this.files.get(name)?.version ?? 0;
  }

  /** The record of a file; undefined when it was never written. */
  recordOf(name: string): StoredFile | undefined {
    return this.files.get(name);
  }

  /** A current or past record as clients get it. */
  named(name: string, { version, hashList }: StoredFile, revision: number): FileRecord {
    return { name, revision, version, hashlist: hashList };
  }

  /** All names, in order of the first update. Changes during the iteration may or may not be visible. */
  names(): IterableIterator<string> {
    return this.files.keys();
  }

  /**
   * All files as they are at this moment, in order of their first update; later updates do not show in it. It is the
   * same object until the next change.
   */
  list(): FileList {
    this.listed ??= [...this.files.entries()];
    this.isListShared = true;
    return this.listed;
  }

  /**
   * Like {@link list}, for a single pass in slices. Nothing is copied, whereas the first list of a million files takes a
   * second and 70 MiB. The view must be read to its end, or closed.
   */
  view(): FileView {
    return this.files.freeze();
  }

  /**
   * {@link view}, followed by the versions that changes from this revision on have replaced. Both are frozen at the same
   * moment, because a version moves from the map to the history when it is replaced, and back when it is restored.
   */
  viewWithHistory(revision = 0): FileView {
    const current = this.view();
    const changes = this.past.frozen(revision);
    return (function* (): Generator<NamedFile, void, undefined> {
      yield* current;
      for (const { name, previous } of changes) if (previous !== undefined) yield [name, previous];
    })();
  }

  /** @param emptyAt see {@link historyRecords} */
  pastRecords(emptyAt?: number): Iterator<unknown> {
    const records = historyRecords(
      'files',
      this.past,
      ({ version, hashList: v, revision: r }) => [r === undefined ? { version, v } : { version, v, r }],
      emptyAt,
    );
    return emptyAt === undefined ? this.past.countAsPinned(records) : records;
  }

  records(): Iterator<unknown> {
    // Captured now, because these tombstones may be timestamped while the records are being read.
    const { undated } = this;
    return chained([
      recordsFrom(this.files.freeze(), (name, { version, hashList, deletion, revision }) => {
        const byMs = deletion === undated ? undefined : deletion?.byMs;
        if (revision !== undefined) return [[name, version, hashList, byMs ?? null, revision]];
        return [byMs === undefined ? [name, version, hashList] : [name, version, hashList, byMs]];
      }),
      (this.lost.forgotten === 0 ? [] : [this.lost]).values(),
    ]);
  }

  load(): PartLoader<readonly unknown[] | Forgotten | HistoryRecord> {
    const dates = new Map<number | undefined, DeletionDate>();
    let lost = NOTHING_FORGOTTEN;
    const files = new SizedMap<StoredFile>(bytesOfFile);
    const pastLoader = new HistoryLoader(versioned(files), pastFileIn);
    return {
      add: (record) => {
        if ('history' in record) pastLoader.add(record);
        else if ('forgotten' in record) lost = forgottenIn(record);
        else addRecord(files, dates, record);
      },
      install: () => {
        this.files = files;
        this.past = pastLoader.history;
        this.listed = undefined;
        this.undated = dates.get(undefined);
        this.lost = lost;
        this.onChange?.();
      },
    };
  }
}

/** The files without the members that show the history, or this server's memory. */
export type ReplicatedFiles = Omit<
  FileMetadata,
  'history' | 'footprint' | 'viewWithHistory' | 'pastRecords' | 'load'
>;

/** A record without a revision has no property for it, which saves memory. */
function liveFile(version: number, hashList: HashList, revision: number | undefined): StoredFile {
  return revision === undefined ? { version, hashList } : { version, hashList, revision };
}

function bytesOfFile(name: string, { hashList }: StoredFile): number {
  return bytesOfRecord(name, bytesOfValue(hashList));
}

function versioned(files: SizedMap<StoredFile>): Versioned<StoredFile> {
  return { current: (name) => files.get(name), bytesOf: bytesOfFile };
}

function pastFileIn(
  _name: string,
  { version, v, r }: Readonly<Record<string, unknown>>,
): StoredFile | undefined {
  if (v === undefined) return undefined;
  if (v === null || !isWholeNumber(version) || (r !== undefined && !isWholeNumber(r)))
    throw new SnapshotError('a record of the snapshot is not a valid version of a file');
  return liveFile(version, v as HashList, r);
}

function forgottenIn({ forgotten, version }: Forgotten): Forgotten {
  if (!Number.isSafeInteger(forgotten) || !Number.isSafeInteger(version))
    throw new SnapshotError('a record of the snapshot does not count forgotten files');
  return { forgotten, version };
}

/** @param dates the deletion dates loaded so far, by timestamp */
function addRecord(
  files: SizedMap<StoredFile>,
  dates: Map<number | undefined, DeletionDate>,
  record: readonly unknown[],
): void {
  const [name, version, hashList, time, revision] = record;
  const isFile =
    typeof name === 'string' &&
    Number.isSafeInteger(version) &&
    hashList !== undefined &&
    hashList !== null &&
    (time === undefined || Number.isSafeInteger(time) || (time === null && revision !== undefined)) &&
    (revision === undefined || isWholeNumber(revision)) &&
    files.get(name) === undefined;
  if (!isFile) throw new SnapshotError('a record of the snapshot is not a valid file, or is a duplicate');
  const file = liveFile(version as number, hashList as HashList, revision);
  if (!isTombstone(file.hashList)) {
    files.set(name, file);
    return;
  }
  const byMs = (time ?? undefined) as number | undefined;
  const deletion = dates.get(byMs) ?? { byMs };
  dates.set(byMs, deletion);
  files.set(name, new DeletedFile(file.version, file.hashList, deletion, revision));
}
