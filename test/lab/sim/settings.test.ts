import { expect } from 'chai';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';
import { pinnedPlan } from './pinnedPlan.js';

const SIZES = [1, 2, 3, 3, 4, 5, 5, 6, 7, 10];

describe('the simulator with the condition settings', () => {
  const plans = [...SIZES, ...SIZES, ...SIZES].map((servers, at) =>
    pinnedPlan(at + 1, { conditions: ['settings'], servers, chaosMs: 15_000 }),
  );

  it('varies every setting', () => {
    expect(plans.map(({ raft }) => raft?.appendEntriesMax)).to.include.members([1, 3, 1024]);
    expect(plans.map(({ raft }) => raft?.checkQuorum)).to.include.members([true, false]);
    expect(plans.map(({ replyAfter }) => replyAfter)).to.include.members(['majority', 'commit']);
    expect(plans.map(({ voteDelayTicks }) => voteDelayTicks)).to.include.members([0, 120]);
    expect(plans.map(({ hasDirectory }) => hasDirectory)).to.include.members([true, false]);
    expect(plans.map(({ network }) => network.hidesEnds)).to.include.members([true, false]);
  });

  for (const plan of plans)
    it(`finds nothing wrong with seed ${plan.seed} in a cluster of ${plan.servers}`, async () => {
      const { violation } = await runPlan(plan, { checkHistory: checkClientHistory });
      expect(violation?.message).to.equal(undefined);
    });
});
