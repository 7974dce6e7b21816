// The arguments and results of `getrecords`, `getchanges` and `transact`, in their JSON form.
import type { HashList, JsonValue } from './command.js';
import { isTombstone } from './hashLists.js';

/** The maximum number of steps in a transaction. It limits only requests: a log entry may have any number. */
export const STEPS_MAX = 10_000;

/** The maximum number of names in `getrecords`. */
export const NAMES_MAX = 1_000;

/** The range of a key's time to live. The upper limit is low because a restart of the leader begins the time again. */
export const TTL_MS_MIN = 1_000;
export const TTL_MS_MAX = 24 * 60 * 60 * 1000;

/** Files and keys have separate names and change feeds, so changes of keys never invalidate a cursor on files. */
export type NameSpace = 'files' | 'keys';

/** A name, and the revision of its last change. */
export interface NamedChange {
  readonly name: string;
  /** The revision of the name's last change. */
  readonly revision: number;
}

/** A file. A deleted file is a tombstone, whose hash list is `["0"]` unless the deleting client chose another form. */
export interface FileRecord extends NamedChange {
  readonly version: number;
  readonly hashlist: HashList;
}

/** A key and its value. */
export interface KeyRecord extends NamedChange {
  readonly value: JsonValue;
  /** The time to live that the key was written with, not the time that is left. */
  readonly ttl_ms?: number;
  /** The revision that created the key. */
  readonly created?: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version?: number;
  /** The id of the lease that the key is attached to. */
  readonly lease?: string;
  /** Present if the value is bytes that are not valid UTF-8; `value` is then their Base64. */
  readonly encoding?: 'base64';
}

/** A string as it is, and any other value as its JSON text. */
export function plainTextOf(value: JsonValue): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/**
 * A name that does not exist. In a read by name, its revision is 0. In a change feed, it is the revision at which the
 * name was removed.
 */
export interface RemovedRecord extends NamedChange {
  readonly removed: true;
}

/** Any record. Test `'removed' in record` to tell a removed name from the others. */
export type NamedRecord = FileRecord | KeyRecord | RemovedRecord;

/** The result of a read by name: a record for each name, in the order of the request, all as of `revision`. */
export interface Records {
  readonly revision: number;
  readonly files: readonly (FileRecord | RemovedRecord)[];
  readonly keys: readonly (KeyRecord | RemovedRecord)[];
}

/**
 * A page of a change feed. A reader applies the records in order. Whenever `more` is false, its copy then equals the
 * store under the prefix at `revision`. While `more` is true, the copy may mix different moments.
 */
export interface ChangePage<R extends NamedRecord = NamedRecord> {
  readonly records: readonly R[];
  readonly revision: number;
  /** Pass this to the next call to get the next page. */
  readonly cursor: string;
  readonly more: boolean;
}

/** A step has at most one action. Without an action it only checks its condition. */
interface BaseStep {
  /** The condition: the name has this revision. 0 means that the name is absent, or is a deleted file. */
  readonly ifRevision?: number;
  /** Deletes the name. Has no effect on a name that is absent or already deleted. */
  readonly delete?: true;
}

/**
 * A step of a transaction, on a file. A step has at most one action; without an action it only checks its condition.
 */
export interface FileStep extends BaseStep {
  readonly file: string;
  /** Writes the file, with the stored version plus 1. */
  readonly hashlist?: HashList;
  /** A second condition: the write produces this version. */
  readonly version?: number;
  /** Writes, as a new version, what the file was at this revision. If it did not exist then, it is deleted. */
  readonly restore?: number;
}

/** A step of a transaction, on a key. A step has at most one action; without an action it only checks its condition. */
export interface KeyStep extends BaseStep {
  readonly key: string;
  /** Writes this value. */
  readonly value?: JsonValue;
  /** The time to live of the written value. */
  readonly ttl_ms?: number;
  /** Attaches the written value to this lease, instead of giving it a time to live. */
  readonly lease?: string;
  /** Says that `value` is the Base64 of bytes. Bytes that are valid UTF-8 are stored as a string. */
  readonly encoding?: 'base64';
  /** Allows `key` to be a [binary name](../../docs/reference/history.md#binary-names). */
  readonly binary_name?: true;
  /** Restarts the key's time to live, and keeps its revision. Needs `ifRevision`. */
  readonly renew?: true;
}

/** A step of a transaction. */
export type Step = FileStep | KeyStep;

/** A condition of a whole transaction: no permanent key with the prefix has changed after the revision `since`. */
export interface UnchangedPrefix {
  readonly prefix: string;
  readonly since: number;
}

/**
 * The result of `transact`: the revision of all its changes, or the position of the first step whose condition failed.
 * An {@link UnchangedPrefix} has the position after the last step.
 */
export type TransactionOutcome =
  | { readonly applied: true; readonly revision: number }
  | { readonly applied: false; readonly failed: number };

/** Decodes the result of a `transact` command; undefined for any other result. */
export function transactionOutcomeOf(result: string): TransactionOutcome | undefined {
  const [word, number] = result.split(':');
  if (word === 'applied' && number !== undefined) return { applied: true, revision: Number(number) };
  return word === 'conflict' ? { applied: false, failed: Number(number) } : undefined;
}

/** A list whose first item is a random id, by which `sync` recognizes the cluster. The first client appends it. */
export const CLUSTER_KEY = 'surfstore/cluster';

export const NOUNS = { files: 'file', keys: 'key' } as const;

/** The record, unless it stands for a deleted or missing name. */
export function liveRecord(record: NamedRecord | undefined): FileRecord | KeyRecord | undefined {
  if (record === undefined || 'removed' in record) return undefined;
  return 'hashlist' in record && isTombstone(record.hashlist) ? undefined : record;
}

/** A {@link FileRecord} in a page of files, a {@link KeyRecord} in a page of keys, or a {@link RemovedRecord} in either. */
export type RecordOf<Of extends NameSpace> = (Of extends 'files' ? FileRecord : KeyRecord) | RemovedRecord;

/** 0 for a file that was never written. */
export function versionOf(record: NamedRecord | undefined): number {
  return record !== undefined && 'hashlist' in record ? record.version : 0;
}
