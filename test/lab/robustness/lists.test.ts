import { expect } from 'chai';
import fc from 'fast-check';
import { checkKeyValues, type KeyOperation } from '../../../lab/kit/linearizability/index.js';
import { checkList, type Append, type ListRead } from '../../../lab/robustness/checks/lists.js';

const a = { item: 'a', invokedAt: 0, returnedAt: 1 };
const b = { item: 'b', invokedAt: 2, returnedAt: 3 };
const read = (...items: string[]) => ({ items, invokedAt: 4, returnedAt: 5 });

describe('the check of a list that only grows', () => {
  for (const [what, reads, final, message] of [
    ['a lost item', [], ['a'], '"b" is lost'],
    ['a repeated item', [], ['a', 'b', 'b'], 'appended twice'],
    ['a reversed order', [], ['b', 'a'], 'the append of "b" has missed the append of "a"'],
    ['a stale read', [read('a')], ['a', 'b'], 'has missed the append of "b"'],
    ['a read of another history', [read('a', 'c')], ['a', 'b'], 'a read saw "c"'],
  ] as const)
    it(`names ${what}`, () => {
      expect(() => checkList([a, b], reads, final)).to.throw(message);
    });

  it('agrees with the search for a linearization', () => {
    const items = ['a', 'b', 'c'];
    const interval = fc
      .tuple(fc.nat(6), fc.nat(6))
      .map(([at, ms]) => ({ invokedAt: at, returnedAt: at + ms + 0.5 }));
    const verdicts = new Set<boolean>();
    const agrees = fc.property(
      fc.array(fc.tuple(interval, fc.boolean()), { minLength: 3, maxLength: 3 }),
      fc.array(fc.tuple(interval, fc.nat(3)), { maxLength: 3 }),
      fc.shuffledSubarray(items, { minLength: 2 }),
      (writes, views, final) => {
        const appends = writes.map(([times, isUnknown], at) => ({
          ...times,
          ...(isUnknown && { returnedAt: Infinity }),
          item: items[at] ?? '',
        }));
        const reads = views.map(([times, length]) => ({ ...times, items: final.slice(0, length) }));
        const isLinearizable = search(appends, [...reads, { items: final, invokedAt: 98, returnedAt: 99 }]);
        verdicts.add(isLinearizable);
        if (isLinearizable) checkList(appends, reads, final);
        else expect(() => checkList(appends, reads, final)).to.throw();
      },
    );
    fc.assert(agrees, { numRuns: 2_000 });
    expect(verdicts.size).to.equal(2);
  });
});

function search(appends: readonly Append[], reads: readonly ListRead[]): boolean {
  const operations = [
    ...appends.map(({ item, invokedAt, returnedAt }) => ({
      ...{ kind: 'kvAppend', value: item, invokedAt, returnedAt, outcome: { status: 'ok' } },
      ...(returnedAt === Infinity && { returnedAt: null, outcome: { status: 'unknown' } }),
    })),
    ...reads.map(({ items, ...times }) => ({
      ...times,
      kind: 'kvGet',
      outcome: { status: 'ok', ...(items.length > 0 && { value: items }) },
    })),
  ];
  return (
    checkKeyValues(operations.map((call, id) => ({ ...call, id, client: '', key: 'k' }) as KeyOperation))
      .ok === true
  );
}
