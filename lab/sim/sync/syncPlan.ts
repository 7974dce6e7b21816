import type { Profile } from '../../../src/protocol/treeNames.js';
import { generatePlan, SESSIONS_PLENTY } from '../generatePlan.js';
import type { Plan } from '../plan.js';
import { Prng } from '../../kit/prng.js';
import type { DriveTraits } from './drive.js';
import { generateDrive, randomSyncFaults, type SyncFault } from './faults.js';
import type { BlocksBehaviour } from './simBlocks.js';
import type { WireBehaviour } from './wire.js';

/** One folder with its user and its client. Times in milliseconds. */
export interface FolderPlan {
  readonly blockSize: number;
  /** The name of the machine. */
  readonly host: string;
  /** The longest pauses between the user's actions, and between syncs. */
  readonly userMaxMs: number;
  readonly syncMaxMs: number;
  /** The longest time that a file operation takes. */
  readonly stepMaxMs: number;
  /** How far its clock is ahead, and the resolution of its modification times. */
  readonly clockAheadMs: number;
  readonly tickMs: number;
  /** The share of syncs in which the client is killed, at a random step up to `lastStepMax`. */
  readonly kills: number;
  readonly lastStepMax: number;
  /** Kills that come with a loss of power. */
  readonly powerLosses: number;
  readonly dryRuns: number;
  readonly drive: DriveTraits;
}

/** Everything that is decided before a run. */
export interface SyncPlan {
  readonly cluster: Plan;
  /** Whether the folders have subfolders, permissions and times that travel. */
  readonly profile: Profile;
  /** The subfolder of the store that all folders sync; empty for the whole store. */
  readonly prefix: string;
  /** Whether the clients run incremental rounds, as with `--watch`. */
  readonly isWatched: boolean;
  readonly faultKinds: readonly SyncFault[];
  readonly wire: WireBehaviour;
  readonly blocks: BlocksBehaviour;
  /** Names that users choose from. */
  readonly names: number;
  readonly folders: readonly FolderPlan[];
  /** The number of garbage collectors, and the longest pause between two collections of each. */
  readonly collectors: number;
  readonly collectMaxMs: number;
  /** The share of collections that are killed before they finish. */
  readonly collectorKills: number;
  /** The longest pause between losses of one copy of a block; null: none is lost. */
  readonly lossMaxMs: number | null;
}

/** Keeps these random streams independent of the cluster's. */
const SYNC_FORK = 40;
const PROFILE_FORK = 42;
const SHARED_FORK = 43;
const FAULTS_FORK = 44;
const DRIVES_FORK = 45;
const FEED_FORK = 46;

/** Generates a cluster as the simulator does, with folders in place of its clients. */
export function generateSyncPlan(
  seed: number,
  faultKinds: readonly SyncFault[] = randomSyncFaults(new Prng(seed).fork(FAULTS_FORK)),
): SyncPlan {
  const profile = new Prng(seed).fork(PROFILE_FORK).chance(0.5) ? 'tree' : 'classic';
  const drives = new Prng(seed).fork(DRIVES_FORK);
  const random = new Prng(seed).fork(SYNC_FORK);
  const isShared = new Prng(seed).fork(SHARED_FORK).chance(0.4);
  const servers = random.pick([1, 2, 3, 3, 3, 5]);
  const chaosMs = random.between(6, 16) * 1_000;
  const cluster = generatePlan(seed, { servers, chaosMs, conditions: [] });
  const isBadWire = random.chance(0.6);
  const isPowerLost = random.chance(0.4);
  const kills = random.pick([0, 0.2, 0.5, 0.8]);
  const hosts = random.pick([
    ['lab', 'lab', 'lab'],
    ['a', 'b', 'c'],
  ] as const);
  const stepMaxMs = random.pick([0.2, 2, 20, 60]);
  const generateFolder = (host: string, id: number): FolderPlan => ({
    blockSize: random.pick([8, 8, 16]),
    host,
    userMaxMs: random.pick([100, 400, 2_000]),
    syncMaxMs: random.pick([50, 500, 1_500]),
    stepMaxMs,
    clockAheadMs: random.pick([0, 0, 0, 90_000]),
    tickMs: random.pick([1, 10, 10, 2_000]),
    kills,
    lastStepMax: random.pick([40, 150, 400]),
    powerLosses: isPowerLost ? 0.5 : 0,
    dryRuns: 0.05,
    drive: generateDrive(drives, id, faultKinds, profile),
  });
  const feed = new Prng(seed).fork(FEED_FORK);
  // Without feature levels there is no change feed, as in other implementations, and clients read the whole map.
  const levels = feed.chance(0.8) ? { levels: { older: [], afterMs: 0 } } : {};
  return {
    cluster: { ...cluster, ...levels, sessionsMax: SESSIONS_PLENTY, clients: [] },
    profile,
    prefix: feed.pick(['', '', 'photos/']),
    isWatched: faultKinds.includes('lateEvents') || faultKinds.includes('lostEvents'),
    faultKinds,
    wire: {
      lost: isBadWire ? 0.02 : 0,
      unanswered: isBadWire ? 0.05 : 0,
      late: isBadWire ? 0.05 : 0,
      lateMs: 6_000,
    },
    blocks: { diskMaxMs: random.pick([0.5, 5, 50]), corruption: random.pick([0, 0, 0.2]), isShared },
    names: random.between(2, 6),
    folders: hosts.slice(0, random.pick([2, 2, 3])).map(generateFolder),
    collectors: random.pick([0, 1, 1, 2]),
    collectMaxMs: random.pick([500, 2_000, 4_000]),
    collectorKills: random.pick([0, 0.2]),
    lossMaxMs: random.pick([null, 300, 2_000]),
  };
}
