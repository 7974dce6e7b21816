import { expect } from 'chai';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';
import { pinnedPlan } from './pinnedPlan.js';

/** Seeds that once found a bug of ours, and what it was. */
const seeds: readonly (readonly [seed: number, fault: string])[] = [
  [
    4,
    'a server alone in its cluster led a term before its vote was durable, and led it again after its disk failed',
  ],
];

describe('seeds that found a fault', () => {
  for (const [seed, fault] of seeds) {
    it(`${seed}: ${fault}`, async () => {
      const { violation } = await runPlan(pinnedPlan(seed), { checkHistory: checkClientHistory });
      expect(violation?.message ?? '').to.equal('');
    });
  }
});
