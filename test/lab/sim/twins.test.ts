import { expect } from 'chai';
import { Membership } from '../../../src/raft/membership/membership.js';
import type { Condition } from '../../../lab/sim/conditions.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';
import { plantedIn } from '../explore/support.js';
import { pinnedPlan } from './pinnedPlan.js';

async function violationOf(
  seed: number,
  conditions: readonly Condition[] = ['twins', 'lostDisks', 'liveness'],
): Promise<string> {
  const plan = pinnedPlan(seed, { conditions });
  const { violation } = await runPlan(plan, { checkHistory: checkClientHistory });
  return violation?.message ?? '';
}

describe('a simulated server with a duplicate process', () => {
  const seed = 634;

  it('does no harm', async () => {
    expect(await violationOf(seed)).to.equal('');
  });

  it('does not stall the cluster when its promotion coincides with the loss of another disk', async () => {
    // Written out, since a new default condition would give this seed another plan.
    const conditions = [
      'liveness',
      'shapes',
      'slowSyncs',
      'largeValues',
      'lostDisks',
      'resets',
      'twins',
      'handOvers',
      'levels',
      'moves',
    ] as const;
    expect(await violationOf(1648, conditions)).to.equal('');
  });

  // A change of the simulator can make the seed harmless. Then this test fails, and another seed is needed.
  describe('in a core that counts both of its directories', () => {
    plantedIn(Membership.prototype, { counts: () => true, isAddressee: () => true, isRetired: () => false });

    it('commits an entry without a majority', async () => {
      expect(await violationOf(seed)).to.include('committed entries are on a majority');
    });
  });
});
