import { expect } from 'chai';
import { snapshotChunkChars } from '../../../src/server/replica/snapshotChunkSize.js';

const KIB = 1024;
const MIB = KIB * KIB;

describe('the size of snapshot chunks', () => {
  it('grows with the data from 128 MiB to 2 GiB', () => {
    const sizes = [0, 128, 256, 2048, 8192].map((mib) => snapshotChunkChars(mib * MIB, 0) / KIB);
    expect(sizes).to.deep.equal([32, 32, 64, 512, 512]);
  });

  it('grows with the round trip from 8 ms to 128 ms', () => {
    const sizes = [1, 8, 20, 128, 160].map((ms) => snapshotChunkChars(MIB, ms) / KIB);
    expect(sizes).to.deep.equal([32, 32, 80, 512, 512]);
  });
});
