import type { Entry } from '../raft/types.js';
import type { Sliced } from '../util/slices/sliced.js';

/** A snapshot that is being loaded. The state machine does not change until `install` is called. */
export interface SnapshotLoader {
  /**
   * Takes the next chunk.
   * @throws SnapshotError when it cannot be decoded
   */
  add(chunk: string): void;
  /** An incremental version of `add`, for a chunk that may be long. */
  addInSlices?(chunk: string): Sliced<void>;
  /**
   * Validates a later chunk as far as that is possible without keeping it.
   * @throws SnapshotError
   */
  check?(chunk: string): Sliced<void>;
  /**
   * Atomically replaces the contents of the state machine. `lastApplied` is the index of the last entry that the
   * snapshot covers.
   */
  install(lastApplied: number): void;
}

/** The chunks of a snapshot, produced lazily. `return` ends the reading early. */
export interface SnapshotReader extends Iterator<string, undefined> {
  /** An incremental version of `next`, for a chunk that may be long; returns undefined after the last chunk. */
  nextInSlices?(): Sliced<string | undefined>;
  /**
   * Returns a function that re-encodes the last chunk. It shares values with the state, whereas a chunk copies them.
   */
  remake?(): () => string;
}

/**
 * A replicated state machine (paper, section 2): the same entries in the same order give the same state and the same
 * results on every server. `apply` throws only for a command from a newer version, which no client can propose; the
 * server then stops.
 */
export interface StateMachine<Result> {
  /** Index of the last entry applied, or covered by the snapshot installed; 0 at the start. */
  readonly lastApplied: number;
  /** Applies the entry after `lastApplied`. A no-op only moves `lastApplied`; its result has no meaning. */
  apply(entry: Entry): Result;
  /**
   * A point-in-time view of the state machine: entries applied while it is being read are not visible.
   *
   * @param chunkChars a chunk holds as many records as fit in this length in UTF-16 units; one that is longer makes a
   *   chunk of its own
   */
  snapshot(chunkChars: number): SnapshotReader;
  /** Begins to load a snapshot. */
  load(): SnapshotLoader;
  /** Frees the memory of the contents, which must be neither read nor changed until a snapshot is installed. */
  drop?(): void;
}
