import { expect } from 'chai';
import { IdentityGuard } from '../../../src/raft/identity/identityGuard.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';
import { planted } from '../explore/support.js';
import { pinnedPlan } from './pinnedPlan.js';

async function violationsOf(...seeds: readonly number[]): Promise<string[]> {
  const violations = [];
  for (const seed of seeds) {
    const plan = pinnedPlan(seed, { conditions: ['diskless', 'liveness'] });
    const { violation } = await runPlan(plan, { checkHistory: checkClientHistory });
    if (violation !== null) violations.push(violation.message);
  }
  return violations;
}

describe('a simulated server that is restarted without its data directory', () => {
  it('loses no committed entry, and does not stall the others', async () => {
    expect(await violationsOf(1, 2, 3)).to.deep.equal([]);
  });

  describe('in a core that counts it as a voter', () => {
    planted(IdentityGuard.prototype as unknown as { disklessSide: () => null }, 'disklessSide', () => null);

    it('elects a leader that lacks a committed entry', async () => {
      expect((await violationsOf(1, 2, 3)).join()).to.include('leader completeness');
    });
  });
});
