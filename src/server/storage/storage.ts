import type { StorageBatch } from '../../raft/output.js';
import type { Entry, EntryId, HardState, Identity, Snapshot } from '../../raft/types.js';
import { messageOf } from '../../util/errors.js';

/**
 * The contents of a storage. `base` names the entry before the first one kept: index 0, term 0 until the log is
 * compacted. With a snapshot, the log either begins right after its last entry or still holds that entry.
 */
export interface StoredState {
  readonly hardState: HardState;
  /** The identity of the directory; null until one was stored. */
  readonly identity: Identity | null;
  readonly snapshot: Snapshot | null;
  readonly base: EntryId;
  readonly entries: readonly Entry[];
}

/** The contents of a storage that was never written to. */
export const nothingStored: StoredState = Object.freeze({
  hardState: { term: 0, votedFor: null },
  identity: null,
  snapshot: null,
  base: { term: 0, index: 0 },
  entries: [],
});

/**
 * Where a server keeps its term, vote, log and snapshot.
 *
 * Batches become durable in the order in which they were handed over, each atomically; `done` is called once per batch
 * in that order, possibly before `persist` returns. An error is final: the server stops, nothing is retried, and every
 * later `persist`, `stage` and `load` fails too.
 */
export interface Storage {
  /** Whether most writes take longer than a message to another server. @default false */
  readonly isSlow?: boolean;
  persist(batch: StorageBatch, done: (error: Error | null) => void): void;
  /**
   * Writes a snapshot beside the stored one, in as many pieces as it takes, while batches continue. `done` is called
   * once all of it is durable, with the stored form of the snapshot: its chunks may be read from disk on demand, as
   * long as the log continues from it. The snapshot takes effect only when a batch names its last entry. Staged
   * snapshots that end no later than the named one are then discarded; the next process discards all that were never
   * named.
   */
  stage(snapshot: Snapshot, done: (error: Error | null, staged: Snapshot) => void): void;
  /** Reads back everything handed over so far, all of it durable by then; a fresh storage yields `nothingStored`. */
  load(done: (error: Error | null, stored: StoredState) => void): void;
  /**
   * Frees the resources of the storage after all batches handed over are written; `done` is called even if that fails.
   */
  close(done: (error?: Error) => void): void;
}

/** Whether both name the same entry. */
export function isSame(a: EntryId, b: EntryId): boolean {
  return a.term === b.term && a.index === b.index;
}

/**
 * The kind of a storage's failure.
 * - `unusable`: the directory is the wrong one: another server's, another cluster's, in use, not a directory, or not of
 *   this storage.
 * - `newer`: the directory is the right one, and holds something that only a newer version can read.
 * - `damaged`: the contents of the directory cannot be trusted.
 * - `io`: the system failed: no space, no permission, a broken disk.
 */
export type StorageErrorKind = 'unusable' | 'newer' | 'damaged' | 'io';

/**
 * Thrown by `LogStorage.open` and given to every callback of a storage that has failed. The message is meant for the
 * operator: what is wrong with which directory, and what to do.
 */
export class StorageError extends Error {
  readonly code = 'storage';

  constructor(
    readonly kind: StorageErrorKind,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message.replaceAll(/\p{Cc}+/gu, ' '), options);
    this.name = 'StorageError';
  }
}

/** Thrown where damage is found, by code that does not know the directory; its message continues "it is damaged: ". */
export class Damage extends Error {}

/**
 * Thrown where data is intact but not understood, by code that does not know the directory; its message continues "a
 * newer version wrote to it: ".
 */
export class NewerData extends Error {}

/** The error for a directory that is the wrong one. */
export function unusable(directory: string, what: string, whatToDo: string, cause?: unknown): StorageError {
  return new StorageError('unusable', `Cannot use the data directory ${directory}: ${what}; ${whatToDo}.`, {
    cause,
  });
}

/** Anything that was thrown while `doing` something with the directory, as a `StorageError`. */
export function storageErrorOf(directory: string, doing: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error;
  const what = messageOf(error);
  if (error instanceof Damage)
    return new StorageError(
      'damaged',
      `The data directory ${directory} is damaged: ${what}; while all other servers ` +
        'are up and have everything, remove the whole directory: the server comes back empty and they fill it.',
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
 * Keeps everything in memory: survives `crash` and `restore`, not the end of the process. That is what the
 * assignment asks for ("you do not need to persist your replicated log").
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

  close(done: () => void): void {
    done();
  }

  private compact(to: EntryId): void {
    this.entries.splice(0, to.index - this.base.index);
    this.base = to;
  }
}

/** Snapshots that are staged but not yet named by a batch, for storages that keep them as they are. */
export class StagedSnapshots {
  private snapshots: Snapshot[] = [];

  add(snapshot: Snapshot): void {
    this.snapshots.push(snapshot);
  }

  /**
   * The snapshot that ends with `last`. Those that end no later are dropped with it.
   *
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
