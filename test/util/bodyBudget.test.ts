import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import fc from 'fast-check';
import { BodyBudget } from '../../src/util/bodyBudget.js';

const MB = 1_000_000;

describe('the budget for bodies', () => {
  afterEach(() => mock.reset());

  it('keeps no reserve for slow bodies, whatever they have announced', () => {
    const budget = new BodyBudget(32_000);
    for (let slow = 0; slow < 40; slow += 1) expect(budget.open().tryAdd(100, 14_000)).to.equal(true);
    const fast = budget.open();
    for (let left = 19_000; left >= 0; left -= 1_000) expect(fast.tryAdd(1_000, left)).to.equal(true);
    expect([budget.used, budget.counts.waits]).to.deep.equal([24_000, 0]);
  });

  it('lets a body wait for one that is complete', async () => {
    const budget = new BodyBudget(32_000);
    const nearlyDone = budget.open();
    const other = budget.open();
    expect([nearlyDone.tryAdd(15_000, 4_000), other.tryAdd(13_000, 9_000)]).to.deep.equal([true, true]);
    expect(nearlyDone.tryAdd(4_000, 0)).to.equal(true);
    const wait = other.add(1_000, 8_000);
    expect(budget.waiting).to.equal(1);
    nearlyDone.release();
    expect(await wait).to.equal(true);
  });

  it('lets fast bodies pass a slow one that has the least remainder', async () => {
    mock.timers.enable({ apis: ['setInterval'] });
    const budget = new BodyBudget(32 * MB);
    const [slow, ...fast] = Array.from({ length: 4 }, () => budget.open());
    expect(slow.tryAdd(MB, 2 * MB)).to.equal(true);
    for (const share of fast) expect(share.tryAdd(9.6 * MB, 5 * MB)).to.equal(true);
    // Less than any remainder is free after this chunk.
    expect(slow.tryAdd(0.5 * MB, 1.9 * MB)).to.equal(true);
    const finished = fast.map(async (share) => {
      expect(await share.add(5 * MB, 0)).to.equal(true);
      expect(budget.used).to.be.below(37 * MB);
      share.release();
    });
    expect(budget.waiting).to.equal(3);
    mock.timers.tick(200);
    await Promise.all(finished);
    expect(budget.used).to.equal(1.5 * MB);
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
