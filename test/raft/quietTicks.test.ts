import { expect } from 'chai';
import { RaftCore } from '../../src/raft/core.js';
import { NOTHING } from '../../src/raft/output.js';
import { defaultConditions, withConditions } from '../../lab/sim/conditions.js';
import { generatePlan } from '../../lab/sim/generatePlan.js';
import { checkClientHistory } from '../../lab/sim/historyCheck.js';
import { Prng } from '../../lab/kit/prng.js';
import { runPlan } from '../../lab/sim/run.js';

const SEEDS = [11, 12, 13, 14, 15, 16];

describe('the ticks that a core calls quiet', () => {
  // eslint-disable-next-line @typescript-eslint/unbound-method -- it is called with the core that it belongs to
  const { step } = RaftCore.prototype;

  afterEach(() => {
    RaftCore.prototype.step = step;
  });

  it('ask for nothing, whatever happens to the cluster', async () => {
    let quiet = 0;
    RaftCore.prototype.step = function (this: RaftCore, input) {
      const isQuiet = input.type === 'tick' && this.quietTicks > 0;
      const output = step.call(this, input);
      if (isQuiet) {
        quiet += 1;
        if (output !== NOTHING) throw new Error('a quiet tick asked for something');
      }
      return output;
    };
    for (const seed of SEEDS) {
      const plan = withConditions(generatePlan(seed), defaultConditions, new Prng(seed));
      const { violation } = await runPlan(plan, { checkHistory: checkClientHistory });
      expect(violation?.message ?? '').to.equal('');
    }
    expect(quiet).to.be.greaterThan(10_000);
  });
});
