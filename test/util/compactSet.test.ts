import { expect } from 'chai';
import { CompactSet } from '../../src/util/compactSet.js';

describe('a compact set', () => {
  // Hashes that a test has made up differ in a few characters only.
  const texts = Array.from({ length: 60_000 }, (_, number) => number.toString(16).padStart(64, '0'));

  for (const [size, isListed] of [
    [100, true],
    [30_000, false],
  ] as const)
    it(`of ${size} strings knows its members, and ${isListed ? 'lists' : 'cannot list'} them`, () => {
      const set = new CompactSet();
      const members = texts.slice(0, size);
      expect(members.filter((text) => set.add(text))).to.have.length(size);
      expect(members.filter((text) => set.add(text))).to.have.length(0);
      expect(texts.filter((text, at) => at % 2 === 0 && set.delete(text))).to.have.length(size / 2);
      const left = members.filter((_text, at) => at % 2 === 1);
      expect(texts.filter((text) => set.has(text))).to.deep.equal(left);
      expect([set.size, set.list()]).to.deep.equal([size / 2, isListed ? left : undefined]);
    });
});
