import { expect } from 'chai';
import { Membership } from '../../../src/raft/membership/membership.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';
import { plantedIn } from '../explore/support.js';
import { pinnedPlan } from './pinnedPlan.js';

/** @param isLegacy whether all servers run an older version, without configurations, while faults last */
async function violationsOf(isLegacy: boolean): Promise<string[]> {
  const violations = [];
  for (const seed of [1, 2, 3]) {
    const plan = pinnedPlan(seed, { conditions: ['diskless', 'liveness'] });
    const levels = { older: Array.from({ length: plan.servers }, (_, id) => id), afterMs: plan.chaosMs };
    const { violation } = await runPlan(isLegacy ? { ...plan, levels } : plan, {
      checkHistory: checkClientHistory,
    });
    if (violation !== null) violations.push(violation.message);
  }
  return violations;
}

describe('a simulated server that is restarted without its data directory', () => {
  for (const isLegacy of [false, true])
    it(`loses no committed entry, and does not stall the others, ${isLegacy ? 'without' : 'with'} a configuration`, async () => {
      expect(await violationsOf(isLegacy)).to.deep.equal([]);
    });

  describe('in a core that counts it as a voter', () => {
    plantedIn(Membership.prototype, { validate: () => null, counts: () => true });

    it('elects a leader that the directories have not elected', async () => {
      expect((await violationsOf(true)).join()).to.match(/leader completeness|election safety/);
    });
  });
});
