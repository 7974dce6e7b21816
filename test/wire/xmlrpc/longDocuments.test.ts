import { expect } from 'chai';
import { SLICE_CHARS } from '../../../src/util/slices/sliced.js';
import { decodeLongBody } from '../../../src/wire/xmlrpc/encoding.js';
import {
  parseMethodCall,
  serializeMethodCall,
  serializeValuePieces,
  type XmlRpcValue,
} from '../../../src/wire/xmlrpc/index.js';
import { readMethodCall } from '../../../src/wire/xmlrpc/parser.js';
import { counted } from '../../support/slices.js';

const hashes = Array.from({ length: 4096 }, (_, at) => String(at).padStart(64, 'f'));
const values: Readonly<Record<string, XmlRpcValue>> = {
  'a list': hashes,
  'a list in a multicall': [new Map([['params', ['name', 1, hashes]]])],
  'a struct': new Map(hashes.map((hash) => [hash, 1])),
  'a text with references': 'a<\u{1f600}&\r'.repeat(SLICE_CHARS),
};

const callOf = (text: string): string =>
  `<methodCall><methodName>m</methodName><params><param><value><string>${text}</string></value></param></params></methodCall>`;

describe('xmlrpc: a long document', () => {
  for (const [name, value] of Object.entries(values))
    it(`with ${name} is written and read in slices`, () => {
      const text = serializeMethodCall('m', [value, 7]);
      const { result, pauses } = counted(readMethodCall(text));
      expect(serializeMethodCall('m', result.params as XmlRpcValue[]) === text).to.equal(true);
      expect(pauses).to.be.at.least(Math.floor(text.length / SLICE_CHARS) - 1);
      for (const piece of serializeValuePieces(value)) expect(piece.length).to.be.below(4 * SLICE_CHARS);
    });

  it('has the same text wherever a slice ends', () => {
    for (let shift = 0; shift < 30; shift += 1) {
      const lead = 'x'.repeat(SLICE_CHARS - shift);
      const { params } = parseMethodCall(callOf(`${lead}&#55357;&#56832;&amp;<![CDATA[<]]>y`));
      expect(params[0] === `${lead}\u{1f600}&<y`, `${shift} before the end`).to.equal(true);
    }
  });

  it('is decoded in slices that cut no character', () => {
    for (const lead of ['', 'a', 'ab', 'abc']) {
      const text = lead + '\u{1f600}'.repeat(SLICE_CHARS);
      const { result, pauses } = counted(decodeLongBody(Buffer.from(text)));
      expect(result === text).to.equal(true);
      expect(pauses).to.be.at.least(4);
    }
  });

  it('is refused for a mistake far into a text', () => {
    const lead = '&lt;'.repeat(SLICE_CHARS);
    expect(() => parseMethodCall(callOf(`${lead}&nbsp;${lead}`))).to.throw('a reference is not a valid one');
    expect(() => parseMethodCall(callOf(`${lead}]]>${lead}`))).to.throw('there is a ]]> outside of CDATA');
    expect(() => parseMethodCall(callOf(lead).slice(0, -60))).to.throw('the document ends too early');
  });
});
