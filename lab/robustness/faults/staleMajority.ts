import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFolder } from '../../cluster/cluster.js';
import { copyDataDir } from '../../cluster/dataCopies.js';
import { endure, needsDisks, needsThreeMembers, type Fault, type FaultContext } from './fault.js';
import { repairBlocks } from './lostDisk.js';

/** Longer than an election takes. */
const ELECTION_WINDOW_MS = 4_000;

/**
 * Servers with an empty or a rolled-back disk return together with lagging servers, while those that have the latest
 * acknowledged writes are away. Only a minority of the disks is lost, so no acknowledged write may be lost.
 */
export const staleMajority: Fault = {
  planNeeds: { during: [] },
  prepare: (bed) =>
    needsDisks(bed) ?? (bed.plan.during.length > 0 ? 'it involves every server itself' : undefined),
  whyNot: needsThreeMembers,
  async inject(context) {
    const { bed, operator, prng } = context;
    const current = prng.shuffle(bed.members);
    const lagging = current.splice(0, bed.minority);
    const damaged = current.splice(0, prng.between(1, bed.minority));
    const copies = new Map<number, string>();
    for (const id of damaged) if (prng.chance(0.4)) copies.set(id, await copyDisk(context, id));
    // After this the copies are outdated: all other servers have seen a later incarnation.
    await operator.untilHealthy();
    await repairBlocks(context);

    const returnLagging = await takeAway(context, lagging);
    await endure(context, lagging.length);
    await bed.cluster.kill(...damaged);
    for (const id of damaged) {
      const copy = copies.get(id);
      bed.wipe(id);
      if (copy !== undefined) copyDataDir(copy, bed.cluster.dataDir(id));
      context.say(`server ${id} is ${copy === undefined ? 'wiped' : 'rolled back'}`);
    }
    const returnCurrent = await takeAway(context, current);
    for (const bringBack of prng.shuffle([returnLagging, () => bed.start(...damaged)])) await bringBack();
    await sleep(prng.chance(0.3) ? prng.between(0, ELECTION_WINDOW_MS) : ELECTION_WINDOW_MS);
    await returnCurrent();
  },
};

async function copyDisk({ bed }: FaultContext, id: number): Promise<string> {
  const folder = temporaryFolder();
  await bed.cluster.kill(id);
  copyDataDir(bed.cluster.dataDir(id), folder);
  await bed.start(id);
  return folder;
}

/** Returns the function that brings the servers back. */
async function takeAway({ bed, prng, say }: FaultContext, ids: readonly number[]): Promise<() => unknown> {
  const isKilled = prng.chance(0.5);
  say(`servers ${ids.join(', ')} are ${isKilled ? 'killed' : 'cut off'}`);
  if (!isKilled) return bed.isolate(...ids);
  await bed.cluster.kill(...ids);
  return () => bed.start(...ids);
}
