import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { inSlices, inSlicesInTurn } from '../../../src/util/slices/inSlices.js';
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

  it('runs synchronously while too many other jobs are in progress', async () => {
    let isHeld = true;
    const held = Array.from({ length: 16 }, async () => inSlices(pausing(() => isHeld)));
    let slices = 3;
    const crowded = inSlices(pausing(() => (slices -= 1) > 0));
    isHeld = false;
    await Promise.all(held);
    expect(crowded).to.equal('done');
  });
});

describe('work in slices that waits for its turn', () => {
  const staying = { onHangUp: () => undefined };
  let isHeld: boolean;
  let held: Promise<unknown>;

  beforeEach(() => {
    isHeld = true;
    const fail = (): never => {
      throw new RangeError('a failed job also ends its turn');
    };
    held = Promise.allSettled(
      Array.from({ length: 8 }, async () =>
        inSlicesInTurn(
          pausing(() => isHeld, fail),
          staying,
        ),
      ),
    );
  });

  afterEach(() => {
    isHeld = false;
    return held;
  });

  it('does not wait if it has a single slice', () => {
    expect(
      inSlicesInTurn(
        pausing(() => false),
        staying,
      ),
    ).to.equal('done');
  });

  it('runs only the first slice of each job of a burst, and later the jobs in order', async () => {
    const slices: number[] = [];
    const ids = Array.from({ length: 100 }, (_, id) => id);
    function* job(id: number): Sliced<number> {
      slices.push(id);
      yield;
      slices.push(id);
      return id;
    }
    const jobs = ids.map(async (id) => inSlicesInTurn(job(id), staying));
    await nextTurn();
    expect(slices.splice(0)).to.deep.equal(ids);
    isHeld = false;
    expect(await Promise.all(jobs)).to.deep.equal(ids);
    expect(slices).to.have.members(ids);
    // Jobs overlap, so each one may be overtaken by the seven that run beside it.
    expect(slices.filter((id, at) => id > at + 7)).to.deep.equal([]);
  });

  it('is ended by its check when its turn comes too late', async () => {
    let slices = 0;
    const job = inSlicesInTurn(
      pausing(() => (slices += 1) < 5),
      staying,
      () => expect.fail('too late'),
    );
    isHeld = false;
    expect(await Promise.allSettled([job])).to.have.nested.property('[0].reason.message', 'too late');
    expect(slices).to.equal(1);
  });

  it('finishes without a turn when its caller hangs up', async () => {
    let hangUp = (): void => undefined;
    let slices = 3;
    const job = inSlicesInTurn(
      pausing(() => (slices -= 1) > 0),
      { onHangUp: (listener) => void (hangUp = listener) },
    );
    hangUp();
    expect(await job).to.equal('done');
  });
});
