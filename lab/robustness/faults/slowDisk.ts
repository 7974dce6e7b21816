import { truncateSync } from 'node:fs';
import { temporaryFile } from '../../cluster/cluster.js';
import { slowSyncs, whyNoSlowSyncs } from '../../cluster/slowSyncs.js';
import type { Testbed } from '../testbed.js';
import { endure, needsDisks, victimOf, type Fault } from './fault.js';

/** Every sync of one server, or of all, takes up to a second, and listing a directory of blocks takes three. */
export const slowDisk: Fault = {
  isTransient: true,
  prepare(bed) {
    const reason = needsDisks(bed) ?? whyNoSlowSyncs();
    if (reason !== undefined) return reason;
    const env = slowSyncs(0);
    for (const id of bed.ids)
      bed.environments.set(id, { ...env, SYNC_DELAY_FILE: temporaryFile('delay', '') });
    delaySyncs(bed, bed.ids, 0);
    return undefined;
  },
  async inject(context) {
    const { bed, prng } = context;
    const slow = prng.chance(0.5) ? bed.members : [await victimOf(context)];
    const delay = (syncMs: number, blockListingMs: number): void => {
      delaySyncs(bed, slow, syncMs);
      bed.host.set({ blockListingMs });
    };
    const syncMs = prng.between(50, 1_000);
    context.say(`${syncMs} ms on servers ${slow.join(', ')}`);
    delay(syncMs, 3_000);
    await endure(context, 0);
    delay(0, 0);
  },
};

/** Adds this delay to that of `--disks-ms`. Needs the preparation of {@link slowDisk}. */
export function delaySyncs(bed: Testbed, ids: readonly number[], syncMs: number): void {
  for (const id of ids)
    truncateSync(bed.environments.get(id)?.['SYNC_DELAY_FILE'] ?? '', syncMs + (bed.plan.disksMs[id] ?? 0));
}
