import type { ChangePage, NameSpace, Records, Step, TransactionOutcome } from '../protocol/records.js';
import { ClusterCaller } from './clusterCaller.js';
import { RecordConnections, sessionIdIn, type MessageAnswer, type RecordCall } from './connections.js';
import { credentialsOf } from './credentials.js';
import { ClientError } from './errors.js';
import { batchesOf, followPages, type FollowedPage, type RecordOf, type WatchBatch } from './feed.js';
import { acquireLock, type HeldLock, type Lock, type LockOptions } from './lock.js';
import type { OperationOptions } from './operation.js';
import {
  resolveOptions,
  type ClientSettings,
  type ClusterLocation,
  type SurfStoreClientOptions,
} from './options.js';
import { described, isPlainObject, jsonOf } from './values.js';

/** The options of a {@link MetadataClient} with the complete list of servers. */
export type MetadataClientOptions = SurfStoreClientOptions;

/** Selects a page of a listing or of its change feed. */
export interface ChangeQuery<Of extends NameSpace = NameSpace> {
  /** Whether to list files or keys. */
  readonly of: Of;
  /** Only names that begin with this. @default all names */
  readonly prefix?: string | undefined;
  /** The cursor of the previous page, which had the same `of` and `prefix`. Without a cursor, a listing begins. */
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

/** The wait of each long poll. A server that stops responding is abandoned after this time plus `attemptMs`. */
const POLL_MS = 10_000;

/**
 * A client for the calls that use [revisions](../../docs/revisions.md): consistent reads of several files and keys, listings, change
 * feeds, transactions and locks. The cluster must be at feature level 2; see {@link isUnsupported}.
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
  private readonly caller: ClusterCaller<RecordCall, MessageAnswer>;
  private readonly locks = new Set<HeldLock>();

  /**
   * Connects on the first operation, and finds the other servers then.
   *
   * @throws TypeError for a malformed address
   * @throws {@link "surfstore/cluster-file"!ConfigError | ConfigError} if `token` or `ca` is unusable
   */
  constructor(cluster: ClusterLocation, settings?: ClientSettings);
  /** Uses a complete list of servers. */
  constructor(options: MetadataClientOptions);
  constructor(cluster: ClusterLocation, settings?: ClientSettings) {
    const options = resolveOptions(cluster, settings);
    const opening = {
      call: { path: '/sessions', members: '' } as const,
      idIn: (answer: MessageAnswer): string => sessionIdIn((answer as { clientId: string }).clientId),
    };
    this.caller = new ClusterCaller<RecordCall, MessageAnswer>(
      options,
      (http) => new RecordConnections(http),
      opening,
      credentialsOf(options),
    );
  }

  /** Reads up to 1,000 files and keys, all as of one revision. The read is linearizable. */
  async getRecords(
    names: { readonly files?: readonly string[] | undefined; readonly keys?: readonly string[] | undefined },
    options: OperationOptions = {},
  ): Promise<Records> {
    const members = membersOf(requireObject(names, "{ keys: ['a'] }"));
    return (await this.caller.read({ path: '/records', members }, options)) as unknown as Records;
  }

  /**
   * Reads one page of a change feed. The first pages list the names under the prefix, and later pages give each name that
   * has changed since. The read is linearizable.
   *
   * @throws {@link ClientError} for which {@link isCursorRefused} is true if the caller must list again
   */
  async getChanges<Of extends NameSpace>(
    query: ChangeQuery<Of>,
    options: OperationOptions = {},
  ): Promise<ChangePage<RecordOf<Of>>> {
    const { waitMs = 0, ...others } = requireObject(query, "{ of: 'keys' }");
    if (!Number.isInteger(waitMs) || waitMs < 0)
      throw new TypeError(`waitMs must be a whole number of milliseconds, not ${described(waitMs)}`);
    const call = { path: '/feed', members: membersOf(others) } as const;
    const page = await (waitMs === 0
      ? this.caller.read(call, options)
      : this.caller.poll((leftMs) => ({ ...call, waitMs: leftMs }), waitMs, options));
    return page as unknown as ChangePage<RecordOf<Of>>;
  }

  /**
   * Applies up to 1,000 steps under one revision, or none of them if a condition fails. The option `epoch` is that of
   * {@link SurfStoreClient.updateFileNamed}.
   *
   * @throws TypeError if a member of a step is `undefined`, so that a condition is never dropped by mistake
   */
  async transact(
    steps: readonly Step[],
    { epoch, ...options }: OperationOptions & { readonly epoch?: number | undefined } = {},
  ): Promise<TransactionOutcome> {
    const condition = epoch === undefined ? '' : `,"epoch":${jsonOf(epoch, 'epoch')}`;
    const members = `"steps":${jsonOf(steps, 'steps')}${condition}`;
    const outcome = await this.caller.write(
      (request) => ({ path: '/transactions', members, request }),
      options,
    );
    return outcome as TransactionOutcome;
  }

  /**
   * Yields all records under the prefix, or the changes since `cursor`, and then each further change. The watch has no
   * deadline: it waits through outages, and lists again if its cursor is refused. The iteration ends when `signal` is
   * aborted or the client is closed.
   *
   * @throws {@link ClientError} `refused` or `denied`
   */
  async *watch<Of extends NameSpace>(query: WatchQuery<Of>): AsyncIterableIterator<WatchBatch<RecordOf<Of>>> {
    try {
      yield* batchesOf(this.follow(requireObject(query, "{ of: 'keys' }")));
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'aborted') throw error;
    }
  }

  /**
   * Acquires a lock, which is a key with a time to live, and renews it after each third of `ttlMs`. The call has no
   * deadline: it waits for other holders, and through outages, until `signal` is aborted. Waiters are not served in
   * order. See [the recipe](../../docs/recipes.md#a-lock).
   *
   * @throws {@link ClientError} `aborted`, `refused` or `denied`
   */
  async lock(key: string, options: LockOptions): Promise<Lock> {
    const { signal } = requireObject(options, '{ ttlMs: 10000 }');
    const pages = this.follow({ of: 'keys', prefix: key, signal });
    return acquireLock({ transact: this.transact.bind(this), pages, held: this.locks }, key, options);
  }

  /**
   * Ends all running and future operations with `aborted`, ends all watches, and closes the connections. Locks are no
   * longer renewed, and their keys expire; release them first.
   */
  close(): void {
    this.caller.close();
    for (const lock of this.locks) lock.end('is lost: the client was closed');
  }

  private follow<Of extends NameSpace>({
    signal,
    ...query
  }: WatchQuery<Of>): AsyncIterable<FollowedPage<RecordOf<Of>>> {
    const limits = { deadlineMs: Number.POSITIVE_INFINITY, ...(signal === undefined ? {} : { signal }) };
    return followPages(
      (cursor, mayWait) => this.getChanges({ ...query, cursor, waitMs: mayWait ? POLL_MS : 0 }, limits),
      query.cursor,
    );
  }
}

/** @throws TypeError */
function requireObject<T>(argument: T, example: string): T {
  if (isPlainObject(argument)) return argument;
  throw new TypeError(`the argument must be an object such as ${example}, not ${described(argument)}`);
}

/** Unknown members are sent too, so that the server refuses a misspelled one. */
function membersOf(query: object): string {
  return JSON.stringify(query).slice(1, -1);
}
