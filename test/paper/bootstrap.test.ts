import { expect } from 'chai';
import { accept, append } from '../support/coreMessages.js';
import { from, withDirectory } from '../support/directories.js';
import { CoreCluster } from '../support/coreCluster.js';

/** Server 0 is elected by these processes, none of which has received its first entry. */
function elected(cluster: CoreCluster, names: string, name = '0'): CoreCluster {
  cluster.elect(name, names, () => cluster.at(name).status.role === 'leader');
  return cluster;
}

describe('the first configuration', () => {
  it('F1: a directory with --join neither votes nor is named, and is promoted later', () => {
    const cluster = new CoreCluster(3);
    cluster.start('1b', { joins: true });
    expect([cluster.elect('0', '0 1b'), cluster.elect('1b', '0 1b 2')]).to.deep.equal([false, false]);
    expect(elected(cluster, '0 1b 2').at('0').members).to.equal('0 _ 2');
    cluster.run('0 1b 2');
    expect(cluster.at('0').members).to.equal('0 1b 2');
  });

  it('F2: names the directories that have voted or were seen', () => {
    expect(elected(new CoreCluster(3), '0 1 2').at('0').members).to.equal('0 1 2');
    expect(elected(new CoreCluster(3), '0 1').at('0').members).to.equal('0 1 _');
  });

  it('F2: names the directory whose vote was counted, not a second process of its server', () => {
    const server = withDirectory({ id: 0, config: { servers: [0, 1, 2, 3] } });
    server.step({ type: 'campaign' });
    const answer = (
      type: 'preVoteResponse' | 'requestVoteResponse',
      peer: number,
      directory: string,
    ): void => {
      const sender = { cluster: null, standing: 'founder', directory, configuration: 0 } as const;
      server.receive(from({ type, from: peer, to: 0, term: 1, granted: true }, sender));
    };
    answer('preVoteResponse', 1, 'voter');
    answer('preVoteResponse', 2, 'other');
    answer('requestVoteResponse', 1, 'voter');
    answer('preVoteResponse', 1, 'twin');
    answer('requestVoteResponse', 2, 'other');
    expect(server.core.status.configuration.members.map(({ directory }) => directory)).to.deep.equal([
      'drawn1',
      'voter',
      'other',
      null,
    ]);
  });

  it('F2: counts before its commit, so a directory that it does not name commits nothing', () => {
    const cluster = elected(new CoreCluster(3), '0 1');
    cluster.run('0 2');
    expect([cluster.at('0').status.commitIndex, cluster.at('2').status.lastIndex]).to.deep.equal([0, 0]);
  });

  it('F3: a bound directory refuses another cluster', () => {
    const cluster = CoreCluster.running(3);
    for (const name of ['0b', '1b']) cluster.start(name);
    cluster.elect('0b', '0b 1b');
    cluster.run('0b 1b 2');
    expect(cluster.at('2').status.cluster).to.equal(cluster.at('0').status.cluster);
    expect([cluster.at('0b').members, [...cluster.at('2').status.mismatches]]).to.deep.equal([
      '0b 1b _',
      [[0, 'cluster']],
    ]);
  });

  describe('F4: a log with the first entry of another cluster is dropped, although index and term are equal', () => {
    /** 0 has bootstrapped with 1, and has lost its disk. 0b is elected by 2 in the same term. */
    function twice(): CoreCluster {
      const cluster = new CoreCluster(3);
      cluster.elect('0', '0 1', () => cluster.at('1').status.lastIndex === 1);
      cluster.start('0b');
      return cluster;
    }

    it('when the directory is bound', () => {
      const cluster = twice();
      cluster.elect('0b', '0b 2');
      cluster.run('0b 2 1');
      expect(cluster.at('1').core.entryAt(1)).to.deep.equal(cluster.at('0b').core.entryAt(1));
      expect(cluster.at('1').members).to.equal('0b 1 2');
    });

    it('when it follows a leader that is not bound yet', () => {
      const cluster = twice();
      // 0b sees the directory of 1, and so names it.
      cluster.elect('1', '0b 1');
      elected(cluster, '0b 2', '0b');
      cluster.run('0b 1', () => cluster.at('0b').status.commitIndex > 0);
      expect(cluster.at('1').core.entryAt(1)).to.deep.equal(cluster.at('0b').core.entryAt(1));
    });
  });

  describe('F5: directories that are not bound commit only the first entry', () => {
    /** Server 1 has stored the first entry and a write, and its acknowledgement has bound the leader. */
    function justBound(): { cluster: CoreCluster; isCommitted: () => boolean } {
      const cluster = elected(new CoreCluster(3), '0 1');
      const isCommitted = cluster.write('0');
      const entries = [1, 2].map((index) => cluster.at('0').core.entryAt(index) ?? expect.fail());
      const id = cluster.at('0').status.configuration.cluster;
      const sender = {
        cluster: id,
        standing: 'founder',
        directory: '1',
        configuration: 1,
        starts: 9,
      } as const;
      const acknowledgement = from(accept(append({ id: 1, term: 1 }, 0, { entries })), sender);
      cluster.at('0').step({ type: 'receive', message: acknowledgement });
      cluster.at('0').step({ type: 'receive', message: acknowledgement });
      return { cluster, isCommitted };
    }

    it('neither that acknowledgement nor a late copy of it commits the write', () => {
      const { cluster, isCommitted } = justBound();
      cluster.run('0');
      expect([cluster.at('0').status.commitIndex, isCommitted()]).to.deep.equal([1, false]);
    });

    it('the leader counts itself only once its binding is durable', () => {
      const cluster = elected(new CoreCluster(3), '0 1');
      const isCommitted = cluster.write('0');
      cluster.at('0').isDiskFast = false;
      cluster.run('0 1');
      expect([cluster.at('1').status.lastIndex, isCommitted()]).to.deep.equal([2, false]);
      cluster.at('0').flush();
      expect(isCommitted()).to.equal(true);
    });
  });
});
