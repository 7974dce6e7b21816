import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { type Message, revisionOf } from '../../lab/etcd/messages.js';
import { GatewayClient, GrpcClient } from '../../lab/etcd/rawClient.js';
import { MetadataClient } from '../../src/client/index.js';
import { below, countOf, eventRevisionsOf, progressOf, put, watch } from './etcdCalls.js';

const COMPACTED = '11 etcdserver: mvcc: required revision has been compacted';

describe('the revisions of the etcd API', () => {
  let cluster: Cluster;
  let client: GrpcClient;

  beforeEach(async () => {
    cluster = await Cluster.start(1, { flags: ['--etcd'], inProcess: true });
    await cluster.leader(LONG_TIMEOUT_MS);
    client = new GrpcClient(cluster.port(0));
  });
  afterEach(stopEverything);

  it('can be read and watched from 1 on in a new store, until it is compacted', async () => {
    const revision = await put(client, 'k', 'one');
    for (const early of [1, 2, revision - 2, revision - 1]) {
      const stream = await watch(client, { key: 'k', start_revision: early });
      await stream.responses.next();
      expect(eventRevisionsOf(stream)).to.deep.equal([revision]);
      expect(await countOf(client, { key: 'k', revision: early })).to.equal(0);
    }
    const ofLostCluster = { key: 'k', revision: revision - 1_000 };
    expect(await client.call('KV/Range', ofLostCluster)).to.deep.equal({ failed: COMPACTED });
    const read = { request_range: { key: 'k', revision: 1 } };
    expect(await client.call('KV/Txn', { success: [read] })).to.include({ succeeded: true });
    const write = { request_put: { key: 'k' } };
    expect(await client.call('KV/Txn', { success: [read, write] })).to.deep.equal({ failed: COMPACTED });
    await client.call('KV/Compact', { revision });
    expect(await client.call('KV/Range', { key: 'k', revision: 1 })).to.deep.equal({ failed: COMPACTED });
    const late = await watch(client, { key: 'k', start_revision: 2 });
    expect(await late.responses.next()).to.include({ canceled: true });
  });

  it('are compacted before the history if a client may have missed a deletion', async () => {
    const native = new MetadataClient(cluster.addresses);
    const seen = await put(client, 'k');
    await native.keepHistory({ keys_bytes: 0 });
    await native.transact([{ key: 'k', delete: true }]);
    await native.keepHistory({ keys_bytes: 2 ** 20 });
    native.close();
    const stream = await watch(client, { key: 'k', start_revision: seen + 1 });
    expect(await stream.responses.next()).to.include({ canceled: true });
    expect(await client.call('KV/Range', { key: 'k', revision: seen })).to.deep.equal({ failed: COMPACTED });
  });

  it('reach a watcher whole, filtered or in fragments, however many events they have', async () => {
    const keys = Array.from({ length: 3_000 }, (_, at) => `k/${1_000 + at}`);
    for (let at = 0; at < keys.length; at += 100) {
      const success = keys
        .slice(at, at + 100)
        .map((key) => ({ request_put: { key, value: key.repeat(50) } }));
      await client.call('KV/Txn', { success });
    }
    const success = [{ request_delete_range: below('k') }, { request_put: { key: 'l' } }];
    const start_revision = revisionOf(await client.call('KV/Txn', { success }));
    const all = { key: 'k', range_end: 'm', start_revision, prev_kv: true };
    const messagesOf = async (request: Message): Promise<Message[]> => {
      const stream = await watch(client, { ...all, ...request });
      expect(await progressOf(stream)).to.equal(start_revision);
      return stream.responses.all.slice(1, -1);
    };
    const namesIn = (messages: readonly Message[]): unknown[][] =>
      messages.map(({ events = [] }) => events.map(({ kv }) => kv['key']));

    const whole = await messagesOf({});
    expect(namesIn(whole)).to.deep.equal([[...keys, 'l']]);
    expect(whole[0]?.events?.[2_999]?.prev_kv).to.include({ value: 'k/3999'.repeat(50) });
    const part = await messagesOf({ key: 'k/1007', range_end: 'k/3001' });
    expect(namesIn(part)).to.deep.equal([keys.slice(7, 2_001)]);
    expect(namesIn(await messagesOf({ filters: [1] }))).to.deep.equal([['l']]);
    expect(await messagesOf({ ...below('k'), filters: [1] })).to.deep.equal([]);
    const fragments = await messagesOf({ fragment: true });
    expect(fragments.map((message) => message['fragment'])).to.deep.equal([true, undefined]);
    expect(namesIn(fragments).flat()).to.deep.equal([...keys, 'l']);
    const { responses } = new GatewayClient(cluster.port(0)).begin('Watch/Watch', { create_request: all });
    expect(namesIn([await responses.next(({ events }) => events !== undefined)])).to.deep.equal(
      namesIn(whole),
    );
  });
});
