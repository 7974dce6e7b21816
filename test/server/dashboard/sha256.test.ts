import { expect } from 'chai';
import { digest, hexOf } from '../../../src/dashboard/data/sha256.js';
import { keyOf } from '../../../src/protocol/blocks.js';

describe('dashboard: SHA-256 for pages without crypto.subtle', () => {
  it("equals Node's for every length of padding, and for a whole block", () => {
    for (const length of [...Array(130).keys(), 65_536]) {
      const bytes = Uint8Array.from({ length }, (_, at) => 151 * at + length);
      expect(hexOf(digest(bytes)), `${length} bytes`).to.equal(keyOf(bytes));
    }
  });
});
