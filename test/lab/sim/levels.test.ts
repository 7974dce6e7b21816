import { expect } from 'chai';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';
import { pinnedPlan } from './pinnedPlan.js';

describe('simulated servers of several feature levels', () => {
  for (const seed of [1, 2])
    it(`get the same results, and raise the level once all support it: seed ${seed}`, async () => {
      const plan = pinnedPlan(seed, { conditions: ['levels'], servers: 3 });
      const { violation } = await runPlan(plan, { checkHistory: checkClientHistory });
      expect(violation?.message).to.equal(undefined);
    });
});
