import { expect } from 'chai';
import fc from 'fast-check';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { RecentlyUsed } from '../../../src/server/stateMachine/sessions.js';

const MEBIBYTE = 1024 * 1024;

/** Bytes that the heap needs. */
function heapBytes(): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  collect();
  return process.memoryUsage().heapUsed;
}

/** How many entries of maps are passed, one after another, while `run` runs. */
function stepsThroughMaps(run: () => void): number {
  const iterator = Object.getPrototypeOf(new Map().entries()) as { next: (this: unknown) => unknown };
  const { next } = iterator;
  let steps = 0;
  iterator.next = function () {
    steps += 1;
    return next.call(this);
  };
  try {
    run();
  } finally {
    iterator.next = next;
  }
  return steps;
}

describe('a table of those used last', () => {
  it('keeps what a list in the order of use would keep', () => {
    fc.assert(
      fc.property(fc.nat(5), fc.array(fc.nat(9)), (extra, uses) => {
        const max = extra + 1;
        const table = new RecentlyUsed<number>(max);
        let order: string[] = [];
        // New ones come last, and drive out the others one by one: that shows the whole order.
        const newOnes = Array.from({ length: max }, (_, number) => `new ${number}`);
        for (const [value, key] of [...uses.map(String), ...newOnes].entries()) {
          table.use(key, value);
          order = [...order.filter((other) => other !== key), key].slice(-max);
          expect([...table.freeze()].map(([kept]) => kept)).to.have.members(order);
          expect([table.size, table.get(key)]).to.deep.equal([order.length, value]);
        }
      }),
    );
  });

  it('needs no more memory when the same few are used for ever, after others were forgotten', function () {
    const table = new RecentlyUsed<string>(10_000);
    for (let key = 0; key <= 10_000; key += 1) table.use(`key${key}`, 'x');
    const useFew = (): void => {
      for (let use = 0; use < 500_000; use += 1) table.use(`few${use % 16}`, `value ${use}`);
    };
    useFew();
    const before = heapBytes();
    useFew();
    expect((heapBytes() - before) / MEBIBYTE).to.be.lessThan(5);
    expect(table.size).to.equal(10_000);
  });

  it('goes through no others to forget one, however many there are', () => {
    const steps = stepsThroughMaps(() => {
      const table = new RecentlyUsed<string>(1_000);
      for (let key = 0; key < 20_000; key += 1) table.use(`key${key}`, 'x');
      expect(table.size).to.equal(1_000);
    });
    expect(steps).to.equal(0);
  });

  it('needs no more memory when new ones come for ever', function () {
    const table = new RecentlyUsed<string>(16);
    const before = heapBytes();
    for (let key = 0; key < 200_000; key += 1) table.use(`key${key}`, 'x');
    expect((heapBytes() - before) / MEBIBYTE).to.be.lessThan(5);
    expect(table.size).to.equal(16);
  });
});
