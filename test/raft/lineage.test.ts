import { expect } from 'chai';
import fc from 'fast-check';
import { extendLineage, lastSharedIndex, LINEAGE_MAX } from '../../src/raft/inMemory/lineage.js';
import type { Lineage } from '../../src/raft/types.js';
import { CoreCluster } from '../support/coreCluster.js';

/** One letter for each entry, which names its leadership; `?` if that is not known. */
function lineageOf(letters: string): Lineage {
  return [...letters.matchAll(/(.)\1*/g)].map(({ 1: id = '', index }) => ({
    id: id.replace('?', ''),
    term: 1,
    index: index + 1,
  }));
}

describe('a lineage', () => {
  it('parts from another at the first entry that they ascribe to different leaderships', () => {
    const letters = fc.stringMatching(/^[ab?]{8}$/);
    fc.assert(
      fc.property(letters, letters, (one, other) => {
        const first = one
          .split('')
          .findIndex((id, at) => id !== other[at] && id !== '?' && other[at] !== '?');
        expect(lastSharedIndex(lineageOf(one), lineageOf(other))).to.equal(first < 0 ? Infinity : first);
      }),
    );
  });

  it('of a new leader omits the leaderships whose entries that leader lacks', () => {
    expect(extendLineage(lineageOf('aabbcc'), { id: 'd', term: 1, index: 4 })).to.deep.equal(
      lineageOf('aabd'),
    );
  });

  it('is bounded, and still tells a second history from its own past', () => {
    let lineage: Lineage = [];
    for (let index = 1; index <= 3 * LINEAGE_MAX; index += 1)
      lineage = extendLineage(lineage, { id: String(index), term: index, index });
    expect(lineage).to.have.lengthOf(LINEAGE_MAX);
    expect(lastSharedIndex(lineage, lineageOf('x'))).to.equal(0);
    expect(lastSharedIndex(lineage, lineageOf('123'))).to.be.above(2 * LINEAGE_MAX);
  });
});

describe('a leader in memory', () => {
  const inMemory = { hasDirectory: false, isForgetful: true };

  it('gives no read index to a follower that has not answered yet, and may hold another history', () => {
    const cluster = CoreCluster.running(3, inMemory);
    cluster.elect('1', '1 2');
    cluster
      .at('1')
      .step({ type: 'read', reads: [0, 2].map((follower) => ({ request: follower, follower })) });
    cluster.run('1 2');
    expect(Object.fromEntries(cluster.at('1').outcomes)).to.deep.equal({ 0: 'notLeader', 2: 2 });
  });

  it('replaces the uncommitted entries of another leader of its term', () => {
    const cluster = new CoreCluster(5, inMemory);
    const isLeader = (name: string) => () => cluster.at(name).status.role === 'leader';
    cluster.elect('0', '0 1 2', isLeader('0'));
    cluster.talk('0 1');
    cluster.write('0');
    cluster.run('0 1');
    cluster.start('2');
    cluster.elect('4', '4 2 3');
    expect(cluster.at('4').status).to.include({ term: 1, commitIndex: 1 });
    cluster.at('4').step({ type: 'propose', proposals: [{ request: 9, command: 'other' }] });
    cluster.run('4 2 3');
    cluster.at('4').step({ type: 'diskStuck' });
    cluster.elect('3', '3 2 4');
    cluster.run('3 2 4 1');
    expect(cluster.at('1').core.entryAt(2)).to.include({ term: 1, command: 'other' });
  });

  it('alternates with a leader that has no lineage, as during an upgrade, and nobody drops its log', () => {
    const cluster = new CoreCluster(3, inMemory);
    cluster.start('0', { isForgetful: false });
    for (const leader of ['0', '1', '0', '2', '1']) {
      const names = `${leader} ${'012'.replace(leader, '').split('').join(' ')}`;
      const { leader: current } = cluster.at(leader).status;
      if (current === null) cluster.elect(leader, names);
      else cluster.at(String(current)).step({ type: 'handOver', to: Number(leader) });
      cluster.talk(names);
      const isCommitted = cluster.write(leader);
      cluster.run(names);
      expect([cluster.at(leader).status.role, isCommitted()]).to.deep.equal(['leader', true]);
    }
    for (const name of '012')
      expect([cluster.at(name).core.isSuperseded, cluster.at(name).status.commitIndex]).to.deep.equal([
        false,
        10,
      ]);
  });
});
