import { expect } from 'chai';
import { accept, append, only } from '../support/coreMessages.js';
import { from, leader, member, withDirectory } from '../support/directories.js';
import { CoreCluster } from '../support/coreCluster.js';

const inMemory = { cluster: null, directory: '', starts: 0, run: '' } as const;

describe('a server without a data directory', () => {
  for (const { title, identity } of [
    { title: 'a new directory', identity: null },
    { title: 'an old directory without a configuration', identity: member('X', 'mine') },
  ])
    describe(`beside ${title}`, () => {
      it('elects nobody', () => {
        const server = withDirectory({ id: 0, identity });
        server.step({ type: 'campaign' });
        const vote = { from: 1, to: 0, term: 1, granted: true } as const;
        server.receive(from({ type: 'preVoteResponse', ...vote }, inMemory));
        expect(server.core.status).to.include({ role: 'preCandidate', term: 0 });
      });

      it('is not followed as a leader, and raises no term', () => {
        const server = withDirectory({ id: 0, identity });
        const entries = [{ term: 5, index: 1, kind: 'noop', command: '' }] as const;
        const { messages } = server.receive(from(append({ id: 0, term: 5 }, 1, { entries }), inMemory));
        expect(only(messages, 'refusal').reason).to.equal('cluster');
        expect(server.core.status).to.include({ term: 0, lastIndex: 0, leader: null });
      });
    });

  it('acknowledges no entry, and is a voter again as soon as it has its directory back', () => {
    const server = leader();
    const { messages } = server.step({ type: 'propose', proposals: [{ request: 1, command: 'x' }] });
    const answer = { ...accept(only(messages, 'appendEntries', 1)), matchIndex: 2 };
    server.receive(from(answer, inMemory));
    expect(server.core.status.commitIndex).to.equal(1);
    server.receive(from(answer, { directory: 'd1', starts: 2 }));
    expect(server.core.status.commitIndex).to.equal(2);
  });

  it('leaves two new directories a cluster with a configuration, in which its slot is vacant', () => {
    const cluster = new CoreCluster(3);
    cluster.start('2b', { hasDirectory: false });
    cluster.elect('0', '0 1 2b');
    cluster.run('0 1 2b');
    expect([cluster.at('0').members, cluster.at('2b').members]).to.deep.equal(['0 1 _', '0 1 _']);
    const { commitIndex } = cluster.at('0').status;
    cluster.at('0').step({ type: 'propose', proposals: [{ request: 1, command: 'x' }] });
    cluster.run('0 2b');
    expect(cluster.at('0').status.commitIndex).to.equal(commitIndex);
  });

  it('is no longer reported by a new directory once that has joined a cluster', () => {
    const server = withDirectory({ id: 0 });
    server.receive(from(append({ id: 0, term: 1 }, 1), inMemory));
    expect([...server.core.status.mismatches]).to.deep.equal([[1, 'peerDiskless']]);
    server.receive(from(append({ id: 0, term: 1 }, 2), {}));
    expect([...server.core.status.mismatches]).to.deep.equal([]);
  });

  it('forms a cluster with others in memory, and both sides report the server with a directory', () => {
    const cluster = new CoreCluster(3, { hasDirectory: false });
    cluster.start('2b', { hasDirectory: true });
    cluster.elect('0', '0 1 2b');
    cluster.run('0 1 2b');
    expect([...cluster.at('0').status.mismatches]).to.deep.equal([[2, 'selfDiskless']]);
    expect([...cluster.at('2b').status.mismatches]).to.deep.equal([[0, 'peerDiskless']]);
    expect([cluster.at('1').status.commitIndex, cluster.at('2b').status.lastIndex]).to.deep.equal([1, 0]);
  });
});
