// What the servers and `surfstore blocks` exchange about the garbage collection of blocks.
import type { HashList } from './command.js';
import type { NamedChange } from './records.js';

/**
 * The default grace period, within which garbage collection keeps unreferenced blocks. It protects clients that store
 * blocks and refer to them in a later update without sending the epoch. Clients that send the epoch do not need it.
 */
export const GRACE_MS = 24 * 60 * 60 * 1000;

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
