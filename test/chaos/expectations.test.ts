import { expect } from 'chai';
import { Expectations } from '../../chaos/runner/expectations.js';

describe('chaos: the expectations of a scenario', () => {
  for (const [leader, isMet, text] of [
    [0, true, 'server 0 is still the leader'],
    [1, false, 'server 0 is still the leader (now: server 1)'],
    [undefined, false, 'server 0 is still the leader (now: no leader)'],
  ] as const)
    it(`checks sameLeader when the leader is ${leader ?? 'missing'}: ${text}`, async () => {
      const expectations = new Expectations(
        { claimedLeader: leader, leading: [], wait: () => Promise.resolve(leader) },
        () => expect.fail('no client is needed'),
        'file',
        () => 7,
      );
      expectations.leaderIs(0);
      await expectations.check('sameLeader', new AbortController().signal);
      expect(expectations.results).to.deep.equal([{ at: 7, isMet, text }]);
    });
});
