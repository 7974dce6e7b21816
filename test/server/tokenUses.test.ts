import { expect } from 'chai';
import { TokenUses } from '../../src/server/service/tokenUses.js';

describe('the uses of tokens', () => {
  it('show the latest use, however soon it follows the one before', () => {
    const uses = new TokenUses(undefined);
    for (const nowMs of [1_800_000_000_000, 1_800_000_001_000]) {
      uses.note('shop', nowMs);
      expect(uses.all.get('shop')).to.equal(nowMs);
    }
  });
});
