import { expect } from 'chai';
import { DESCRIPTORS_MIN, sharesOf } from '../../src/process/descriptors.js';

/** A peer keeps at most this many connections to this server: an append, heartbeats, and what is late. */
const OF_A_PEER = 8;

describe('the shares of the files that a process may open', () => {
  for (const peers of [0, 2, 4, 9])
    it(`leave room for ${peers} peers and for files, however many clients there are`, () => {
      for (let limit = DESCRIPTORS_MIN; limit <= 100_000; limit = Math.ceil(limit * 1.3)) {
        const { clientsMax, sparesMax, forwardedMax } = sharesOf(limit, peers);
        expect(sparesMax, 'connections from peers').to.be.at.least(OF_A_PEER * peers);
        const taken = clientsMax + forwardedMax * peers + sparesMax + OF_A_PEER * peers;
        expect(limit - taken, `files, of ${limit}`).to.be.at.least(limit >= 500 ? 60 : 0);
        expect(clientsMax, `clients, of ${limit}`).to.be.at.least(8);
      }
    });

  it('are without end for clients where nothing limits them', () => {
    expect(sharesOf(Infinity, 2).clientsMax).to.equal(Infinity);
  });
});
