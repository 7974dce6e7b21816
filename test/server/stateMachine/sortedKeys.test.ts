import { isUtf8 } from 'node:buffer';
import { expect } from 'chai';
import fc from 'fast-check';
import {
  nameOfBytes,
  bytesOfName,
  isBinaryName,
  readQuery,
  writeQuery,
} from '../../../src/protocol/binaryNames.js';
import type { KeyPage } from '../../../src/protocol/command.js';
import { encodeDelete, encodePut } from '../../../lab/sim/commandTexts.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { SortedKeys, type KeyQuery, AFTER_ALL_BYTES } from '../../../src/server/stateMachine/sortedKeys.js';

const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

function pagesOf(
  keys: { page(query: KeyQuery): KeyPage },
  prefix: string,
  limit: number,
): (readonly string[])[] {
  const pages: (readonly string[])[] = [];
  for (let after: string | null = ''; after !== null;) {
    const page: KeyPage = keys.page({ prefix, after, limit });
    pages.push(page.keys);
    after = page.next;
  }
  return pages;
}

describe('the keys in order', () => {
  it('are those with the prefix, by their bytes in UTF-8, whatever was added and deleted', () => {
    const unit = fc.constantFrom(
      'a',
      'b',
      '\0',
      '\ud7ff',
      '\ue000',
      '\uf800',
      '\uffff',
      '\u{10000}',
      '\u{10ffff}',
    );
    const key = fc.string({ unit, minLength: 1, maxLength: 3 });
    const bound = fc.string({ unit, maxLength: 2 });
    const query = fc.record({ prefix: bound, after: bound, limit: fc.integer({ min: 1, max: 20 }) });
    fc.assert(
      fc.property(fc.array(key, { size: 'medium' }), query, (toggled, asked) => {
        const keys = new SortedKeys();
        const model = new Set<string>();
        for (const each of toggled) {
          if (model.delete(each)) keys.delete(each);
          else {
            model.add(each);
            keys.add(each);
          }
        }
        const all = [...model]
          .filter((each) => each.startsWith(asked.prefix) && byBytes(each, asked.after) > 0)
          .sort(byBytes);
        const page = all.slice(0, asked.limit);
        expect(keys.page(asked)).to.deep.equal({
          keys: page,
          next: all.length > asked.limit ? page.at(-1) : null,
        });
      }),
      { numRuns: 300 },
    );
  });

  it('come once each in the pages of 100,000, also after whole ranges are deleted', () => {
    const keys = new SortedKeys();
    const all = Array.from({ length: 100_000 }, (_, at) => `k${(at * 7919) % 100_000}`);
    for (const key of all) keys.add(key);
    const isDeleted = (key: string): boolean => /^k[159]/.test(key);
    for (const key of all.filter(isDeleted)) keys.delete(key);
    expect(pagesOf(keys, '', 1000).flat().join()).to.equal(
      all
        .filter((key) => !isDeleted(key))
        .sort()
        .join(),
    );
    expect(pagesOf(keys, 'k42', 1000).map(({ length }) => length)).to.deep.equal([1000, 111]);
    expect(pagesOf(keys, 'k5', 1000)).to.deep.equal([[]]);
  });

  it('come in shorter pages when they are long', () => {
    const keys = new SortedKeys();
    for (let at = 0; at < 100; at += 1) keys.add(String(at).padEnd(4096, 'x'));
    expect(pagesOf(keys, '', 1000).map(({ length }) => length)).to.deep.equal([64, 36]);
  });

  it('are the same on a server that has loaded a snapshot', () => {
    const state = new ServiceState();
    const loaded = new ServiceState();
    const commands = [
      encodePut('c', 1),
      encodePut('b', []),
      encodePut('a', 1),
      encodePut('c', 2),
      encodeDelete('b'),
      encodeDelete('x'),
    ];
    commands.forEach((command, at) => state.apply({ term: 1, index: at + 1, kind: 'command', command }));
    loaded.apply({ term: 1, index: 1, kind: 'command', command: encodePut('outdated', 1) });
    const loader = loaded.load();
    loader.add(state.snapshot(1000).next().value ?? '');
    loader.install(commands.length);
    for (const { keys } of [state, loaded]) expect(pagesOf(keys, '', 1)).to.deep.equal([['a'], ['c']]);
  });
});

describe('binary names', () => {
  const unit = fc.constantFrom(
    'a',
    '\0',
    '+',
    '%',
    '&',
    '\x80',
    '\x90',
    '\xa9',
    '\xc0',
    '\xc3',
    '\xe0',
    '\xed',
    '\xef\xbb\xbf',
    '\xf0\x9f\x92',
    '\xf4',
    '\xff',
  );
  const byteStrings = fc.string({ unit, maxLength: 5 });

  it('keep their bytes, also in a URL, and are exactly the names that are not UTF-8', () => {
    fc.assert(
      fc.property(byteStrings, (bytes) => {
        const name = nameOfBytes(bytes);
        const buffer = Buffer.from(bytes, 'latin1');
        expect(bytesOfName(name)).to.equal(bytes);
        expect(isBinaryName(name)).to.equal(!isUtf8(buffer));
        if (isUtf8(buffer)) expect(name).to.equal(buffer.toString());
        expect(readQuery(writeQuery({ name, other: '' })).get('name')).to.equal(name);
      }),
      { numRuns: 5_000 },
    );
  });

  it('are converted at any length', () => {
    const bytes = 'a\x80\xff'.repeat(100_000);
    const name = 'a\udc80\udcff'.repeat(100_000);
    expect(nameOfBytes(`${bytes}\xc3\xa9`)).to.equal(`${name}é`);
    expect(bytesOfName(`${name}é`)).to.equal(`${bytes}\xc3\xa9`);
  });

  it('are sorted and counted among the other names by their bytes, in both directions', () => {
    const all = [...new Set(fc.sample(byteStrings, 5_000))];
    const keys = new SortedKeys();
    for (const bytes of all) keys.add(nameOfBytes(bytes));
    for (const bytes of all.splice(0, 500)) keys.delete(nameOfBytes(bytes));
    all.sort();
    fc.assert(
      fc.property(byteStrings, fc.oneof(byteStrings, fc.constant(AFTER_ALL_BYTES)), (from, end) => {
        const expected = all.filter((bytes) => bytes >= from && bytes < end).map(nameOfBytes);
        expect([...keys.range({ from, end })]).to.deep.equal(expected);
        expect([...keys.range({ from, end }, true)]).to.deep.equal(expected.toReversed());
        expect(keys.count({ from, end })).to.equal(expected.length);
      }),
      { numRuns: 40 },
    );
  });

  it('do not include the other lone surrogates that release 0.1 has stored, which stay listed', () => {
    const names = ['aé', 'a\ud800', 'a\udcc3\udca9'];
    const keys = new SortedKeys();
    for (const name of [...names, 'a\udcff']) keys.add(name);
    expect(pagesOf(keys, 'a', 10)).to.deep.equal([names]);
  });
});
