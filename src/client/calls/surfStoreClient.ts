import type { RequestId } from '../../protocol/command.js';
import type { ClusterMembers } from '../../protocol/members.js';
import { PrebuiltXml, serializeValue, type XmlRpcValue } from '../../wire/xmlrpc/index.js';
import { Connection } from '../cluster/connection.js';
import { CONNECTION } from '../cluster/internals.js';
import type { ServerInfo } from '../cluster/leaderFinder.js';
import type { MemberChangeOptions, OperationOptions } from '../cluster/operation.js';
import { requireKnownOptions } from '../cluster/optionNames.js';
import type { ClientSettings, ClusterLocation, SurfStoreClientOptions } from '../cluster/options.js';
import type { RpcCall } from '../cluster/pool.js';
import {
  asBoolean,
  asBytes,
  asFileMap,
  asForgotten,
  asInt,
  asStatus,
  asTexts,
  asTrace,
  described,
  requireCarried,
  type FileInfo,
  type ForgottenNames,
  type HashListInput,
  type ServerStatus,
  type TracedStep,
} from '../cluster/values.js';
import { changeMembers, memberAddress, readMembers } from './memberChanges.js';
import { makeMethodsStrict } from './strictMethods.js';

/**
 * The arguments of {@link SurfStoreClient.updateFileNamed}, as one item of {@link SurfStoreClient.updateFilesNamed}.
 */
export interface NamedUpdate {
  /** The request id. */
  readonly request: string;
  readonly name: string;
  readonly version: number;
  readonly hashList: HashListInput;
  /** The epoch of block garbage collection, or undefined for no such condition. */
  readonly epoch: number | undefined;
}

/**
 * A client of the file map, in which each file name has a version and a list of block hashes. The methods that take a
 * `server` id call only that server, once, and reject with `unreachable` if it does not answer.
 *
 * If the servers are of another implementation that has no request ids, an update is retried only when it certainly had
 * no effect.
 *
 * @example
 * ```ts
 * import { createHash } from 'node:crypto';
 * import { hashesOf, SurfStoreClient } from 'surfstore';
 *
 * const client = new SurfStoreClient('localhost:9001');
 * const hash = createHash('sha256').update('test').digest('hex');
 * await client.putBlock(0, Buffer.from('test'));
 * console.log(await client.updateFile('budget.txt', 1, [hash])); // -> true
 * console.log(await client.updateFile('budget.txt', 1, [hash])); // -> false
 * const file = (await client.getFileInfoMap()).get('budget.txt');
 * if (file) console.log(file.version, hashesOf(file.hashList)[0]); // -> 1 9f86d081...
 * client.close();
 * ```
 */
export class SurfStoreClient {
  private readonly [CONNECTION]: Connection;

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
  constructor(options: SurfStoreClientOptions);
  constructor(...args: readonly unknown[]) {
    this[CONNECTION] = Connection.from(args);
  }

  /**
   * Returns all files by name, including deleted ones. The read is linearizable. For a large map, use
   * {@link MetadataClient.getChanges}, which reads in pages.
   */
  async getFileInfoMap(options: OperationOptions = {}): Promise<Map<string, FileInfo>> {
    return asFileMap(await this[CONNECTION].rpc.read(call('getfileinfomap'), options));
  }

  /**
   * Sets the hash list of a file. To delete the file, set the hash list `['0']`.
   *
   * @param version the stored version plus 1, or 1 for a new file
   * @returns true if the update was applied, and false if `version` is wrong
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
    return asBoolean(await this[CONNECTION].rpc.write(callFor, options));
  }

  /**
   * Like {@link updateFile}, with a request id chosen by the caller. The update takes effect once, however often it is
   * sent with this id, even by another client or after a restart.
   *
   * The option `epoch` is the epoch of [block garbage collection](../../../docs/reference/blocks.md) that the
   * servers reported before the file's blocks were sent. If the epoch has changed, the update is `refused` with a
   * message that begins with `epochMoved`.
   *
   * @param request a unique string, such as a UUID
   */
  async updateFileNamed(
    request: string,
    name: string,
    version: number,
    hashList: HashListInput,
    { epoch, ...options }: OperationOptions & { readonly epoch?: number | undefined } = {},
  ): Promise<boolean> {
    const params = paramsOf({ request, name, version, hashList, epoch });
    return asBoolean(await this[CONNECTION].rpc.writeNamed(call('updatefile', ...params), options));
  }

  /**
   * Sends several updates like those of {@link updateFileNamed} in one call. They are applied independently, in no
   * particular order.
   *
   * @returns a result for each update; undefined means that the update must be sent again with the same request id
   */
  async updateFilesNamed(
    updates: readonly NamedUpdate[],
    options: OperationOptions = {},
  ): Promise<(boolean | undefined)[]> {
    const results = await this[CONNECTION].rpc.writeNamed(
      call('updatefiles', updates.map(paramsOf)),
      options,
    );
    return updates.map((_update, at) => {
      const result = Array.isArray(results) ? results[at] : undefined;
      return Array.isArray(result) && result.length === 1 ? result[0] === true : undefined;
    });
  }

  /**
   * Purges the tombstones of files that were deleted at least `olderThanMs` ago. A purged name starts again at version 1.
   * The option `isDryRun` only counts the tombstones. The call is refused if it would discard versions of files within
   * their retention time, unless `ignoreRetention` is set. It is safe to repeat.
   *
   * @returns the number of tombstones that were purged during the call
   */
  async forgetDeleted(
    olderThanMs: number,
    {
      isDryRun = false,
      ignoreRetention = false,
      ...options
    }: OperationOptions & { readonly isDryRun?: boolean; readonly ignoreRetention?: boolean } = {},
  ): Promise<number> {
    // Arithmetic turns null, false and '' into 0, which would purge every tombstone.
    if (!['number', 'string'].includes(typeof olderThanMs) || String(olderThanMs).trim() === '')
      throw new TypeError(`olderThanMs must be a number of milliseconds, not ${described(olderThanMs)}`);
    const forgetting = call(
      'forgetDeleted',
      Math.ceil(olderThanMs / 1000),
      isDryRun,
      ...(ignoreRetention ? [true] : []),
    );
    if (isDryRun) return asInt(await this[CONNECTION].rpc.read(forgetting, options));
    // The response counts only the last attempt, so compare the totals before and after.
    const purged = async (): Promise<number> =>
      asForgotten(await this[CONNECTION].rpc.read(call('getforgotten'), options)).names;
    const before = await purged();
    await this[CONNECTION].rpc.writeNamed(forgetting, options);
    return (await purged()) - before;
  }

  /** Returns a summary of the tombstones that {@link forgetDeleted} has purged. The read is linearizable. */
  async getForgotten(options: OperationOptions = {}): Promise<ForgottenNames> {
    return asForgotten(await this[CONNECTION].rpc.read(call('getforgotten'), options));
  }

  /**
   * Returns the version of a file on one server, which may lag behind the leader; 0 for a file that was never written.
   */
  async versionAt(server: number, name: string, options: OperationOptions = {}): Promise<number> {
    requireCarried(name, 'the file name');
    return asInt(await this[CONNECTION].rpc.askServer(server, call('tester_getversion', name), options));
  }

  /** Stores a block through one server. The block's hash is the SHA-256 of its bytes, in lowercase hex. */
  async putBlock(server: number, block: Uint8Array, options: OperationOptions = {}): Promise<void> {
    await this[CONNECTION].rpc.askServer(server, call('putblock', block), options);
  }

  /**
   * Reads the block with this hash through one server.
   *
   * @throws {@link ClientError} `refused` if the cluster has no such block
   */
  async getBlock(server: number, hash: string, options: OperationOptions = {}): Promise<Uint8Array> {
    return asBytes(await this[CONNECTION].rpc.askServer(server, call('getblock', hash), options));
  }

  /** Returns the subset of `hashes` whose blocks the given server has, in the order given. */
  async hasBlocks(
    server: number,
    hashes: readonly string[],
    options: OperationOptions = {},
  ): Promise<string[]> {
    return asTexts(await this[CONNECTION].rpc.askServer(server, call('hasblocks', hashes), options));
  }

  /** Returns the status of one server. */
  async status(server: number, options: OperationOptions = {}): Promise<ServerStatus> {
    return asStatus(await this[CONNECTION].rpc.askServer(server, call('status'), options));
  }

  /** Returns one server's latest Raft actions and their reasons, oldest first. A crashed server answers too. */
  async trace(server: number, options: OperationOptions = {}): Promise<TracedStep[]> {
    return asTrace(await this[CONNECTION].rpc.askServer(server, call('trace'), options));
  }

  /** Returns whether one server considers itself the leader. */
  async isLeader(server: number, options: OperationOptions = {}): Promise<boolean> {
    return asBoolean(await this[CONNECTION].rpc.askServer(server, call('isLeader'), options));
  }

  /** Returns whether one server was crashed by {@link crash}. */
  async isCrashed(server: number, options: OperationOptions = {}): Promise<boolean> {
    return asBoolean(await this[CONNECTION].rpc.askServer(server, call('isCrashed'), options));
  }

  /** Simulates a crash: the server's process keeps running, but takes no part in the cluster until {@link restore}. */
  async crash(server: number, options: OperationOptions = {}): Promise<void> {
    await this[CONNECTION].rpc.askServer(server, call('crash'), options);
  }

  /** Ends the simulated crash of one server. */
  async restore(server: number, options: OperationOptions = {}): Promise<void> {
    await this[CONNECTION].rpc.askServer(server, call('restore'), options);
  }

  /**
   * Transfers leadership to `server`, or by default to the first voter that has caught up.
   *
   * @returns the id of the new leader
   * @throws {@link ClientError} `refused` if no such server can take over
   */
  async transfer(server?: number, options: OperationOptions = {}): Promise<number> {
    return asInt(
      await this[CONNECTION].rpc.read(call('transfer', ...(server === undefined ? [] : [server])), options),
    );
  }

  /**
   * Returns the members of the cluster according to the leader. With the option `server`, asks only that server, which
   * answers from its own log even without a majority.
   */
  members({
    server,
    ...options
  }: OperationOptions & { readonly server?: number | undefined } = {}): Promise<ClusterMembers> {
    return readMembers(this[CONNECTION].rpc, server, options);
  }

  /**
   * Adds a server as a learner, and resolves when that change is committed. The leader promotes the learner to a voter
   * once it has caught up, which {@link members} shows. The call is safe to repeat, and needs the permission `peer`.
   *
   * @param address the `HOST:PORT` at which the other servers reach the new server
   * @throws {@link ClientError} `refused` with the reason, for example if the cluster keeps its state in memory
   */
  async addMember(id: number, address: string, options: MemberChangeOptions = {}): Promise<void> {
    await changeMembers(this[CONNECTION].rpc, ['addMember', id, memberAddress(address)], options);
  }

  /**
   * Gives a member a new address, at which it may run on its old data directory or on an empty one. The call is safe to
   * repeat, and needs the permission `peer`.
   *
   * @throws {@link ClientError} `refused` with the reason, for example if no member has this id
   */
  async moveMember(id: number, address: string, options: MemberChangeOptions = {}): Promise<void> {
    await changeMembers(this[CONNECTION].rpc, ['moveMember', id, memberAddress(address)], options);
  }

  /**
   * Removes a member. If it is the leader, it transfers leadership first. The option `acceptLoss` removes the member
   * even if it may hold the only copy of a block. The call is safe to repeat, and needs the permission `operate`.
   *
   * @throws {@link ClientError} `refused` with the reason if the cluster would lose its majority or a block
   */
  removeMember(
    id: number,
    { acceptLoss = false, ...options }: MemberChangeOptions & { readonly acceptLoss?: boolean } = {},
  ): Promise<void> {
    return changeMembers(this[CONNECTION].rpc, ['removeMember', id, acceptLoss], options);
  }

  /** Returns the current leader, and waits for an election if there is none. */
  findLeader(options: OperationOptions = {}): Promise<ServerInfo> {
    return this[CONNECTION].rpc.findLeader(call('isLeader'), (answer) => answer === true, options);
  }

  /** Ends all running and future operations with `aborted`, and closes the connections. */
  close(): void {
    this[CONNECTION].close();
  }
}

makeMethodsStrict(SurfStoreClient.prototype, {
  getFileInfoMap: [1, []],
  updateFile: [4, []],
  updateFileNamed: [5, ['epoch']],
  updateFilesNamed: [2, []],
  forgetDeleted: [2, ['isDryRun', 'ignoreRetention']],
  getForgotten: [1, []],
  versionAt: [3, []],
  putBlock: [3, []],
  getBlock: [3, []],
  hasBlocks: [3, []],
  status: [2, []],
  trace: [2, []],
  isLeader: [2, []],
  isCrashed: [2, []],
  crash: [2, []],
  restore: [2, []],
  transfer: [2, []],
  members: [1, ['server']],
  addMember: [3, ['index']],
  moveMember: [3, ['index']],
  removeMember: [2, ['index', 'acceptLoss']],
  findLeader: [1, []],
});

function paramsOf(update: NamedUpdate): XmlRpcValue[] {
  requireKnownOptions(update, ['request', 'name', 'version', 'hashList', 'epoch']);
  const { request, name, version, hashList, epoch } = update;
  requireCarried(name, 'the file name');
  requireCarried(hashList, 'the hash list');
  return [name, version, hashList, request, ...(epoch === undefined ? [] : [epoch])];
}

function call(name: string, ...params: readonly XmlRpcValue[]): RpcCall {
  return { methodName: `surfstore.${name}`, params };
}
