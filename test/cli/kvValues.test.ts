import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { CommandError, EXIT } from '../../src/cli/shared/command.js';
import { givenHashes, givenItem, givenValue } from '../../src/cli/shared/givenValues.js';

const json = { json: true };

/** The message of a mistake in the usage. */
async function refusal(read: () => unknown): Promise<string> {
  try {
    await read();
  } catch (error) {
    if (error instanceof CommandError && error.exitCode === EXIT.usage) return error.message;
    throw error;
  }
  throw new Error('this should have been refused');
}

describe('command line: the value of a key', () => {
  it('is the list of two or more texts', async () => {
    expect(await givenValue(['cat', '1', '{}'], {})).to.deep.equal(['cat', '1', '{}']);
  });

  it('is with --json what the one text is the JSON of, also behind a byte order mark', async () => {
    for (const value of [{ a: [1, null] }, [], 'text', 0, false, null])
      for (const mark of ['', '\ufeff'])
        expect(await givenValue([mark + JSON.stringify(value)], json)).to.deep.equal(value);
  });

  it('must with --json be one text', async () => {
    for (const texts of [[], ['1', '2']])
      expect(await refusal(() => givenValue(texts, json))).to.equal(
        `with --json there must be one value, got ${texts.length}`,
      );
  });

  it('that is appended is a text, or what the text is the JSON of', () => {
    expect(givenItem('7', {})).to.equal('7');
    expect(givenItem('7', json)).to.equal(7);
  });

  it('must with --json be JSON', async () => {
    for (const [text, reason] of [
      ['cat', /^the value is not JSON: Unexpected character at position 0$/],
      ['', /^the value is empty$/],
      ['{\u201ca\u201d: 1}', /is not JSON: .*; JSON requires straight double quotes$/],
      ['[1,\u00a02]', / at position 3$/],
      [
        `[${'"a secret", '.repeat(9)}no, 1, 2, 3, 4, 5]`,
        /^the value is not JSON: Unexpected character at position 110$/,
      ],
      ['{"a\\n": 1234567890123456789}', /has a number at position 8 that would be rounded/],
      ['1234567890123456.78', /has a number at position 0 that would be rounded/],
      ['[1e-400]', /has a number at position 1 that would be rounded/],
      ['1e999', /a number is too large to be stored$/],
      ['[{"key": "a:", "value": {"b": 1}, "key": "c"}]', /has the same name twice in one object/],
    ] as const)
      for (const read of [() => givenItem(text, json), () => givenValue([text], json)])
        expect(await refusal(read)).to.match(reason);
  });
});

describe('command line: values from a file', () => {
  let directory: string;
  before(() => void (directory = mkdtempSync(join(tmpdir(), 'values-'))));
  after(() => rmSync(directory, { recursive: true }));

  function saved(bytes: string | Buffer): { file: string } {
    const file = join(directory, 'value.txt');
    writeFileSync(file, bytes);
    return { file };
  }

  const ways: Readonly<Record<string, (text: string) => string | Buffer>> = {
    'as it is': (text) => text,
    'without the last line end': (text) => text.slice(0, -1),
    'with a byte order mark and CRLF': (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
    'with blank lines at the end': (text) => `${text}\n  \n`,
    'with CR': (text) => text.replaceAll('\n', '\r'),
  };
  for (const [way, save] of Object.entries(ways))
    it(`are the same when it is saved ${way}`, async () => {
      expect(await givenValue([], saved(save('K\u00e4se\n\n x \n')))).to.deep.equal(['K\u00e4se', '', ' x ']);
      expect(await givenValue([], { ...json, ...saved(save('{\n"a": "\u00e4"\n}\n')) })).to.deep.equal({
        a: '\u00e4',
      });
      expect(await givenHashes([], saved(save('9f86 \n\n\tn4bQ+/=\n')))).to.deep.equal(['9f86', 'n4bQ+/=']);
    });

  it('are refused when it is missing, empty, no text, or given beside arguments', async () => {
    expect(await refusal(() => givenValue([], { file: join(directory, 'none') }))).to.match(
      /^cannot read .*ENOENT/,
    );
    expect(await refusal(() => givenValue([], saved('')))).to.match(/is empty; nothing was written$/);
    expect(await refusal(() => givenValue([], saved('PK\x03\x04\x14\0\0')))).to.match(/is not UTF-8/);
    expect(await refusal(() => givenValue(['a'], saved('b')))).to.match(/not both$/);
    expect(await refusal(() => givenHashes([], saved('\r\n')))).to.match(/is empty/);
  });

  it('are no hashes when a line has more than a hash in it', async () => {
    for (const line of ['9f86  notes.txt', '9f86,d081', '9f86;', '"9f86"', '9f\u200b86'])
      expect(await refusal(() => givenHashes([], saved(`d081\n${line}\n`)))).to.match(
        /, line 2 is not one hash/,
      );
  });
});
