import type { Activity } from '../../protocol/activity.js';
import type {
  GrantedLease,
  ArchivedNames,
  ArchiveUse,
  HistorySettings,
  HistoryStatus,
  LeasePage,
  Moment,
  VersionPage,
  ForgetPreview,
} from '../../protocol/history.js';
import type {
  ChangePage,
  NameSpace,
  Records,
  Step,
  TransactionOutcome,
  RecordOf,
} from '../../protocol/records.js';
import { acquireFairLock, type LockKeys } from '../api/fairLock.js';
import type { WatchBatch } from '../api/feed.js';
import type { Lease } from '../api/lease.js';
import type { Lock, LockOptions } from '../api/lock.js';
import type {
  ChangeQuery,
  HistoryQuery,
  Names,
  OneName,
  TransactionOptions,
  WatchQuery,
} from '../api/queries.js';
import { RecordCalls, requireObject, watchRecords } from '../api/recordCalls.js';
import { makeMethodsStrict } from '../api/strictMethods.js';
import { Connection } from '../cluster/connection.js';
import { CONNECTION, FOR_LOCK, RECORDS } from '../cluster/internals.js';
import type { OperationOptions } from '../cluster/operation.js';
import type { ClientSettings, ClusterLocation, SurfStoreClientOptions } from '../cluster/options.js';

/** The options of a {@link MetadataClient} with the complete list of servers. */
export type MetadataClientOptions = SurfStoreClientOptions;

/**
 * A client for the calls that use [revisions](../../../docs/reference/revisions.md): consistent reads of several
 * files and keys, listings, change feeds, transactions and locks.
 *
 * @example
 * ```ts
 * import { MetadataClient } from 'surfstore';
 *
 * const client = new MetadataClient('localhost:9001,localhost:9002');
 * const { applied } = await client.transact([{ key: 'app/mode', ifRevision: 0, value: 'fast' }]);
 * console.log(applied); // -> true
 * for await (const { records } of client.watch({ of: 'keys', prefix: 'app/' })) {
 *   console.log(records.map(({ name }) => name)); // -> [ 'app/mode' ]
 *   break;
 * }
 * client.close();
 * ```
 */
export class MetadataClient {
  private readonly [CONNECTION]: Connection;
  private readonly [RECORDS]: RecordCalls;

  /** @internal @hidden Shares a connection, which `close` closes. */
  constructor(connection: Connection);
  /**
   * Connects on the first operation, and finds the other servers then.
   *
   * @throws TypeError for a malformed address or an unknown option
   * @throws {@link "surfstore/cluster-file"!ConfigError | ConfigError} if `token` or `ca` is unusable
   */
  constructor(cluster: ClusterLocation, settings?: ClientSettings);
  /** Uses a complete list of servers. */
  // eslint-disable-next-line @typescript-eslint/unified-signatures -- settings go only with a location
  constructor(options: MetadataClientOptions);
  constructor(...args: readonly unknown[]) {
    this[CONNECTION] = Connection.from(args);
    this[RECORDS] = new RecordCalls(this[CONNECTION]);
  }

  /**
   * Reads up to 1,000 files and keys, all as of one revision. The read is linearizable. With `at`, reads the records of
   * a past moment; see {@link isCompacted}.
   */
  async getRecords(
    names: Names & { readonly at?: Moment | undefined },
    options: OperationOptions = {},
  ): Promise<Records> {
    return this[RECORDS].getRecords(requireObject(names, "{ keys: ['a'] }"), options);
  }

  /**
   * Reads one page of a change feed. The first pages list the names under the prefix, and later pages give each name that
   * has changed since. The read is linearizable. With `name` instead of `prefix`, reads the feed of a single name. With
   * `at` or `everyChange`, reads the history; see {@link isCompacted}.
   *
   * With `partial`, `at` may be a revision that is older than the history. The listing then contains the oldest known
   * version of each name. A record whose revision is at most `at` was current at `at`; for all other names, the state
   * at `at` is unknown. With `archive`, `at` may be as old as the archive; see {@link getHistory}.
   *
   * @throws {@link ClientError} for which {@link isCursorRefused} is true if the caller must list again
   */
  async getChanges<Of extends NameSpace>(
    query: ChangeQuery<Of> &
      OneName &
      HistoryQuery & { readonly partial?: boolean | undefined; readonly archive?: ArchiveUse | undefined },
    options: OperationOptions = {},
  ): Promise<ChangePage<RecordOf<Of>>> {
    const { prefix, name = prefix, ...others } = requireObject(query, "{ of: 'keys' }");
    // A lock passes its key as a prefix, so that a subclass which maps prefixes also maps that key.
    return this[RECORDS].getChanges(FOR_LOCK in Object(options) ? { ...others, name } : query, options);
  }

  /**
   * Applies up to 10,000 steps under one revision, or none of them if a condition fails. With the option `request`, the
   * transaction takes effect once, however often it is sent with that id, even by another client or after a restart.
   * Each repetition gets the first outcome.
   *
   * @throws TypeError if a member of a step is `undefined`, so that a condition is never dropped by mistake
   */
  async transact(steps: readonly Step[], options: TransactionOptions = {}): Promise<TransactionOutcome> {
    return this[RECORDS].transact(steps, options);
  }

  /**
   * Yields all records under the prefix, or the changes since `cursor`, and then each further change. The watch has no
   * deadline: it waits through outages, and lists again if its cursor is refused. The iteration ends when `signal` is
   * aborted, when the client is closed, and on `break`, `return()` or `throw()`, even while it waits.
   *
   * With `name` instead of `prefix`, watches a single name. With `everyChange`, yields each change once and in order,
   * after a listing of the present or of the moment `at`. Such a watch never lists again.
   *
   * @throws {@link ClientError} `refused` or `denied`; with `everyChange`, {@link isCompacted} or
   *   {@link isCursorRefused} is true for it if changes were missed
   */
  watch<Of extends NameSpace>(
    query: WatchQuery<Of> & OneName & HistoryQuery,
  ): AsyncIterableIterator<WatchBatch<RecordOf<Of>>> {
    return watchRecords(this, query);
  }

  /**
   * Acquires the same lock as {@link Client.lock}, and renews it after each sixth of `ttlMs`. By default the call has no
   * deadline: it waits for other holders, and through outages.
   * It reads and writes its keys through {@link transact} and {@link getChanges}, which a subclass may override.
   *
   * @throws {@link ClientError} `deadline`, for which {@link isConflict} is true, if the lock is still held after
   *   `deadlineMs`
   */
  async lock(key: string, options: LockOptions): Promise<Lock> {
    const keys: LockKeys = {
      transact: (steps, limits) => this.transact(steps, limits),
      getChanges: ({ name, ...query }, limits) =>
        name === undefined
          ? this.getChanges(query, limits)
          : this.getChanges({ ...query, prefix: name }, Object.assign({ [FOR_LOCK]: true }, limits)),
      getRecords: async (names, limits) => {
        const pages = await Promise.all(
          names.keys.map((name) => keys.getChanges({ of: 'keys', name, binaryNames: true }, limits)),
        );
        return { keys: pages.map(({ records }) => records[0] ?? { revision: 0 }) };
      },
    };
    return acquireFairLock(this[RECORDS], key, requireObject(options, '{ ttlMs: 10000 }'), keys);
  }

  /**
   * Atomically deletes up to 100,000 keys that begin with the prefix. An empty prefix needs the option `all`. A prefix
   * such as `app` is refused if it covers both `app/` and a sibling such as `app-admin/`.
   *
   * @returns the number of deleted keys
   */
  async deletePrefix(
    prefix: string,
    options: OperationOptions & { readonly all?: boolean | undefined } = {},
  ): Promise<number> {
    const query = { prefix, all: options.all };
    return (await this[RECORDS].call('deletePrefix', query, options)).deleted;
  }

  /** Reads a page of the versions of one name, newest first; with `before`, only those below that revision. */
  async getVersions<Of extends NameSpace>(
    query: {
      readonly of: Of;
      readonly name: string;
      readonly before?: number | undefined;
      readonly limit?: number | undefined;
    },
    options: OperationOptions = {},
  ): Promise<VersionPage<RecordOf<Of>>> {
    const page = this[RECORDS].getVersions(requireObject(query, "{ of: 'files', name: 'a.txt' }"), options);
    return page as Promise<VersionPage<RecordOf<Of>>>;
  }

  /** Summarizes the recent changes under a prefix, including deletions. `limit` is from 1 to 1,000 bursts, by default 30. */
  async getActivity(
    query: {
      readonly of: NameSpace;
      readonly prefix?: string | undefined;
      readonly since?: Moment | undefined;
      readonly limit?: number | undefined;
    },
    options: OperationOptions = {},
  ): Promise<Activity> {
    return this[RECORDS].call('getActivity', requireObject(query, "{ of: 'keys' }"), options);
  }

  /** Counts the old versions that {@link SurfStoreClient.forgetDeleted} would discard. Needs the permission `operate`. */
  async previewForget(olderThanMs: number, options: OperationOptions = {}): Promise<ForgetPreview> {
    return this[RECORDS].call('previewForget', { seconds: Math.ceil(olderThanMs / 1000) }, options);
  }

  /** Reads the budget, the size and the oldest revision of the history of files, and of keys, and of their archives. */
  async getHistory(options: OperationOptions & ArchivedNames = {}): Promise<HistoryStatus> {
    return this[RECORDS].getHistory(options);
  }

  /** Changes how much history the cluster keeps. Needs the permission `operate`. */
  async keepHistory(settings: HistorySettings, options: OperationOptions = {}): Promise<HistoryStatus> {
    return this[RECORDS].call('keepHistory', requireObject(settings, '{ keys_bytes: 16777216 }'), options);
  }

  /**
   * Discards the history before `at`; with `{}`, the whole history of both files and keys. Needs the permission `operate`.
   *
   * @throws TypeError if a member is `undefined`, so that a limit is never dropped by mistake
   */
  async compactHistory(
    query: { readonly of?: NameSpace; readonly at?: Moment },
    options: OperationOptions = {},
  ): Promise<HistoryStatus> {
    return this[RECORDS].call('compactHistory', requireObject(query, "{ of: 'keys', at: 120 }"), options);
  }

  /**
   * Keeps the moment `at` readable while the caller reverts a prefix or a name to that moment. The hold lasts for the
   * `for_ms` milliseconds given in the result. The history may grow to twice its budget meanwhile, and a revert that
   * needs more is refused. To renew the hold, pass its `revision` as `at`.
   */
  async holdHistory(
    query: {
      readonly of: NameSpace;
      readonly prefix?: string | undefined;
      readonly name?: string | undefined;
      readonly at: Moment;
    },
    options: OperationOptions = {},
  ): Promise<{ readonly revision: number; readonly for_ms: number }> {
    return this[RECORDS].holdHistory(requireObject(query, "{ of: 'files', at: 120 }"), options);
  }

  /**
   * Grants a lease, and renews it after each sixth of `ttlMs`. The keys of a lease are deleted together when the lease
   * expires or is revoked. The options limit only the grant.
   *
   * @example
   * ```ts
   * import { MetadataClient } from 'surfstore';
   *
   * const client = new MetadataClient('localhost:9001');
   * const lease = await client.lease(10_000);
   * await client.transact([{ key: 'workers/1', value: 'ready', lease: lease.id }]);
   * console.log(await lease.revoke()); // -> true
   * client.close();
   * ```
   */
  async lease(ttlMs: number, options: OperationOptions = {}): Promise<Lease> {
    return this[RECORDS].lease(ttlMs, options, this);
  }

  /** Grants a lease that the caller must renew. `ttlMs` is from 1,000 to 86,400,000. */
  async grantLease(ttlMs: number, options: OperationOptions = {}): Promise<GrantedLease> {
    return this[RECORDS].grantLease(ttlMs, options);
  }

  /** Restarts the time to live of a lease; see {@link isLeaseNotFound}. */
  async renewLease(id: string, options: OperationOptions = {}): Promise<GrantedLease> {
    return this[RECORDS].call('renewLease', { id }, options);
  }

  /**
   * Deletes a lease with its keys; see {@link isLeaseNotFound}.
   *
   * @returns the number of deleted keys
   */
  async revokeLease(id: string, options: OperationOptions = {}): Promise<number> {
    return this[RECORDS].revokeLease(id, options);
  }

  /** Reads a page of leases or, with `id`, one lease with its keys. */
  async getLeases(
    query: {
      readonly id?: string | undefined;
      readonly after?: string | undefined;
      readonly limit?: number | undefined;
    } = {},
    options: OperationOptions = {},
  ): Promise<LeasePage> {
    return this[RECORDS].call('getLeases', requireObject(query, '{ limit: 100 }'), options);
  }

  /**
   * Ends all running and future operations with `aborted`, ends all watches, and closes the connections. Locks and
   * leases are no longer renewed, and their keys expire; release or revoke them first.
   * A waiting {@link lock} keeps the connections open for up to 3 s, in order to leave the queue.
   */
  close(): void {
    this[CONNECTION].close();
  }
}

makeMethodsStrict(MetadataClient.prototype, {
  getRecords: [2, []],
  getChanges: [2, []],
  transact: [2, ['epoch', 'unchanged', 'request']],
  watch: [1],
  lock: [2, ['ttlMs', 'value', 'onWait', 'onRenewal', 'fair']],
  deletePrefix: [2, ['all']],
  getHistory: [1, ['names']],
  getVersions: [2, []],
  getActivity: [2, []],
  previewForget: [2, []],
  keepHistory: [2, []],
  compactHistory: [2, []],
  holdHistory: [2, []],
  lease: [2, []],
  grantLease: [2, []],
  renewLease: [2, []],
  revokeLease: [2, []],
  getLeases: [2, []],
});
