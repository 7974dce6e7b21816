// Servers whose heap is too small for their history, their state or their requests. None may abort.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { constants } from 'node:http2';
import { text as readText } from 'node:stream/consumers';
import { LONG_TIMEOUT_MS, slowElections } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import { MetadataClient } from '../../../src/client/index.js';
import { serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';
import { frameOf, RawGrpc } from '../../cluster/rawGrpc.js';
import { assertWithin } from '../checks/within.js';
import type { Fault } from '../faults/fault.js';
import { SmallStore } from './smallStore.js';
import type { Plan } from '../plan.js';
import { scriptedFault } from './script.js';

const MIB = 1024 * 1024;
const NO_LIMIT = ['--state-bytes-max', String(1024 * MIB)];

const ETCD = ['--etcd'];

export const fullHeaps = {
  'long-history': smallHeap({ heap: 192 }, dropOldVersions),
  'long-history-in-memory': smallHeap({ heap: 192, inMemory: true }, dropOldVersions),
  'compact-history': smallHeap({ flags: slowElections }, keepCompactVersions),
  'compact-history-of-three': smallHeap({ flags: slowElections, servers: 3 }, keepCompactVersions),
  'unread-backups': smallHeap({ heap: 192, flags: NO_LIMIT }, outliveBackups),
  'full-heap': smallHeap({ flags: NO_LIMIT }, refuseWithoutHarm),
  'full-heap-in-memory': smallHeap({ flags: NO_LIMIT, inMemory: true }, surviveOverwrites),
  'large-requests': smallHeap({ flags: ETCD }, queueLargeRequests),
  'unread-transactions': smallHeap({ flags: ETCD }, freeUnreadRequests),
  'large-watchers': smallHeap({ flags: ETCD }, refuseWatchers),
  'large-campaigns': smallHeap({ flags: ETCD }, passCampaigns),
  'full-follower': smallHeap(
    { servers: 3, heap: 512, inMemory: true, flags: [...NO_LIMIT, ...slowElections, ...ETCD] },
    refuseForFollower,
  ),
};

function smallHeap(needs: Partial<Plan>, play: (store: SmallStore) => Promise<void>): Fault {
  return scriptedFault({
    planNeeds: { servers: 1, heap: 128, ...needs },
    inject: (context) => play(new SmallStore(context)),
  });
}

/** Old versions are dropped when their budget does not fit. */
async function dropOldVersions(store: SmallStore): Promise<void> {
  const warning = await store.keep('--keys', '256MiB', '--for', '7d');
  assert.match(warning, /the heap of server 0 is too small .*=--max-old-space-size=\d{3,},/);
  // Each text takes two bytes per character, so the writes add up to one and a half times the heap.
  const text = `€${'x'.repeat(100_000)}`;
  for (let count = 0; count < 1_500; count += 1) await store.untilAccepted(0, `k${count % 100}`, text);
  assert.ok((await store.metric(0, 'history_retention_at_risk')) >= 1);
  // The capacity leaves 85 MiB beside the state, and about 6 MiB more once the server has measured its heap.
  assertWithin(await store.metric(0, 'memory_history_bytes'), MIB, 96 * MIB);
  const report = await store.health();
  assert.match(report, /give the servers a larger heap/);
  assert.doesNotMatch(report, /raise its budget/);
}

/** Versions that take less than their estimate are kept, until others need the room. */
async function keepCompactVersions(store: SmallStore): Promise<void> {
  const { bed, cluster } = store;
  await store.keep('--keys', '64MiB', '--for', '30d');
  const client = cluster.connect(MetadataClient, { deadlineMs: LONG_TIMEOUT_MS });
  const countChanges = async () => (await client.getHistory()).keys.changes;
  for (let count = 0; count < 200; count += 1) {
    const value = Array.from({ length: 1_800 }, (_, id) => ({
      id,
      kind: 'service',
      port: count,
      enabled: true,
    }));
    await client.transact([{ key: `k${count % 50}`, value: { value } }]);
  }
  assert.equal(await countChanges(), 200);
  await cluster.kill(...cluster.ids);
  await bed.start(...cluster.ids);
  for (const key of ['a', 'b', 'c']) await client.transact([{ key, value: 1 }]);
  assert.equal(await countChanges(), 203);

  // These values take more than their estimate, so the correction must not outlive its data.
  for (let count = 0; count < 1_000; count += 1)
    await store.untilAccepted(0, `k${count % 250}`, 'x'.repeat(100_000));
  assert.ok((await countChanges()) < 700);
}

/** A server outlives backups that nobody reads while all values are overwritten. */
async function outliveBackups(store: SmallStore): Promise<void> {
  const { cluster } = store;
  await store.keep('--keys', '0');
  const value = 'x'.repeat(100_000);
  const backups: IncomingMessage[] = [];
  for (let round = 0; round < 3; round += 1) {
    if (round > 0) {
      const asked = get(store.url(0, '/admin/backup?level_max=1000'), { agent: false });
      backups.push(...((await once(asked, 'response')) as [IncomingMessage]));
    }
    for (let key = 0; key < 500; key += 1) await store.untilAccepted(0, `k${key}`, value);
  }
  const [oldest] = await Promise.all(backups.map((backup) => readText(backup).catch(() => '')));
  assert.ok(!(oldest ?? '').slice(-100).includes('"sha256"'));
  await until('the log says why', () => cluster.process(0).stderr.includes('a backup was ended'));
  assert.equal(await store.metric(0, 'server_keys'), 500);
}

/** A server keeps refusing without harm, and finds room after deletes without further writes. */
async function refuseWithoutHarm(store: SmallStore): Promise<void> {
  const value = 'x'.repeat(100_000);
  await store.fillHeap(value);
  // Refused commands must not pile up: these would take the whole heap.
  for (let count = 0; count < 700; count += 1) await store.send(0, 'PUT', `more${count}`, value);
  const backup = await fetch(store.url(0, '/admin/backup?level_max=1000'));
  assert.ok((await backup.text()).slice(-100).includes('"sha256"'));
  for (let key = 0; key < 200; key += 1) assert.equal(await store.send(0, 'DELETE', `k${key}`), undefined);
  await until('there is room', async () => (await store.metric(0, 'memory_full')) === 0, LONG_TIMEOUT_MS);
}

/** A full server survives overwrites, and finds room after deletes. */
async function surviveOverwrites(store: SmallStore): Promise<void> {
  const value = 'x'.repeat(100_000);
  await store.fillHeap(value);
  for (let key = 0; key < 100; key += 1) await store.untilAccepted(0, `k${key}`, value);
  for (let key = 0; key < 200; key += 1) assert.equal(await store.send(0, 'DELETE', `k${key}`), undefined);
  await store.untilAccepted(0, 'new', value);
}

/** Requests wait that do not fit beside the others, and those that never fit are refused. */
async function queueLargeRequests(store: SmallStore): Promise<void> {
  const { cluster } = store;
  await store.keep('--keys', '0');
  const post = async (path: string, body: unknown): Promise<string> => {
    const headers = { 'Content-Type': 'application/json' };
    return (await fetch(store.url(0, path), { method: 'POST', headers, body: JSON.stringify(body) })).text();
  };
  const value = 'x'.repeat(MIB);
  const grpc = new RawGrpc(cluster.port(0));
  const update = serializeMethodCall('surfstore.updatefile', [
    'f',
    1,
    Array<string>(30_000).fill('a'.repeat(64)),
  ]);
  for (const write of [
    () => store.send(0, 'PUT', 'k', value.repeat(7)),
    () => store.send(0, 'PUT', 'k', value),
    () => post('/v3/kv/put', { key: btoa('k'), value: btoa(value) }),
    () => grpc.call('KV/Put', { key: Buffer.from('k'), value: Buffer.alloc(MIB, 0xff) }),
    async () => (await fetch(store.url(0, '/RPC2'), { method: 'POST', body: update })).text(),
  ])
    await Promise.all(Array.from({ length: 30 }, (): Promise<unknown> => write()));
  const steps = [{ key: 'objects', value: Array(1_500_000).fill({}) }];
  assert.ok((await post('/transactions', { steps })).includes('no room for a request of this size'));
  await store.untilAccepted(0, 'k', value.repeat(7));
}

/** The request of an etcd call is freed although its client does not read the response. */
async function freeUnreadRequests(store: SmallStore): Promise<void> {
  const { cluster } = store;
  await store.keep('--keys', '4MiB');
  await store.untilAccepted(0, 'read', 'x'.repeat(200_000));
  const grpc = new RawGrpc(cluster.port(0));
  const request = frameOf('KV/Txn', {
    success: [
      { request_put: { key: Buffer.from('written'), value: Buffer.alloc(MIB, 0xff) } },
      { request_range: { key: Buffer.from('read') } },
    ],
  });
  // The values add up to the whole heap. Only the headers of each response are read.
  for (let count = 0; count < 128; count += 1) {
    const stream = grpc.open('KV/Txn').end(request);
    const [headers] = (await Promise.race([once(stream, 'response'), once(stream, 'close')])) as unknown[];
    assert.ok(typeof headers === 'object' && headers !== null && !('grpc-status' in headers), cluster.stderr);
  }
}

/** Watchers that do not fit are refused, and new ones are taken when others have ended. */
async function refuseWatchers(store: SmallStore): Promise<void> {
  const { cluster } = store;
  const grpc = new RawGrpc(cluster.port(0));
  /** Returns the stream, and whether it has got all of its watchers. Each takes more than 16 KB. */
  const watchMany = async (name: string, count: number) => {
    const stream = grpc.open('Watch/Watch');
    let responses = '';
    stream.on('data', (chunk: Buffer) => (responses += chunk.toString('latin1')));
    for (let at = 0; at < count; at += 1) {
      const key = `€${name}${at}`.padEnd(3_990, 'k');
      const range = { key: Buffer.from(`${key}/`), range_end: Buffer.from(`${key}0`) };
      stream.write(frameOf('Watch/Watch', { create_request: range }));
    }
    stream.write(frameOf('Watch/Watch', { create_request: { key: Buffer.of(2), range_end: Buffer.of(1) } }));
    const hasEnded = () => responses.includes('range is empty') || stream.closed;
    await until('the last request is answered', hasEnded, LONG_TIMEOUT_MS);
    assert.equal(stream.closed, false, cluster.stderr);
    return { stream, hasAll: !responses.includes('no room for more than') };
  };
  const watches = [];
  while (watches.at(-1)?.hasAll !== false) watches.push(await watchMany(`${watches.length}/`, 200));
  assert.ok(watches.length > 10);
  assert.equal(await store.send(0, 'PUT', 'k', 'x'.repeat(MIB)), undefined);
  for (const { stream } of watches) stream.close(constants.NGHTTP2_CANCEL);
  assert.equal((await watchMany('later', 200)).hasAll, true);
}

/** Large writes pass the campaigns that wait with large values. */
async function passCampaigns(store: SmallStore): Promise<void> {
  const { cluster } = store;
  const grpc = new RawGrpc(cluster.port(0));
  const campaign = { name: Buffer.from('election'), value: Buffer.alloc(MIB, 'v') };
  for (let count = 0; count < 12; count += 1) void grpc.call('Election/Campaign', campaign);
  await until('all have a key', async () => (await store.metric(0, 'server_keys')) >= 12, LONG_TIMEOUT_MS);
  assert.equal(await store.send(0, 'PUT', 'k', 'x'.repeat(MIB)), undefined);
}

/** The leader refuses new data while a follower with a full heap answers. */
async function refuseForFollower(store: SmallStore): Promise<void> {
  const { bed, cluster } = store;
  await cluster.kill(2);
  const leader = await cluster.leader(LONG_TIMEOUT_MS);
  await bed.launch(2, [], 128).firstLine(LONG_TIMEOUT_MS);
  const refusal = await store.fillUntilDataIsRefused(leader, 2, 'x'.repeat(100_000), 4 * LONG_TIMEOUT_MS);
  assert.match(refusal, /overloaded/);
  assert.match(refusal, /the heap of server 2 is nearly full/);
  const put = await fetch(store.url(1 - leader, '/v3/kv/put'), {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ key: btoa('new'), value: btoa('x') }),
  });
  assert.ok((await put.text()).includes('database space exceeded'));
  assert.ok((await store.health()).includes('server 2 has a full heap'));
  assert.equal(await store.send(leader, 'DELETE', 'k0'), undefined);
  await cluster.kill(2);
  await store.untilAccepted(leader, 'new', 'x');
}
