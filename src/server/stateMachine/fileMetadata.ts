import type { ChangeResult, HashList } from '../../protocol/command.js';
import { bytesOfRecord, bytesOfValue, SizedMap } from './sizes.js';
import { type PartLoader, SnapshotError, type StatePart, chained, recordsFrom } from './stateMachine.js';

/** The record of a file. Never changed in place: an update makes a new record. */
export interface FileRecord {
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

/** How many tombstones were ever purged, and the highest version among them. Also a snapshot record. */
export interface Forgotten {
  readonly forgotten: number;
  readonly version: number;
}

const NOTHING_FORGOTTEN: Forgotten = { forgotten: 0, version: 0 };

type FileUpdate = FileRecord & { readonly name: string };

/**
 * Whether the hash list marks a deleted file. An empty list does not, because many clients use it for an empty file.
 */
function isTombstone(hashList: HashList): boolean {
  const only: unknown = Array.isArray(hashList) && hashList.length === 1 ? hashList[0] : hashList;
  return only === '0' || only === 0;
}

type NamedRecord = readonly [string, FileRecord];

/** Names and records, in order of the first update. */
export type FileList = readonly NamedRecord[];

/**
 * The file map: name -> version and hash list. An update is applied only if its version is exactly one above the stored
 * version (0 for a file never written). This is checked when the entry is applied, so exactly one of two concurrent
 * updates with the same version succeeds.
 *
 * A deleted file has its client's tombstone as its hash list. It stays in the map and keeps its version until it is
 * purged ("forgotten"); after that it behaves like a file never written.
 *
 * Snapshot records are `[name, version, hashList]`, followed by the tombstone's timestamp if it has one.
 */
export class FileMetadata implements StatePart<readonly unknown[] | Forgotten> {
  private files = new SizedMap<FileRecord>(bytesOfFile);
  /**
   * A cached list of all files, built on first use. An update replaces one element, after copying the list if a reader
   * holds it: rebuilding a list of 100,000 files takes 10 ms, and copying it less than 1 ms.
   */
  private listed: NamedRecord[] | undefined;
  private isListShared = false;
  /** Shared by the deletions since the last `dateDeletions` entry; undefined if there were none. */
  private undated: DeletionDate | undefined;
  private lost = NOTHING_FORGOTTEN;

  /** The number of files, including tombstones that have not been purged. */
  get size(): number {
    return this.files.size;
  }

  /** The size of all files together, as {@link bytesOfRecord} counts it. */
  get bytes(): number {
    return this.files.bytes;
  }

  /** By how much the update would change {@link bytes} if it were applied now. */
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

  /** The position of a file in the list, or the end for a new file. */
  private placeIn(list: FileList, name: string): number {
    const ordinal = this.files.ordinalOf(name) ?? 0;
    if (list.length < this.files.size) return list.length;
    // The ordinal equals the position, unless earlier files were purged.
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

  records(): Iterator<unknown> {
    // Captured now, because these tombstones may be timestamped while the records are being read.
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

/** @param dates the deletion dates loaded so far, by timestamp */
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
  if (!isFile) throw new SnapshotError('a record of the snapshot is not a valid file, or is a duplicate');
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

/** The snapshot record of the epoch; omitted while the epoch is 0. */
export interface EpochRecord {
  readonly epoch: number;
}

/**
 * Counts block garbage collections. A client reads the epoch before it asks which blocks are stored, and sends it with
 * the update that refers to them. If a collection has begun a new epoch since, the update is rejected, because the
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
          throw new SnapshotError('a record of the snapshot is not a valid epoch, or is a duplicate');
        loaded = epoch;
      },
      install: () => {
        this.epoch = loaded ?? 0;
      },
    };
  }
}
