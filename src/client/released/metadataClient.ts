import type { Activity } from '../../protocol/activity.js';
import type {
  GrantedLease,
  HistorySettings,
  HistoryStatus,
  LeasePage,
  Moment,
  VersionPage,
  ForgetPreview,
} from '../../protocol/history.js';
import type {
  ChangePage,
  KeyStep,
  NameSpace,
  Records,
  Step,
  TransactionOutcome,
  RecordOf,
} from '../../protocol/records.js';
import { cancellable } from '../api/cancellation.js';
import { ClusterCaller } from '../cluster/clusterCaller.js';
import {
  RecordConnections,
  sessionIdIn,
  transactionCall,
  type MessageAnswer,
  type RecordCall,
} from '../cluster/connections.js';
import { credentialsOf } from '../cluster/credentials.js';
import { ClientError, kindOf } from '../cluster/errors.js';
import { batchesOf, followPages, POLL_MS, type FollowedPage, type WatchBatch } from '../api/feed.js';
import { LIMITS, warnInMethods, warnOnce } from '../cluster/ignoredArguments.js';
import { CALLER, FOR_LOCK, HELD, RENEWALS } from '../cluster/internals.js';
import type { KeepAlive } from '../api/keepAlive.js';
import { acquireLease, batchedRenewals, type Lease } from '../api/lease.js';
import {
  acquireLock,
  requireTimeToLive,
  type Lock,
  type LockClient,
  type LockOptions,
  queueKeyOf,
  waitBriefly,
} from '../api/lock.js';
import { forRenewal, type OperationOptions } from '../cluster/operation.js';
import {
  resolveOptions,
  type ClientSettings,
  type ClusterLocation,
  type SurfStoreClientOptions,
} from '../cluster/options.js';
import { described, isPlainObject, jsonOf } from '../cluster/values.js';

/** The options of a {@link MetadataClient} with the complete list of servers. */
export type MetadataClientOptions = SurfStoreClientOptions;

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
interface WatchQuery<Of extends NameSpace> extends Omit<ChangeQuery<Of>, 'waitMs'> {
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined;
}

/** @inline */
interface OneName {
  readonly name?: string | undefined;
}

/** @inline */
interface Names {
  readonly files?: readonly string[] | undefined;
  readonly keys?: readonly string[] | undefined;
}

/** The options of a listing or a watch that concern the history. Repeat these members with each cursor. */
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
  /** A unique string such as a UUID, or [a session and its sequence number](../../../docs/reference/key-value.md#writes-that-take-effect-once). */
  readonly request?: string | { readonly clientId: string; readonly sequence: number } | undefined;
}

type RecordCaller = ClusterCaller<RecordCall, MessageAnswer>;

interface Deleted {
  readonly deleted: number;
}

/** How many keys below the name of a lock are searched for etcd's contenders, and for how long. */
const CONTENDER_SEARCH = { limit: 20, deadlineMs: 2_000 };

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
  private readonly [CALLER]: RecordCaller;
  private readonly [HELD] = new Set<KeepAlive>();
  private readonly [RENEWALS] = batchedRenewals((ids, options) =>
    writeIdempotent(this[CALLER], '/leases/renew-many', { ids }, options),
  );

  /**
   * Connects on the first operation, and finds the other servers then.
   *
   * @throws TypeError for a malformed address
   * @throws {@link "surfstore/cluster-file"!ConfigError | ConfigError} if `token` or `ca` is unusable
   */
  constructor(cluster: ClusterLocation, settings?: ClientSettings);
  /** Uses a complete list of servers. */
  constructor(options: MetadataClientOptions);
  constructor(...args: readonly unknown[]) {
    const options = resolveOptions(...args);
    const opening = {
      call: { path: '/sessions', members: '' } as const,
      idIn: (answer: MessageAnswer): string => sessionIdIn((answer as { clientId: string }).clientId),
    };
    this[CALLER] = new ClusterCaller<RecordCall, MessageAnswer>(
      options,
      (http) => new RecordConnections(http),
      opening,
      credentialsOf(options),
    );
  }

  /** Reads up to 1,000 files and keys, all as of one revision. The read is linearizable. */
  getRecords(names: Names, options?: OperationOptions): Promise<Records>;
  /** With `at`, reads the records of a past moment; see {@link isCompacted}. */
  getRecords(
    // eslint-disable-next-line @typescript-eslint/unified-signatures -- the released signature stays
    names: Names & { readonly at?: Moment | undefined },
    options?: OperationOptions,
  ): Promise<Records>;
  async getRecords(names: Names, options: OperationOptions = {}): Promise<Records> {
    return read(this[CALLER], '/records', requireObject(names, "{ keys: ['a'] }"), options);
  }

  /**
   * Reads one page of a change feed. The first pages list the names under the prefix, and later pages give each name that
   * has changed since. The read is linearizable.
   *
   * @throws {@link ClientError} for which {@link isCursorRefused} is true if the caller must list again
   */
  getChanges<Of extends NameSpace>(
    query: ChangeQuery<Of>,
    options?: OperationOptions,
  ): Promise<ChangePage<RecordOf<Of>>>;
  /** With `name` instead of `prefix`, reads the feed of a single name. */
  getChanges<Of extends NameSpace>(
    // eslint-disable-next-line @typescript-eslint/unified-signatures -- the released signature stays
    query: ChangeQuery<Of> & OneName,
    options?: OperationOptions,
  ): Promise<ChangePage<RecordOf<Of>>>;
  /** With `at` or `everyChange`, reads the history; see {@link isCompacted}. */
  getChanges<Of extends NameSpace>(
    // eslint-disable-next-line @typescript-eslint/unified-signatures -- the released signature stays
    query: ChangeQuery<Of> & OneName & HistoryQuery,
    options?: OperationOptions,
  ): Promise<ChangePage<RecordOf<Of>>>;
  /**
   * With `partial`, `at` may be a revision before the history, and the listing has the oldest known version of each name.
   * Only a record whose revision is at most `at` was current then; the past of all other names is unknown.
   */
  getChanges<Of extends NameSpace>(
    // eslint-disable-next-line @typescript-eslint/unified-signatures -- the released signature stays
    query: ChangeQuery<Of> & OneName & HistoryQuery & { readonly partial?: boolean | undefined },
    options?: OperationOptions,
  ): Promise<ChangePage<RecordOf<Of>>>;
  async getChanges<Of extends NameSpace>(
    query: ChangeQuery<Of> & OneName & HistoryQuery,
    options: OperationOptions = {},
  ): Promise<ChangePage<RecordOf<Of>>> {
    const { prefix, name = prefix, ...others } = requireObject(query, "{ of: 'keys' }");
    // A lock passes its key as a prefix, because a subclass that was written for release 0.4 knows no `name`.
    return readPage(this[CALLER], FOR_LOCK in Object(options) ? { ...others, name } : query, options);
  }

  /**
   * Applies up to 1,000 steps under one revision, or none of them if a condition fails. The option `epoch` is that of
   * {@link SurfStoreClient.updateFileNamed}.
   *
   * @throws TypeError if a member of a step is `undefined`, so that a condition is never dropped by mistake
   */
  transact(
    steps: readonly Step[],
    options?: OperationOptions & { readonly epoch?: number | undefined },
  ): Promise<TransactionOutcome>;
  /**
   * With the option `request`, the transaction takes effect once, however often it is sent with that id, even by another
   * client or after a restart. Each repetition gets the first outcome.
   */
  // eslint-disable-next-line @typescript-eslint/unified-signatures -- the released signature stays
  transact(steps: readonly Step[], options?: TransactionOptions): Promise<TransactionOutcome>;
  async transact(steps: readonly Step[], options: TransactionOptions = {}): Promise<TransactionOutcome> {
    // A null id would be sent as none, and a retry could then be applied twice.
    const request = options.request ?? undefined;
    if (request === undefined && FOR_LOCK in Object(options))
      return transactOrUndo(this[CALLER], steps, options);
    const callFor = transactionCall(steps, options.epoch);
    const outcome = await (request === undefined
      ? this[CALLER].write(callFor, options)
      : this[CALLER].writeNamed(callFor(request), options));
    return outcome as TransactionOutcome;
  }

  /**
   * Yields all records under the prefix, or the changes since `cursor`, and then each further change. The watch has no
   * deadline: it waits through outages, and lists again if its cursor is refused. The iteration ends when `signal` is
   * aborted, when the client is closed, and on `break`, `return()` or `throw()`, even while it waits.
   *
   * @throws {@link ClientError} `refused` or `denied`
   */
  watch<Of extends NameSpace>(query: WatchQuery<Of>): AsyncIterableIterator<WatchBatch<RecordOf<Of>>>;
  /** With `name` instead of `prefix`, watches a single name. */
  watch<Of extends NameSpace>(
    // eslint-disable-next-line @typescript-eslint/unified-signatures -- the released signature stays
    query: WatchQuery<Of> & OneName,
  ): AsyncIterableIterator<WatchBatch<RecordOf<Of>>>;
  /**
   * With `everyChange`, yields each change once and in order, after a listing of the present or of the moment `at`. Such
   * a watch never lists again.
   *
   * @throws {@link ClientError} for which {@link isCompacted} or {@link isCursorRefused} is true if changes were missed
   */
  watch<Of extends NameSpace>(
    // eslint-disable-next-line @typescript-eslint/unified-signatures -- the released signature stays
    query: WatchQuery<Of> & OneName & HistoryQuery,
  ): AsyncIterableIterator<WatchBatch<RecordOf<Of>>>;
  watch<Of extends NameSpace>(query: WatchQuery<Of>): AsyncIterableIterator<WatchBatch<RecordOf<Of>>> {
    return cancellable(
      (signal) => untilAborted(batchesOf(follow(this, { ...query, signal }))),
      () => requireObject(query, "{ of: 'keys' }").signal,
    );
  }

  /**
   * Acquires a lock, which is a key with a time to live, and renews it after each sixth of `ttlMs`. By default the call
   * has no deadline: it waits for other holders, and through outages. Waiters are not served in order. If the call ends
   * while its write is in flight, the client removes the key again. Unlike {@link Client.lock}, this lock does not
   * exclude etcd's clients, and warns if it finds any.
   * All its calls go through {@link transact} and {@link getChanges}, which a subclass may override.
   *
   * @throws {@link ClientError} `deadline`, for which {@link isConflict} is true, if the lock is still held after
   *   `deadlineMs`
   */
  async lock(key: string, options: LockOptions): Promise<Lock> {
    const forLock = (limits: OperationOptions): OperationOptions =>
      Object.assign({ [FOR_LOCK]: true }, limits);
    const client: LockClient = {
      transact: (steps, limits) => this.transact(steps, limits),
      transactOrUndo: (step, limits) => this.transact([step], forLock(limits)),
      getChanges: (query, limits) => this.getChanges({ of: 'keys', prefix: key, ...query }, forLock(limits)),
      held: this[HELD],
    };
    const lock = await acquireLock(client, key, requireObject(options, '{ ttlMs: 10000 }'));
    // A warning must neither delay the lock, nor fail it.
    warnOfEtcdContenders(this[CALLER], key).catch(() => undefined);
    return lock;
  }

  /**
   * Atomically deletes up to 100,000 keys that begin with the prefix. An empty prefix needs the option `all`.
   *
   * @returns the number of deleted keys
   */
  async deletePrefix(
    prefix: string,
    options: OperationOptions & { readonly all?: boolean | undefined } = {},
  ): Promise<number> {
    return (await write<Deleted>(this[CALLER], '/delete-prefix', { prefix, all: options.all }, options))
      .deleted;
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
    return read(this[CALLER], '/versions', requireObject(query, "{ of: 'files', name: 'a.txt' }"), options);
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
    return read(this[CALLER], '/history/activity', requireObject(query, "{ of: 'keys' }"), options);
  }

  /** Counts the old versions that {@link SurfStoreClient.forgetDeleted} would discard. Needs the permission `operate`. */
  async previewForget(olderThanMs: number, options: OperationOptions = {}): Promise<ForgetPreview> {
    return read(this[CALLER], '/history/preview-forget', { seconds: Math.ceil(olderThanMs / 1000) }, options);
  }

  /** Reads the budget, the size and the oldest revision of the history of files, and of keys. */
  async getHistory(options: OperationOptions = {}): Promise<HistoryStatus> {
    return read(this[CALLER], '/history', {}, options);
  }

  /** Changes how much history the cluster keeps. Needs the permission `operate`. */
  async keepHistory(settings: HistorySettings, options: OperationOptions = {}): Promise<HistoryStatus> {
    return write(this[CALLER], '/history/keep', requireObject(settings, '{ keys_bytes: 16777216 }'), options);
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
    jsonOf(requireObject(query, "{ of: 'keys', at: 120 }"), 'query');
    return writeIdempotent(this[CALLER], '/history/compact', query, options);
  }

  /**
   * Keeps the moment `at` readable for `for_ms`, while the caller reverts a prefix or a name to it. The history may grow
   * to twice its budget meanwhile, and a revert that needs more is refused. To renew the hold, pass its `revision` as `at`.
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
    return writeIdempotent(
      this[CALLER],
      '/history/hold',
      requireObject(query, "{ of: 'files', at: 120 }"),
      options,
    );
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
    return acquireLease(this, this[RENEWALS], this[HELD], ttlMs, options);
  }

  /** Grants a lease that the caller must renew. `ttlMs` is from 1,000 to 86,400,000. */
  async grantLease(ttlMs: number, options: OperationOptions = {}): Promise<GrantedLease> {
    return write(this[CALLER], '/leases/grant', { ttl_ms: requireTimeToLive(ttlMs) }, options);
  }

  /** Restarts the time to live of a lease; see {@link isLeaseNotFound}. */
  async renewLease(id: string, options: OperationOptions = {}): Promise<GrantedLease> {
    return writeIdempotent(this[CALLER], '/leases/renew', { id }, forRenewal(options));
  }

  /**
   * Deletes a lease with its keys; see {@link isLeaseNotFound}.
   *
   * @returns the number of deleted keys
   */
  async revokeLease(id: string, options: OperationOptions = {}): Promise<number> {
    return (await write<Deleted>(this[CALLER], '/leases/revoke', { id }, options)).deleted;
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
    return read(this[CALLER], '/leases', requireObject(query, '{ limit: 100 }'), options);
  }

  /**
   * Ends all running and future operations with `aborted`, ends all watches, and closes the connections. Locks and
   * leases are no longer renewed, and their keys expire; release or revoke them first.
   * A {@link lock} whose write is in flight keeps the
   * connections open for up to 3 s, in order to remove its key.
   */
  close(): void {
    // First, so that the waiters of fair locks can still leave their queues.
    for (const each of this[HELD]) each.end('is lost: the client was closed');
    this[CALLER].close();
  }
}

warnInMethods('MetadataClient', MetadataClient.prototype, {
  getRecords: [2, LIMITS],
  getChanges: [2, LIMITS],
  transact: [2, [...LIMITS, 'epoch', 'request']],
  watch: [1],
  lock: [2, [...LIMITS, 'ttlMs', 'value', 'onWait', 'onRenewal']],
  deletePrefix: [2, [...LIMITS, 'all']],
  getHistory: [1, LIMITS],
  getVersions: [2, LIMITS],
  getActivity: [2, LIMITS],
  previewForget: [2, LIMITS],
  keepHistory: [2, LIMITS],
  compactHistory: [2, LIMITS],
  holdHistory: [2, LIMITS],
  lease: [2, LIMITS],
  grantLease: [2, LIMITS],
  renewLease: [2, LIMITS],
  revokeLease: [2, LIMITS],
  getLeases: [2, LIMITS],
  close: [0],
});

function read<Result>(
  caller: RecordCaller,
  path: RecordCall['path'],
  query: object,
  options: OperationOptions,
): Promise<Result> {
  return caller.read({ path, members: membersOf(query) }, options) as Promise<Result>;
}

function write<Result>(
  caller: RecordCaller,
  path: RecordCall['path'],
  query: object,
  options: OperationOptions,
): Promise<Result> {
  const members = membersOf(query);
  return caller.write((request) => ({ path, members, request }), options) as Promise<Result>;
}

/** For the calls that take no request id, because a repetition does no harm. */
function writeIdempotent<Result>(
  caller: RecordCaller,
  path: RecordCall['path'],
  query: object,
  options: OperationOptions,
): Promise<Result> {
  return caller.writeNamed({ path, members: membersOf(query) }, options) as Promise<Result>;
}

function follow<Of extends NameSpace>(
  client: MetadataClient,
  { signal, ...query }: WatchQuery<Of> & HistoryQuery,
): AsyncIterable<FollowedPage<RecordOf<Of>>> {
  const maySkip = query.everyChange !== true;
  if (maySkip && query.at !== undefined)
    throw new TypeError('a watch that begins at a past moment needs everyChange: true');
  const limits = { deadlineMs: Number.POSITIVE_INFINITY, ...(signal === undefined ? {} : { signal }) };
  return followPages(
    (cursor, mayWait) => client.getChanges({ ...query, cursor, waitMs: mayWait ? POLL_MS : 0 }, limits),
    query.cursor,
    maySkip,
  );
}

async function readPage<Of extends NameSpace>(
  caller: RecordCaller,
  query: ChangeQuery<Of> & OneName & HistoryQuery,
  options: OperationOptions,
): Promise<ChangePage<RecordOf<Of>>> {
  const { waitMs = 0, everyChange, binaryNames, ...others } = query;
  if (!Number.isInteger(waitMs) || waitMs < 0)
    throw new TypeError(`waitMs must be a whole number of milliseconds, not ${described(waitMs)}`);
  const members = membersOf({
    every_change: everyChange === false ? undefined : everyChange,
    binary_names: binaryNames,
    ...others,
  });
  const call = { path: '/feed', members } as const;
  try {
    const page = await (waitMs === 0
      ? caller.read(call, options)
      : caller.poll((leftMs) => ({ ...call, waitMs: leftMs }), waitMs, options));
    return page as unknown as ChangePage<RecordOf<Of>>;
  } catch (error) {
    const { name, ...byPrefix } = query;
    // A cluster with a server of release 0.4 has no binary names.
    if (binaryNames !== undefined && kindOf(error) === 'lacksBinaryNames')
      return readPage(caller, { ...query, binaryNames: undefined }, options);
    if (kindOf(error) !== 'lacksName' || name === undefined || query.prefix !== undefined) throw error;
    // A server of release 0.4 selects only by prefix.
    const page = await readPage(caller, { ...byPrefix, prefix: name }, options);
    return { ...page, records: page.records.filter((record) => record.name === name) };
  }
}

/** etcd's mutex writes an empty value, which a fair lock never does. */
async function warnOfEtcdContenders(caller: RecordCaller, key: string): Promise<void> {
  const { limit, deadlineMs } = CONTENDER_SEARCH;
  const { records } = await readPage(caller, { of: 'keys', prefix: `${key}/`, limit }, { deadlineMs });
  if (
    records.some((each) => 'lease' in each && each.value === '' && each.name === queueKeyOf(key, each.lease))
  )
    warnOnce(
      `a client of etcd also uses the lock ${JSON.stringify(key)}, and a plain lock does not exclude that client; use lock --fair, or the lock of connect()`,
    );
}

/** Runs a transaction of a lock. If the call fails but takes effect, the key that it has created is removed again. */
async function transactOrUndo(
  caller: RecordCaller,
  steps: readonly Step[],
  { epoch, ...options }: TransactionOptions,
): Promise<TransactionOutcome> {
  const undoFor = (answer: MessageAnswer): ReturnType<typeof transactionCall> | undefined => {
    const outcome = answer as TransactionOutcome;
    const step = steps.find((each): each is KeyStep => 'ttl_ms' in each && each.ifRevision === 0);
    if (!outcome.applied || step === undefined) return undefined;
    return transactionCall([{ key: step.key, ifRevision: outcome.revision, delete: true }]);
  };
  const { answer, settled } = caller.writeOrUndo(transactionCall(steps, epoch), undoFor, options);
  try {
    return (await answer) as TransactionOutcome;
  } catch (error) {
    await waitBriefly(settled);
    throw error;
  }
}

async function* untilAborted<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item, void> {
  try {
    yield* items;
  } catch (error) {
    if (!(error instanceof ClientError) || error.code !== 'aborted') throw error;
  }
}

/** @throws TypeError */
function requireObject<T>(argument: T, example: string): T {
  if (isPlainObject(argument)) return argument;
  throw new TypeError(`the argument must be an object such as ${example}, not ${described(argument)}`);
}

/** Unknown members are sent too, so that the server refuses a misspelled one. */
function membersOf(query: object): string {
  // NaN and an invalid Date would be sent as null, which reads the present.
  if ('at' in query && JSON.stringify(query.at) === 'null')
    throw new TypeError(`at must be a revision or a time, not ${described(query.at)}`);
  return JSON.stringify(query).slice(1, -1);
}
