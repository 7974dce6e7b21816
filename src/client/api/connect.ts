import { existsSync } from 'node:fs';
import { isDate } from 'node:util/types';
import { readClusterFile } from '../../config/clusterFile.js';
import { type AuthorFilter, revertNote } from '../../protocol/authors.js';
import type { Moment } from '../../protocol/history.js';
import {
  type ArgumentOf,
  type OperationName,
  OPERATIONS,
  type ResultOf,
  memberNamesOf,
} from '../../protocol/operations/operations.js';
import { type Step, type TransactionOutcome, type NameSpace, NOUNS } from '../../protocol/records.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import { NOT_REVERTIBLE, requestFor, REVERT_FLAGS, type RevertFlags } from '../../revert/request.js';
import { collectRevert, type RevertResult } from '../../revert/result.js';
import { messageOf } from '../../util/errors.js';
import { requireKnownOptions } from '../cluster/optionNames.js';
import type { ConnectOptions, ClusterLocation } from '../cluster/options.js';
import { disposable } from './cancellation.js';
import { ClientBlocks } from './clientBlocks.js';
import { Cluster } from './cluster.js';
import { transactUnder, type WriteOptions, withLimits } from './collection.js';
import { Connection } from '../cluster/connection.js';
import { ClientError } from '../cluster/errors.js';
import { acquireFairLock } from './fairLock.js';
import { FileMap } from './fileMap.js';
import { Files } from './files.js';
import { JsonKeys } from './jsonKeys.js';
import { Keys } from './keys.js';
import type { Lease } from './lease.js';
import type { FairLock, LockOptions } from './lock.js';
import type { TransactionOptions } from './queries.js';
import { RecordCalls, requireObject } from './recordCalls.js';
import type { OperationOptions } from '../cluster/operation.js';
import { revertStore } from './revertStore.js';
import { requireOptions } from './strictOptions.js';
import { Tokens } from './tokens.js';
import type { Disposal, WithMembers } from './withMembers.js';

const LOCK_TTL_MS = 10_000;

/** The options of {@link Client.revert}. */
export interface RevertOptions extends RevertFlags, OperationOptions {
  readonly of: NameSpace;
  readonly to: Moment;
  /** Reverts all names that begin with the given text. */
  readonly prefix?: boolean;
}

/** @inline */
type DatedRevertOptions = Omit<RevertOptions, 'to'> & { readonly to: Moment | Date };

/**
 * Returns a client of the cluster at these addresses, or in this cluster file. The default is `SURFSTORE_CLUSTER`.
 * The client connects at its first call, and `await using` closes it.
 * [Getting started](../../../docs/teams/start.md#from-javascript-or-typescript) has an example.
 *
 * @throws TypeError for a malformed address or an unknown option
 * @throws {@link "surfstore/cluster-file"!ConfigError | ConfigError} if the cluster file, `token` or `ca` is unusable
 * @group The client
 */
export function connect(
  addresses: ClusterLocation = process.env['SURFSTORE_CLUSTER']?.trim() ?? '',
  options?: ConnectOptions,
): Client<Disposal> {
  if (addresses === '')
    throw new TypeError('give connect() an address or a cluster file, or set SURFSTORE_CLUSTER');
  const isFile = typeof addresses === 'string' && existsSync(addresses);
  const client = new Client(Connection.from([isFile ? readClusterFile(addresses) : addresses, options]));
  return disposable(client, () => {
    client.close();
    return Promise.resolve();
  });
}

/* eslint-disable @typescript-eslint/no-empty-object-type, @typescript-eslint/no-unsafe-declaration-merging, @typescript-eslint/no-unused-vars -- see withMembers.ts */
export interface Client<Extra extends object = object> extends WithMembers<Extra> {}

/**
 * The result of {@link connect}. Its methods refuse an unknown option with a TypeError.
 *
 * @group The client
 */
export class Client<Extra extends object = object> {
  readonly keys: Keys;
  readonly files: Files;
  readonly cluster: Cluster;
  readonly tokens: Tokens;
  /** @internal This part and the next two are for our commands and for sync. */
  readonly records: RecordCalls;
  /** @internal */
  readonly fileMap: FileMap;
  /** @internal */
  readonly jsonKeys: JsonKeys;
  private readonly blocks: ClientBlocks;

  /** @internal */
  constructor(connection: Connection) {
    this.records = new RecordCalls(connection);
    this.blocks = new ClientBlocks(connection);
    this.keys = new Keys(this.records, 'keys');
    this.files = new Files(this.records, this.blocks);
    this.cluster = new Cluster(connection);
    this.tokens = new Tokens(this.records);
    this.fileMap = new FileMap(connection);
    this.jsonKeys = new JsonKeys(connection.keys);
  }

  /**
   * Makes any of [the calls](../../../docs/reference/calls.md), such as `call('keepHistory', { keys_bytes: 2 ** 26 })`
   * for the settings of the history. A write takes effect once.
   */
  async call<Name extends OperationName>(
    operation: Name,
    argument: ArgumentOf<Name>,
    options: OperationOptions = {},
  ): Promise<ResultOf<Name>> {
    if (!Object.hasOwn(OPERATIONS, operation))
      throw new TypeError(
        `there is no call ${JSON.stringify(operation)}; the calls are ${Object.keys(OPERATIONS).join(', ')}`,
      );
    const declared = OPERATIONS[operation];
    requireKnownOptions(requireObject(argument, declared.example), memberNamesOf(declared));
    // JSON would send such a value as null, which counts as omitted.
    for (const [name, value] of Object.entries<unknown>(argument))
      if ((typeof value === 'number' || isDate(value)) && !Number.isFinite(Number(value)))
        throw new TypeError(`${name} cannot be ${String(value)}`);
    return this.records.call(operation, argument, requireOptions(options));
  }

  /** Applies up to 10,000 steps under one revision, or none of them if the condition of a step fails. */
  async transact(
    steps: readonly Step[],
    options: TransactionOptions & Pick<WriteOptions, 'lock'> = {},
  ): Promise<TransactionOutcome> {
    const limits = requireOptions(options, ['lock', 'request', 'epoch', 'unchanged']);
    return transactUnder(this.records, options, steps, {
      ...limits,
      request: options.request,
      epoch: options.epoch,
      unchanged: options.unchanged,
    });
  }

  /** Grants a lease that renews itself. Its keys are deleted together when the lease expires or is revoked. */
  async lease(ttlMs: number, options: OperationOptions = {}): Promise<Lease<Disposal>> {
    return this.records.lease(ttlMs, requireOptions(options));
  }

  /**
   * Acquires a [fair lock](../../../docs/teams/locks.md), which serves waiters in order, and also excludes etcd's
   * clients. `ttlMs` is 10,000 by default. Without `deadlineMs`, the call waits for other holders
   * and through outages. A lock is not re-entrant: a second call for the same name waits for the first holder.
   *
   * @throws {@link ClientError} for which {@link isConflict} is true if the lock is still held after `deadlineMs`
   */
  async lock(name: string, options: Partial<LockOptions> = {}): Promise<FairLock<Disposal>> {
    requireOptions(options, ['ttlMs', 'value', 'onWait', 'onRenewal']);
    return acquireFairLock(this.records, name, { ...options, ttlMs: options.ttlMs ?? LOCK_TTL_MS });
  }

  /**
   * [Reverts](../../../docs/teams/undo.md) files or keys to a past moment, by writing new versions. A revert is
   * not atomic: check `isComplete`, and repeat a revert that has failed. `deadlineMs` applies to each request.
   * With `by`, `byKind` or `byNote`, only the changes of that author are undone.
   */
  async revert(name: string, options: DatedRevertOptions & AuthorFilter): Promise<RevertResult> {
    const limits = requireOptions(options, ['of', 'to', 'prefix', ...REVERT_FLAGS]);
    const { of, prefix: isPrefix = false } = options;
    // An invalid Date becomes null.
    const to = isDate(options.to) ? options.to.toJSON() : options.to;
    if (
      typeof name !== 'string' ||
      !Object.keys(NOUNS).includes(of) ||
      !['number', 'string'].includes(typeof to)
    )
      throw new TypeError("give a name, of and to, as in revert('app/port', { of: 'keys', to: 120 })");
    if (of === 'files' && isAttributesEntry(name)) throw new TypeError(NOT_REVERTIBLE);
    const calls = new RecordCalls(this.records.connection, revertNote(to, options));
    const store = revertStore(withLimits(calls, limits), this.blocks.with(limits));
    const request = requestFor({ of, name, isPrefix }, options);
    const { result, isPlanned, error } = await collectRevert(store, request, to);
    if (error === undefined) return result;
    const code = error instanceof ClientError ? error.code : 'refused';
    throw new ClientError(code, messageOf(error), isPlanned ? 'unknown' : 'notDone', error);
  }

  /** Ends all calls and watches, and closes the connections. Locks and leases that are still held then expire. */
  close(): void {
    this.records.connection.close();
  }
}
