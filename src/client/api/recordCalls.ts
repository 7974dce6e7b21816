import type { ArchivedNames, GrantedLease, HistoryStatus, VersionPage } from '../../protocol/history.js';
import type {
  ChangePage,
  NameSpace,
  RecordOf,
  Records,
  Step,
  TransactionOutcome,
} from '../../protocol/records.js';
import type { Connection } from '../cluster/connection.js';
import { ClientError } from '../cluster/errors.js';
import { type RecordCall, transactionCall } from '../cluster/jsonCalls.js';
import type { OperationOptions } from '../cluster/operation.js';
import { described, isPlainObject } from '../cluster/values.js';
import { cancellable } from './cancellation.js';
import { batchesOf, followPages, POLL_MS, type WatchBatch } from './feed.js';
import { acquireLease, batchedRenewals, type Lease, type LeaseClient } from './lease.js';
import { requireTimeToLive } from './lock.js';
import type { ChangeQuery, HistoryQuery, Names, OneName, TransactionOptions, WatchQuery } from './queries.js';

type Path = RecordCall['path'];

/** The calls that use revisions, on which `connect` and `MetadataClient` are built. The latter documents them. */
export class RecordCalls {
  readonly renewals = batchedRenewals((ids, options) =>
    this.writeIdempotent('/leases/renew-many', { ids }, options),
  );

  /** @param note of the transactions, unless the connection has one */
  constructor(
    readonly connection: Connection,
    private readonly note?: string,
  ) {}

  async read<Result>(path: Path, query: object, options: OperationOptions): Promise<Result> {
    return this.connection.records.read({ path, members: membersOf(query) }, options) as Promise<Result>;
  }

  async write<Result>(path: Path, query: object, options: OperationOptions): Promise<Result> {
    const members = membersOf(query);
    return this.connection.records.write(
      (request) => ({ path, members, request }),
      options,
    ) as Promise<Result>;
  }

  /** For the calls that take no request id, because a repetition does no harm. */
  async writeIdempotent<Result>(path: Path, query: object, options: OperationOptions): Promise<Result> {
    return this.connection.records.writeNamed(
      { path, members: membersOf(query) },
      options,
    ) as Promise<Result>;
  }

  getRecords(names: Names & Pick<HistoryQuery, 'at'>, options: OperationOptions): Promise<Records> {
    return this.read('/records', names, options);
  }

  async getChanges<Of extends NameSpace>(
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
    const caller = this.connection.records;
    const page = await (waitMs === 0
      ? caller.read(call, options)
      : caller.poll((leftMs) => ({ ...call, waitMs: leftMs }), waitMs, options));
    return page as unknown as ChangePage<RecordOf<Of>>;
  }

  async transact(steps: readonly Step[], options: TransactionOptions = {}): Promise<TransactionOutcome> {
    const caller = this.connection.records;
    // A null id would be sent as none, and a retry could then be applied twice.
    const request = options.request ?? undefined;
    const plainFor = transactionCall(steps, options.epoch, options.unchanged);
    const note = this.connection.note === undefined ? this.note : undefined;
    const callFor: typeof plainFor = note === undefined ? plainFor : (id) => ({ ...plainFor(id), note });
    const outcome = await (request === undefined
      ? caller.write(callFor, options)
      : caller.writeNamed(callFor(request), options));
    return outcome as TransactionOutcome;
  }

  getVersions<Of extends NameSpace>(
    query: { readonly of: Of; readonly name: string },
    options: OperationOptions,
  ): Promise<VersionPage<RecordOf<Of>>> {
    return this.read('/versions', query, options);
  }

  getHistory({ names = {}, ...options }: OperationOptions & ArchivedNames): Promise<HistoryStatus> {
    return this.read('/history', names, options);
  }

  holdHistory(query: object, options: OperationOptions): Promise<{ revision: number; for_ms: number }> {
    return this.writeIdempotent('/history/hold', query, options);
  }

  /** @param client grants and revokes the lease; a subclass of `MetadataClient` must see these calls */
  lease(ttlMs: number, options: OperationOptions, client: LeaseClient = this): Promise<Lease> {
    return acquireLease(client, this.renewals, this.connection.held, ttlMs, options);
  }

  async grantLease(ttlMs: number, options: OperationOptions): Promise<GrantedLease> {
    return this.write('/leases/grant', { ttl_ms: requireTimeToLive(ttlMs) }, options);
  }

  async revokeLease(id: string, options: OperationOptions = {}): Promise<number> {
    return (await this.write<{ deleted: number }>('/leases/revoke', { id }, options)).deleted;
  }
}

/** Follows a change feed through the client's `getChanges`, until the signal is aborted or the client is closed. */
export function watchRecords<Of extends NameSpace>(
  client: Pick<RecordCalls, 'getChanges'>,
  watch: WatchQuery<Of> & OneName & HistoryQuery,
): AsyncIterableIterator<WatchBatch<RecordOf<Of>>> {
  async function* follow({ signal, ...query }: typeof watch): AsyncIterable<WatchBatch<RecordOf<Of>>> {
    const maySkip = query.everyChange !== true;
    if (maySkip && query.at !== undefined)
      throw new TypeError('a watch that begins at a past moment needs everyChange: true');
    const limits = { deadlineMs: Number.POSITIVE_INFINITY, ...(signal === undefined ? {} : { signal }) };
    const pages = followPages(
      (cursor, mayWait) => client.getChanges({ ...query, cursor, waitMs: mayWait ? POLL_MS : 0 }, limits),
      query.cursor,
      maySkip,
    );
    try {
      yield* batchesOf(pages);
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'aborted') throw error;
    }
  }
  return cancellable(
    (signal) => follow({ ...watch, signal }),
    () => requireObject(watch, "{ of: 'keys' }").signal,
  );
}

/** @throws TypeError */
export function requireObject<T>(argument: T, example: string): T {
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
