// The result of `getallchanges`, and the lines in which a continuous backup stores it. Every later version must read
// what a release has written (docs/reference/backups.md).
import type { Attribution } from './authors.js';
import type { NamedRecord, NameSpace } from './records.js';

/** The record that a change has written. */
export type ChangeRecord = NamedRecord &
  Attribution & {
    readonly of: NameSpace;
    /** The revision of the record that the change has replaced; absent if the name had none. */
    readonly replaced?: number;
    /** Present if that record was a tombstone, or a key with a lease or a time to live. */
    readonly was?: 'deleted' | 'expiring';
    /** Present if `value` has only the items that the change has added to a list. */
    readonly appended?: true;
    /** The time to live of the key's lease; absent if the lease has ended, and the server has forgotten it. */
    readonly lease_ttl_ms?: number;
  };

/** The changes up to this revision were made by this time, which is in ISO 8601. */
export interface Timestamp {
  readonly revision: number;
  readonly time: string;
}

/** A timestamp of the history. */
export interface ChangesTimestamp extends Timestamp {
  /** The changes since the previous timestamp were made after this time. Absent if that is about a second before `time`. */
  readonly after?: string;
}

/** A page of the changes of files and keys, in the order of their revisions. A page never divides a revision. */
export interface AllChangesPage {
  readonly records: readonly ChangeRecord[];
  readonly timestamps: readonly ChangesTimestamp[];
  /** Pass these two as `after` and `timeline` to get the next page. */
  readonly revision: number;
  readonly timeline: string;
  readonly more: boolean;
  /** The number of tombstones that were ever purged. A purge is not a change. */
  readonly forgotten: number;
  readonly files_for_ms: number;
  /** Garbage collection may have removed the blocks of the versions that were written before this revision. */
  readonly collected: number;
  /** The tokens have not changed after this revision. Absent if the cluster has never had or revoked one. */
  readonly tokens_revision?: number;
}

/** Why the changes before a file are not recorded. */
export const GAPS = {
  start: 'the recording began there',
  history: 'the history of the cluster had moved past the follower',
  collection: 'blocks gc had removed blocks before the follower saved them',
  cluster: 'the cluster had been restored or replaced',
  damage: 'the last file of changes was damaged',
} as const;

/** The first and the last of consecutive moments. */
export type MomentRange = readonly [first: Timestamp, last: Timestamp];

/** A line that makes the lines before it count. The header of a file is its first checkpoint. */
export interface Checkpoint {
  /** All changes up to this revision are recorded. The store was still in that state at about this time. */
  readonly through: Timestamp;
  /** The same for the changes and their blocks, if blocks are still being fetched. */
  readonly complete?: Timestamp | undefined;
  /** The newest moments after `complete` that have their blocks, because the files that lack blocks were replaced. */
  readonly recent?: MomentRange | undefined;
  readonly timeline: string;
  /** Present on the last line of a file, once the next file exists. */
  readonly closed?: true;
}

/** An ordinary backup in the directory, from which the recorded changes continue. */
export interface Base extends Timestamp {
  readonly file: string;
  readonly bytes: number;
  /** The number of tombstones that the cluster had purged. */
  readonly forgotten: number;
}

export interface ChangesHeader extends Checkpoint {
  /** 2 if the cluster has tokens, so that a release which would restore it without them refuses. @default 1 */
  readonly version?: number;
  readonly number: number;
  /** Present unless the file continues the file before it. */
  readonly gap?: keyof typeof GAPS | undefined;
  /** The newest base since the last gap. */
  readonly base?: Base | undefined;
  /** The size of the earlier files since that base. */
  readonly bytes: number;
}

export function completeOf({ complete, through }: Checkpoint): Timestamp {
  return complete ?? through;
}

export function momentText({ revision, time }: Timestamp): string {
  return `revision ${revision} (${time})`;
}
