// The arguments and results of the calls on history and leases, in their JSON form.
import type { NamedRecord } from './records.js';

/** The budget that a new durable cluster has for the history of files, and again for that of keys. */
export const HISTORY_BYTES = 16 * 1024 * 1024;
/** The retention time of files in a new durable cluster. */
export const FILES_FOR_MS = 30 * 24 * 60 * 60 * 1000;
export const HISTORY_BYTES_MAX = 1024 * 1024 * 1024;

/** The most keys that one entry may remove, and so the most keys of a lease. */
export const REMOVED_KEYS_MAX = 100_000;

/** The most leases that one call may renew. */
export const RENEWED_LEASES_MAX = 1_000;

/** A moment in the past: a revision, or a time in ISO 8601 with its zone, such as `2026-12-01T15:00:00Z`. */
export type Moment = number | string;

/**
 * Lets a read of the past go on into the archive, which lacks the changes of keys that expire. With `noted`, changes
 * without a note may be missing too. A listing has the next known version of a name whose changes are missing.
 */
export type ArchiveUse = 'permanent' | 'noted';

/** The names for which the status of an archive gives the oldest revision. By default these are all names. */
export interface ArchivedNames {
  /** With `noted`, only the changes that have a note are considered. */
  readonly names?: { readonly prefix?: string | undefined; readonly name?: string; readonly noted?: boolean };
}

/** A page of the versions of one name, newest first. A removed key appears as a record with `removed`. */
export interface VersionPage<R extends NamedRecord = NamedRecord> {
  /**
   * `time` is a timestamp in ISO 8601, taken about a second after the write. It is absent until then, and for a write
   * that the history no longer has.
   */
  readonly versions: readonly (R & { readonly time?: string })[];
  /** Whether older versions follow. Pass the last revision of this page as `before` to get them. */
  readonly more: boolean;
  /** The oldest revision at which every name can be read. */
  readonly oldest: number;
}

export interface VersionsAndRenames extends VersionPage {
  /** The versions of a file that a transaction has moved here from another name, if there are any. */
  readonly renames?: readonly { readonly revision: number; readonly from: string }[];
}

/** The history of files, or of keys. */
export interface HistoryUsage {
  /** The budget; 0 if no history is kept. */
  readonly bytes_max: number;
  readonly bytes: number;
  readonly changes: number;
  /** The oldest revision at which every name can be read. */
  readonly oldest: number;
  /** The oldest time that can be read, in ISO 8601. */
  readonly oldest_time?: string;
  /**
   * The older changes of files, or of permanent keys. Its `oldest` is the oldest revision to which the requested names
   * can be reverted. Absent if no history is kept, or if the cluster has not been upgraded to this release.
   */
  readonly archive?: Omit<HistoryUsage, 'archive'>;
}

/** How much history a cluster keeps. */
export interface HistoryStatus {
  readonly revision: number;
  readonly files: HistoryUsage;
  readonly keys: HistoryUsage;
  /** The retention time: garbage collection keeps the versions of files for this long after they were replaced. */
  readonly files_for_ms: number;
  /** The retention time of keys, if one is set: the archive and etcd's compaction keep their versions for this long. */
  readonly keys_for_ms?: number;
}

/** The old versions of files that a purge of tombstones discards with them. */
export interface ForgetPreview {
  readonly versions: number;
  /** Those of the versions that are within the retention time. */
  readonly retained: number;
}

/** New settings for the history. An omitted setting keeps its value, and a budget of 0 discards that history. */
export interface HistorySettings {
  readonly files_bytes?: number | undefined;
  readonly keys_bytes?: number | undefined;
  readonly files_for_ms?: number | undefined;
  readonly keys_for_ms?: number | undefined;
}

/** A lease that was granted or renewed. */
export interface GrantedLease {
  /** A number of up to 63 bits, as text. */
  readonly id: string;
  readonly ttl_ms: number;
}

/** A lease in a listing. */
export interface LeaseInfo extends GrantedLease {
  /** The time until the lease expires, as measured by the server that answers. */
  readonly left_ms: number;
  readonly key_count: number;
  /** Present if the lease was asked for by its id. */
  readonly keys?: readonly string[];
}

/** A page of leases, in the order of their ids as text. */
export interface LeasePage {
  readonly leases: readonly LeaseInfo[];
  /** Whether more follow. Pass the last id of this page as `after` to get them. */
  readonly more: boolean;
}

export function isLeaseId(id: unknown): id is string {
  return (
    typeof id === 'string' && /^[1-9]\d{0,18}$/.test(id) && (id.length < 19 || id <= '9223372036854775807')
  );
}

/** The warning for a change whose timestamp leaves in doubt on which side of a time it lies. */
export function doubtfulTimeText(revision: number, time: string): string {
  return (
    `the timestamps do not show whether the change of revision ${revision} was made before or after ${time}; ` +
    'to be exact, give a revision instead of a time'
  );
}
