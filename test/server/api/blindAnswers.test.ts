import { expect } from 'chai';
import { blindAnswer, type RangeAction } from '../../../src/server/service/txnAnswers.js';

describe('the answer to a transaction that a follower has not applied yet', () => {
  const answerTo = (success: RangeAction[], hasChanged: boolean) =>
    blindAnswer({ compare: [], success, failure: [] }, { branches: '1', revision: 7, hasChanged });

  for (const hasChanged of [true, false])
    it(`counts ${Number(hasChanged)} for the deletion of a key that ${hasChanged ? 'existed' : 'was missing'}`, () => {
      const { answers } = answerTo([{ delete: { key: 'a' } }], hasChanged) ?? {};
      expect(answers?.[0]).to.include({ count: Number(hasChanged), revision: 7 });
    });

  for (const { name, actions } of [
    { name: 'a range', actions: [{ delete: { key: 'a', end: 'b' } }] },
    { name: 'a key with its previous value', actions: [{ delete: { key: 'a' }, wantsPrevious: true }] },
    { name: 'a key beside a put', actions: [{ delete: { key: 'a' } }, { put: 'b', value: '' }] },
  ])
    it(`needs the state for the deletion of ${name}`, () => {
      expect(answerTo(actions, true)).to.equal(undefined);
    });
});
