import type { ReleasedEntries } from '../raft/log.js';
import type { StorageBatch } from '../raft/output.js';
import type { Entry, EntryId, HardState, Identity, Snapshot } from '../raft/types.js';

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
  /** Present if `entries` is only the end of the log. {@link Storage.reader} reads the entries before it. */
  readonly released?: ReleasedEntries;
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

/** Reads durable entries back, so that the core need not keep them in memory. */
export interface EntryReader {
  /** The size of the committed entries that should stay in memory. */
  readonly heldBytesMax: number;
  /** Reads some consecutive entries, beginning with `from`; none if that entry has been compacted away. */
  readonly read: (from: number, done: (error: Error | null, entries: readonly Entry[]) => void) => void;
}

/** Thrown by the chunks of a streamed snapshot that will never be complete. */
export class SnapshotAbandoned extends Error {}

/**
 * Where a server keeps its term, vote, log and snapshot.
 *
 * Batches become durable atomically, in the order in which they were submitted. `done` is called once per batch in that
 * order, possibly before `persist` returns. An error is fatal: the server stops, nothing is retried, and every later
 * `persist`, `stage` and `load` fails too.
 */
export interface Storage {
  /** Whether most writes take longer than a message to another server. @default false */
  readonly isSlow?: boolean;
  /** Without it, the core holds the whole log in memory. */
  readonly reader?: EntryReader;
  persist(batch: StorageBatch, done: (error: Error | null) => void): void;
  /** Starts to write the submitted batches without waiting for further ones, unless that would block the caller. */
  beginWriting?(): void;
  /**
   * Writes a new snapshot incrementally, without replacing the stored one or blocking batches. `done` is called once
   * all of it is durable, with the stored form of the snapshot, whose chunks may be read from disk on demand as long as
   * the log continues from it. The snapshot takes effect only when a batch refers to its last entry. Staged snapshots
   * that end no later than that entry are then discarded, and a restart discards all that never took effect.
   */
  stage(snapshot: Snapshot, done: (error: Error | null, staged: Snapshot) => void): void;
  /**
   * Like `stage`, for a storage that keeps no chunk in memory. After {@link SnapshotAbandoned}, what was written is
   * discarded, and `done` is not called.
   */
  stageStream?(snapshot: StreamedSnapshot, done: (error: Error | null, staged: Snapshot) => void): void;
  /** Reads back everything submitted so far, once it is durable; a new storage yields `nothingStored`. */
  load(done: (error: Error | null, stored: StoredState) => void): void;
  /** For a storage in memory: discards everything. */
  clear?(): void;
  /** Releases the storage's resources once all submitted batches are written. `done` is called even on failure. */
  close(done: (error?: Error) => void): void;
}

/** A snapshot whose chunks can be read only once. */
export interface StreamedSnapshot extends Omit<Snapshot, 'chunks'> {
  readonly chunks: Iterable<string> | AsyncIterable<string>;
  /**
   * Present if the log still has all that the snapshot holds. A lack of space is then no failure: what was written is
   * discarded, and this is called instead of `done`.
   */
  readonly onNoSpace?: () => void;
}
