import { expect } from 'chai';
import { generatePlan } from '../../../lab/sim/generatePlan.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';

describe('the simulator with the condition smallHeaps', () => {
  it('finds no violation while servers read entries back and drop their states', async () => {
    for (let seed = 1; seed <= 12; seed += 1) {
      const plan = generatePlan(seed, { conditions: ['smallHeaps', 'liveness'], servers: 3 });
      expect(plan.snapshots.heldBytesMax).to.be.a('number');
      const { violation } = await runPlan(plan, { checkHistory: checkClientHistory });
      expect(violation, `seed ${seed}`).to.equal(null);
    }
  });
});
