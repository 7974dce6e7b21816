import type { RequestId, JsonValue, KeyPage } from '../protocol/command.js';
import { PrebuiltXml, serializeValue, type ParsedValue, type XmlRpcValue } from '../wire/xmlrpc/index.js';
import { ClusterCaller } from './clusterCaller.js';
import type { ClusterClientOptions } from './options.js';
import {
  Connections,
  MessageConnections,
  pageIn,
  sessionIdIn,
  type RpcCall,
  type KeyValueMessage,
  type MessageAnswer,
} from './connections.js';
import { credentialsOf } from './credentials.js';
import type { ServerInfo } from './leaderFinder.js';
import type { OperationOptions } from './operation.js';
import {
  asBoolean,
  asBytes,
  asFileMap,
  asForgotten,
  asInt,
  asStatus,
  asText,
  asTexts,
  asTrace,
  described,
  isPlainObject,
  jsonOf,
  requireCarried,
  type FileInfo,
  type ForgottenNames,
  type HashListInput,
  type KeyPageQuery,
  type ServerStatus,
  type TracedStep,
} from './values.js';

/** The options of a `SurfStoreClient`. */
export type SurfStoreClientOptions = ClusterClientOptions;

/** An update with a request id chosen by the caller; see {@link SurfStoreClient.updateFileNamed}. */
export interface NamedUpdate {
  readonly request: string;
  readonly name: string;
  readonly version: number;
  readonly hashList: HashListInput;
  readonly epoch: number | undefined;
}

/**
 * A client of a SurfStore metadata cluster. It finds the leader, follows leader changes, and retries until the
 * operation's deadline. An update carries a request id, so it takes effect only once however often it is sent. (If the
 * servers do not support sessions, an update is retried only when it certainly had no effect.) Errors are {@link
 * ClientError}s that say whether the outcome is known; a `TypeError` means that a response did not come from this
 * service.
 *
 * @example
 *   ```ts
 *   import { SurfStoreClient } from 'surfstore';
 *   import { readClusterFile } from 'surfstore/cluster-file';
 *
 *   const client = new SurfStoreClient({ servers: readClusterFile('myconfig.txt').servers });
 *   await client.updateFile('notes.txt', 1, ['9f86d081...']); // true
 *   (await client.getFileInfoMap()).get('notes.txt'); // { version: 1, hashList: ['9f86d081...'] }
 *   client.close();
 *   ```
 */
export class SurfStoreClient {
  private readonly caller: ClusterCaller<RpcCall, ParsedValue>;

  constructor(options: SurfStoreClientOptions) {
    const opening = { call: call('openSession'), idIn: asText };
    const credentials = credentialsOf(options);
    this.caller = new ClusterCaller(options, (http) => new Connections(http), opening, credentials);
  }

  /**
   * The whole file map: name -> version and hash list. Linearizable.
   *
   * @throws ClientError
   */
  async getFileInfoMap(options: OperationOptions = {}): Promise<Map<string, FileInfo>> {
    return asFileMap(await this.caller.read(call('getfileinfomap'), options));
  }

  /**
   * Sets the hash list of a file. True when applied, false when `version` is not exactly one above the stored version,
   * which is 0 for a file never written.
   *
   * @throws ClientError; with outcome `unknown` the file's version later shows whether it was applied
   */
  async updateFile(
    name: string,
    version: number,
    hashList: HashListInput,
    options: OperationOptions = {},
  ): Promise<boolean> {
    requireCarried(name, 'the file name');
    requireCarried(hashList, 'the hash list');
    // Serialized once, so that every attempt sends the same call even if the caller changes the list in between.
    const hashes = serializeValue(hashList);
    const hashesXml = new PrebuiltXml(() => [hashes], hashes.length);
    const callFor = (request: RequestId | undefined): RpcCall =>
      request === undefined
        ? call('updatefile', name, version, hashesXml)
        : call('updatefile', name, version, hashesXml, new Map(Object.entries(request)));
    return asBoolean(await this.caller.write(callFor, options));
  }

  /**
   * Like {@link updateFile}, with a request id chosen by the caller: the update takes effect once, however often it is
   * sent with this id, even by another client or after a restart. Only for servers that offer sessions.
   *
   * @param epoch the epoch of block garbage collection that the servers reported before the file's blocks were sent;
   *   the update is refused with `epochMoved` if the epoch has changed
   * @throws ClientError
   */
  async updateFileNamed(
    request: string,
    name: string,
    version: number,
    hashList: HashListInput,
    { epoch, ...options }: OperationOptions & { readonly epoch?: number | undefined } = {},
  ): Promise<boolean> {
    const params = paramsOf({ request, name, version, hashList, epoch });
    return asBoolean(await this.caller.writeNamed(call('updatefile', ...params), options));
  }

  /**
   * Several updates like those of {@link updateFileNamed}, in one call and in no particular order. Returns a result for
   * each; undefined means that the update has none yet, and must be sent individually with the same request id.
   *
   * @throws ClientError when none of them has a result
   */
  async updateFilesNamed(
    updates: readonly NamedUpdate[],
    options: OperationOptions = {},
  ): Promise<(boolean | undefined)[]> {
    const results = await this.caller.writeNamed(call('updatefiles', updates.map(paramsOf)), options);
    return updates.map((_update, at) => {
      const result = Array.isArray(results) ? results[at] : undefined;
      return Array.isArray(result) && result.length === 1 ? result[0] === true : undefined;
    });
  }

  /**
   * Purges the tombstones of files that were deleted at least this long ago, and returns how many were purged during
   * the call. A purged name starts again at version 1. A dry run only counts them.
   *
   * @throws ClientError; the call may be repeated whatever its outcome
   */
  async forgetDeleted(
    olderThanMs: number,
    { isDryRun = false, ...options }: OperationOptions & { readonly isDryRun?: boolean } = {},
  ): Promise<number> {
    const forgetting = call('forgetDeleted', Math.ceil(olderThanMs / 1000), isDryRun);
    if (isDryRun) return asInt(await this.caller.read(forgetting, options));
    // The response counts only the last attempt, so compare the totals before and after.
    const before = await this.getForgotten(options);
    await this.caller.writeNamed(forgetting, options);
    return (await this.getForgotten(options)).names - before.names;
  }

  /** A summary of the tombstones that {@link forgetDeleted} has purged. Linearizable. @throws ClientError */
  async getForgotten(options: OperationOptions = {}): Promise<ForgottenNames> {
    return asForgotten(await this.caller.read(call('getforgotten'), options));
  }

  /** The committed version that one server has, 0 for a file never written. @throws ClientError */
  async versionAt(server: number, name: string, options: OperationOptions = {}): Promise<number> {
    requireCarried(name, 'the file name');
    return asInt(await this.caller.askServer(server, call('tester_getversion', name), options));
  }

  /**
   * Stores a block through one server, under the SHA-256 of its bytes in lower case hex.
   *
   * @throws ClientError
   */
  async putBlock(server: number, block: Uint8Array, options: OperationOptions = {}): Promise<void> {
    await this.caller.askServer(server, call('putblock', block), options);
  }

  /**
   * The block with this SHA-256, in hex, through one server.
   *
   * @throws ClientError `refused` when the cluster has none
   */
  async getBlock(server: number, hash: string, options: OperationOptions = {}): Promise<Uint8Array> {
    return asBytes(await this.caller.askServer(server, call('getblock', hash), options));
  }

  /** The hashes whose blocks one server has, in the order given. @throws ClientError */
  async hasBlocks(
    server: number,
    hashes: readonly string[],
    options: OperationOptions = {},
  ): Promise<string[]> {
    return asTexts(await this.caller.askServer(server, call('hasblocks', hashes), options));
  }

  /** @throws ClientError */
  async status(server: number, options: OperationOptions = {}): Promise<ServerStatus> {
    return asStatus(await this.caller.askServer(server, call('status'), options));
  }

  /**
   * One server's latest actions and their reasons, the oldest first; a crashed server answers, too.
   *
   * @throws ClientError
   */
  async trace(server: number, options: OperationOptions = {}): Promise<TracedStep[]> {
    return asTrace(await this.caller.askServer(server, call('trace'), options));
  }

  /** @throws ClientError */
  async isLeader(server: number, options: OperationOptions = {}): Promise<boolean> {
    return asBoolean(await this.caller.askServer(server, call('isLeader'), options));
  }

  /** @throws ClientError */
  async isCrashed(server: number, options: OperationOptions = {}): Promise<boolean> {
    return asBoolean(await this.caller.askServer(server, call('isCrashed'), options));
  }

  /** Crashes one server until it is restored. @throws ClientError */
  async crash(server: number, options: OperationOptions = {}): Promise<void> {
    await this.caller.askServer(server, call('crash'), options);
  }

  /** @throws ClientError */
  async restore(server: number, options: OperationOptions = {}): Promise<void> {
    await this.caller.askServer(server, call('restore'), options);
  }

  /**
   * Transfers leadership to this server, or to the first voter that has caught up. Returns the id of the new leader.
   *
   * @throws ClientError `refused` when no such server can take over
   */
  async transfer(server?: number, options: OperationOptions = {}): Promise<number> {
    return asInt(
      await this.caller.read(call('transfer', ...(server === undefined ? [] : [server])), options),
    );
  }

  /**
   * The current leader, according to the servers themselves.
   *
   * @throws ClientError `noLeader` when none was found within the deadline
   */
  findLeader(options: OperationOptions = {}): Promise<ServerInfo> {
    return this.caller.findLeader(call('isLeader'), (answer) => answer === true, options);
  }

  /** Ends all running and future operations with `aborted`, and closes the connections. */
  close(): void {
    this.caller.close();
  }
}

function paramsOf({ request, name, version, hashList, epoch }: NamedUpdate): XmlRpcValue[] {
  requireCarried(name, 'the file name');
  requireCarried(hashList, 'the hash list');
  return [name, version, hashList, request, ...(epoch === undefined ? [] : [epoch])];
}

function call(name: string, ...params: readonly XmlRpcValue[]): RpcCall {
  return { methodName: `surfstore.${name}`, params };
}

/** The options of a `KeyValueClient`. */
export type KeyValueClientOptions = ClusterClientOptions;

/** `object` stands for values whose type is an interface, which TypeScript does not accept as a {@link JsonValue}. */
type Storable = JsonValue | object;

/**
 * A client of a cluster's key/value service. Values can be any JSON value. It finds the leader, follows leader changes,
 * and retries until the operation's deadline; a write takes effect only once, however often it is sent. Errors are
 * {@link ClientError}s that say whether the outcome is known; a `TypeError` means that a response did not come from
 * this service, or that a value cannot be serialized as JSON.
 *
 * @example
 *   ```ts
 *   import { KeyValueClient } from 'surfstore';
 *   import { readClusterFile } from 'surfstore/cluster-file';
 *
 *   const client = new KeyValueClient({ servers: readClusterFile('myconfig.txt').servers });
 *   await client.put('pets', ['cat']);
 *   await client.append('pets', 'dog');
 *   await client.get('pets'); // ['cat', 'dog']
 *   client.close();
 *   ```
 */
export class KeyValueClient {
  private readonly caller: ClusterCaller<KeyValueMessage, MessageAnswer>;

  constructor(options: KeyValueClientOptions) {
    const opening = { call: { type: 'openSession' } as const, idIn: sessionIdIn };
    const credentials = credentialsOf(options);
    this.caller = new ClusterCaller<KeyValueMessage, MessageAnswer>(
      options,
      (http) => new MessageConnections(http),
      opening,
      credentials,
    );
  }

  /**
   * The value under a key, undefined when there is none. Linearizable. `T` is the caller's assertion and is not
   * checked.
   *
   * @throws ClientError
   */
  async get<T = JsonValue>(key: string, options: OperationOptions = {}): Promise<T | undefined> {
    return (await this.caller.read({ type: 'get', key }, options)) as T | undefined;
  }

  /**
   * One page of the keys, in the order of their code points. Linearizable.
   *
   * @throws ClientError; TypeError when the query is not an object
   */
  async list(query: KeyPageQuery = {}, options: OperationOptions = {}): Promise<KeyPage> {
    if (!isPlainObject(query))
      throw new TypeError(`the query must be an object such as { prefix: 'a/' }, not ${described(query)}`);
    return pageIn(await this.caller.read({ type: 'list', query: { ...query } }, options));
  }

  /**
   * All keys that begin with a prefix, in order. Each page is read when it is needed, with its own deadline: a key that
   * exists throughout appears exactly once; one that is written or deleted during the iteration may or may not appear.
   *
   * @throws ClientError
   */
  async *keys(prefix = '', options: OperationOptions = {}): AsyncIterableIterator<string> {
    for (let after: string | null = ''; after !== null;) {
      const page: KeyPage = await this.list({ prefix, after }, options);
      yield* page.keys;
      after = page.next;
    }
  }

  /**
   * Stores a value under a key, replacing any previous value.
   *
   * @throws ClientError; TypeError for a value that is not JSON
   */
  put(key: string, value: Storable, options: OperationOptions = {}): Promise<void> {
    return this.write('put', key, value, options);
  }

  /**
   * Adds an item at the end of the list under a key; a missing key counts as an empty list.
   *
   * @throws ClientError `refused` when the value under the key is not a list; TypeError for an item that is not JSON
   */
  append(key: string, item: Storable, options: OperationOptions = {}): Promise<void> {
    return this.write('append', key, item, options);
  }

  /**
   * Removes a key and its value. False when there was no such key.
   *
   * @throws ClientError
   */
  async delete(key: string, options: OperationOptions = {}): Promise<boolean> {
    return (await this.caller.write((request) => ({ type: 'delete', key, request }), options)) === true;
  }

  /** Ends all running and future operations with `aborted`, and closes the connections. */
  close(): void {
    this.caller.close();
  }

  private async write(
    type: 'put' | 'append',
    key: string,
    value: Storable,
    options: OperationOptions,
  ): Promise<void> {
    const json = jsonOf(value);
    await this.caller.write((request) => ({ type, key, json, request }), options);
  }
}
