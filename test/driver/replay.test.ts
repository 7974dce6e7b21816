import { mock } from 'node:test';
import { expect } from 'chai';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { errorKind } from '../support/calls.js';
import { ManualCluster } from '../support/manualCluster.js';
import { noSnapshots } from '../support/manualParts.js';

const VERSIONS = 300;

/** All processes have just started again on a log of many pages. */
async function restarted(size: number): Promise<ManualCluster> {
  const cluster = new ManualCluster(size, { snapshots: { ...noSnapshots, heldBytesMax: 0 } });
  await cluster.until(() => cluster.leader === 0, 3_000);
  for (let version = 1; version <= VERSIONS; version += 1) cluster.update(0, 'a', version);
  await cluster.advance(1_000);
  for (const server of cluster.servers) server.kill();
  for (const server of cluster.servers) server.startProcess();
  return cluster;
}

function readLocally(cluster: ManualCluster, id: number): { version?: number } {
  const { node, files } = cluster.server(id);
  const read: { version?: number } = {};
  void Promise.resolve(node.whenReplayed()).then(() => (read.version = files.versionOf('a')));
  return read;
}

describe('node: the replay of the stored log', () => {
  afterEach(() => mock.reset());

  it('makes a local read of a sole voter wait for the whole log, and only once', async () => {
    const cluster = await restarted(1);
    const read = readLocally(cluster, 0);
    await cluster.until(() => 'version' in read, 3_000);
    expect(read.version).to.equal(VERSIONS);
    cluster.crash(0);
    cluster.restore(0);
    expect(cluster.server(0).node.whenReplayed()).to.equal(undefined);
  });

  it('makes a local read wait for no peer, but for the first commit index', async () => {
    const cluster = await restarted(3);
    expect(cluster.server(1).node.whenReplayed()).to.equal(undefined);
    await cluster.until(() => cluster.server(1).status.commitIndex > 0, 3_000);
    expect(cluster.server(1).files.versionOf('a')).to.be.below(VERSIONS);
    const read = readLocally(cluster, 1);
    cluster.isolate(1);
    await cluster.until(() => 'version' in read, 3_000);
    expect(read.version).to.equal(VERSIONS);
  });

  it('ends all waits at a crash, and continues after the restore', async () => {
    const cluster = await restarted(1);
    await cluster.settle();
    const read = readLocally(cluster, 0);
    const write = cluster.update(0, 'b', 1);
    cluster.crash(0);
    await cluster.settle();
    expect(read.version).to.be.below(VERSIONS);
    expect(errorKind(write)).to.equal('crashedWhileWaiting');
    cluster.restore(0);
    const later = readLocally(cluster, 0);
    await cluster.advance(3_000);
    expect([later.version, cluster.server(0).files.versionOf('b')]).to.deep.equal([VERSIONS, 0]);
  });

  it('waits for no peer after a crash has interrupted it', async () => {
    const cluster = await restarted(3);
    await cluster.until(() => cluster.server(1).files.versionOf('a') > 0, 3_000);
    expect(cluster.server(1).files.versionOf('a')).to.be.below(VERSIONS);
    cluster.crash(0, 1, 2);
    cluster.restore(1);
    await cluster.advance(2_000);
    expect(cluster.server(1).node.whenReplayed()).to.equal(undefined);
  });

  it('reads no further page after the state has refused an entry, as it does when the heap is full', async () => {
    const cluster = await restarted(1);
    const { disk, node } = cluster.server(0);
    const read = mock.method(disk as unknown as { read: () => void }, 'read');
    mock.method(ServiceState.prototype, 'apply', () => {
      throw new Error('the heap is full');
    });
    const failure = await cluster.advance(3_000).catch(String);
    expect([failure, node.status.lifecycle, read.mock.callCount()]).to.deep.equal([
      'Error: the heap is full',
      'failed',
      0,
    ]);
  });

  it('appends the writes of its time afterwards, in order', async () => {
    const cluster = await restarted(1);
    await cluster.settle();
    const { lastIndex } = cluster.server(0).status;
    const writes = [1, 2].map((more) => cluster.update(0, 'a', VERSIONS + more));
    await cluster.settle();
    expect(cluster.server(0).status.lastIndex).to.equal(lastIndex);
    await cluster.advance(3_000);
    expect(writes.map(({ outcome }) => outcome)).to.deep.equal([true, true]);
  });

  it('refuses those writes when the leader is deposed first', async () => {
    const cluster = await restarted(3);
    cluster.onSent = ({ type, from }) => {
      if (type === 'appendEntries' && from === 0) cluster.isolate(0);
    };
    await cluster.until(() => cluster.leader === 0, 3_000);
    const write = cluster.update(0, 'b', 1);
    await cluster.until(() => cluster.leader !== 0, 3_000);
    cluster.onSent = () => undefined;
    cluster.network.heal();
    await cluster.advance(1_000);
    expect(errorKind(write)).to.equal('notLeader');
  });
});
