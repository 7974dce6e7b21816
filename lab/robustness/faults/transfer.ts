import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import { needsThreeMembers, type Fault } from './fault.js';

/** A leadership transfer. The leader gives up after one election timeout, so a busy target may need several attempts. */
export const transfer: Fault = {
  whyNot: needsThreeMembers,
  async inject({ bed, operator, prng, say }) {
    const target = prng.pick(bed.others(await operator.leader()));
    const succeeds = async (): Promise<boolean> => {
      const failure = await operator.attempt('transfer', target);
      say(failure ?? `to server ${target}`);
      return failure === undefined;
    };
    await until(`server ${target} takes over`, succeeds, LONG_TIMEOUT_MS);
  },
};
