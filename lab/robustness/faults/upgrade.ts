import { join } from 'node:path';
import { root } from '../../cluster/program.js';
import type { Plan } from '../plan.js';
import type { Testbed } from '../testbed.js';
import { needsDisks, type Fault } from './fault.js';

export const LAST_RELEASE = '42bda97';

/** The command `surfstore` of the last release. */
export const lastReleaseMain = join(root, 'test', 'compat', LAST_RELEASE, 'surfstore.mjs');

/** The cluster begins on an older release. Rolling upgrades and downgrades then alternate. */
export const upgrade: Fault = {
  prepare(bed) {
    beginWithOlderRelease(bed);
    // A single server in memory would lose its data.
    return bed.minority > 0 ? undefined : needsDisks(bed);
  },
  async inject({ bed, operator, turn, say }) {
    const main = turn % 2 === 0 ? bed.plan.main : olderRelease(bed.plan);
    say(turn % 2 === 0 ? 'to the newer version' : 'back to the older version');
    await operator.roll((id) => bed.mains.set(id, main));
    for (const id of bed.ids) bed.mains.set(id, main);
  },
};

export function olderRelease({ from }: Plan): string {
  return from ?? lastReleaseMain;
}

export function beginWithOlderRelease(bed: Testbed): void {
  for (const id of bed.ids) bed.mains.set(id, olderRelease(bed.plan));
}
