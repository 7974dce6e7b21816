// Bad input and floods at the etcd API of one server, which must keep serving another client.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { constants } from 'node:http2';
import { connect } from 'node:net';
import fc from 'fast-check';
import { atEnd, type Cluster, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until, within } from '../../cluster/waiting.js';
import { GRPC } from '../../../src/wire/grpc/status.js';
import { ignore } from '../../../src/wire/net/connections.js';
import { framed, frameOf, outcomeOf, RawGrpc } from '../../cluster/rawGrpc.js';
import { assertWithin } from '../checks/within.js';
import type { Fault } from '../faults/fault.js';
import { scriptedFault } from './script.js';

const MIB = 1024 * 1024;

const key = btoa('key');
const large = { key, value: Buffer.alloc(MIB, 'v') };

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

interface Target {
  readonly cluster: Cluster;
  /** The client that behaves. */
  readonly other: RawGrpc;
  /** A new connection that takes almost nothing of its responses. */
  readonly stalled: () => RawGrpc;
  /** A call of the other client, which must succeed within 5 s. */
  readonly succeed: (method: string, request: object) => Promise<void>;
  /** The value of the last metric whose name and labels end in this text. */
  readonly metric: (name: string) => Promise<number>;
}

export const etcdFloods = {
  /** Every mutated or truncated message is answered with a status. */
  'mutated-messages': flood(async ({ other }) => {
    const range = { key, range_end: btoa('z'), limit: 5, revision: 300, sort_order: 1, sort_target: 2 };
    const put = { key, value: key, prev_kv: true };
    const samples = Object.entries({
      'KV/Range': range,
      'KV/Put': { ...put, lease: -1 },
      'KV/Txn': {
        compare: [{ key, target: 2, result: 1, mod_revision: -1 }],
        success: [{ request_txn: { success: [{ request_put: put }] } }],
        failure: [{ request_range: range }, { request_delete_range: range }],
      },
      'KV/Compact': { revision: -1 },
      'Watch/Watch': { create_request: { ...range, start_revision: -1, filters: [1], watch_id: -5 } },
      'Lease/LeaseGrant': { ID: -1, TTL: 2 ** 32 },
      'Lease/LeaseKeepAlive': { ID: -1 },
      'Lease/LeaseTimeToLive': { ID: -1, keys: true },
      'Lock/Lock': { name: key, lease: -1 },
      'Election/Proclaim': { leader: { key, rev: -1, lease: -1 }, value: key },
      'Maintenance/Alarm': { action: 2, memberID: 1, alarm: 1 },
    });
    const edits = fc.sample(fc.tuple(fc.nat(), fc.nat(255), fc.nat(200)), {
      seed: 1,
      numRuns: 400,
      unbiased: true,
    });
    for (const [method, request] of samples) {
      const outcomes = edits.map(([at, byte, length]) => {
        const bytes = frameOf(method, request).subarray(5);
        bytes[at % bytes.length] = byte;
        return other.call(method, framed(bytes.subarray(0, length)), { 'grpc-timeout': '500m' });
      });
      for (const { code } of await Promise.all(outcomes)) assertWithin(code, 0, 16);
    }
  }),

  /** A flood of streams closes the busiest connection. */
  'stream-flood': flood(async ({ cluster, stalled, succeed, metric }) => {
    const clients = times(6, stalled);
    for (const client of clients)
      for (let batch = 0; batch < 7 && !client.session.destroyed; batch += 1)
        await Promise.all([
          succeed('KV/Put', { key }),
          ...times(500, () => client.watch({ key: btoa('quiet') })),
        ]);
    assert.equal(clients.filter(({ session }) => session.destroyed).length, 1);
    assert.equal(await metric('evicted_total{kind="busiest"}'), 3_500);
    await until('the warning', () => cluster.stderr.includes('the busiest gRPC connection was closed'));
  }),

  /** A connection that cancels 20,000 calls stays open. */
  'canceled-calls': flood(async ({ stalled, succeed }) => {
    const client = stalled();
    for (let batch = 0; batch < 100; batch += 1) {
      const streams = times(200, () => client.open('KV/Range'));
      await succeed('KV/Put', { key });
      for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL);
    }
    const last = client.open('KV/Put').end(frameOf('KV/Put', { key }));
    assert.equal((await outcomeOf(last)).code, GRPC.ok);
  }),

  /** One stream can create only so many watchers. */
  'watcher-flood': flood(async ({ cluster, succeed }) => {
    const stream = new RawGrpc(cluster.port(0)).open('Watch/Watch');
    let isRefused = false;
    stream.on('data', (chunk: Buffer) => (isRefused ||= chunk.includes('watchers')));
    stream.write(
      Buffer.concat(
        times(200_000, (at) => frameOf('Watch/Watch', { create_request: { key: btoa(`w${at}`) } })),
      ),
    );
    await until('a refusal', () => succeed('KV/Put', { key }).then(() => isRefused), 2 * LONG_TIMEOUT_MS);
  }),

  /** The oldest of many requests that are never completed is evicted. */
  'unfinished-requests': flood(async ({ stalled }) => {
    const client = stalled();
    const most = frameOf('KV/Put', large).subarray(0, -1);
    const oldest = client.open('KV/Put');
    const outcome = outcomeOf(oldest);
    oldest.write(most);
    for (let count = 0; count < 600; count += 1)
      await new Promise((resolve) => client.open('KV/Put').write(most, resolve));
    assert.equal((await outcome).code, GRPC.resourceExhausted);
  }),

  /** Large requests that wait have a limit. */
  'waiting-requests': flood(async ({ other, stalled, succeed }) => {
    await succeed('Lock/Lock', { name: key });
    const client = stalled();
    // The value of a put is an unknown field of a lock request.
    const padded = frameOf('KV/Put', large);
    const outcome = await Promise.race(times(150, () => client.call('Lock/Lock', padded)));
    assert.equal(outcome.message, 'etcdserver: too many requests');
    client.session.destroy();
    await until('room for a request', async () => (await other.call('KV/Put', large)).code === GRPC.ok);
  }),

  /** A large event reaches 1,000 watchers that read. */
  'large-event': flood(async ({ cluster, succeed }) => {
    const client = new RawGrpc(cluster.port(0));
    const streams = await Promise.all(times(1000, () => client.watch({ key })));
    let received = 0;
    for (const stream of streams) stream.on('data', ({ length }: Buffer) => (received += length));
    await succeed('KV/Put', large);
    await until(
      'all events',
      () => received > 1000 * MIB || streams.some(({ closed }) => closed),
      LONG_TIMEOUT_MS,
    );
    assert.equal(streams.filter(({ closed }) => closed).length, 0);
  }),

  /** Unread responses have a limit, and release their memory when they are abandoned. */
  'unread-responses': flood(async ({ other, stalled, succeed }) => {
    await succeed('KV/Put', large);
    const client = stalled();
    const streams = times(1000, () => client.open('KV/Range').end(frameOf('KV/Range', { key })));
    let responses = 0;
    for (const stream of streams)
      stream.on('response', (head) => (responses += Number(!('grpc-status' in head))));
    // The others wait, and so the first streams are reset in the end.
    await until('a reset', () => streams.some(({ closed }) => closed), LONG_TIMEOUT_MS);
    assertWithin(responses, 1, 256);
    await succeed('KV/Range', { key, keys_only: true });
    client.session.destroy();
    await until(
      'room for a response',
      async () => (await other.call('KV/Range', { key })).code === GRPC.ok,
      LONG_TIMEOUT_MS,
    );
    for (let count = 0; count < 300; count += 1) await succeed('KV/Range', { key });
  }),

  /** A watcher that reads is served beside 1,000 that stall at different events. */
  'staggered-stalls': flood(async ({ other, stalled, succeed, metric }) => {
    let received = 0;
    (await other.watch({ key })).on('data', ({ length }: Buffer) => (received += length));
    const client = stalled();
    for (let round = 0; round < 200; round += 1) {
      await Promise.all(times(5, () => client.watch({ key, prev_kv: true })));
      await succeed('KV/Put', large);
      // A watcher that falls behind by the whole history is canceled.
      await until('the event', () => received > (round + 1) * MIB);
    }
    assertWithin(await metric('method="Watch/Watch",outcome="abandoned"}'), 500, 999);
  }),

  /** 1,000 watchers ask for a long history, and never read. */
  'unread-history': flood(async ({ stalled, succeed }) => {
    for (let count = 0; count < 20; count += 1) await succeed('KV/Put', large);
    const client = stalled();
    await Promise.all(times(1000, () => client.watch({ key, start_revision: 1, prev_kv: true })));
    for (let count = 0; count < 300; count += 1) await succeed('KV/Put', { key });
  }),

  /** Watchers of the gateway never read. */
  'unread-gateway': flood(async ({ cluster, succeed }) => {
    const body = JSON.stringify({ create_request: { key } });
    for (let count = 0; count < 100; count += 1) {
      const socket = connect(cluster.port(0), '127.0.0.1').on('error', ignore);
      atEnd(() => socket.destroy());
      socket.write(
        `POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
      );
      await once(socket, 'readable');
    }
    for (let count = 0; count < 100; count += 1) await succeed('KV/Put', large);
  }),
};

function flood(play: (target: Target) => Promise<void>): Fault {
  return scriptedFault({
    isTimed: true,
    planNeeds: { servers: 1, inMemory: true, flags: ['--etcd'] },
    async inject({ bed: { cluster } }) {
      const other = new RawGrpc(cluster.port(0));
      const stalled = (): RawGrpc => new RawGrpc(cluster.port(0), { settings: { initialWindowSize: 256 } });
      const succeed = async (method: string, request: object): Promise<void> => {
        const { code, message } = await within(
          other.call(method, request),
          5_000,
          `${method} of another client`,
        );
        assert.equal(code, GRPC.ok, message);
      };
      const metric = async (name: string): Promise<number> => {
        const lines = (await (await fetch(`http://127.0.0.1:${cluster.port(0)}/metrics`)).text()).split('\n');
        return Number(lines.findLast((line) => line.includes(`${name} `))?.split(' ')[1]);
      };
      await succeed('KV/Put', { key });
      await play({ cluster, other, stalled, succeed, metric });
      assert.doesNotMatch(cluster.stderr, /internal error|Warning|fatal/i);
      await succeed('KV/Put', large);
      await succeed('KV/Range', { key });
    },
  });
}
