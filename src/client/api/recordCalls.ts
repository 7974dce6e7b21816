import type {
  ArchivedNames,
  GrantedLease,
  HistoryStatus,
  VersionsAndRenames,
} from '../../protocol/history.js';
import {
  type ArgumentOf,
  type Operation,
  type OperationName,
  OPERATIONS,
  type ResultOf,
} from '../../protocol/operations/operations.js';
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
import { forRenewal, type OperationOptions } from '../cluster/operation.js';
import { described, isPlainObject, jsonOf } from '../cluster/values.js';
import { cancellable } from './cancellation.js';
import { batchesOf, followPages, POLL_MS, type WatchBatch } from './feed.js';
import { acquireLease, batchedRenewals, type Lease, type LeaseClient } from './lease.js';
import { requireTimeToLive } from './lock.js';
import type { ChangeQuery, HistoryQuery, OneName, TransactionOptions, WatchQuery } from './queries.js';

/** The calls that use revisions, on which `connect` and `MetadataClient` are built. Only those that need more than {@link call} have a method. */
export class RecordCalls {
  readonly renewals = batchedRenewals((ids, options) => this.call('renewLeases', { ids }, options));

  /** @param note of the transactions, unless the connection has one */
  constructor(
    readonly connection: Connection,
    private readonly note?: string,
  ) {}

  /** Sends an operation, and repeats it in the way that its effect allows. */
  async call<Name extends OperationName>(
    name: Name,
    argument: ArgumentOf<Name>,
    options: OperationOptions = {},
  ): Promise<ResultOf<Name>> {
    const { path, effect, isStrict }: Operation = OPERATIONS[name];
    const {
      request,
      wait_ms: wait,
      ...others
    }: Pick<RecordCall, 'request'> & { wait_ms?: number } = argument;
    const waitMs = wait ?? 0;
    if (!Number.isInteger(waitMs) || waitMs < 0)
      throw new TypeError(`waitMs must be a whole number of milliseconds, not ${described(waitMs)}`);
    const members = isStrict ? jsonOf(others, 'query').slice(1, -1) : membersOf(others);
    const call = { path, members, request };
    const caller = this.connection.records;
    let answer;
    if (effect === 'read' && waitMs > 0)
      answer = caller.poll((leftMs) => ({ ...call, waitMs: leftMs }), waitMs, options);
    else if (effect === 'read') answer = caller.read(call, options);
    // A null id would be sent as none, and a retry could then be applied twice.
    else if (effect === 'write' && (request ?? undefined) === undefined)
      answer = caller.write((id) => ({ path, members, request: id }), options);
    else answer = caller.writeNamed(call, name.startsWith('renewLease') ? forRenewal(options) : options);
    return answer as Promise<ResultOf<Name>>;
  }

  getRecords(names: ArgumentOf<'getRecords'>, options?: OperationOptions): Promise<Records> {
    return this.call('getRecords', names, options);
  }

  async getChanges<Of extends NameSpace>(
    { waitMs, everyChange, binaryNames, ...others }: ChangeQuery<Of> & OneName & HistoryQuery,
    options?: OperationOptions,
  ): Promise<ChangePage<RecordOf<Of>>> {
    const every = everyChange === false ? undefined : everyChange;
    const query = { every_change: every, binary_names: binaryNames, wait_ms: waitMs, ...others };
    return this.call('getChanges', query, options) as Promise<ChangePage<RecordOf<Of>>>;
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

  getVersions(query: ArgumentOf<'getVersions'>, options?: OperationOptions): Promise<VersionsAndRenames> {
    return this.call('getVersions', query, options);
  }

  getHistory({ names = {}, ...options }: OperationOptions & ArchivedNames = {}): Promise<HistoryStatus> {
    return this.call('getHistory', names, options);
  }

  holdHistory(
    query: ArgumentOf<'holdHistory'>,
    options?: OperationOptions,
  ): Promise<ResultOf<'holdHistory'>> {
    return this.call('holdHistory', query, options);
  }

  /** @param client grants and revokes the lease; a subclass of `MetadataClient` must see these calls */
  lease(ttlMs: number, options: OperationOptions, client: LeaseClient = this): Promise<Lease> {
    return acquireLease(client, this.renewals, this.connection.held, ttlMs, options);
  }

  async grantLease(ttlMs: number, options?: OperationOptions): Promise<GrantedLease> {
    return this.call('grantLease', { ttl_ms: requireTimeToLive(ttlMs) }, options);
  }

  async revokeLease(id: string, options: OperationOptions = {}): Promise<number> {
    return (await this.call('revokeLease', { id }, options)).deleted;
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
