import { access, constants } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { blockLocationOf } from '../../config/bucketLocation.js';
import { whyNotReady } from '../../driver/readiness.js';
import type { HashList } from '../../protocol/command.js';
import { codeOf } from '../../util/errors.js';
import { Backfill } from '../blocks/backfill.js';
import { MemoryBlockStore, type BlockStore } from '../blocks/blockStore.js';
import {
  ClusterBlocks,
  type BlockBudgets,
  type BlockEvents,
  type BlockPeer,
} from '../blocks/clusterBlocks.js';
import { hashListsOf } from '../blocks/referencedBlocks.js';
import { ChangedFiles } from '../blocks/changedFiles.js';
import type { FileView } from '../stateMachine/fileMetadata.js';
import { ClusterContact } from './clusterContact.js';
import { CollectedStore } from '../blocks/collectedStore.js';
import { DirectoryBlockStore } from '../blocks/directoryBlockStore.js';
import { placementIn } from '../../protocol/placement.js';
import { S3BlockStore } from '../blocks/s3BlockStore.js';
import type { AlertConditions } from '../../protocol/sample.js';
import { RetriedCheck } from '../../process/retriedCheck.js';
import type { Replica } from './replica.js';
import type { ServerSetup } from '../setup.js';
import { storageErrorOf } from '../storage/storage.js';

/** Timeout of the linearizable read that precedes a backfill of missing blocks. */
const BACKFILL_READ_TIMEOUT_MS = 10_000;

/** The name of the block folder inside the data directory. */
const BLOCKS_FOLDER = 'blocks';

/** One server's access to the cluster's blocks. */
export interface ReplicaBlocks {
  /** Reads and writes blocks on all servers that hold them. */
  readonly blocks: ClusterBlocks;
  /** The store of this server. */
  readonly localStore: CollectedStore;
  /** Fetches the blocks that this server has missed from its peers. */
  readonly backfill: Pick<Backfill, 'missing'>;
  readonly clusterContact: Pick<ClusterContact, 'earlyDeadline'>;
  /** The conditions of the alerts about blocks. */
  concerns(): Pick<AlertConditions, 'isFetchingBlocks' | 'blocksMissing' | 'blockStoreProblem'>;
  /**
   * Whether this server holds every block that it should, which is always true with an object store. The answer is
   * the result of the last backfill, unless `refresh` asks for a new check. Never rejects.
   */
  readonly hasAllBlocks: (refresh: boolean) => Promise<boolean>;
  /** Probes the block store and updates `blockStoreProblem`. Never rejects. */
  checkStore(): Promise<void>;
  close(): void;
}

/** Opens this server's block store and connects it to the stores of its peers. */
export async function openReplicaBlocks(
  setup: ServerSetup,
  replica: Replica,
  peers: () => readonly BlockPeer[],
  metrics: BlockEvents,
  budgets: BlockBudgets,
): Promise<ReplicaBlocks> {
  const { server, log, options } = setup;

  // The store reports its failures to this check, so the check must exist before the store that it probes.
  const probeStore = (): Promise<void> =>
    probe().catch((error: unknown) => {
      // A store that has failed may have lost or missed blocks.
      backfill.invalidate();
      throw error;
    });
  const accessCheck: RetriedCheck = new RetriedCheck(probeStore, log, {
    failed: 'blocks can be neither stored nor read',
    recovered: 'the block store works again',
  });
  const { store, probe } = await openStore(setup, accessCheck.suspect);
  const localStore = new CollectedStore(store);
  const spaceCheck = watchFreeSpace(localStore, log);

  const clusterContact = new ClusterContact(replica, options.dataDir !== undefined);
  const events = addRepairLogging(metrics, log);
  const blocks = new ClusterBlocks(server.id, localStore, [], events, clusterContact, budgets);

  // All servers use the same object store, so none of them can miss a block that another has.
  const needsBackfill = !localStore.isShared;
  const backfill = buildBackfill(setup, replica, localStore, blocks);
  localStore.onStored = (hash) => backfill.arrived(hash);
  if (needsBackfill) backfill.start();
  followPlacement(replica, blocks, peers, () => {
    if (needsBackfill) backfill.reset();
  });

  return {
    blocks,
    localStore,
    backfill,
    clusterContact,
    concerns: () => ({
      isFetchingBlocks: needsBackfill && !backfill.isFilled && replica.state.files.size > 0,
      blocksMissing: backfill.missing ?? 0,
      blockStoreProblem: accessCheck.problem ?? spaceCheck.problem ?? null,
    }),
    hasAllBlocks: async (refresh) => !needsBackfill || (refresh ? backfill.check() : backfill.hasAllBlocks),
    checkStore: () => Promise.all([accessCheck.run(), spaceCheck.run()]).then(() => undefined),
    close: () => {
      spaceCheck.close();
      accessCheck.close();
      backfill.close();
      localStore.close();
    },
  };
}

/** Returns a check that starts when the store refuses a block for lack of space, and repeats until there is space. */
function watchFreeSpace(localStore: CollectedStore, log: ServerSetup['log']): RetriedCheck {
  const spaceCheck = new RetriedCheck(() => localStore.requireRoom(), log, {
    failed: 'the block store is full',
    recovered: 'the block store has room again',
  });
  localStore.onFull = spaceCheck.suspect;
  return spaceCheck;
}

/** Passes every event on to the metrics, and also logs each read repair. */
function addRepairLogging(metrics: BlockEvents, log: ServerSetup['log']): BlockEvents {
  return {
    stored: metrics.stored.bind(metrics),
    read: metrics.read.bind(metrics),
    repaired: (hash, to) => {
      metrics.repaired(hash, to);
      log.info({ hash, to }, 'read repair: restored a missing copy of a block');
    },
  };
}

/**
 * Tells `blocks` which servers hold blocks and how to reach them, now and after every change of the members.
 * @param onPlacementChange called after a change that affects which servers hold blocks
 */
function followPlacement(
  { status: { members } }: Replica,
  blocks: ClusterBlocks,
  peers: () => readonly BlockPeer[],
  onPlacementChange: () => void,
): void {
  let placement = placementIn(members.configuration);
  blocks.follow(placement, peers());
  members.onChange(() => {
    const previous = placement;
    placement = placementIn(members.configuration);
    blocks.follow(placement, peers());
    if (!isDeepStrictEqual(previous, placement)) onPlacementChange();
  });
}

/** Builds the backfill, which learns from the replica's files which blocks this server needs. */
function buildBackfill(
  { log }: ServerSetup,
  { node, router, state, status }: Replica,
  localStore: CollectedStore,
  blocks: ClusterBlocks,
): Backfill {
  const changedFiles = new ChangedFiles(state.files);

  /** Throws once the replica has dropped its state, because a scan that went on would keep that state in memory. */
  function* scanHashLists(takeView: () => FileView): Generator<HashList, void, undefined> {
    state.requireContents();
    for (const hashList of hashListsOf(takeView())) {
      state.requireContents();
      yield hashList;
    }
  }

  /** Waits until the replica's files are up to date. A rejection ends this attempt of the backfill. */
  async function catchUp(isChecking: boolean): Promise<void> {
    // A server without files skips the linearizable read, which would load the leader for nothing if the cluster is empty.
    if (state.files.size === 0 && !isChecking) {
      // A server that has caught up and finds no files has missed no blocks. Any other may still receive files.
      if (whyNotReady(node.status) === undefined) backfill.isFilled = true;
      throw new Error('this server knows of no files');
    }
    await router.read(BACKFILL_READ_TIMEOUT_MS).promise;
    // A configuration takes effect before it is committed, and the backfill must see every file that precedes it in the log.
    if (!isChecking && state.lastApplied < status.members.configuration.index)
      throw new Error('the change of the members is not committed yet');
  }

  const backfill: Backfill = new Backfill({
    localStore,
    blocks,
    catchUp,
    needed: () => Promise.resolve(scanHashLists(() => state.files.viewWithHistory())),
    history: {
      current: () => Promise.resolve(scanHashLists(() => state.files.view())),
      isRetained: () => state.files.history.retention.forMs > 0,
    },
    changed: () => {
      const files = changedFiles.take();
      return files && Promise.resolve(scanHashLists(() => files));
    },
    copied: (count) => log.info({ blocks: count }, 'backfill: fetched missing blocks from peers'),
  });
  return backfill;
}

interface OpenedStore {
  readonly store: BlockStore;
  /** Rejects when the store cannot be used. */
  readonly probe: () => Promise<void>;
}

/**
 * Opens the S3 store if one is configured; otherwise a folder in the data directory, or else an in-memory store.
 * @param onFailure called when a request to the object store has failed
 * @throws StorageError when the directory cannot be created
 */
async function openStore({ options, log }: ServerSetup, onFailure: () => void): Promise<OpenedStore> {
  const { dataDir, blockStoreBytesMax: bytesMax, blocks } = options;
  if (blocks !== undefined) {
    const store = new S3BlockStore(blockLocationOf(blocks, process.env), {
      onCorrupt: (hash, name) => log.error({ hash, name }, 'a block in the object store is corrupt'),
      onFailure,
    });
    // The server does not wait for this check, because it can serve everything except blocks without the object store.
    store.check().catch(onFailure);
    return { store, probe: () => store.probe() };
  }
  const limits = bytesMax === undefined ? {} : { bytesMax };
  if (dataDir === undefined) return { store: new MemoryBlockStore(limits), probe: () => Promise.resolve() };
  const directory = join(dataDir, BLOCKS_FOLDER);
  try {
    const store = await DirectoryBlockStore.open(directory, {
      limits,
      onCorrupt: (hash, path) =>
        log.error({ hash, path }, 'a block is corrupt, and was moved to the folder damaged'),
      onProblem: (reason) =>
        log.error({ reason }, 'the directory of blocks has a problem: check its owner and its disk'),
    });
    return { store, probe: () => probeDirectory(directory) };
  } catch (error) {
    throw storageErrorOf(directory, 'open', error);
  }
}

async function probeDirectory(directory: string): Promise<void> {
  try {
    // The trailing `/.` fails on anything but a directory.
    await access(`${directory}/.`, constants.R_OK | constants.W_OK);
  } catch (error) {
    const advice =
      codeOf(error) === 'ENOENT'
        ? 'create it, and the server fetches its blocks again'
        : 'check its owner and its disk';
    throw new Error(`cannot use the directory ${directory} (${codeOf(error) ?? 'no reason'}): ${advice}`, {
      cause: error,
    });
  }
}
