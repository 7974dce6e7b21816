import { expect } from 'chai';
import fc from 'fast-check';
import { HIDDEN_MAX, listFolder, PAGE_ENTRIES } from '../../../src/server/service/folders.js';
import { SortedKeys } from '../../../src/server/stateMachine/sortedKeys.js';

function sortedOf(names: readonly string[]): SortedKeys {
  const sorted = new SortedKeys();
  for (const name of names) sorted.add(name);
  return sorted;
}

function pagesOf(
  sorted: Pick<SortedKeys, 'after'>,
  prefix: string,
  isHidden = (name: string) => name.endsWith('~'),
): string[][] {
  const pages: string[][] = [];
  for (let after: string | null | undefined; after !== null;) {
    const { names, next } = listFolder(sorted, { prefix, after, isHidden });
    pages.push(names.map(({ name }) => name));
    after = next;
  }
  return pages;
}

const numbered = (count: number, nameOf: (number: string) => string): string[] =>
  Array.from({ length: count }, (_, at) => nameOf(String(at).padStart(6, '0')));

describe('dashboard: folders', () => {
  it('list each visible name or its subfolder once, in the order of code points', () => {
    const text = (maxLength: number): fc.Arbitrary<string> =>
      fc
        .array(fc.constantFrom('a', '/', '.', '0', '~', '\uffff', '\u{10ffff}'), { maxLength })
        .map((all) => all.join(''));
    fc.assert(
      fc.property(fc.array(text(5), { maxLength: 80, size: 'max' }), text(2), (names, prefix) => {
        const expected = names
          .filter((name) => name.startsWith(prefix) && !name.endsWith('~'))
          .map((name) => prefix + name.slice(prefix.length).replace(/\/.*/s, '/'))
          .sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
        expect(pagesOf(sortedOf(names), prefix).flat()).to.deep.equal([...new Set(expected)]);
      }),
    );
  });

  it('continue on the next page after a name and after a subfolder, and end without an empty page', () => {
    const names = numbered(2 * PAGE_ENTRIES, (number) => `top/${number}`);
    const halves = (all: string[]): string[][] => [all.slice(0, PAGE_ENTRIES), all.slice(PAGE_ENTRIES)];
    expect(pagesOf(sortedOf(names), 'top/')).to.deep.equal(halves(names));
    const nested = names.flatMap((name) => [`${name}/a`, `${name}/b`]);
    expect(pagesOf(sortedOf(nested), 'top/')).to.deep.equal(halves(names.map((name) => `${name}/`)));
  });

  it('read one name of a subfolder, however many it has', () => {
    const sorted = sortedOf([...numbered(5_000, (number) => `large/${number}`), 'z']);
    const read: string[] = [];
    expect(pagesOf(sorted, '', (name) => read.push(name) < 0)).to.deep.equal([['large/', 'z']]);
    expect(read).to.deep.equal(['large/000000', 'z']);
  });

  it('end a page within a long run of hidden names, and lose nothing behind it', () => {
    const sorted = sortedOf([...numbered(HIDDEN_MAX + 5, (number) => `old/${number}~`), 'old/kept', 'a']);
    expect(pagesOf(sorted, '')).to.deep.equal([['a'], ['old/']]);
  });
});
