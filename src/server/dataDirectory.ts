import { randomBytes } from 'node:crypto';
import { areSameServers, type ClusterConfig, type ServerAddress } from '../config/clusterFile.js';
import { isMove } from '../config/moves.js';
import { addressOf } from '../wire/net/connections.js';
import type { DirectoryOwner } from './storage/directory.js';
import { LEVEL, levelIn } from '../protocol/command.js';
import { isNewerCommand } from './stateMachine/commandText.js';
import type { SegmentSizes } from './storage/logFiles.js';
import { WriteAheadLog } from './storage/writeAheadLog.js';

const ID_BYTES = 9;

/** Draws an id for a cluster, a directory or a run: no two are ever the same. */
export function drawId(): string {
  return randomBytes(ID_BYTES).toString('base64url');
}

/**
 * Opens the data directory of a server of a cluster, or makes one. `isEmpty`: nothing was ever written to it.
 *
 * @param clusterName where the cluster has a name, its servers may have moved to other addresses
 * @throws StorageError
 */
export async function openDirectory(
  cluster: ClusterConfig,
  server: ServerAddress,
  dataDir: string,
  clusterName?: string,
  sizes?: SegmentSizes,
): Promise<{ storage: WriteAheadLog; isEmpty: boolean }> {
  const storage = await WriteAheadLog.open(dataDir, ownerOf(cluster, server, clusterName), sizes);
  return { storage, isEmpty: storage.isFresh };
}

/** The server to which a directory must belong. A minority of the servers may have moved; where the cluster has a name, all. */
export function ownerOf(
  cluster: ClusterConfig,
  server: ServerAddress,
  clusterName: string | undefined,
): DirectoryOwner {
  return {
    server: server.id,
    servers: cluster.servers.map(addressOf),
    ...(clusterName === undefined
      ? { areSame: areSameServers, isMove }
      : { areSame: (stored, own) => stored.length === own.length }),
    isKnown: ({ kind, command }) => kind !== 'command' || !isNewerCommand(command),
    level: LEVEL,
    levelIn,
  };
}
