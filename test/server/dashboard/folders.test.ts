import { expect } from 'chai';
import fc from 'fast-check';
import {
  HIDDEN_MAX,
  listFolder,
  PAGE_ENTRIES,
  SEARCHED_CHARS,
  searchFolder,
} from '../../../src/server/service/folders.js';
import { SortedKeys } from '../../../src/server/stateMachine/sortedKeys.js';
import { completed } from '../../../src/util/slices/sliced.js';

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

describe('dashboard: a search', () => {
  const isHidden = (name: string) => name.endsWith('~');
  const search = (sorted: Pick<SortedKeys, 'after'>, text: string, prefix = '', after?: string) =>
    searchFolder(sorted, { prefix, after, isHidden }, text);
  const namesIn = ({ names }: { names: readonly { name: string }[] }) => names.map(({ name }) => name);

  it('matches any part of a name below the folder, in any letter case and Unicode form', () => {
    const sorted = sortedOf(['a/b/Zebra', 'a/zebra~', 'a/horse', 'b/zebra', 'zebra/a', 'a/E\u0301te\u0301']);
    expect(namesIn(completed(search(sorted, 'zEB')))).to.deep.equal(['a/b/Zebra', 'b/zebra', 'zebra/a']);
    expect(namesIn(completed(search(sorted, 'zeb', 'a/')))).to.deep.equal(['a/b/Zebra']);
    expect(namesIn(completed(search(sorted, 'zeb', 'zebra/')))).to.deep.equal([]);
    expect(namesIn(completed(search(sorted, '\u00e9t\u00e9')))).to.deep.equal(['a/E\u0301te\u0301']);
  });

  it('matches letters whose lower case depends on their place or language', () => {
    const sorted = sortedOf(['ΚΟΣΜΟΣ.txt', 'İstanbul']);
    for (const text of ['ΚΟΣ', 'μος', 'ΜΟΣ.T'])
      expect(namesIn(completed(search(sorted, text))), text).to.deep.equal(['ΚΟΣΜΟΣ.txt']);
    expect(namesIn(completed(search(sorted, 'ist')))).to.deep.equal(['İstanbul']);
  });

  it('gives each match once, in pages', () => {
    const names = numbered(3 * PAGE_ENTRIES, (number) => `a/${number}`);
    const first = completed(search(sortedOf(names), '0', 'a/'));
    const second = completed(search(sortedOf(names), '0', 'a/', first.next ?? undefined));
    expect([...namesIn(first), ...namesIn(second)]).to.deep.equal(names.slice(0, 2 * PAGE_ENTRIES));
  });

  it('pauses after each slice, and goes on although names have changed', () => {
    const names = numbered(SEARCHED_CHARS.slice / 2, (number) => number);
    const sorted = sortedOf(names);
    const work = search(sorted, 'zebra');
    expect(work.next().done).to.equal(false);
    for (const name of names.slice(0, -1)) sorted.delete(name);
    sorted.add('last zebra');
    expect(namesIn(completed(work))).to.deep.equal(['last zebra']);
  });

  it('ends a page when it has read its limit of characters', () => {
    const name = 'n'.repeat(SEARCHED_CHARS.slice);
    let count = 0;
    function* after() {
      for (;;) yield name + String((count += 1));
    }
    const { names, next } = completed(search({ after }, 'zebra'));
    expect([names, count]).to.deep.equal([[], SEARCHED_CHARS.page / SEARCHED_CHARS.slice]);
    expect(next).to.equal(name + String(count));
  });
});
