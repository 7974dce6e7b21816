import type { Arrivals } from './attributes/attributeEntries.js';
import type { SyncEvent } from './plan/plan.js';
import type { FileSystem } from './folder/fileSystem.js';
import type { Scan } from './folder/scan.js';
import type { SyncState } from './folder/state.js';
import type { Store } from './remote/store.js';
import type { Temporaries } from './folder/temporaries.js';
import type { Trash } from './folder/trash.js';

/** The tools and settings of one round, shared by its operations. */
export interface Round {
  readonly files: FileSystem;
  readonly store: Store;
  readonly state: SyncState;
  readonly scan: Scan;
  /** In an incremental round: a file that probably has this block, although the scan lacks the file. */
  readonly fileWith?: ((hash: string) => string | undefined) | undefined;
  /** Tree profile only: the classic profile has no attributes. */
  readonly arrivals: Arrivals | undefined;
  /** The new name of each file that the plan deletes and that was only renamed. */
  readonly renames: ReadonlyMap<string, string>;
  readonly temporaries: Temporaries;
  readonly trash: Trash;
  /**
   * Reports that a file is not as the plan expected. Returns true the first time for each name in a sync, because the
   * user may have changed the file and another scan will show that. A second mismatch points to the file system.
   */
  readonly isFirstSurprise: (name: string) => boolean;
  readonly blockSize: number;
  readonly nowMs: () => number;
  readonly newId: () => string;
  readonly emit: (event: SyncEvent) => void;
  /** Whether no further file may be started. */
  readonly isStopping: () => boolean;
}

/**
 * The outcome of an operation. `again` means that something has changed in the meantime, so the next plan decides. A
 * reason means that the operation was not done; `isBlocked` is set if another operation may remove the obstacle.
 */
export type OperationEnd = 'done' | 'again' | { readonly reason: string; readonly isBlocked?: true };

/** The number of files, and of blocks of one file, that are in flight at a time. */
export const TRANSFERS_AT_ONCE = 8;

/** Files up to this size are sent in batches, because a request of their own would cost more than their content. */
export const SMALL_FILE_BYTES = 64 * 1024;
export const SMALL_FILES_AT_ONCE = 256;
