import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { revisionOf, type Message } from '../../lab/etcd/messages.js';
import { GatewayClient, GrpcClient, type Call } from '../../lab/etcd/rawClient.js';
import { MetadataClient } from '../../src/client/index.js';
import { below, countOf, eventRevisionsOf, grant, progressOf, put, watch } from './etcdCalls.js';

describe('the etcd API of one server', () => {
  let cluster: Cluster;
  let client: GrpcClient;
  let gateway: GatewayClient;
  let native: MetadataClient;

  before(async () => {
    cluster = await Cluster.start(1, { flags: ['--etcd'], inProcess: true });
    await cluster.leader(LONG_TIMEOUT_MS);
    client = new GrpcClient(cluster.port(0));
    gateway = new GatewayClient(cluster.port(0));
    native = new MetadataClient(cluster.addresses);
  });
  after(async () => {
    native.close();
    await stopEverything();
  });

  async function compact(revision: number): Promise<void> {
    expect(await client.call('KV/Compact', { revision })).to.have.keys('header');
  }

  async function contend(name: string): Promise<{ key: unknown; lease: string; waiter: Call }> {
    const { key } = await client.call('Lock/Lock', { name, lease: await grant(client) });
    const lease = await grant(client);
    const waiter = client.begin('Lock/Lock', { name, lease });
    await until('the second contender waits', async () => (await countOf(client, below(name))) === 2);
    return { key, lease, waiter };
  }

  it('never reports progress with revision 0, even before the first write', async () => {
    expect(await progressOf(await watch(client, { key: 'quiet' }))).to.be.above(0);
  });

  it('reports a version to which Kubernetes sends progress requests', async () => {
    expect(await client.call('Maintenance/Status')).to.include({ version: '3.5.13' });
  });

  it('gives each concurrent write its own revision, and delivers each once and in order', async () => {
    const stream = await watch(client, below('many'));
    const revisions = await Promise.all(Array.from({ length: 100 }, (_, n) => put(client, `many/${n % 7}`)));
    await progressOf(stream);
    expect(new Set(revisions).size).to.equal(100);
    expect(eventRevisionsOf(stream)).to.deep.equal(revisions.sort((a, b) => a - b));
  });

  it('sends "created" before the backlog, and progress behind the backlog', async () => {
    const revisions: number[] = [];
    while (revisions.length < 20) revisions.push(await put(client, 'backlog', 'x'.repeat(100_000)));
    const stream = await watch(client, { key: 'backlog', start_revision: revisions[0] });
    expect(await progressOf(stream)).to.equal(revisions.at(-1));
    expect(eventRevisionsOf(stream)).to.deep.equal(revisions);
    expect(stream.responses.all.at(-1)).to.have.keys('header', 'watch_id');
  });

  it('delivers a deletion at the compaction revision, with the previous value', async () => {
    await put(client, 'gone', 'last');
    const revision = revisionOf(await client.call('KV/DeleteRange', { key: 'gone' }));
    await compact(revision);
    const stream = await watch(client, { key: 'gone', start_revision: revision, prev_kv: true });
    expect(await stream.responses.next()).to.nested.include({
      'events[0].type': 1,
      'events[0].prev_kv.value': 'last',
    });
  });

  it('refuses compacted revisions, ends such a watch in the gateway, and spares a quiet watcher', async () => {
    const quiet = await watch(client, { key: 'quiet' });
    const old = await put(client, 'old');
    const revision = await put(client, 'old');
    await compact(revision);
    expect(await gateway.call('KV/Range', { key: 'old', revision: old })).to.include({
      status: 400,
      failed: '11 etcdserver: mvcc: required revision has been compacted',
    });
    const { responses } = gateway.begin('Watch/Watch', {
      create_request: { key: 'old', start_revision: old },
    });
    expect(await responses.next()).to.include({ created: true, isStreamed: true });
    expect(await responses.next()).to.include({ canceled: true, compact_revision: String(revision) });
    await until('the response ends', () => responses.hasEnded);
    await put(client, 'quiet');
    expect(await quiet.responses.next()).to.have.keys('header', 'events');
  });

  it('sends neither events nor progress from before a start revision in the future', async () => {
    const start = (await put(client, 'ahead')) + 10;
    const stream = await watch(client, { key: 'ahead', start_revision: start });
    const progress = progressOf(stream);
    let revision = 0;
    while (revision < start) revision = await put(client, 'ahead');
    expect(await progress).to.be.at.least(start - 1);
    await progressOf(stream);
    expect(eventRevisionsOf(stream)).to.deep.equal([revision]);
  });

  it('does not give a lock to a waiter whose lease has ended', async () => {
    const { key, lease, waiter } = await contend('expired');
    await client.call('Lease/LeaseRevoke', { ID: lease });
    await client.call('Lock/Unlock', { key });
    expect(await waiter.responses.next()).to.deep.equal({ failed: '2 mutex: session is expired' });
  });

  it('removes the key of a waiter that cancels, and keeps the key of the holder', async () => {
    const { key, waiter } = await contend('canceled');
    waiter.cancel();
    await until('one key remains', async () => (await countOf(client, below('canceled'))) === 1);
    expect(await countOf(client, { key })).to.equal(1);
  });

  it('answers for an unknown lease without an error, and grants at least 2 seconds', async () => {
    expect(await client.call('Lease/LeaseKeepAlive', { ID: 404 })).to.have.keys('header', 'ID');
    expect(await client.call('Lease/LeaseTimeToLive', { ID: 404 })).to.include({ TTL: '-1' });
    expect(await gateway.call('Lease/LeaseGrant', { TTL: 1, unknown: true })).to.include({ TTL: '2' });
  });

  it('lists all keys of a lease on both transports, whether they fill one batch or several', async () => {
    const ID = await grant(client);
    const keys: string[] = [];
    for (const count of [1, 100, 101, 200, 250]) {
      while (keys.length < count) {
        const key = `listed/${1000 + keys.length}\xff`;
        await put(client, key, '', ID);
        keys.push(key);
      }
      for (const by of [client, gateway])
        expect(await by.call('Lease/LeaseTimeToLive', { ID, keys: true })).to.deep.include({ keys });
    }
  });

  it('deletes the keys of a lease in the order of their bytes', async () => {
    const keys = ['order/\xc3', 'order/\xef\xbf\xbd', 'order/\xf0\x9f\x8c\x8a'];
    const ID = await grant(client);
    for (const key of keys.toReversed()) await put(client, key, '', ID);
    const stream = await watch(client, below('order'));
    await client.call('Lease/LeaseRevoke', { ID });
    expect((await stream.responses.next()).events?.map(({ kv }) => kv['key'])).to.deep.equal(keys);
  });

  it('fails every comparison with the value of a missing key', async () => {
    for (const result of [0, 1, 2, 3])
      expect(
        await client.call('KV/Txn', { compare: [{ key: 'missing', target: 3, result, value: 'x' }] }),
      ).to.have.keys('header');
  });

  const doublyWrong = { key: 'missing', ignore_value: true, lease: 404 };
  const putOfK = { request_put: { key: 'k' } };
  const refusals: [method: string, what: string, request: Message, error: string][] = [
    ['KV/Put', 'a missing key and lease', doublyWrong, '5 etcdserver: requested lease not found'],
    [
      'KV/Txn',
      'a missing key and lease',
      { success: [{ request_put: doublyWrong }] },
      '3 etcdserver: key not found',
    ],
    [
      'KV/Txn',
      'two puts of a key',
      { success: [putOfK, putOfK] },
      '3 etcdserver: duplicate key given in txn request',
    ],
    ['Lock/Lock', 'a missing lease', { name: 'k', lease: 404 }, '2 etcdserver: requested lease not found'],
    ['Lock/Unlock', 'no key', {}, '2 etcdserver: key is not provided'],
    ['Election/Resign', 'no key', { leader: { rev: 1 } }, '2 etcdserver: key is not provided'],
  ];
  for (const [method, what, request, failed] of refusals)
    it(`refuses ${method} with ${what} as etcd does`, async () => {
      expect(await client.call(method, request)).to.deep.equal({ failed });
    });

  it('shares its keys and revisions with the native API', async () => {
    const revision = await put(client, 'shared', 'text');
    expect((await native.getRecords({ keys: ['shared'] })).keys[0]).to.include({ value: 'text', revision });
    const stream = await watch(client, { key: 'shared' });
    await native.transact([{ key: 'shared', ifRevision: revision, value: { a: [1] } }]);
    expect((await stream.responses.next()).events?.[0]?.kv).to.include({
      value: '{"a":[1]}',
      version: '2',
      create_revision: String(revision),
    });
  });

  it('does not move the revision for files or leases', async () => {
    const revision = await put(client, 'still');
    await cluster.update(0, 'file', 1);
    expect(revisionOf(await client.call('Lease/LeaseKeepAlive', { ID: await grant(client) }))).to.equal(
      revision,
    );
  });

  it('is unavailable while crashed, and ends its streams and waiting calls', async () => {
    const calls = [await watch(client, { key: 'k' }), (await contend('crash')).waiter];
    await cluster.crash(0);
    calls.push(
      client.begin('KV/Range', { key: 'k', serializable: true }),
      gateway.begin('KV/Put', { key: 'k' }),
    );
    for (const { responses } of calls)
      expect(await responses.next()).to.include({ failed: '14 etcdserver: server stopped' });
    await cluster.heal();
    await put(client, 'k');
  });

  it('cancels its watchers and names "history keep" while the budget is 0', async () => {
    const stream = await watch(client, { key: 'k' });
    await native.keepHistory({ keys_bytes: 0 });
    expect(await stream.responses.next()).to.include({ canceled: true });
    for (const method of ['KV/Put', 'KV/Range', 'Watch/Watch'])
      expect((await client.call(method, { key: 'k', create_request: { key: 'k' } })).failed).to.match(
        /^9 .*history keep/,
      );
    await native.keepHistory({ keys_bytes: 2 ** 20 });
    await put(client, 'k');
  });
});
