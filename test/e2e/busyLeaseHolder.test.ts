import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { GrpcClient } from '../../lab/etcd/rawClient.js';
import { grant } from './etcdCalls.js';

describe('a client whose writes have reached the limit of waiting calls', function () {
  this.timeout(LONG_TIMEOUT_MS);
  const WAITING_MAX = 5;
  after(stopEverything);

  it('can still renew its lease', async () => {
    const flags = ['--etcd', '--waiting-calls-max', String(WAITING_MAX), ...slowElections];
    const cluster = await Cluster.start(2, { flags, startMs: LONG_TIMEOUT_MS });
    const leader = await cluster.leader(LONG_TIMEOUT_MS);
    const client = new GrpcClient(cluster.port(leader));
    const ID = await grant(client, 600);
    cluster.process(1 - leader).signal('SIGSTOP');
    const puts = Array.from({ length: WAITING_MAX + 1 }, () => client.call('KV/Put', { key: 'key' }));
    expect((await Promise.race(puts)).failed).to.equal('8 etcdserver: too many requests');
    const { responses } = client.begin('Lease/LeaseKeepAlive', { ID });
    await until(
      'the renewal waits or fails',
      async () => responses.all.length > 0 || (await cluster.waitingCalls(leader)) > WAITING_MAX,
    );
    cluster.process(1 - leader).signal('SIGCONT');
    expect(await responses.next()).to.include({ ID, TTL: '600' });
  });
});
