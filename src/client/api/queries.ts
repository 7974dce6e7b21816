// The arguments of the calls that use revisions.
import type { Moment } from '../../protocol/history.js';
import type { NameSpace, UnchangedPrefix } from '../../protocol/records.js';
import type { OperationOptions } from '../cluster/operation.js';

/** Selects a page of a listing or of its change feed. */
export interface ChangeQuery<Of extends NameSpace = NameSpace> {
  /** Whether to list files or keys. */
  readonly of: Of;
  /** Only names that begin with this. @default all names */
  readonly prefix?: string | undefined;
  /** The cursor of the previous page, which selected the same names. Without a cursor, a listing begins. */
  readonly cursor?: string | undefined;
  /** At most this many records, from 1 to 10,000, unless a single revision has more. @default 1000 */
  readonly limit?: number | undefined;
  /**
   * How long to wait if there is nothing to report, up to 600,000. The deadline is extended by it. A change of the
   * cluster's members ends the wait early.
   *
   * @default 0
   */
  readonly waitMs?: number | undefined;
}

/** @inline */
export interface WatchQuery<Of extends NameSpace> extends Omit<ChangeQuery<Of>, 'waitMs'> {
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined;
}

/** @inline */
export interface OneName {
  readonly name?: string | undefined;
}

/** @inline */
export interface Names {
  readonly files?: readonly string[] | undefined;
  readonly keys?: readonly string[] | undefined;
}

/**
 * The options of a listing or a watch that concern the history. Pass the same options again in each call that continues
 * from a cursor.
 */
export interface HistoryQuery {
  /** Lists the names as they were at this moment. No changes follow that listing, except with `everyChange`. */
  readonly at?: Moment | undefined;
  /** Reports every change after the listing, instead of only the newest state of each name. */
  readonly everyChange?: boolean | undefined;
  /** Includes the keys with [binary names](../../../docs/reference/history.md#binary-names). */
  readonly binaryNames?: boolean | undefined;
}

/** The options of {@link MetadataClient.transact}. */
export interface TransactionOptions extends OperationOptions {
  /** As in {@link SurfStoreClient.updateFileNamed}. */
  readonly epoch?: number | undefined;
  /** A further condition, which needs a history of keys. */
  readonly unchanged?: UnchangedPrefix | undefined;
  /** A unique string such as a UUID, or [a session and its sequence number](../../../docs/reference/key-value.md#writes-that-take-effect-once). */
  readonly request?: string | { readonly clientId: string; readonly sequence: number } | undefined;
}
