import { randomBytes } from 'node:crypto';
import { parseAddress } from '../../config/address.js';
import { areSameServers, type ClusterConfig, type ServerAddress } from '../../config/clusterFile.js';
import { isMove, listsMembers } from '../../config/moves.js';
import { isPlaceholder } from '../../config/placeholder.js';
import type { ConfigurationRecord } from '../../raft/membership/configuration.js';
import { addressOf } from '../../wire/net/connections.js';
import type { DirectoryOwner } from './directory.js';
import { LEVEL } from '../../protocol/levels.js';
import { levelIn } from '../stateMachine/entry/head.js';
import { isNewerCommand } from '../stateMachine/entry/head.js';
import type { SegmentSizes } from './logFiles.js';
import { WriteAheadLog } from './writeAheadLog.js';

const ID_BYTES = 9;

/** Generates a random, unique id for a cluster, a data directory or an incarnation. */
export function generateId(): string {
  return randomBytes(ID_BYTES).toString('base64url');
}

/**
 * Opens or creates a server's data directory. `isEmpty` is true if nothing was ever written to it.
 * @param clusterName if the cluster has a name, all of its servers may have changed their addresses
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

/**
 * Describes the server that a data directory must belong to. A minority of the addresses may differ from the stored
 * ones, or all of them if the cluster has a name. With a configuration in the log, the number of servers may differ too.
 */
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
      : { areSame: (stored, given) => stored.length === given.length }),
    fits: (stored, configuration) => clusterName !== undefined || describes(cluster, stored, configuration),
    isKnown: ({ kind, command }) => kind !== 'command' || !isNewerCommand(command),
    level: LEVEL,
    levelIn,
  };
}

function describes(
  { servers }: ClusterConfig,
  stored: readonly string[],
  { members }: ConfigurationRecord,
): boolean {
  const addressIn = (line: string | undefined): string | undefined =>
    line === undefined || isPlaceholder(parseAddress(line)) ? undefined : line;
  const known = members.map(
    ({ id, address }) => [id, [addressIn(stored[id]), address].filter((each) => each !== undefined)] as const,
  );
  return listsMembers(new Map(known), servers.map(addressOf).map(addressIn));
}
