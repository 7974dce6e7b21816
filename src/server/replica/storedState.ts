import { DiskLimit } from '../storage/diskLimit.js';
import { migrate } from '../upgrade/leveldb/migrate.js';
import type { NodeListener } from '../../driver/listener.js';
import type { StateLimit } from '../../driver/stateLimit.js';
import { ServiceState } from '../stateMachine/serviceState.js';
import { BYTES_PER_CHAR_MAX } from '../stateMachine/statePart.js';
import type { SnapshotReader } from '../../driver/stateMachine.js';
import { DiskWatch } from '../storage/diskSpace.js';
import { MemoryStorage } from '../storage/storage.js';
import type { Storage } from '../../driver/storage.js';
import { addressOf } from '../../wire/net/connections.js';
import { openDirectory, ownerOf } from '../storage/dataDirectory.js';
import { processHeap } from '../../process/heap.js';
import type { CommandResult } from '../../protocol/command.js';
import type { Entry } from '../../raft/types.js';
import { LoadCheck } from '../admission/loadCheck.js';
import { type MemoryCollaborators, MemoryLimit } from '../admission/memoryLimit.js';
import type { ServerSetup } from '../setup.js';

/** During a replay, the heap is checked after entries of this length. */
const CHECKED_CHARS = 128 * 1024;

/** A `ServiceState` that reports when a snapshot begins, and that stops loading when the heap is full. */
class WatchedState extends ServiceState {
  onSnapshot: (() => void) | undefined;
  isReplaying = (): boolean => false;
  private readonly loadCheck = new LoadCheck(processHeap);
  private uncheckedChars = 0;

  override snapshot(chunkChars: number): SnapshotReader {
    this.onSnapshot?.();
    return super.snapshot(chunkChars);
  }

  override load(): ReturnType<ServiceState['load']> {
    const loader = super.load();
    const { loadCheck } = this;
    return {
      ...loader,
      *addInSlices(chunk) {
        loadCheck.requireRoom();
        yield* loader.addInSlices?.(chunk) ?? [];
      },
    };
  }

  override apply(entry: Entry): CommandResult {
    if (this.isReplaying() && (this.uncheckedChars += entry.command.length) >= CHECKED_CHARS) {
      this.uncheckedChars = 0;
      this.loadCheck.requireRoom();
    }
    return super.apply(entry);
  }
}

/** The state of a server, its storage, and the limits that keep it within memory and disk. */
export interface StateAndStorage {
  /** When the storage began to open, by `performance.now`. Uptime is measured from here. */
  readonly openedAt: number;
  readonly state: ServiceState;
  readonly storage: Storage;
  /** True if the data directory is new or there is none, so any earlier state is lost. */
  readonly isEmpty: boolean;
  readonly stateLimit: Pick<StateLimit, 'reserve'>;
  readonly memory: MemoryLimit;
  /** This field and the next are undefined if the state is kept in memory. */
  readonly disk: DiskWatch | undefined;
  readonly diskLimit: DiskLimit | undefined;
  /** `--snapshot-bytes`, or less while disk space is low. */
  readonly snapshotBytes: () => number;
  /** Reports snapshot sizes to `diskLimit`. */
  readonly listener: NodeListener;
}

/** @throws StorageError when the data directory is not usable */
export async function openStorage(
  { cluster, server, options, log }: ServerSetup,
  collaborators: MemoryCollaborators,
): Promise<StateAndStorage> {
  const { dataDir, clusterName, snapshotBytes } = options;
  const openedAt = performance.now();
  const state = new WatchedState();
  const memory = new MemoryLimit({
    ...collaborators,
    server: server.id,
    state,
    heap: processHeap,
    isDurable: dataDir !== undefined,
    stateBytesMax: options.stateBytesMax,
    nowMs: () => performance.now(),
  });
  state.isReplaying = () => collaborators.node().isReplaying;
  if (dataDir === undefined)
    return {
      openedAt,
      state,
      storage: new MemoryStorage(),
      isEmpty: true,
      stateLimit: memory,
      memory,
      disk: undefined,
      diskLimit: undefined,
      snapshotBytes: () => snapshotBytes,
      listener: {},
    };
  const kept = await migrate(dataDir, ownerOf(cluster, server, clusterName));
  if (kept !== null)
    log.info(
      { kept },
      'migrated the data directory from LevelDB; the old database is kept until you remove it',
    );
  const disk = new DiskWatch(dataDir);
  const { storage, isEmpty } = await openDirectory(cluster, server, dataDir, clusterName, disk.segmentSizes);
  if (storage.formerServers !== null)
    log.info(
      { from: storage.formerServers, to: cluster.servers.map(addressOf) },
      storage.formerServers.length === cluster.servers.length
        ? 'servers have moved'
        : 'the cluster file has another number of servers',
    );
  disk.storage = storage;
  await disk.measure();
  const diskLimit = new DiskLimit({
    server: server.id,
    disk,
    state,
    memory,
    bytesPerCharMax: BYTES_PER_CHAR_MAX,
  });
  state.onSnapshot = () => diskLimit.noteState();
  return {
    openedAt,
    state,
    storage,
    isEmpty,
    stateLimit: diskLimit,
    memory,
    disk,
    diskLimit,
    snapshotBytes: () => Math.min(snapshotBytes, diskLimit.logBytesMax),
    listener: calibrating(diskLimit, storage),
  };
}

function calibrating(limit: DiskLimit, storage: { readonly snapshotBytes: number }): NodeListener {
  let hasRun = false;
  const loaded = (): void => {
    limit.noteState();
    limit.calibrate(storage.snapshotBytes);
  };
  return {
    snapshotTaken: () => limit.calibrate(storage.snapshotBytes),
    snapshotPostponed: () => limit.notePostponed(),
    snapshotInstalled: loaded,
    lifecycleChanged: (state) => {
      // After `restore` the state is ahead of the snapshot.
      if (state === 'running' && !hasRun) loaded();
      hasRun ||= state === 'running';
    },
  };
}
