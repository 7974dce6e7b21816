import { scripts } from '../scripts/index.js';
import { add } from './add.js';
import { clockJump } from './clockJump.js';
import { collection } from './collection.js';
import { crash } from './crash.js';
import { enableTls } from './enableTls.js';
import type { Fault } from './fault.js';
import { missingDirectory, restartedMajority } from './forgetfulServers.js';
import { fullDisk } from './fullDisk.js';
import { followerRestart, leaderRestart } from './gracefulRestart.js';
import { handshakes } from './handshakes.js';
import { idle } from './idle.js';
import { kill } from './kill.js';
import { largeValues } from './largeValues.js';
import { leaderCrash, leaderKill, leaderPause } from './leaderLoss.js';
import { lostDisk } from './lostDisk.js';
import { mixedReleases } from './mixedReleases.js';
import { move } from './move.js';
import { noise, noiseWithRefusals } from './noise.js';
import { partialPartition } from './partialPartition.js';
import { partition } from './partition.js';
import { pause } from './pause.js';
import { remove } from './remove.js';
import { rotation } from './rotation.js';
import { slowDisk } from './slowDisk.js';
import { slowLink } from './slowLink.js';
import { snapshot } from './snapshot.js';
import { staleMajority } from './staleMajority.js';
import { transfer } from './transfer.js';
import { distantRefill, steadyWrites } from './unequalFollowers.js';
import { upgrade } from './upgrade.js';

/** A fault that is listed here joins the command line and, if it combines with others, the matrix and the random runs. */
export const faults: Readonly<Record<string, Fault>> = {
  kill,
  pause,
  crash,
  partition,
  snapshot,
  'slow-link': slowLink,
  'slow-disk': slowDisk,
  'full-disk': fullDisk,
  'clock-jump': clockJump,
  'lost-disk': lostDisk,
  'stale-majority': staleMajority,
  'restarted-majority': restartedMajority,
  'missing-directory': missingDirectory,
  collection,
  transfer,
  add,
  remove,
  move,
  'enable-tls': enableTls,
  rotation,
  upgrade,
  'mixed-releases': mixedReleases,
  'leader-crash': leaderCrash,
  'leader-kill': leaderKill,
  'leader-pause': leaderPause,
  'leader-restart': leaderRestart,
  'follower-restart': followerRestart,
  'partial-partition': partialPartition,
  'large-values': largeValues,
  'steady-writes': steadyWrites,
  'distant-refill': distantRefill,
  noise,
  'noise-with-refusals': noiseWithRefusals,
  idle,
  handshakes,
  ...scripts,
};
