import { expect } from 'chai';
import { atEnd, Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { GrpcClient } from '../../lab/etcd/rawClient.js';
import { MetadataClient } from '../../src/client/index.js';
import { Gate } from '../support/gate.js';
import { grant } from './etcdCalls.js';

describe('a client whose writes have reached the limit of waiting calls', () => {
  const WAITING_MAX = 5;
  after(stopEverything);

  it('can still renew its lease', async () => {
    const flags = ['--etcd', '--waiting-calls-max', String(WAITING_MAX), ...slowElections];
    const cluster = await Cluster.start(2, { flags });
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

  for (const role of ['leader', 'follower'])
    it(`can still renew its plain lock at the ${role}, though it has no idle session`, async () => {
      const flags = ['--waiting-calls-max', String(WAITING_MAX), ...slowElections];
      const cluster = await Cluster.start(role === 'leader' ? 2 : 4, { flags });
      const leader = await cluster.leader(LONG_TIMEOUT_MS);
      const id = role === 'leader' ? leader : (leader + 1) % 4;
      const stopped = cluster.others(leader).filter((other) => other !== id);
      const gate = await new Gate(cluster.port(id)).listen();
      const servers = [{ id, host: '127.0.0.1', port: gate.port }];
      const client = new MetadataClient({ servers, attemptMs: LONG_TIMEOUT_MS, note: 'a note' });
      for (const each of [client, gate]) atEnd(() => each.close());
      let renewals = 0;
      const lock = await client.lock('a "lock"', { ttlMs: 9_000, onRenewal: () => (renewals += 1) });
      for (const other of stopped) cluster.process(other).signal('SIGSTOP');
      for (let count = 0; count < 2 * WAITING_MAX; count += 1)
        client.transact([{ key: 'key', value: count }]).catch(() => undefined);
      await until('the renewal waits', async () => (await cluster.waitingCalls(leader)) > WAITING_MAX);
      const before = renewals;
      for (const other of stopped) cluster.process(other).signal('SIGCONT');
      await until('the lock is renewed', () => renewals > before);
      expect(await lock.release()).to.equal(true);
    });
});
