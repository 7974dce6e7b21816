import { expect } from 'chai';
import { fingerprint } from '../../../src/server/stateMachine/entry/fingerprint.js';

function fnv1a(text: string) {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}

describe('the fingerprint of a command', () => {
  it('is FNV-1a of the code units, which stored sessions rely on', () => {
    expect(fingerprint('foobar')).to.equal(0xbf9cf968);
    const lengths = [1, 1_000, 384 * 1024, 384 * 1024 + 1, 2];
    for (const text of ['', ...lengths.map((length) => ''.padEnd(length, 'é€\ud800a😀'))])
      expect(fingerprint(text)).to.equal(fnv1a(text));
  });
});
