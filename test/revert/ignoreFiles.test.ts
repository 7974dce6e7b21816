import { expect } from 'chai';
import fc from 'fast-check';
import ignore from 'ignore';
import { lostRules } from '../../src/revert/ignoreFiles.js';

describe('the rules that a revert keeps', () => {
  for (const [change, now, then, kept] of [
    ['a further rule', ['.env'], ['*.o', '.env'], []],
    ['another order', ['a', 'b'], ['b', 'a'], []],
    ['one exception less', ['*.log', '!keep.log'], ['*.log'], []],
    ['the same exception', ['*.log', '!keep.log', '.env'], ['*.log', '!keep.log'], ['.env']],
    ['a missing rule', ['.env', '*.o'], ['*.o'], ['.env']],
    ['a further exception', ['*.log'], ['*.log', '!keep.log'], ['*.log']],
    ['an exception that moves behind its rule', ['!keep.log', '*.log'], ['*.log', '!keep.log'], ['*.log']],
  ] as const)
    it(`are ${JSON.stringify(kept)} if the old rules have ${change}`, () => {
      expect(lostRules(now.join('\n'), then.join('\n'))).to.deep.equal(kept);
    });

  it('ignore, after the old rules, all that the present rules ignore', () => {
    const rules = fc.array(fc.constantFrom('*.a', '!x.a', 'x*', 'd/', '!d/', '!*.a'), { maxLength: 4 });
    const ignoredBy = (lines: string[]) =>
      ['x.a', 'y.a', 'x', 'd/x.a', 'd/y'].filter((name) => ignore().add(lines).ignores(name));
    fc.assert(
      fc.property(rules, rules, (now, then) => {
        const merged = [...then, ...lostRules(now.join('\n'), then.join('\n'))];
        expect(ignoredBy(merged)).to.include.members(ignoredBy(now));
      }),
      { numRuns: 2_000 },
    );
  });
});
