import { expect } from 'chai';
import type { NodeId } from '../../src/raft/types.js';
import { transfer } from '../../src/server/replica/transfer.js';
import { errorKind, type Call } from '../support/calls.js';
import { ManualCluster } from '../support/manualCluster.js';

async function ledByZero(size = 3): Promise<ManualCluster> {
  const cluster = new ManualCluster(size);
  await cluster.campaign(0);
  await cluster.advance(1000);
  return cluster;
}

function transferAt(cluster: ManualCluster, id: NodeId, to?: NodeId): Call {
  const promise = transfer({ node: cluster.server(id).node, id, limitMs: 600 }, to);
  return cluster.calls.make(
    id,
    'transfer',
    () => ({ promise, cancel: () => undefined }),
    (leader) => leader,
  );
}

/** The new leader, or the message of the error. */
async function endOf(cluster: ManualCluster, call: Call): Promise<unknown> {
  await cluster.until(() => call.outcome !== undefined, 610, 'the end of the transfer');
  return call.outcome instanceof Error ? call.outcome.message : call.outcome;
}

describe('a transfer of the leadership', () => {
  it('takes one term and no timer; earlier writes succeed, and later ones are sent to the new leader', async () => {
    const cluster = await ledByZero(5);
    cluster.server(0).disk.hold();
    const earlier = cluster.update(0, 'a', 1);
    await cluster.settle();
    const call = transferAt(cluster, 0, 3);
    const later = cluster.update(0, 'b', 1);
    await cluster.settle();
    cluster.server(0).disk.free();
    await cluster.settle();
    expect([earlier.outcome, call.outcome]).to.deep.equal([true, 3]);
    expect(later.outcome).to.include({ kind: 'notLeader', leader: 3 });
    expect(cluster.server(3).status).to.include({ role: 'leader', term: 2 });
  });

  it('to a server that lags ends after the time limit, and the held write is done', async () => {
    const cluster = await ledByZero();
    cluster.server(2).disk.hold();
    cluster.update(0, 'a', 1);
    await cluster.settle();
    const call = transferAt(cluster, 0, 2);
    const held = cluster.update(0, 'b', 1);
    expect(await endOf(cluster, call)).to.equal(
      'notHandedOver: server 2 has not caught up within 600 ms; server 0 remains leader',
    );
    await cluster.until(() => held.outcome === true, 50, 'the held write');
  });

  it('does not wait for a server that is down, or about to stop', async () => {
    const cluster = await ledByZero(5);
    cluster.crash(1);
    cluster.server(2).node.beginDraining();
    const startMs = cluster.nowMs;
    expect(await endOf(cluster, transferAt(cluster, 0, 1))).to.equal(
      'notHandedOver: server 1 does not answer; server 0 remains leader',
    );
    expect(await endOf(cluster, transferAt(cluster, 0, 2))).to.match(
      /^notHandedOver: server 2 does not stand/,
    );
    expect(await endOf(cluster, transferAt(cluster, 0))).to.be.oneOf([3, 4]);
    expect(cluster.nowMs - startMs).to.be.below(100);
  });

  it('does not wait for a majority that has just ended', async () => {
    const cluster = await ledByZero();
    cluster.crash(1, 2);
    const call = transferAt(cluster, 0);
    await cluster.settle();
    expect(String(call.outcome)).to.include('no majority of the servers answers; server 0 remains leader');
  });

  it('deposes nobody when the transfer request arrives after the transfer was aborted', async () => {
    const cluster = await ledByZero(5);
    cluster.onSent = (request) => {
      if (request.type === 'heartbeat' && request.handOver !== undefined) cluster.network.hold(0, 1);
    };
    expect(await endOf(cluster, transferAt(cluster, 0, 1))).to.match(
      /^notHandedOver: .*server 0 remains leader$/,
    );
    await cluster.advance(20);
    cluster.network.release();
    await cluster.advance(2000);
    for (const { status } of cluster.servers) expect(status).to.include({ leader: 0, term: 1 });
  });

  it('tells a second caller, who asked for another server, what has happened', async () => {
    const cluster = await ledByZero();
    const first = transferAt(cluster, 0, 1);
    const second = transferAt(cluster, 0, 2);
    expect(await endOf(cluster, first)).to.equal(1);
    expect(await endOf(cluster, second)).to.equal('notHandedOver: server 1 was elected meanwhile');
  });

  it('is refused by a follower, changes nothing for the leader itself, and ends with a crash', async () => {
    const cluster = await ledByZero();
    const atFollower = transferAt(cluster, 1);
    const toItself = transferAt(cluster, 0, 0);
    const crashed = transferAt(cluster, 0);
    cluster.crash(0);
    await cluster.settle();
    expect(atFollower.outcome).to.include({ kind: 'notLeader', leader: 0 });
    expect([toItself.outcome, errorKind(crashed)]).to.deep.equal([0, 'steppedDown']);
  });
});
