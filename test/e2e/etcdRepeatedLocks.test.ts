import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import type { Message } from '../../lab/etcd/messages.js';
import { type Call, GrpcClient } from '../../lab/etcd/rawClient.js';
import { below, countOf, grant, put } from './etcdCalls.js';

describe('a repeated call for a lock or an election of etcd', () => {
  let cluster: Cluster;
  let follower: number;
  let atLeader: GrpcClient;
  let atFollower: GrpcClient;

  before(async () => {
    cluster = await Cluster.start(3, { flags: ['--etcd', ...slowElections] });
    const leader = await cluster.leader(LONG_TIMEOUT_MS);
    follower = (leader + 1) % 3;
    atLeader = new GrpcClient(cluster.port(leader));
    atFollower = new GrpcClient(cluster.port(follower));
  });
  after(stopEverything);

  /** Returns once the server has noticed the cancellation, and has written behind the removal of the key. */
  async function settle(client: GrpcClient): Promise<void> {
    await put(client, 'behind the cancellation');
    await put(client, 'behind the removal');
  }

  for (const method of ['Lock/Lock', 'Election/Campaign'])
    describe(method, () => {
      let round = 0;
      let name: string;
      let holder: string;
      let request: Message;
      let first: Call;

      async function wait(client: GrpcClient, version: number): Promise<Call> {
        const call = client.begin(method, request);
        const key = `${name}/${BigInt(String(request['lease'])).toString(16)}`;
        const compare = [{ key, target: 0, result: 0, version }];
        await until('the key', async () => (await client.call('KV/Txn', { compare }))['succeeded'] === true);
        return call;
      }

      beforeEach(async () => {
        name = `${method}${(round += 1)}`;
        holder = await grant(atLeader);
        await atLeader.call(method, { name, lease: holder });
        request = { name, lease: await grant(atLeader) };
        first = await wait(atFollower, 1);
      });

      it('keeps what it has won when a paused server removes the key of the canceled call', async () => {
        cluster.process(follower).signal('SIGSTOP');
        first.cancel();
        await atLeader.call('Lease/LeaseRevoke', { ID: holder });
        expect((await atLeader.call(method, request)).failed).to.equal(undefined);
        const third = atLeader.begin(method, { name, lease: await grant(atLeader) });
        await until('the third contender', async () => (await countOf(atLeader, below(name))) === 2);
        cluster.process(follower).signal('SIGCONT');
        await settle(atFollower);
        expect(await countOf(atLeader, below(name))).to.equal(2);
        expect(third.responses.all).to.deep.equal([]);
      });

      it('keeps its place when the first call is canceled, and leaves no key when it is canceled too', async () => {
        const second = await wait(atLeader, 2);
        first.cancel();
        await settle(atFollower);
        expect(await countOf(atLeader, below(name))).to.equal(2);
        second.cancel();
        await until('the removal', async () => (await countOf(atLeader, below(name))) === 1);
      });

      it('leaves the key to a first call that still waits on the same server', async () => {
        (await wait(atFollower, 2)).cancel();
        await settle(atFollower);
        await atLeader.call('Lease/LeaseRevoke', { ID: holder });
        expect((await first.responses.next()).failed).to.equal(undefined);
      });

      it('does not remove the key with which the first call has won', async () => {
        first.cancel();
        await settle(atFollower);
        first = await wait(atLeader, 1);
        const second = await wait(atFollower, 2);
        cluster.process(follower).signal('SIGSTOP');
        second.cancel();
        await atLeader.call('Lease/LeaseRevoke', { ID: holder });
        expect((await first.responses.next()).failed).to.equal(undefined);
        cluster.process(follower).signal('SIGCONT');
        await settle(atFollower);
        expect(await countOf(atLeader, below(name))).to.equal(1);
      });
    });
});
