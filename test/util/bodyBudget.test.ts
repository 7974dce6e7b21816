import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import fc from 'fast-check';
import { BodyBudget } from '../../src/util/bodyBudget.js';

describe('the budget for bodies', () => {
  it('keeps no reserve for slow bodies, whatever they have announced', () => {
    const budget = new BodyBudget(32_000);
    for (let slow = 0; slow < 40; slow += 1) expect(budget.open().tryAdd(100, 14_000)).to.equal(true);
    const fast = budget.open();
    for (let left = 19_000; left >= 0; left -= 1_000) expect(fast.tryAdd(1_000, left)).to.equal(true);
    expect([budget.used, budget.counts.waits]).to.deep.equal([24_000, 0]);
  });

  it('leaves the last free bytes to the body with the least remainder', async () => {
    const budget = new BodyBudget(32_000);
    const [nearlyDone, other] = [budget.open(), budget.open()];
    expect([nearlyDone.tryAdd(15_000, 4_000), other.tryAdd(13_000, 9_000)]).to.deep.equal([true, true]);
    const wait = other.add(1_000, 8_000);
    expect([budget.waiting, nearlyDone.tryAdd(4_000, 0)]).to.deep.equal([1, true]);
    nearlyDone.release();
    expect(await wait).to.equal(true);
  });

  it('admits a small body while large bodies fill it', () => {
    const budget = new BodyBudget(32_000);
    budget.open().force(32_000);
    expect([budget.open().tryAdd(500, 500), budget.open().tryAdd(500, 5_000)]).to.deep.equal([true, false]);
  });

  it('lets any bodies finish, with no more than the capacity, the reserve and the largest of them', () =>
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.array(fc.integer({ min: 1, max: 400 }), { minLength: 1, maxLength: 30 }), {
          maxLength: 40,
          size: 'max',
        }),
        async (bodies) => {
          const budget = new BodyBudget(3_200);
          const sumOf = (chunks: number[]) => chunks.reduce((sum, chunk) => sum + chunk, 0);
          const bound = 3_200 + 400 + Math.max(...bodies.map(sumOf));
          await Promise.all(
            bodies.map(async (chunks) => {
              const share = budget.open();
              for (const [at, chunk] of chunks.entries()) {
                expect(await share.add(chunk, sumOf(chunks.slice(at + 1)))).to.equal(true);
                expect(budget.used).to.be.at.most(bound);
                await nextTurn();
              }
              share.release();
            }),
          );
          expect([budget.used, budget.waiting]).to.deep.equal([0, 0]);
        },
      ),
    ));
});
