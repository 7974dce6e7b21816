import { expect } from 'chai';
import { execSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { EncodingError, utf8Text } from '../../src/util/utf8.js';

describe('the text of a file', () => {
  after(stopEverything);

  it('is UTF-8, without its byte order mark', () => {
    expect(utf8Text(Buffer.from('\ufeffKöln\r\n'), 'f')).to.equal('Köln\r\n');
  });

  for (const [what, bytes] of Object.entries({
    'Windows-1251': Buffer.from('cee0f1ea', 'hex'),
    'UTF-8 beside a stray byte': Buffer.concat([Buffer.from('Köln'), Buffer.of(0xff)]),
    'UTF-16': Buffer.from('\ufeffKöln', 'utf16le'),
    'UTF-16 without a byte order mark': Buffer.from('Bonn', 'utf16le'),
  }))
    it(`is refused in ${what}`, () => {
      expect(() => utf8Text(bytes, 'f')).to.throw(EncodingError, 'f is not UTF-8');
    });

  for (const { encoding, bytes } of [
    { encoding: 'Windows-1252', bytes: Buffer.from('Köln', 'latin1') },
    { encoding: 'UTF-16', bytes: Buffer.from('\ufeffKöln', 'utf16le') },
    { encoding: 'big-endian UTF-16', bytes: Buffer.from('\ufeffKöln', 'utf16le').swap16() },
  ])
    it(`is read after the first conversion that the refusal of ${encoding} names`, () => {
      const file = temporaryFile("Kim's file", bytes);
      execSync(/iconv .*?utf8'/.exec(new EncodingError(file, bytes).message)?.[0] ?? 'false');
      expect(utf8Text(readFileSync(`${file}.utf8`), file)).to.equal('Köln');
    });
});
