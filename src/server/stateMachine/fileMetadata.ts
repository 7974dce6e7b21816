import type { ChangeResult, HashList } from '../../protocol/command.js';
import { bytesOfRecord, bytesOfValue, SizedMap } from './sizes.js';
import { type PartLoader, SnapshotError, type StatePart, chained, recordsFrom } from './stateMachine.js';

/** The record of a file. Never changed in place: an update makes a new record. */
export interface FileRecord {
  readonly version: number;
  readonly hashList: HashList;
  /** Of a deleted file only. */
  readonly deletion?: DeletionDate;
}

/** Shared by the files that were deleted between two entries with a time: the later entry dates them all at once. */
interface DeletionDate {
  /** They were deleted by this time, in milliseconds since 1970; undefined until that entry comes. */
  byMs: number | undefined;
}

/** The record of a deleted file. Its date is no part of its value: to clients it is a version and a hash list. */
class DeletedFile implements FileRecord {
  readonly #deletion: DeletionDate;

  constructor(
    readonly version: number,
    readonly hashList: HashList,
    deletion: DeletionDate,
  ) {
    this.#deletion = deletion;
  }

  get deletion(): DeletionDate {
    return this.#deletion;
  }
}

/** How many names were ever forgotten, and the highest version that one of them had. Also a record of snapshots. */
export interface Forgotten {
  readonly forgotten: number;
  readonly version: number;
}

const NOTHING_FORGOTTEN: Forgotten = { forgotten: 0, version: 0 };

type FileUpdate = FileRecord & { readonly name: string };

/** Whether the hash list is the mark of a deleted file. An empty list is none: for many clients it is an empty file. */
function isTombstone(hashList: HashList): boolean {
  const only: unknown = Array.isArray(hashList) && hashList.length === 1 ? hashList[0] : hashList;
  return only === '0' || only === 0;
}

type NamedRecord = readonly [string, FileRecord];

/** Names and records, in order of the first update. */
export type FileList = readonly NamedRecord[];

/**
 * The file map: name -> version and hash list. An update is applied only when its version is exactly one
 * above the stored one (0 for a file never written), checked when the entry is applied; so of two
 * concurrent updates with the same version exactly one succeeds. A deleted file is one with its client's
 * tombstone as hash list: it stays, and keeps counting, until it is forgotten; from then on it is like a file never
 * written. Snapshot records are `[name, version, hashList]`, followed by the date of a deletion that has one.
 */
export class FileMetadata implements StatePart<readonly unknown[] | Forgotten> {
  private files = new SizedMap<FileRecord>(bytesOfFile);
  /**
   * All files, once they have been asked for. An update then changes one place of it, after a copy when a reader holds
   * the list: listing 100,000 files again takes ten milliseconds, and a copy less than one.
   */
  private listed: NamedRecord[] | undefined;
  private isListShared = false;
  /** The date of the deletions since the last entry with a time; undefined while there is none. */
  private undated: DeletionDate | undefined;
  private lost = NOTHING_FORGOTTEN;

  /** Number of files, including deleted ones that are not forgotten. */
  get size(): number {
    return this.files.size;
  }

  /** The size of all files together, as {@link bytesOfRecord} counts it. */
  get bytes(): number {
    return this.files.bytes;
  }

  /** By how much the update would change {@link bytes}, were it applied now. */
  growthBy({ name, version, hashList }: FileUpdate): number {
    return bytesOfFile(name, { version, hashList }) - this.files.bytesAt(name);
  }

  update({ name, version, hashList }: FileUpdate): ChangeResult {
    if (version !== this.versionOf(name) + 1) return 'refused';
    const record = isTombstone(hashList)
      ? new DeletedFile(version, hashList, (this.undated ??= { byMs: undefined }))
      : { version, hashList };
    this.files.set(name, record);
    this.updateList(name, record);
    return 'applied';
  }

  private updateList(name: string, record: FileRecord): void {
    if (this.listed === undefined) return;
    if (this.isListShared) this.listed = this.listed.slice();
    this.isListShared = false;
    this.listed[this.placeIn(this.listed, name)] = [name, record];
  }

  /** The place of a file in the list, or the end for a new one. */
  private placeIn(list: FileList, name: string): number {
    const ordinal = this.files.ordinalOf(name) ?? 0;
    if (list.length < this.files.size) return list.length;
    // The ordinal is the place, unless earlier files were forgotten.
    if (list[ordinal]?.[0] === name) return ordinal;
    let [low, high] = [0, list.length - 1];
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

  /** Whether the file is deleted, and is known to have been so at this time. */
  wasDeletedBy(name: string, timeMs: number): boolean {
    return (this.files.get(name)?.deletion?.byMs ?? Infinity) <= timeMs;
  }

  /** By how much {@link forget} would lower {@link bytes}. */
  bytesFreedBy(names: readonly string[], deletedByMs: number): number {
    const due = [...new Set(names)].filter((name) => this.wasDeletedBy(name, deletedByMs));
    return due.reduce((sum, name) => sum + this.files.bytesAt(name), 0);
  }

  /** Removes those of the files that were deleted by this time. Any other was written again since it was chosen. */
  forget(names: readonly string[], deletedByMs: number): ChangeResult {
    const before = this.lost;
    for (const name of names) {
      if (!this.wasDeletedBy(name, deletedByMs)) continue;
      const version = Math.max(this.lost.version, this.versionOf(name));
      this.lost = { forgotten: this.lost.forgotten + 1, version };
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
  recordOf(name: string): FileRecord | undefined {
    return this.files.get(name);
  }

  /** All names, in order of the first update; what changes while they are read may or may not show. */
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

  records(): Iterator<unknown> {
    // It may get its date while the records are read.
    const { undated } = this;
    return chained([
      recordsFrom(this.files.freeze(), (name, { version, hashList, deletion }) => [
        deletion === undefined || deletion === undated
          ? [name, version, hashList]
          : [name, version, hashList, deletion.byMs],
      ]),
      (this.lost.forgotten === 0 ? [] : [this.lost]).values(),
    ]);
  }

  load(): PartLoader<readonly unknown[] | Forgotten> {
    const dates = new Map<number | undefined, DeletionDate>();
    let lost = NOTHING_FORGOTTEN;
    const files = new SizedMap<FileRecord>(bytesOfFile);
    return {
      add: (record) => {
        if ('forgotten' in record) lost = forgottenIn(record);
        else addRecord(files, dates, record);
      },
      install: () => {
        this.files = files;
        this.listed = undefined;
        this.undated = dates.get(undefined);
        this.lost = lost;
      },
    };
  }
}

function bytesOfFile(name: string, { hashList }: FileRecord): number {
  return bytesOfRecord(name, bytesOfValue(hashList));
}

function forgottenIn({ forgotten, version }: Forgotten): Forgotten {
  if (!Number.isSafeInteger(forgotten) || !Number.isSafeInteger(version))
    throw new SnapshotError('a record of the snapshot does not count forgotten files');
  return { forgotten, version };
}

/** @param dates those of the deleted files so far, by their time */
function addRecord(
  files: SizedMap<FileRecord>,
  dates: Map<number | undefined, DeletionDate>,
  record: readonly unknown[],
): void {
  const [name, version, hashList, time] = record;
  const isFile =
    typeof name === 'string' &&
    Number.isSafeInteger(version) &&
    hashList !== undefined &&
    hashList !== null &&
    (time === undefined || Number.isSafeInteger(time)) &&
    files.get(name) === undefined;
  if (!isFile)
    throw new SnapshotError('a record of the snapshot is no file, or a file that is there already');
  const file = { version: version as number, hashList: hashList as HashList };
  if (!isTombstone(file.hashList)) {
    files.set(name, file);
    return;
  }
  const byMs = time as number | undefined;
  const deletion = dates.get(byMs) ?? { byMs };
  dates.set(byMs, deletion);
  files.set(name, new DeletedFile(file.version, file.hashList, deletion));
}

/** The record of a snapshot; there is none while no epoch was ever begun. */
export interface EpochRecord {
  readonly epoch: number;
}

/**
 * Counts the garbage collections of blocks. A client reads the epoch before it asks which blocks are stored, and sends
 * it with the update that names them; once a collection has begun another epoch, the update is refused, since the
 * blocks may be gone.
 */
export class CollectionEpoch implements StatePart<EpochRecord> {
  private epoch = 0;

  get current(): number {
    return this.epoch;
  }

  raise(epoch: number): ChangeResult {
    if (epoch !== this.epoch + 1) return 'refused';
    this.epoch = epoch;
    return 'applied';
  }

  records(): Iterator<unknown> {
    const records: EpochRecord[] = this.epoch === 0 ? [] : [{ epoch: this.epoch }];
    return records.values();
  }

  load(): PartLoader<EpochRecord> {
    let loaded: number | undefined;
    return {
      add: ({ epoch }) => {
        if (!Number.isSafeInteger(epoch) || epoch < 1 || loaded !== undefined)
          throw new SnapshotError('a record of the snapshot is no epoch, or a second one');
        loaded = epoch;
      },
      install: () => {
        this.epoch = loaded ?? 0;
      },
    };
  }
}
