import { expect } from 'chai';
import type { Entry } from '../../src/raft/types.js';
import { member, withDirectory } from '../support/directories.js';
import { CoreCluster } from '../support/coreCluster.js';

/** Three old directories without a configuration, which hold these entries. */
function oldCluster(identity = (name: string) => member('X', name), entries: readonly Entry[] = []) {
  const cluster = new CoreCluster(3);
  for (const name of ['0', '1', '2'])
    cluster.at(name).restart({ term: entries.at(-1)?.term ?? 0, identity: identity(name), entries });
  return cluster;
}

const entry = (index: number, kind: Entry['kind'], command = ''): Entry => ({
  term: 1,
  index,
  kind,
  command,
});

describe('old directories without a configuration', () => {
  it('U1: serve with any majority while the third has not answered', () => {
    const cluster = oldCluster();
    for (const [leader, names] of [
      ['0', '0 1'],
      ['1', '1 2'],
    ] as const) {
      for (const name of ['0', '1', '2']) cluster.at(name).restart();
      cluster.elect(leader, names);
      cluster.at(leader).step({ type: 'upgradeMembership' });
      cluster.run(names);
      const { role, commitIndex, lastIndex, configuration } = cluster.at(leader).status;
      expect([role, commitIndex, configuration.index]).to.deep.equal(['leader', lastIndex, 0]);
    }
  });

  it('U1: elect nobody with the vote of an empty directory', () => {
    const cluster = oldCluster();
    cluster.start('2b');
    cluster.elect('1', '1 2b');
    expect(cluster.at('2b').status).to.include({ standing: 'learner', votedFor: null });
    expect(cluster.at('1').status.role).to.not.equal('leader');
  });

  it('U2: get a configuration once all have answered', () => {
    const cluster = oldCluster();
    cluster.elect('0', '0 1 2');
    expect(cluster.at('0').status.configuration.index).to.equal(0);
    cluster.at('0').step({ type: 'upgradeMembership' });
    cluster.run('0 1 2');
    expect(cluster.at('1').members).to.equal('0 1 2');
  });

  it('U2: get one for a new directory, whose slot is vacant before it is filled', () => {
    const cluster = oldCluster();
    cluster.elect('0', '0 1');
    cluster.start('2b');
    cluster.run('0 1 2b', () => cluster.at('0').status.configuration.index > 0);
    expect(cluster.at('0').members).to.equal('0 1 _');
    cluster.run('0 1 2b');
    expect(cluster.at('1').members).to.equal('0 1 2b');
  });

  it('U2: get one for the removal of a server that is down', () => {
    const cluster = oldCluster();
    cluster.elect('0', '0 1');
    cluster.change('0', { kind: 'remove', id: 2 });
    cluster.run('0 1');
    expect(cluster.at('1').members).to.equal('0 1');
  });

  for (const { title, entries, id } of [
    {
      title: 'the id in their log',
      entries: [entry(1, 'cluster', 'X 0:0'), entry(2, 'admit', '1 other')],
      id: 'X',
    },
    {
      title: 'a derived id, if a server in memory has led them',
      entries: [entry(1, 'noop')],
      id: '26f7e91-3',
    },
  ])
    it(`that were never bound take ${title}, and no empty directory's vote`, () => {
      const cluster = oldCluster((name) => member(null, name, 'founder'), entries);
      cluster.start('2b');
      cluster.elect('0', '0 2b');
      expect(cluster.at('0').status.role).to.not.equal('leader');
      cluster.elect('0', '0 1');
      expect(cluster.at('0').status).to.include({
        role: 'leader',
        cluster: id,
        commitIndex: entries.length + 1,
      });
    });

  it('have one voter if an old release has recovered that directory', () => {
    const server = withDirectory({ id: 1, identity: member('R', 'mine', 'founder'), log: [1, 1] });
    server.step({ type: 'tick' });
    server.step({ type: 'campaign' });
    const { status } = server.core;
    expect(status).to.include({ role: 'leader', cluster: 'R', standing: 'voter' });
    expect(status.configuration.members.map(({ isVoter }) => isVoter)).to.deep.equal([false, true, false]);
  });
});
