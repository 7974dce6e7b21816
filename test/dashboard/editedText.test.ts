import { expect } from 'chai';
import fc from 'fast-check';
import { editedText, storedJson, storedText } from '../../src/dashboard/data/editedText.js';

describe("the text in the dashboard's editor", () => {
  for (const { what, stored, shown, saved } of [
    { what: 'LF', stored: 'a\nb', shown: 'a\nb', saved: 'x\na\nb' },
    { what: 'CRLF', stored: 'a\r\nb\r\n', shown: 'a\nb\n', saved: 'x\r\na\r\nb\r\n' },
    { what: 'a byte order mark at the start', stored: '\ufeffa', shown: 'a', saved: '\ufeffx\na' },
  ])
    it(`keeps ${what} when a line is added`, () => {
      const edited = editedText(stored);
      expect(edited.text).to.equal(shown);
      expect(storedText({ ...edited, text: `x\n${shown}` })).to.equal(saved);
    });

  for (const { stored, reason } of [
    { stored: 'a\r\nb\n', reason: 'mixed line ends' },
    { stored: 'a\rb', reason: 'a lone CR' },
    { stored: 'a\r\r\n', reason: 'a lone CR' },
    { stored: 'a\0b', reason: 'a zero byte' },
    { stored: 'a\ud800', reason: 'half of a surrogate pair' },
  ])
    it(`refuses ${JSON.stringify(stored)}, which has ${reason}`, () => {
      expect(() => editedText(stored)).to.throw(reason);
    });

  it('refuses to save a character that UTF-8 would replace', () => {
    expect(() => storedText({ text: '\ud800' })).to.throw('half of a surrogate pair');
  });
});

describe("JSON in the dashboard's editor", () => {
  for (const { typed, stored } of [
    { typed: '{"id":1234567890123456789}', stored: '{"id":1234567890123456800}' },
    { typed: '[1.10]', stored: '[1.1]' },
    { typed: '0.12345678901234567890', stored: '0.12345678901234568' },
    { typed: '1e999', stored: 'null' },
    { typed: '-0', stored: '0' },
    { typed: '{"a":1,"a":2}', stored: '{"a":2}' },
    { typed: '{"b":1,"1":2}', stored: '{"1":2,"b":1}' },
  ])
    it(`refuses ${typed}, which would change`, () => {
      expect(() => storedJson(typed)).to.throw(
        `${typed} would be stored as ${stored}. Correct it, or choose Text`,
      );
    });

  it('allows any white space and escapes', () => {
    expect(storedJson(String.raw` { "a b" : [ "\u00e9\/\"", 1.5 ] } `)).to.deep.equal({
      'a b': ['é/"', 1.5],
    });
  });

  it('accepts every value as the editor shows it', () => {
    fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        expect(JSON.stringify(storedJson(JSON.stringify(value, null, 2)))).to.equal(JSON.stringify(value));
      }),
    );
  });
});
