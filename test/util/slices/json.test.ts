import { expect } from 'chai';
import fc from 'fast-check';
import { parseJson } from '../../../src/util/slices/parseJson.js';
import { completed, SLICE_CHARS } from '../../../src/util/slices/sliced.js';
import { writeJson } from '../../../src/util/slices/writeJson.js';
import { counted } from '../../support/slices.js';

const LONG = 4 * SLICE_CHARS;
const numbers = Array.from({ length: LONG / 6 }, (_, at) => 100_000 + at);

/** Each is long in a different way. */
const longValues: Readonly<Record<string, unknown>> = {
  'a text': 'x'.repeat(LONG),
  'a text of escapes and pairs': '\\"\n\u0001\u{1f600}\ud800'.repeat(LONG / 7),
  'a list of texts with escapes after plain runs': Array.from({ length: 400 }, (_, at) =>
    ['', '"', '\\', '\u0001', '],', ''].join('x'.repeat(at)),
  ),
  'a list of short texts': numbers.map((number) => `],"${number}`),
  'a list of objects': numbers.map((id) => ({ id, tags: [null, true] })),
  'an object': Object.fromEntries(numbers.map((id) => [id % 2 === 0 ? `n${id}` : 999_999 - id, [id]])),
  'long values in each other': { a: 1, b: [[], numbers, { c: 'y'.repeat(LONG), d: {} }, 2], e: 'z' },
};

function outcomeOf(parse: () => unknown): string {
  try {
    return JSON.stringify(parse());
  } catch (error) {
    return String(error);
  }
}

function expectAsNative(text: string): void {
  const isSame = outcomeOf(() => completed(parseJson(text))) === outcomeOf(() => JSON.parse(text));
  expect(isSame, JSON.stringify(text.replaceAll(/(.)\1{20,}/g, '$1...').slice(0, 200))).to.equal(true);
}

describe('JSON in slices', () => {
  for (const [name, value] of Object.entries(longValues))
    it(`of ${name} is written and read as by JSON itself, with pauses`, () => {
      const json = JSON.stringify(value);
      const written = counted(writeJson(value));
      expect(written.result === json).to.equal(true);
      expect(written.pauses).to.be.at.least(4);
      for (const text of [json, JSON.stringify(value, undefined, '\t')]) {
        const read = counted(parseJson(text));
        expect(JSON.stringify(read.result) === json).to.equal(true);
        expect(read.pauses).to.be.at.least(Math.floor(text.length / SLICE_CHARS) - 1);
      }
    });

  it('of a short value needs no pause', () => {
    expect(counted(writeJson({ a: ['b'] }))).to.deep.equal({ result: '{"a":["b"]}', pauses: 0 });
    expect(counted(parseJson('{"a":["b"]}'))).to.deep.equal({ result: { a: ['b'] }, pauses: 0 });
  });

  it('is right wherever a slice ends in an escape or a pair', () => {
    for (let shift = 0; shift < 16; shift += 1) {
      const text = `${'x'.repeat(SLICE_CHARS - shift)}\u{1f600}\u0001\\"y`;
      expect(completed(writeJson(text)) === JSON.stringify(text)).to.equal(true);
      for (const value of [text, [text, 1], ['a', text]]) expectAsNative(JSON.stringify(value));
    }
  });

  it('keeps a member named __proto__, the last of two with one name, and any depth', () => {
    const long = JSON.stringify('x'.repeat(SLICE_CHARS));
    expectAsNative(`{"__proto__":{"a":1},"b":1,"c":${long},"b":2}`);
    expectAsNative(`{"__proto__":[${long}]}`);
    expectAsNative(`${'['.repeat(300)}${long}${']'.repeat(300)}`);
  });

  it('accepts what JSON.parse accepts, and refuses the rest with its error', () => {
    const long = `"${'x'.repeat(SLICE_CHARS)}"`;
    const tokens = ['[', long, ',', '{', '"a"', ':', long, ',', long, ':', '-1.5', '}', ',', 'null', ']'];
    const stray = fc.constantFrom(
      '',
      ' ',
      ',',
      ':',
      '[',
      ']',
      '{',
      '}',
      '"',
      '\\',
      '1',
      '\u00a0',
      ' '.repeat(SLICE_CHARS),
    );
    const edit = fc.tuple(fc.nat(tokens.length), fc.nat(1), stray);
    fc.assert(
      fc.property(fc.array(edit, { minLength: 1, maxLength: 2 }), (edits) => {
        const edited = edits.reduce((all, [at, removed, added]) => all.toSpliced(at, removed, added), tokens);
        expectAsNative(edited.join(''));
      }),
      { numRuns: 150 },
    );
  });
});
