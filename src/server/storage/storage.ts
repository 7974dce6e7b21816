import type { StorageBatch } from '../../raft/output.js';
import type { Entry, EntryId, Snapshot } from '../../raft/types.js';
import { ExplainedError, messageOf } from '../../util/errors.js';
import { type StoredState, nothingStored, type Storage } from '../../driver/storage.js';

/** Whether two ids refer to the same entry. */
export function isSame(a: EntryId, b: EntryId): boolean {
  return a.term === b.term && a.index === b.index;
}

/**
 * The kind of a storage failure.
 * - `unusable`: the wrong directory. It belongs to another server or cluster, is in use, is not a directory, or holds
 *   other files.
 * - `newer`: the right directory, but it holds data that only a newer version can read.
 * - `damaged`: the contents of the directory are corrupt.
 * - `io`: a system error, such as a full disk, a missing permission or a disk failure.
 */
export type StorageErrorKind = 'unusable' | 'newer' | 'damaged' | 'io';

/**
 * Thrown by `WriteAheadLog.open` and given to every callback of a storage that has failed. The message is meant for the
 * operator: what is wrong with which directory, and what to do.
 */
export class StorageError extends ExplainedError {
  readonly code = 'storage';
  override readonly isUsage: boolean;

  constructor(
    readonly kind: StorageErrorKind,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message.replaceAll(/\p{Cc}+/gu, ' '), options);
    this.name = 'StorageError';
    this.isUsage = kind === 'unusable';
  }
}

/** Thrown on corrupt data by code that does not know the directory. `storageErrorOf` adds the path and advice. */
export class Corruption extends Error {}

/** Thrown on data that is intact but was written by a newer version. `storageErrorOf` adds the path and advice. */
export class NewerData extends Error {}

/** Creates an `unusable` error. */
export function unusable(directory: string, what: string, whatToDo: string, cause?: unknown): StorageError {
  return new StorageError('unusable', `Cannot use the data directory ${directory}: ${what}; ${whatToDo}.`, {
    cause,
  });
}

/** Converts any error thrown while `doing` something with the directory into a `StorageError`. */
export function storageErrorOf(directory: string, doing: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error;
  const what = messageOf(error);
  if (error instanceof Corruption)
    return new StorageError(
      'damaged',
      `The data directory ${directory} is damaged: ${what}; while all other servers ` +
        'are up and caught up, remove the whole directory: the server restarts empty and copies their state.',
      { cause: error },
    );
  if (error instanceof NewerData)
    return new StorageError(
      'newer',
      `Cannot read the data directory ${directory}: a newer version wrote to it: ${what}; ` +
        'start the newer version, and keep this directory.',
      { cause: error },
    );
  return new StorageError(
    'io',
    `Cannot ${doing} the data directory ${directory}: ${what}; check the disk, its space and its permissions, then start the server again.`,
    { cause: error },
  );
}

/**
 * In-memory storage: survives the `crash` and `restore` hooks, but not a process exit. The course assignment asks for
 * no more ("you do not need to persist your replicated log").
 */
export class MemoryStorage implements Storage {
  private hardState = nothingStored.hardState;
  private identity = nothingStored.identity;
  private snapshot: Snapshot | null = null;
  private base = nothingStored.base;
  private readonly entries: Entry[] = [];
  private readonly staged = new StagedSnapshots();

  persist(batch: StorageBatch, done: (error: Error | null) => void): void {
    if (batch.hardState !== null) this.hardState = batch.hardState;
    if (batch.identity !== null) this.identity = batch.identity;
    if (batch.snapshot !== null) this.snapshot = this.staged.take(batch.snapshot);
    if (batch.truncateFrom !== null) this.entries.length = batch.truncateFrom - 1 - this.base.index;
    if (batch.compactTo !== null) this.compact(batch.compactTo);
    for (const entry of batch.appended) this.entries.push(entry);
    done(null);
  }

  stage(snapshot: Snapshot, done: (error: Error | null, staged: Snapshot) => void): void {
    this.staged.add(snapshot);
    done(null, snapshot);
  }

  load(done: (error: Error | null, stored: StoredState) => void): void {
    const { hardState, identity, snapshot, base } = this;
    done(null, { hardState, identity, snapshot, base, entries: [...this.entries] });
  }

  clear(): void {
    this.hardState = nothingStored.hardState;
    this.snapshot = null;
    this.base = nothingStored.base;
    this.entries.length = 0;
    this.staged.clear();
  }

  close(done: () => void): void {
    done();
  }

  private compact(to: EntryId): void {
    this.entries.splice(0, to.index - this.base.index);
    this.base = to;
  }
}

/** Staged snapshots that no batch refers to yet, for storages that keep snapshots in memory. */
export class StagedSnapshots {
  private snapshots: Snapshot[] = [];

  add(snapshot: Snapshot): void {
    this.snapshots.push(snapshot);
  }

  /**
   * Removes and returns the snapshot that ends with `last`, and drops all that end at or before it.
   * @throws Error when none was staged
   */
  take(last: EntryId): Snapshot {
    const taken = this.snapshots.findLast((staged) => isSame(staged.last, last));
    if (taken === undefined)
      throw new Error(`no snapshot up to entry ${last.index} of term ${last.term} is staged`);
    this.snapshots = this.snapshots.filter((staged) => staged.last.index > last.index);
    return taken;
  }

  clear(): void {
    this.snapshots = [];
  }
}
