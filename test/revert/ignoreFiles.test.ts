import { expect } from 'chai';
import fc from 'fast-check';
import ignore from 'ignore';
import { ignoresAllOf } from '../../src/revert/ignoreFiles.js';

describe('the comparison of ignore rules', () => {
  for (const [change, rules, next, isSafe] of [
    ['a further rule', ['.env'], ['*.o', '.env'], true],
    ['another order', ['a', 'b'], ['b', 'a'], true],
    ['one exception less', ['*.log', '!keep.log'], ['*.log'], true],
    ['a missing rule', ['.env', '*.o'], ['*.o'], false],
    ['a further exception', ['*.log'], ['*.log', '!keep.log'], false],
    ['an exception that moves behind its rule', ['!keep.log', '*.log'], ['*.log', '!keep.log'], false],
  ] as const)
    it(`${isSafe ? 'accepts' : 'refuses'} ${change}`, () => {
      expect(ignoresAllOf(next, rules)).to.equal(isSafe);
    });

  it('accepts no change after which an ignored file is synced', () => {
    const rules = fc.array(fc.constantFrom('*.a', '!x.a', 'x*', 'd/', '!d/', '!*.a'), { maxLength: 4 });
    const ignoredBy = (lines: string[]) =>
      ['x.a', 'y.a', 'x', 'd/x.a', 'd/y'].filter((name) => ignore().add(lines).ignores(name));
    fc.assert(
      fc.property(rules, rules, (now, next) => {
        if (ignoresAllOf(next, now)) expect(ignoredBy(next)).to.include.members(ignoredBy(now));
      }),
      { numRuns: 2_000 },
    );
  });
});
