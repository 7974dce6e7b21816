import type { JsonValue, KeyPage } from '../../protocol/command.js';
import type { KeyStep, TransactionOutcome } from '../../protocol/records.js';
import { cancellable } from '../api/cancellation.js';
import { JsonKeys } from '../api/jsonKeys.js';
import { requireTimeToLive } from '../api/lock.js';
import { makeMethodsStrict } from '../api/strictMethods.js';
import { Connection } from '../cluster/connection.js';
import { abortError, conflict, revisionMismatch } from '../cluster/errors.js';
import { CONNECTION, JSON_KEYS } from '../cluster/internals.js';
import { transactionCall } from '../cluster/jsonCalls.js';
import type { OperationOptions } from '../cluster/operation.js';
import { requireKnownOptions } from '../cluster/optionNames.js';
import type { ClientSettings, ClusterLocation, SurfStoreClientOptions } from '../cluster/options.js';
import { described, isPlainObject, type KeyPageQuery } from '../cluster/values.js';

/** The options of a {@link KeyValueClient} with the complete list of servers. */
export type KeyValueClientOptions = SurfStoreClientOptions;

/** The options of {@link KeyValueClient.delete}. */
export interface DeleteOptions extends OperationOptions {
  /** Writes only if the key has this [revision](../../../docs/reference/revisions.md); 0 means that the key must not exist. */
  readonly ifRevision?: number;
}

/** The options of {@link KeyValueClient.put}. */
export interface PutOptions extends DeleteOptions {
  /** The key expires after this time, from 1,000 to 86,400,000. @default never */
  readonly ttlMs?: number | undefined;
}

/**
 * `object` stands for values whose type is an interface, which TypeScript does not accept as a {@link JsonValue}.
 *
 * @inline
 */
type Storable = JsonValue | object;

/**
 * A client of the key/value service. A value can be anything that JSON can represent.
 *
 * @example
 * ```ts
 * import { KeyValueClient } from 'surfstore';
 *
 * const client = new KeyValueClient('localhost:9001', { deadlineMs: 20_000 });
 * await client.put('birds', ['owl']);
 * await client.append('birds', 'swan');
 * console.log(await client.get<string[]>('birds')); // -> [ 'owl', 'swan' ]
 * console.log(await client.delete('birds')); // -> true
 * client.close();
 * ```
 */
export class KeyValueClient {
  private readonly [CONNECTION]: Connection;
  private readonly [JSON_KEYS]: JsonKeys;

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
  constructor(options: KeyValueClientOptions);
  constructor(...args: readonly unknown[]) {
    this[CONNECTION] = Connection.from(args);
    this[JSON_KEYS] = new JsonKeys(this[CONNECTION].keys);
  }

  /**
   * Returns the value of a key, or undefined if the key does not exist. The read is linearizable. The type `T` is not
   * checked at run time.
   */
  async get<T = JsonValue>(key: string, options: OperationOptions = {}): Promise<T | undefined> {
    return (await this[JSON_KEYS].get(key, options)) as T | undefined;
  }

  /** Returns one page of keys, ordered by code point. The read is linearizable. */
  async list(query: KeyPageQuery = {}, options: OperationOptions = {}): Promise<KeyPage> {
    if (!isPlainObject(query))
      throw new TypeError(`the query must be an object such as { prefix: 'a/' }, not ${described(query)}`);
    requireKnownOptions(query, ['prefix', 'after', 'limit']);
    return this[JSON_KEYS].list(query, options);
  }

  /**
   * Yields all keys that begin with a prefix, in order. Each page is read when it is needed, with its own deadline. A key
   * that is written or deleted during the iteration may or may not appear; every other key appears exactly once.
   */
  keys(prefix = '', options: OperationOptions = {}): AsyncIterableIterator<string> {
    return cancellable(
      (signal) => keysOf(this, prefix, signal, options),
      () => options.signal,
    );
  }

  /**
   * Stores a value under a key, replacing any previous value.
   *
   * @throws TypeError if the value contains something that JSON cannot represent, such as `undefined` or a `Date`
   * @throws {@link ClientError} `refused`, for which {@link isConflict} is true, if the condition `ifRevision` fails
   */
  async put(key: string, value: Storable, options: PutOptions = {}): Promise<void> {
    const { ttlMs, ifRevision } = options;
    const terms = {
      ...(ifRevision !== undefined && { ifRevision }),
      ...(ttlMs !== undefined && { ttl_ms: requireTimeToLive(ttlMs) }),
    };
    if (Object.keys(terms).length === 0) return this[JSON_KEYS].write('put', key, value, options);
    return transact(this[CONNECTION].keys, { key, value: value as JsonValue, ...terms }, options);
  }

  /**
   * Appends an item to the array under a key. A missing key counts as an empty array.
   *
   * @throws {@link ClientError} `refused` if the key's value is not an array
   */
  append(key: string, item: Storable, options: OperationOptions = {}): Promise<void> {
    return this[JSON_KEYS].write('append', key, item, options);
  }

  /**
   * Deletes a key.
   *
   * @returns false if the key did not exist
   * @throws {@link ClientError} `refused`, for which {@link isConflict} is true, if the condition `ifRevision` fails
   */
  async delete(key: string, options: DeleteOptions = {}): Promise<boolean> {
    const { ifRevision } = options;
    if (ifRevision === undefined) return this[JSON_KEYS].delete(key, options);
    await transact(this[CONNECTION].keys, { key, ifRevision, delete: true }, options);
    return ifRevision > 0;
  }

  /** Ends all running and future operations with `aborted`, and closes the connections. */
  close(): void {
    this[CONNECTION].close();
  }
}

makeMethodsStrict(KeyValueClient.prototype, {
  get: [2, []],
  list: [2, []],
  keys: [2, []],
  put: [3, ['ifRevision', 'ttlMs']],
  append: [3, []],
  delete: [2, ['ifRevision']],
});

async function* keysOf(
  client: KeyValueClient,
  prefix: string,
  signal: AbortSignal,
  { deadlineMs }: OperationOptions,
): AsyncGenerator<string, void> {
  const limits = { signal, ...(deadlineMs !== undefined && { deadlineMs }) };
  for (let after: string | null = ''; after !== null;) {
    const page: KeyPage = await client.list({ prefix, after }, limits);
    for (const key of page.keys) {
      if (signal.aborted) throw abortError(signal, 'notDone');
      yield key;
    }
    after = page.next;
  }
}

async function transact(caller: Connection['keys'], step: KeyStep, options: OperationOptions): Promise<void> {
  const { applied } = (await caller.write(transactionCall([step]), options)) as TransactionOutcome;
  if (!applied) throw conflict('refused', revisionMismatch(step.key, step.ifRevision));
}
