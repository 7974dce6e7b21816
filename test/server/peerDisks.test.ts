import { expect } from 'chai';
import { comparePeerDisks } from '../../src/server/health/peerDisks.js';

type Peer = number | 'in memory' | 'silent' | 'crashed' | 'learner';

/** Whether a leader with 100 bytes of room lifts its limit, and how many peers it asks. Numbers are free bytes. */
async function compare(
  peers: readonly Peer[],
  { isLeader = true, isNear = true } = {},
): Promise<[boolean, number]> {
  const limit = { isNear, capacityBytes: 100, isLifted: true, mayCompact: false };
  let asked = 0;
  await comparePeerDisks({
    node: { isLeader, status: { reachablePeers: peers.map((_peer, id) => id) } },
    servers: peers.length + 1,
    limit,
    sampleOf: (id) => {
      asked += 1;
      const peer = peers[id];
      if (peer === 'silent') return Promise.reject(new Error('no answer'));
      return Promise.resolve({
        lifecycle: peer === 'crashed' ? 'crashed' : 'running',
        isLearner: peer === 'learner',
        disk: typeof peer === 'number' ? { directory: 'd', freeBytes: peer, totalBytes: peer } : null,
      });
    },
  });
  expect(limit.mayCompact, 'whether the history may be compacted').to.equal(
    isLeader && isNear && !limit.isLifted,
  );
  return [limit.isLifted, asked];
}

describe('server: the disks of the peers', () => {
  it('lift the limit of a leader when a majority without it has much more free space', async () => {
    expect(await compare([201, 'in memory'])).to.deep.equal([true, 2]);
    expect(await compare([999, 999, 999, 0])).to.deep.equal([true, 4]);
  });

  it('leave it where the cluster would have no majority without the leader', async () => {
    const clusters: Peer[][] = [
      [],
      [999],
      [100, 100],
      [999, 200],
      [999, 'silent'],
      [999, 'crashed'],
      [999, 'learner'],
    ];
    for (const peers of clusters)
      expect(await compare(peers), peers.join()).to.deep.equal([false, peers.length]);
  });

  it('are asked for only by a leader that is near its limit', async () => {
    for (const server of [{ isLeader: false }, { isNear: false }])
      expect(await compare([999, 999], server)).to.deep.equal([false, 0]);
  });
});
