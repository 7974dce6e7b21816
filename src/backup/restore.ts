import { dirname } from 'node:path';
import type { ClusterConfig, ServerAddress } from '../config/clusterFile.js';
import { withoutPlaceholders } from '../config/placeholder.js';
import { boundIdentity } from '../raft/membership/bootstrap.js';
import {
  firstConfiguration,
  recoveredConfiguration,
  type ConfigurationRecord,
} from '../raft/membership/configuration.js';
import type { Identity, NodeId } from '../raft/types.js';
import type { BlockStore } from '../server/blocks/blockStore.js';
import { homesOf } from '../protocol/placement.js';
import { DirectoryBlockStore } from '../server/blocks/directoryBlockStore.js';
import { storeBackupRecord } from '../server/replica/backupRecord.js';
import { generateId, openDirectory } from '../server/storage/dataDirectory.js';
import { hasRecordedChanges } from './backupAt.js';
import type { Backup } from './backupFile.js';
import { BackupError } from '../protocol/backupFormat.js';
import { NewDirectory } from './newDirectory.js';
import { beginTimeline, type FirstSnapshot, firstSnapshot, writeFirstSnapshot } from './newTimeline.js';
import { type BlockCount, blocksText, type SavedBlocks } from './savedBlocks.js';

/** Where a backup is restored. */
export interface RestoreTarget {
  readonly cluster: ClusterConfig;
  /** The data directory of one server, or that of every server. */
  readonly directories: ReadonlyMap<ServerAddress, string>;
  /** The object store of the new cluster, if it has one. */
  readonly bucket?: BlockStore | undefined;
  /** Whether the object store may already hold blocks. */
  readonly reusePrefix?: boolean | undefined;
  readonly allowMissingBlocks?: boolean | undefined;
  /** Replaces the clock as the source of new revisions. */
  readonly firstRevision?: number | undefined;
}

/** A restore that is complete. */
interface RestoreResult extends BlockCount {
  /** The id of the new cluster. */
  readonly cluster: string;
  readonly firstRevision: number;
}

/**
 * Creates the data directories of a new cluster, which rejects the servers of the old one. A failure leaves the
 * directories empty.
 *
 * @throws BackupError, StorageError, or an error of the file system or of the block store
 */
export async function restoreBackup(
  backup: Backup,
  saved: SavedBlocks,
  target: RestoreTarget,
): Promise<RestoreResult> {
  const { cluster, bucket, reusePrefix = false, firstRevision } = target;
  const { header, state } = backup;
  beginTimeline(state, { term: header.term, firstRevision, savedAt: header.time });
  const id = generateId();
  const directories = new Map<ServerAddress, NewDirectory>();
  try {
    for (const [server, path] of target.directories) directories.set(server, await NewDirectory.begin(path));
    if (bucket !== undefined && !reusePrefix) await requireEmpty(bucket);
    const count = await (bucket === undefined
      ? fillDirectories(backup, saved, cluster, directories)
      : fillBucket(backup, saved, bucket));
    if (count.lost.size > 0 && target.allowMissingBlocks !== true)
      throw new BackupError(
        'damaged',
        `${await blocksText([state.files.list()], count.lost)}: missing or damaged in ${saved.folder}; ` +
          'use another backup or a moment that backup check lists, or add --allow-missing-blocks to restore everything else',
      );
    const ids = new Map([...directories.keys()].map((server) => [server.id, generateId()]));
    const snapshot = firstSnapshot(state, header.term, configurationOf(id, cluster, ids));
    for (const [server, { work }] of directories)
      await writeLog({ cluster, server, path: work }, snapshot, boundIdentity(ids.get(server.id) ?? '', id));
    // The operator has to start the follower again, and would otherwise never be reminded.
    if (hasRecordedChanges(dirname(saved.folder)))
      for (const { work } of directories.values()) await storeBackupRecord(work, header.time, false);
    for (const directory of directories.values()) await directory.finish();
    return { ...count, cluster: id, firstRevision: state.revisions.current };
  } finally {
    for (const directory of directories.values()) await directory.close();
  }
}

/**
 * Two clusters must never share a prefix: garbage collection removes every block that its own cluster does not need.
 */
async function requireEmpty(bucket: BlockStore): Promise<void> {
  const first = await bucket.list()[Symbol.asyncIterator]().next();
  if (first.done === true) return;
  throw new BackupError(
    'usage',
    "the prefix in --blocks holds blocks already, and two clusters would garbage-collect each other's blocks; " +
      'name a new prefix, or add --reuse-prefix if no other cluster will ever use this one again',
  );
}

/**
 * Copies each block to the servers that should have it. A server that is restored alone gets all blocks, so that the
 * other servers can fetch them.
 */
async function fillDirectories(
  backup: Backup,
  saved: SavedBlocks,
  { servers }: ClusterConfig,
  directories: ReadonlyMap<ServerAddress, NewDirectory>,
): Promise<BlockCount> {
  const stores = new Map<number, BlockStore>();
  for (const [{ id }, { blocks }] of directories) stores.set(id, await DirectoryBlockStore.open(blocks));
  const ids = withoutPlaceholders(servers).map(({ id }) => id);
  return saved.readAll(backup, async (block, hash) => {
    const holders = stores.size === 1 ? stores.keys() : homesOf(hash, ids);
    for (const id of holders) await stores.get(id)?.put(block, hash);
  });
}

/** A block that the backup lacks is not lost if the object store still has it. */
async function fillBucket(backup: Backup, saved: SavedBlocks, bucket: BlockStore): Promise<BlockCount> {
  const count = await saved.readAll(backup, (block, hash) => bucket.put(block, hash));
  const stored = new Set(await bucket.has([...count.lost, ...count.absent]));
  const lacking = (hashes: ReadonlySet<string>): Set<string> =>
    new Set([...hashes].filter((hash) => !stored.has(hash)));
  return { ...count, lost: lacking(count.lost), absent: lacking(count.absent) };
}

/**
 * Directories that are restored together are the voters of the new cluster. A single restored directory is its only
 * voter, as after a recovery.
 */
function configurationOf(
  id: string,
  cluster: ClusterConfig,
  directories: ReadonlyMap<NodeId, string>,
): ConfigurationRecord {
  const servers = withoutPlaceholders(cluster.servers).map((server) => server.id);
  const [first] = directories;
  return first !== undefined && directories.size < servers.length
    ? recoveredConfiguration(id, servers, ...first)
    : firstConfiguration(id, servers, (server) => directories.get(server) ?? null);
}

async function writeLog(
  { cluster, server, path }: { cluster: ClusterConfig; server: ServerAddress; path: string },
  snapshot: FirstSnapshot,
  identity: Identity,
): Promise<void> {
  const { storage } = await openDirectory(cluster, server, path);
  try {
    await writeFirstSnapshot(storage, snapshot, identity);
  } finally {
    await new Promise((resolve) => storage.close(resolve));
  }
}
