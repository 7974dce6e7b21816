import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../cluster/program.js';
import type { Plan } from '../plan.js';
import type { Testbed } from '../testbed.js';
import { needsDisks, type Fault } from './fault.js';

const RELEASES = join(root, 'test', 'compat');
const FIRST_RELEASE = '26f7e91';
export const LAST_RELEASE = 'ab915b8';

/** The cluster begins on an older release. Rolling upgrades and downgrades then alternate. */
export const upgrade: Fault = {
  prepare(bed) {
    beginWithOlderRelease(bed);
    return needsDisks(bed);
  },
  async inject({ bed, operator, turn, say }) {
    const main = turn % 2 === 0 ? bed.plan.main : olderRelease(bed.plan);
    say(turn % 2 === 0 ? 'to the newer version' : 'back to the older version');
    await operator.roll((id) => bed.mains.set(id, main));
    for (const id of bed.ids) bed.mains.set(id, main);
  },
};

export function olderRelease({ from }: Plan): string {
  return from ?? programOf(LAST_RELEASE);
}

export function beginWithOlderRelease(bed: Testbed): void {
  for (const id of bed.ids) bed.mains.set(id, olderRelease(bed.plan));
}

/** The programs of the releases whose servers can share a cluster with this version's: all but the first. */
export function rollingReleases(): string[] {
  return readdirSync(RELEASES)
    .filter((name) => name !== FIRST_RELEASE)
    .map(programOf)
    .filter((program) => existsSync(program));
}

function programOf(release: string): string {
  return join(RELEASES, release, 'surfstore.mjs');
}
