import { FileMap } from '../api/fileMap.js';
import { Connection } from '../cluster/connection.js';
import { CONNECTION } from '../cluster/internals.js';
import type { ClientSettings, ClusterLocation, SurfStoreClientOptions } from '../cluster/options.js';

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
export class SurfStoreClient extends FileMap {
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
    super(Connection.from(args));
  }

  /** Ends all running and future operations with `aborted`, and closes the connections. */
  close(): void {
    this[CONNECTION].close();
  }
}
