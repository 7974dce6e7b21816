import { expect } from 'chai';
import { inSlices } from '../../../src/util/slices/inSlices.js';
import type { Sliced } from '../../../src/util/slices/sliced.js';

/** Work that pauses for as long as the condition holds. */
function* pausing(goesOn: () => boolean, end: () => string = () => 'done'): Sliced<string> {
  while (goesOn()) yield;
  return end();
}

describe('work in slices', () => {
  it('of a single slice is done at once', () => {
    expect(inSlices(pausing(() => false))).to.equal('done');
  });

  it('lets timers run meanwhile, and ends with its result or its error', async () => {
    let hasFired = false;
    setTimeout(() => (hasFired = true), 0);
    const fail = (): never => {
      throw new RangeError('late');
    };
    const [done, failed] = await Promise.allSettled(
      [undefined, fail].map(async (end) => inSlices(pausing(() => !hasFired, end))),
    );
    expect(done).to.deep.equal({ status: 'fulfilled', value: 'done' });
    expect(failed).to.have.nested.property('reason.message', 'late');
  });

  it('keeps yielding however many other jobs are in progress', async () => {
    let isHeld = true;
    const jobs = Array.from({ length: 100 }, () => inSlices(pausing(() => isHeld)));
    isHeld = false;
    for (const job of jobs) expect(job).to.be.instanceOf(Promise);
    expect(await Promise.all(jobs.map(async (job) => job))).to.deep.equal(Array(100).fill('done'));
  });
});
