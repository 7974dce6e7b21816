import { runPlan } from '../../lab/robustness/run.js';
import { reverts } from '../../lab/robustness/scripts/treeReverts.js';

describe('a revert of a randomly damaged tree', () => {
  it('restores both folders, publishes no ignored file, and names each exception', async () => {
    await runPlan({ ...reverts.planNeeds, faults: ['reverts'], rounds: 12, seed: 1 });
  });
});
