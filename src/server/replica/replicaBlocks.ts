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
const BACKFILL_MS = 10_000;

/** The name of the block folder inside the data directory. */
const BLOCKS = 'blocks';

/** One server's access to the cluster's blocks. */
export interface ReplicaBlocks {
  readonly blocks: ClusterBlocks;
  /** The store of this server. */
  readonly own: CollectedStore;
  readonly backfill: Pick<Backfill, 'missing'>;
  readonly contact: Pick<ClusterContact, 'earlyDeadline'>;
  concerns(): Pick<AlertConditions, 'isFetchingBlocks' | 'blocksMissing' | 'blockStoreProblem'>;
  /** `Backfill.hasAllBlocks`, or with `refresh`, `Backfill.check`; true with an object store. Never rejects. */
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
  const { server, log } = setup;
  const { state } = replica;
  const tryStore = (): Promise<void> =>
    probe().catch((error: unknown) => {
      // A store that has failed may have lost or missed blocks.
      backfill.invalidate();
      throw error;
    });
  const check: RetriedCheck = new RetriedCheck(tryStore, log, {
    failed: 'blocks can be neither stored nor read',
    recovered: 'the block store works again',
  });
  const { store, probe } = await openStore(setup, check.suspect);
  const own = new CollectedStore(store);
  const room = new RetriedCheck(() => own.requireRoom(), log, {
    failed: 'the block store is full',
    recovered: 'the block store has room again',
  });
  own.onFull = room.suspect;
  const contact = new ClusterContact(replica, setup.options.dataDir !== undefined);
  const events: BlockEvents = {
    stored: metrics.stored.bind(metrics),
    read: metrics.read.bind(metrics),
    repaired: (hash, to) => {
      metrics.repaired(hash, to);
      log.info({ hash, to }, 'read repair: restored a missing copy of a block');
    },
  };
  const blocks = new ClusterBlocks(server.id, own, [], events, contact, budgets);
  const backfill = buildBackfill(setup, replica, own, blocks);
  own.onStored = (hash) => backfill.arrived(hash);
  if (!own.isShared) backfill.start();
  const { members } = replica.status;
  let placement = placementIn(members.configuration);
  blocks.follow(placement, peers());
  members.onChange(() => {
    const before = placement;
    placement = placementIn(members.configuration);
    blocks.follow(placement, peers());
    if (!own.isShared && !isDeepStrictEqual(before, placement)) backfill.reset();
  });
  return {
    blocks,
    own,
    backfill,
    contact,
    concerns: () => ({
      isFetchingBlocks: !own.isShared && !backfill.isFilled && state.files.size > 0,
      blocksMissing: backfill.missing ?? 0,
      blockStoreProblem: check.problem ?? room.problem ?? null,
    }),
    hasAllBlocks: async (refresh) => own.isShared || (refresh ? backfill.check() : backfill.hasAllBlocks),
    checkStore: () => Promise.all([check.run(), room.run()]).then(() => undefined),
    close: () => {
      room.close();
      check.close();
      backfill.close();
      own.close();
    },
  };
}

function buildBackfill(
  { log }: ServerSetup,
  { node, router, state, status }: Replica,
  own: CollectedStore,
  blocks: ClusterBlocks,
): Backfill {
  const changes = new ChangedFiles(state.files);
  // A look at the files ends when the state is dropped, because it would keep that state alive.
  function* untilDropped(view: () => FileView): Generator<HashList, void, undefined> {
    state.requireContents();
    for (const hashList of hashListsOf(view())) {
      state.requireContents();
      yield hashList;
    }
  }
  const backfill: Backfill = new Backfill({
    own,
    blocks,
    catchUp: async (isChecking) => {
      // The server may not have received the file metadata yet. If there are no files, a read would load the leader for
      // nothing.
      if (state.files.size === 0 && !isChecking) {
        // A server that has caught up and finds no files has missed no blocks.
        if (whyNotReady(node.status) === undefined) backfill.isFilled = true;
        throw new Error('this server knows of no files');
      }
      await router.read(BACKFILL_MS).promise;
      // A configuration is in use before it is committed, and files that were written before it must not be missed.
      if (!isChecking && state.lastApplied < status.members.configuration.index)
        throw new Error('the change of the members is not committed yet');
    },
    needed: () => Promise.resolve(untilDropped(() => state.files.viewWithHistory())),
    history: {
      current: () => Promise.resolve(untilDropped(() => state.files.view())),
      isRetained: () => state.files.history.retention.forMs > 0,
    },
    changed: () => {
      const files = changes.take();
      return files && Promise.resolve(untilDropped(() => files));
    },
    copied: (count) => log.info({ blocks: count }, 'backfill: fetched missing blocks from peers'),
  });
  return backfill;
}

interface OpenStore {
  readonly store: BlockStore;
  /** Rejects when the store cannot be used. */
  readonly probe: () => Promise<void>;
}

/**
 * Opens the S3 store if one is configured; otherwise a folder in the data directory, or else an in-memory store.
 * @param onFailure called when a request to the object store has failed
 * @throws StorageError when the directory cannot be created
 */
async function openStore({ options, log }: ServerSetup, onFailure: () => void): Promise<OpenStore> {
  const { dataDir, blockStoreBytesMax: bytesMax, blocks } = options;
  if (blocks !== undefined) {
    const store = new S3BlockStore(blockLocationOf(blocks, process.env), {
      onCorrupt: (hash, name) => log.error({ hash, name }, 'a block in the object store is corrupt'),
      onFailure,
    });
    // Runs in the background: the server serves everything except blocks without it.
    store.check().catch(onFailure);
    return { store, probe: () => store.probe() };
  }
  const limits = bytesMax === undefined ? {} : { bytesMax };
  if (dataDir === undefined) return { store: new MemoryBlockStore(limits), probe: () => Promise.resolve() };
  const directory = join(dataDir, BLOCKS);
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
