// What the servers and `surfstore blocks` exchange about the garbage collection of blocks.
import type { HashList } from './command.js';
import type { NamedChange } from './records.js';

/**
 * The default grace period, within which garbage collection keeps unreferenced blocks. It protects clients that store
 * blocks and refer to them in a later update without sending the epoch. Clients that send the epoch do not need it.
 */
export const GRACE_MS = 24 * 60 * 60 * 1000;

/** Why a collection is refused in a cluster that keeps a history of files without a retention time. */
export const NO_RETENTION =
  'files have no retention time, so blocks gc would discard all their old versions; nothing was changed. ' +
  'Add --discard-versions, or first run: surfstore history keep --files-for 30d';

/** The result of a garbage collection in one store. */
export interface SweepResult {
  readonly blocks: number;
  readonly bytes: number;
  /** Blocks that a file refers to. */
  readonly referenced: number;
  /** Unreferenced blocks that were kept, for example because they are within the grace period. */
  readonly spared: number;
  /** Blocks that were removed, or would have been. */
  readonly removed: number;
  readonly removedBytes: number;
  /** Blocks and folders that were left alone because of an error; present only if there are any. */
  readonly failed?: number;
  /** The first of these errors. */
  readonly failure?: string;
}

export interface HistoryOutcome {
  /** The old versions of files that the sweep has discarded, if there were any. */
  readonly droppedVersions?: number;
  /** When the hold of a revert ends. The sweep has kept the versions that the hold covers. */
  readonly heldUntilMs?: number;
}

export interface ReplacedVersions {
  readonly versions: readonly (NamedChange & { readonly hashlist: HashList })[];
  /** The `after` of the next page. */
  readonly next: number | null;
}

/** Below the prefix of an object store, this folder has a mark of each cluster that uses the prefix. */
export const MARKS_FOLDER = 'clusters/';

export interface PrefixSharing {
  /** The ids of the other clusters that have marked the same prefix; present only if there are any. */
  readonly otherClusters?: readonly string[];
}

export function sharedPrefixWarning(clusters: readonly string[]): string {
  return (
    'another cluster uses the same prefix of the object store, so blocks gc is refused, because it would delete the ' +
    'blocks of that cluster: give each cluster its own prefix. If the other cluster no longer exists, delete its mark under the prefix: ' +
    clusters.map((id) => MARKS_FOLDER + id).join(', ')
  );
}
