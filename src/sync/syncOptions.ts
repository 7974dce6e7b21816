import type { Profile } from '../protocol/treeNames.js';
import type { FileSystem } from './folder/fileSystem.js';
import type { FolderRegistry } from './folder/folder.js';
import type { IgnoreRules } from './folder/ignoreRules.js';
import type { MapCache } from './remote/mapCache.js';
import type { LeftFile } from './plan/names.js';
import type { AnyOperation, SyncEvent } from './plan/plan.js';
import type { SafetyCheck, SafetyCheckKind } from './plan/safetyChecks.js';
import type { Store } from './remote/store.js';
import type { Release } from './folder/uncoveredPaths.js';

export interface SyncOptions extends IgnoreRules {
  readonly files: FileSystem;
  readonly store: Store;
  /** The folder stands for the names that begin with this, which ends with a slash. @default the whole store */
  readonly prefix?: string | undefined;
  /** Looks for files of the store under this prefix in another letter case or Unicode form, and returns that spelling. */
  readonly otherSpellingOf?: (prefix: string) => Promise<string | undefined>;
  /** The cache through which `store` reads the map. It is saved when the base is. */
  readonly cache?: MapCache | undefined;
  readonly profile: Profile;
  /** The user has named no profile, so the sync stops where this one might be a surprise. */
  readonly isProfileImplied?: boolean;
  /** The command that such a stop recommends. */
  readonly commandWithTree?: string;
  readonly blockSize: number;
  /** The name of this machine, for conflict copies. */
  readonly host: string;
  /** The safety checks that the user has overridden. */
  readonly allowed: ReadonlySet<SafetyCheckKind>;
  /** The uncovered paths that the user has allowed to be uploaded. */
  readonly releases?: readonly Release[];
  /** Downloads the files that the folder lacks, instead of deleting them in the store. */
  readonly fetchesMissing?: boolean;
  /** Only the plan is made; nothing changes anywhere. */
  readonly isDryRun: boolean;
  /**
   * The number of small files in flight at a time. When the user stops the sync, those in flight are finished first,
   * which takes a long time over a slow link.
   *
   * @default SMALL_FILES_AT_ONCE
   */
  readonly smallFilesAtOnce?: number | undefined;
  /** How long replaced and deleted files are kept. */
  readonly trashDays: number;
  /** Addresses of all servers, to be remembered in the folder. */
  readonly servers: readonly string[];
  readonly registry: FolderRegistry | undefined;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  /** Returns a globally unique id. */
  readonly newId: () => string;
  readonly emit: (event: SyncEvent) => void;
  readonly isStopping: () => boolean;
}

/** The result of a sync. */
export interface SyncResult {
  /** The operations that were carried out; in a dry run, those that were planned. */
  readonly operations: readonly AnyOperation[];
  /** The files that were skipped, with their reasons. */
  readonly left: readonly LeftFile[];
  /** The safety checks that stopped the sync before it changed anything. */
  readonly failedChecks: readonly SafetyCheck[];
  /** The sync was asked to stop before everything was done. */
  readonly isStopped: boolean;
  /** Only the changed names were examined. */
  readonly isIncremental?: true;
}
