import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { decodeText } from '../../src/util/decodeText.js';

describe('a text file that is not Unicode', () => {
  it('is read as Python reads Windows-1252; the five unassigned bytes keep their values', () => {
    const bytes = Buffer.from(Array.from({ length: 128 }, (_, index) => 128 + index));
    const program =
      'import json; print(json.dumps("".join(bytes([b]).decode("cp1252", "ignore") or chr(b) for b in range(128, 256))))';
    expect(decodeText(bytes)).to.equal(JSON.parse(execFileSync('python3', ['-c', program]).toString()));
  });

  it('keeps its lines of UTF-8, and loses their byte order mark', () => {
    const bytes = Buffer.concat([Buffer.from('\ufeffclé\r\n'), Buffer.from('Kim\x92s\n', 'latin1')]);
    expect(decodeText(bytes)).to.equal('clé\r\nKim’s\n');
  });

  it('keeps a lone surrogate in UTF-16, in both byte orders', () => {
    const text = 'a\ud800b\ufffd\udc00\ud800';
    const bytes = Buffer.from(text, 'utf16le');
    expect([decodeText(bytes), decodeText(bytes.swap16())]).to.deep.equal([text, text]);
  });
});
