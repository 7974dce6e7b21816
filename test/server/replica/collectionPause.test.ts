import { expect } from 'chai';
import { defaultOptions } from '../../../src/config/options.js';
import { collectionPauseMs } from '../../../src/server/replica/collectionPause.js';

const MIB = 1024 * 1024;

describe('the time that election timeouts allow for garbage collection', () => {
  it('is a millisecond for each MiB of data beyond 512, up to 2.5 s', () => {
    const pauses = [0, 512, 1024, 2048, 8192].map((mib) => collectionPauseMs(defaultOptions, mib * MIB));
    expect(pauses).to.deep.equal([0, 0, 512, 1536, 2500]);
  });

  it('is not added to timeouts that the operator has changed', () => {
    for (const changed of [{ electionMinMs: 700 }, { electionMaxMs: 4000 }])
      expect(collectionPauseMs({ ...defaultOptions, ...changed }, 3072 * MIB)).to.equal(0);
  });
});
