import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import fc from 'fast-check';
import { Budget, type Holder, type Share } from '../../src/util/budget.js';

describe('a budget', () => {
  let budget: Budget;
  let events: string[];

  beforeEach(() => {
    budget = new Budget(3_200);
    events = [];
  });
  afterEach(() => mock.reset());

  /** Asks for this amount, and records how that ends. */
  function ask(name: string, amount: number, holder: Holder = {}, given?: Share): Share {
    const share = given ?? budget.open({ evict: () => events.push(`${name} evicted`), ...holder });
    const record = (isAdmitted: boolean): unknown => events.push(isAdmitted ? name : `${name} refused`);
    const wait = share.add(amount);
    if (wait === true) record(true);
    else void wait.then(record);
    return share;
  }

  async function newEvents(polls = 0): Promise<string[]> {
    for (let poll = 0; poll < polls; poll += 1) mock.timers.tick(100);
    await nextTurn();
    return events.splice(0);
  }

  it('admits waiters in their order, although a later one would fit', async () => {
    const first = ask('first', 2_000);
    const second = ask('second', 3_000);
    ask('third', 1_000);
    expect(await newEvents()).to.deep.equal(['first']);
    first.release();
    first.release();
    expect(await newEvents()).to.deep.equal(['second']);
    second.release();
    expect([await newEvents(), budget.used]).to.deep.equal([['third'], 1_000]);
  });

  it('lets small holders pass within a reserve, and they cannot starve a large one', async () => {
    const first = ask('first', 3_200);
    ask('large', 5_000);
    for (const number of [1, 2, 3, 4, 5]) ask(`small ${number}`, 100);
    expect(await newEvents()).to.deep.equal(['first', 'small 1', 'small 2', 'small 3', 'small 4']);
    first.release();
    expect(await newEvents()).to.deep.equal(['large']);
  });

  it('runs a holder that exceeds the capacity alone, unless that is forbidden', async () => {
    ask('huge', 10_000);
    ask('next', 200);
    expect(await newEvents()).to.deep.equal(['huge']);
    expect(new Budget(3_200, false).open().tryAdd(10_000)).to.equal(false);
  });

  it('counts a piece once, until its last holder has released it', () => {
    const piece = { length: 3_000 };
    const shares = Array.from({ length: 50 }, () => budget.open());
    for (const share of shares) expect(share.tryAdd(piece)).to.equal(true);
    for (const share of shares.slice(1)) share.release();
    expect(budget.used).to.equal(3_000);
    shares[0]?.release();
    expect(budget.used).to.equal(0);
  });

  it('ends the wait of a holder that releases its share or gives up, and admits the next', async () => {
    mock.timers.enable({ apis: ['setInterval'] });
    ask('first', 2_000);
    const gone = ask('gone', 2_000);
    ask('late', 2_000, { givesUp: () => true });
    ask('last', 1_000);
    gone.release();
    expect(await newEvents()).to.deep.equal(['first', 'gone refused']);
    expect(await newEvents(1)).to.deep.equal(['late refused', 'last']);
  });

  it('notices that its capacity has grown', async () => {
    mock.timers.enable({ apis: ['setInterval'] });
    let capacity = 0;
    budget = new Budget(() => capacity, false);
    ask('first', 1_000);
    expect(await newEvents(1)).to.deep.equal([]);
    capacity = 1_000;
    expect(await newEvents(1)).to.deep.equal(['first']);
  });

  it('admits a small waiter behind a large one when the reserve has room again', async () => {
    mock.timers.enable({ apis: ['setInterval'] });
    ask('first', 3_200);
    ask('large', 3_200);
    const [small] = [1, 2, 3, 4, 5].map((number) => ask(`small ${number}`, 100));
    await newEvents();
    small?.release();
    expect(await newEvents(1)).to.deep.equal(['small 5']);
  });

  it('lets preferred waiters take turns with the others', async () => {
    const shares = new Map(
      ['a', 'b', 'c', 'd', 'X', 'Y'].map((name) => [name, ask(name, 3_200, { isPreferred: name < 'a' })]),
    );
    let order = '';
    for (let [name] = await newEvents(); name !== undefined; [name] = await newEvents()) {
      order += name;
      shares.get(name)?.release();
    }
    expect(order).to.equal('abXcYd');
  });

  it('evicts stalled holders only as far as others wait', async () => {
    mock.timers.enable({ apis: ['setInterval'] });
    let bytes = 0;
    ask('small', 50, { progress: () => 0 });
    for (const name of ['one', 'two', 'three']) ask(name, 600, { progress: () => 0 });
    ask('slow', 600, { progress: () => (bytes += 1_000) });
    ask('at work', 600, { progress: () => undefined });
    expect(await newEvents(100)).to.have.length(6);
    ask('older', 600);
    ask('newest', 600);
    expect(await newEvents(9)).to.deep.equal([]);
    expect(await newEvents(1)).to.deep.equal(['one evicted', 'two evicted', 'older', 'newest']);
    ask('huge', 3_000);
    expect(await newEvents(100)).to.deep.equal(['three evicted']);
  });

  it('evicts a silent holder after eight seconds, although no single waiter stays that long', async () => {
    mock.timers.enable({ apis: ['setInterval'] });
    ask('silent', 3_200, { progress: () => 0 });
    for (let second = 0; second < 8; second += 1) {
      const waiter = ask('impatient', 1_000);
      await newEvents(3);
      waiter.release();
      await newEvents(7);
    }
    expect(budget.counts).to.deep.equal({ waits: 8, refusals: 0, evictions: 0 });
    ask('last', 1_000);
    expect(await newEvents(1)).to.deep.equal(['silent evicted', 'last']);
  });

  it('keeps the order of a long queue that many waiters leave', async () => {
    const first = ask('first', 3_200);
    const shares = Array.from({ length: 100_000 }, () => budget.open());
    const waits = shares.map((share) => share.add(3_200));
    for (const share of shares.slice(0, -2).reverse()) share.release();
    expect(budget.waiting).to.equal(2);
    first.release();
    expect([await waits[0], await waits.at(-2), budget.waiting]).to.deep.equal([false, true, 1]);
    shares.at(-1)?.release();
  });

  it('evicts the oldest of those that cannot wait, but never a sole holder', () => {
    const [one, two, three] = ['one', 'two', 'three'].map((name) =>
      budget.open({ evict: () => events.push(name) }),
    );
    one?.hold(5_000);
    one?.hold(0);
    two?.hold(1_300);
    one?.hold(1_300);
    three?.hold(1_300);
    expect([events.splice(0), budget.used]).to.deep.equal([['two'], 2_600]);
    one?.hold(2_000);
    expect([events, budget.used]).to.deep.equal([['one'], 1_300]);
  });

  it('lets many small holders that grow finish one by one', async () => {
    let peak = 0;
    const grow = async (share: Share): Promise<void> => {
      for (let step = 0; step < 20; step += 1) {
        await share.add(5);
        peak = Math.max(peak, budget.used);
        await nextTurn();
      }
      share.release();
    };
    await Promise.all(Array.from({ length: 300 }, () => grow(budget.open())));
    expect(peak).to.be.at.most(3_200 + 2 * 400 + 100);
  });

  it('lets any holders that grow finish, with little more than the capacity and the largest of them', () =>
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.array(fc.integer({ min: 1, max: 400 }), { minLength: 1, maxLength: 30 }), {
          maxLength: 40,
          size: 'max',
        }),
        async (holders) => {
          const totals = holders.map((steps) => steps.reduce((sum, step) => sum + step));
          // Each holder may bring one small first step with it.
          const bound = 3_200 + 2 * 400 + Math.max(...totals) + 100 * holders.length;
          await Promise.all(
            holders.map(async (steps) => {
              const share = budget.open();
              for (const step of steps) {
                expect(await share.add(step)).to.equal(true);
                expect(budget.used).to.be.at.most(bound);
              }
              share.release();
            }),
          );
          expect([budget.used, budget.waiting]).to.deep.equal([0, 0]);
        },
      ),
    ));
});
