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
