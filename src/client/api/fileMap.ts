import type { RequestId } from '../../protocol/command.js';
import { PrebuiltXml, serializeValue, type XmlRpcValue } from '../../wire/xmlrpc/index.js';
import { CONNECTION } from '../cluster/internals.js';
import type { OperationOptions } from '../cluster/operation.js';
import { requireKnownOptions } from '../cluster/optionNames.js';
import { type RpcCall, rpcCall } from '../cluster/pool.js';
import {
  asBoolean,
  asBytes,
  asFileMap,
  asForgotten,
  asInt,
  asTexts,
  described,
  requireCarried,
  type FileInfo,
  type ForgottenNames,
  type HashListInput,
} from '../cluster/values.js';
import { Cluster } from './cluster.js';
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

/** The XML-RPC calls: those of {@link Cluster}, and the assignment's calls on the file map and on blocks. */
export class FileMap extends Cluster {
  /**
   * Returns all files by name, including deleted ones. The read is linearizable. For a large map, use
   * {@link MetadataClient.getChanges}, which reads in pages.
   */
  async getFileInfoMap(options: OperationOptions = {}): Promise<Map<string, FileInfo>> {
    return asFileMap(await this[CONNECTION].rpc.read(rpcCall('getfileinfomap'), options));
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
        ? rpcCall('updatefile', name, version, hashesXml)
        : rpcCall('updatefile', name, version, hashesXml, new Map(Object.entries(request)));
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
    return asBoolean(await this[CONNECTION].rpc.writeNamed(rpcCall('updatefile', ...params), options));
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
      rpcCall('updatefiles', updates.map(paramsOf)),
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
    const forgetting = rpcCall(
      'forgetDeleted',
      Math.ceil(olderThanMs / 1000),
      isDryRun,
      ...(ignoreRetention ? [true] : []),
    );
    if (isDryRun) return asInt(await this[CONNECTION].rpc.read(forgetting, options));
    // The response counts only the last attempt, so compare the totals before and after.
    const purged = async (): Promise<number> =>
      asForgotten(await this[CONNECTION].rpc.read(rpcCall('getforgotten'), options)).names;
    const before = await purged();
    await this[CONNECTION].rpc.writeNamed(forgetting, options);
    return (await purged()) - before;
  }

  /** Returns a summary of the tombstones that {@link forgetDeleted} has purged. The read is linearizable. */
  async getForgotten(options: OperationOptions = {}): Promise<ForgottenNames> {
    return asForgotten(await this[CONNECTION].rpc.read(rpcCall('getforgotten'), options));
  }

  /**
   * Returns the version of a file on one server, which may lag behind the leader; 0 for a file that was never written.
   */
  async versionAt(server: number, name: string, options: OperationOptions = {}): Promise<number> {
    requireCarried(name, 'the file name');
    return asInt(await this[CONNECTION].rpc.askServer(server, rpcCall('tester_getversion', name), options));
  }

  /** Stores a block through one server. The block's hash is the SHA-256 of its bytes, in lowercase hex. */
  async putBlock(server: number, block: Uint8Array, options: OperationOptions = {}): Promise<void> {
    await this[CONNECTION].rpc.askServer(server, rpcCall('putblock', block), options);
  }

  /**
   * Reads the block with this hash through one server.
   *
   * @throws {@link ClientError} `refused` if the cluster has no such block
   */
  async getBlock(server: number, hash: string, options: OperationOptions = {}): Promise<Uint8Array> {
    return asBytes(await this[CONNECTION].rpc.askServer(server, rpcCall('getblock', hash), options));
  }

  /** Returns the subset of `hashes` whose blocks the given server has, in the order given. */
  async hasBlocks(
    server: number,
    hashes: readonly string[],
    options: OperationOptions = {},
  ): Promise<string[]> {
    return asTexts(await this[CONNECTION].rpc.askServer(server, rpcCall('hasblocks', hashes), options));
  }
}

makeMethodsStrict<Omit<FileMap, keyof Cluster>>(FileMap.prototype, {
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
});

function paramsOf(update: NamedUpdate): XmlRpcValue[] {
  requireKnownOptions(update, ['request', 'name', 'version', 'hashList', 'epoch']);
  const { request, name, version, hashList, epoch } = update;
  requireCarried(name, 'the file name');
  requireCarried(hashList, 'the hash list');
  return [name, version, hashList, request, ...(epoch === undefined ? [] : [epoch])];
}
