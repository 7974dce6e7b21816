import { expect } from 'chai';
import { ManualCluster } from '../support/manualCluster.js';

describe('a leader that steps down without its majority', () => {
  /** Server 0 has led, heard no peer until it asked for pre-votes, and then its disk ends a write of its leadership. */
  async function deposed(): Promise<ManualCluster> {
    const cluster = new ManualCluster(3, { raft: { checkQuorum: true } });
    await cluster.campaign(0);
    await cluster.advance(1000);
    cluster.server(0).disk.hold();
    cluster.update(0, 'a', 1);
    await cluster.settle();
    cluster.crash(2);
    cluster.network.hold(1, 0);
    await cluster.until(() => cluster.server(0).status.role === 'preCandidate', 5000);
    cluster.server(0).disk.free();
    await cluster.settle();
    return cluster;
  }

  it('does not lead the same term again: answers to its first time would confirm reads of the second', async () => {
    const cluster = await deposed();
    expect(cluster.server(0).status).to.include({ role: 'preCandidate', term: 1 });
  });

  it('may lead the next one', async () => {
    const cluster = await deposed();
    cluster.restore(2);
    await cluster.until(() => cluster.leader !== undefined, 5000);
    expect(cluster.server(cluster.leader ?? -1).status.term).to.be.greaterThan(1);
  });
});

describe('servers whose peers may pause for two seconds', () => {
  async function ledByServer0(): Promise<ManualCluster> {
    const cluster = new ManualCluster(3, { raft: { checkQuorum: true, peerPauseTicks: () => 200 } });
    await cluster.campaign(0);
    await cluster.advance(1000);
    return cluster;
  }
  const rolesIn = (cluster: ManualCluster) => cluster.servers.map(({ status }) => status.role);

  it('keep their roles through a silence of that length, and change them soon after', async () => {
    const cluster = await ledByServer0();
    cluster.isolate(0);
    await cluster.advance(2300);
    expect(rolesIn(cluster)).to.deep.equal(['leader', 'follower', 'follower']);
    await cluster.advance(1000);
    expect(cluster.leader).to.equal(1);
    expect(cluster.server(0).node.isLeader).to.equal(false);
  });

  it('replace a leader that is known to be down without waiting', async () => {
    const cluster = await ledByServer0();
    cluster.crash(0);
    for (const id of [1, 2]) cluster.server(id).node.leaderLost(0);
    await cluster.advance(300);
    expect(cluster.leader).to.equal(1);
  });

  it('campaign one after another when a leader dies during its pause', async () => {
    const cluster = await ledByServer0();
    cluster.isolate(0);
    await cluster.advance(1500);
    const candidates = new Set<number>();
    cluster.onSent = ({ type, from }) => {
      if (type === 'preVote') candidates.add(from);
    };
    cluster.cut(1, 2);
    for (const id of [1, 2]) cluster.server(id).node.leaderLost(0);
    await cluster.advance(60);
    expect([...candidates]).to.deep.equal([1]);
  });

  it('elect their first leader within the ordinary timeout', async () => {
    const cluster = new ManualCluster(3, { raft: { peerPauseTicks: () => 200 } });
    await cluster.advance(1200);
    expect(cluster.leader).to.equal(0);
  });
});

describe('a leader that may pause while it applies an entry', () => {
  it('is not replaced during that time, even if only one follower has the entry', async () => {
    const cluster = new ManualCluster(3, { raft: { peerPauseTicks: ({ length }) => 200 * length } });
    await cluster.campaign(0);
    await cluster.advance(1000);
    cluster.cut(0, 2);
    cluster.server(0).disk.hold();
    cluster.update(0, 'a', 1);
    await cluster.until(() => cluster.server(1).status.lastIndex === 2, 100);
    cluster.isolate(0);
    await cluster.advance(2300);
    expect(cluster.servers.map(({ status }) => status.term)).to.deep.equal([1, 1, 1]);
    await cluster.advance(1000);
    expect(cluster.server(1).node.isLeader).to.equal(true);
  });
});

describe('a leader whose disk hangs', () => {
  it('steps down for a server that can commit', async () => {
    const cluster = new ManualCluster(3);
    await cluster.campaign(0);
    await cluster.advance(1000);
    cluster.server(0).disk.hold();
    const stuck = cluster.update(0, 'a', 1);
    await cluster.advance(9_000);
    expect(cluster.leader, 'slow disks are patiently waited for').to.equal(0);
    await cluster.until(() => (cluster.leader ?? 0) !== 0, 8_000);
    expect(String(stuck.outcome)).to.contain('steppedDown');
    const leader = cluster.leader ?? -1;
    const next = cluster.update(leader, 'b', 1);
    await cluster.until(() => next.outcome === true, 2_000);
    expect(cluster.server(leader).files.versionOf('a'), 'the others had it').to.equal(1);
  });
});

describe('a reply to an update', () => {
  it('comes only when a majority shows the new version, also after a cut link', async () => {
    const cluster = new ManualCluster(3);
    await cluster.campaign(0);
    await cluster.advance(1000);
    cluster.crash(2);
    cluster.cut(0, 1);
    await cluster.advance(500);
    const update = cluster.update(0, 'a', 1);
    await cluster.advance(3000);
    cluster.network.joinLink(0, 1);
    cluster.network.joinLink(1, 0);
    await cluster.until(() => update.outcome === true, 5000);
    expect([0, 1].map((id) => cluster.server(id).files.versionOf('a'))).to.deep.equal([1, 1]);
  });
});
