import type { Profile } from '../../../src/protocol/treeNames.js';
import type { Prng } from '../../kit/prng.js';
import type { DriveTraits } from './drive.js';

/** Faults of real folders, disks and machines. A run may have any combination of them. */
export const syncFaultKinds = [
  'refusedNames',
  'letterCase',
  'accents',
  'swaps',
  'mounts',
  'noLinks',
  'fullDisk',
  'lockedFiles',
  'clockJumps',
  'brokenCopies',
  'privateFiles',
  'ownIndex',
  'hiddenEdits',
  'ignoreRules',
  'interruptedDownloads',
  'lostCaches',
  'lateEvents',
  'lostEvents',
  'storedRules',
  'storedMoves',
] as const;

export type SyncFault = (typeof syncFaultKinds)[number];

export function randomSyncFaults(random: Prng): SyncFault[] {
  const share = random.pick([0.1, 0.3, 0.3, 0.6]);
  return syncFaultKinds.filter(() => random.chance(share));
}

/** The disk of one folder. The first folder takes every name, and the second has every trait of the run. */
export function generateDrive(
  random: Prng,
  id: number,
  faultKinds: readonly SyncFault[],
  profile: Profile,
): DriveTraits {
  const has = (hardship: SyncFault): boolean =>
    (random.chance(0.5) || id === 1) && faultKinds.includes(hardship);
  const hasNoLinks = has('noLinks');
  const mounts =
    profile === 'tree' ? random.pick([['one'], ['one/inner', 'two'], ['one', 'one/inner']]) : ['.surfstore'];
  return {
    ignoresCase: has('letterCase'),
    decomposes: has('accents'),
    refusesNames: has('refusedNames') && id !== 0,
    hasNoLinks,
    // In a tree it could never have the permissions of the others.
    refusesAttributes: random.chance(0.5) && hasNoLinks && profile === 'classic',
    hidesSpace: random.chance(0.5),
    mounts: has('mounts') ? mounts : [],
  };
}
