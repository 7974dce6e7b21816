import { setTimeout as sleep } from 'node:timers/promises';
import { needsDisks, variantOf, type Fault } from './fault.js';

/** Clients keep calling a removed server for this long. It is longer than a server waits for a silent peer. */
const LINGER_MS = 8_000;

/**
 * Removes the oldest member, so that a few rounds leave no server that the first clients were given. Every other time
 * the server is cut off first, and never learns of its removal.
 */
export const remove: Fault = {
  planNeeds: { servers: 5 },
  prepare: needsDisks,
  whyNot: ({ bed }) => (bed.members.length < 4 ? 'it needs four or more members' : undefined),
  async inject(context) {
    const { bed, operator, loads, say } = context;
    const [id = 0] = bed.members;
    const isCutOff = variantOf(context, [false, true]) && !bed.plan.expect.includes('quiet-sync');
    say(`server ${id}${isCutOff ? ', which is cut off' : ''}`);
    if (!isCutOff) await loads.each((load) => load.beforeRemoval?.(id));
    const heal = isCutOff ? bed.isolate(id) : undefined;
    // The removal is rightly refused while an unreachable server may hold the only copy of a block.
    const refusal = isCutOff ? await operator.attempt('member remove', id, '--wait', '10s') : undefined;
    if (refusal !== undefined) say(refusal);
    if (!isCutOff || refusal !== undefined) {
      heal?.();
      await operator.run('member remove', id);
    }
    bed.members = bed.others(id);
    await sleep(LINGER_MS);
    await bed.exclusively(() => bed.cluster.kill(id));
    heal?.();
  },
};
