// Run by `npm run check -- large-ranges`, and not beside other tests: their load would cause the elections that it forbids.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { expect } from 'chai';
import { atEnd, Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { readPod } from '../../lab/cluster/pod.js';
import { until } from '../../lab/cluster/waiting.js';
import { signatureOf } from '../../src/server/api/etcd/transport/schema.js';
import { GRPC } from '../../src/wire/grpc/status.js';
import { ignore } from '../../src/wire/net/connections.js';
import { countEvents, countJsonEvents, type Received } from '../support/eventCounter.js';
import { frameOf, RawGrpc } from '../../lab/cluster/rawGrpc.js';

const MIB = 1024 * 1024;
const DELIVERY_MS = 10 * 60_000;
const { heapMib: HEAP_MIB, memoryMib: MEMORY_MIB } = readPod();
/** This process reads 55 connections in turn. With large windows, a round takes so long that its streams count as stalled. */
const WINDOW_BYTES = MIB / 2;

/** The keys `k/000000` and so on, each followed by `suffix`. */
interface Keys {
  readonly count: number;
  readonly valueBytes: number;
  readonly suffix?: Buffer;
  readonly lease?: number;
}

interface Watcher {
  readonly received: Received;
  readonly expected: Pick<Received, 'events' | 'messages'>;
}

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));
const keyAt = (at: number): Buffer => Buffer.from(`k/${String(at).padStart(6, '0')}`);
const rangeOf = (from: number, end: number) => ({ key: keyAt(from), range_end: keyAt(end) });
const ALL = rangeOf(0, 999_999);

describe('three durable servers with the heap of the Kubernetes manifests', function () {
  this.timeout(DELIVERY_MS + 4 * LONG_TIMEOUT_MS);
  let cluster: Cluster;
  let leader: number;
  let client: RawGrpc;
  let terms: unknown[];

  function connect(id = leader): RawGrpc {
    const connection = new RawGrpc(cluster.port(id), { settings: { initialWindowSize: WINDOW_BYTES } });
    connection.session.once('connect', () => connection.session.setLocalWindowSize(WINDOW_BYTES));
    return connection;
  }

  const termsNow = (): Promise<unknown[]> =>
    Promise.all(cluster.ids.map(async (id) => (await cluster.status(id))['term']));

  /** Returns the revision of the answer. */
  async function call(method: string, message: object, by = client): Promise<number> {
    const { code, message: text, body } = await by.call(method, message);
    expect(code, `${method}: ${text}`).to.equal(GRPC.ok);
    const { header } = signatureOf(method).response.decode(body.subarray(5)).toJSON() as {
      header: { revision: string };
    };
    return Number(header.revision);
  }

  /** Also notes the terms, which must not change from then on. */
  async function fill({ count, valueBytes, suffix = Buffer.alloc(0), lease }: Keys): Promise<void> {
    const value = Buffer.alloc(valueBytes, 'v');
    const most = Math.min(125, Math.ceil(MIB / 8 / (valueBytes + suffix.length)));
    for (let next = 0; next < count;) {
      const success = times(Math.min(most, count - next), () => ({
        request_put: { key: Buffer.concat([keyAt(next++), suffix]), value, lease },
      }));
      await call('KV/Txn', { success });
    }
    for (const id of cluster.ids) await call('KV/Range', { key: keyAt(0), count_only: true }, connect(id));
    leader = await cluster.leader(LONG_TIMEOUT_MS);
    terms = await termsNow();
    expect(terms[0]).to.be.a('number');
  }

  async function post(path: string, body: object, signal?: AbortSignal): Promise<IncomingMessage> {
    const sent = request({
      host: '127.0.0.1',
      port: cluster.port(leader),
      path,
      method: 'POST',
      agent: false,
      signal,
    });
    atEnd(() => sent.destroy());
    sent.on('error', ignore).setHeader('Content-Type', 'application/json').end(JSON.stringify(body));
    const [answer] = (await once(sent, 'response')) as [IncomingMessage];
    return answer.on('error', ignore);
  }

  async function watchJson(count: number): Promise<IncomingMessage> {
    const range = { key: keyAt(0).toString('base64'), range_end: keyAt(count).toString('base64') };
    return post('/v3/watch', { create_request: { ...range, prev_kv: true } });
  }

  async function watch(by: RawGrpc, from: number, end: number, options: object = {}): Promise<Watcher> {
    const stream = await by.watch({ ...rangeOf(from, end), prev_kv: true, ...options });
    return { received: countEvents(stream), expected: { events: end - from, messages: 1 } };
  }

  /** 80 watchers that read, and 10 that do not. Most are on the leader, whose pauses would cause an election. */
  async function liveWatchers(count: number): Promise<Watcher[]> {
    const shared = connect();
    const stalled = connect();
    await Promise.all([
      ...times(8, (at) => stalled.watch({ ...rangeOf(at, count), prev_kv: true })),
      ...times(2, () => watchJson(count)),
    ]);
    const single = connect().open('Watch/Watch');
    const together = countEvents(single);
    for (let at = 0; at < 10; at += 1)
      single.write(frameOf('Watch/Watch', { create_request: { ...ALL, prev_kv: true } }));
    await until('the watchers', () => together.created === 10);
    return [
      { received: together, expected: { events: 10 * count, messages: 10 } },
      ...(await Promise.all([
        ...times(20, () => watch(connect(), 0, count)),
        ...times(30, (at) => watch(shared, at + 1, count - at)),
        ...times(10, (at) => watch(connect(cluster.others(leader)[at % 2]), at, count)),
        ...times(10, async () => ({
          received: countJsonEvents(await watchJson(count)),
          expected: { events: count, messages: 1 },
        })),
      ])),
    ];
  }

  /** Writes all the while, so that a revision beyond the history's budget is compacted before it is delivered. */
  async function expectEveryEvent(watchers: readonly Watcher[]): Promise<void> {
    const isDone = ({ received, expected }: Watcher): boolean =>
      received.isBroken || received.events >= expected.events;
    await until(
      'all events',
      () => call('KV/Put', { key: btoa('other') }).then(() => watchers.every(isDone)),
      DELIVERY_MS,
    );
    expect(
      watchers.map(({ received: { events, messages, isBroken } }) => ({ events, messages, isBroken })),
    ).to.deep.equal(watchers.map(({ expected }) => ({ ...expected, isBroken: false })));
  }

  async function deleteUnderWatchers(keys: Keys, remove = () => call('KV/DeleteRange', ALL)): Promise<void> {
    await fill(keys);
    const live = await liveWatchers(keys.count);
    const start_revision = await remove();
    const late = await Promise.all(times(10, (at) => watch(connect(), at, keys.count, { start_revision })));
    await expectEveryEvent([...live, ...late]);
  }

  beforeEach(async () => {
    cluster = await Cluster.start(3, {
      flags: ['--etcd'],
      durable: true,
      env: { NODE_OPTIONS: `--max-old-space-size=${HEAP_MIB}` },
      startMs: LONG_TIMEOUT_MS,
    });
    leader = await cluster.leader(LONG_TIMEOUT_MS);
    client = connect();
  });
  afterEach(async () => {
    try {
      expect(cluster.stderr).not.to.match(/internal error|fatal/i);
      const peaks = cluster.ids.map((id) => {
        const status = readFileSync(`/proc/${cluster.process(id).pid}/status`, 'utf8');
        return Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024);
      });
      console.log(`      peak resident memory: ${peaks.join(', ')} MiB`);
      expect(Math.max(...peaks)).to.be.below(MEMORY_MIB);
      expect(await termsNow(), 'the terms').to.deep.equal(terms);
    } finally {
      await stopEverything();
    }
  });

  for (const [title, keys] of Object.entries<Keys>({
    '100,000 small keys': { count: 100_000, valueBytes: 10 },
    '100,000 keys that fill the store': { count: 100_000, valueBytes: 1_120 },
    'values of 1 MiB that fill the store': { count: 123, valueBytes: MIB },
    'long binary keys': { count: 3_000, valueBytes: 1, suffix: Buffer.alloc(4_000, 0xff) },
  }))
    it(`deliver the deletion of ${title} to 100 watchers`, () => deleteUnderWatchers(keys));

  it('deliver the revocation of a lease with 100,000 keys to 100 watchers', async () => {
    await call('Lease/LeaseGrant', { ID: 7, TTL: 3_600 });
    await deleteUnderWatchers({ count: 100_000, valueBytes: 10, lease: 7 }, () =>
      call('Lease/LeaseRevoke', { ID: 7 }),
    );
  });

  it('deliver a deletion to 50,000 watchers, each of which has a range of its own', async () => {
    await fill({ count: 100_000, valueBytes: 10 });
    const stream = connect().open('Watch/Watch');
    const received = countEvents(stream);
    const ranges = times(50_000, (at) => ({ create_request: rangeOf(2 * at, 2 * at + 2) }));
    const requests = ranges.map((each) => frameOf('Watch/Watch', each));
    stream.write(Buffer.concat(requests));
    await until('the watchers', () => received.created === ranges.length, LONG_TIMEOUT_MS);
    await call('KV/DeleteRange', ALL);
    await expectEveryEvent([{ received, expected: { events: 100_000, messages: 50_000 } }]);
  });

  it('deliver a deletion to a watcher that reads, beside 8,000 that do not', async () => {
    await fill({ count: 12_000, valueBytes: 10_000 });
    for (const stalled of times(
      4,
      () => new RawGrpc(cluster.port(leader), { settings: { initialWindowSize: 256 } }),
    ))
      for (let first = 0; first < 2_000; first += 200)
        await Promise.all(
          times(200, (at) =>
            stalled.watch({ ...rangeOf(first + at, 12_000), prev_kv: true, fragment: true }),
          ),
        );
    const reader = await watch(connect(), 0, 12_000);
    await call('KV/DeleteRange', ALL);
    await expectEveryEvent([reader]);
  });

  it('answer 50 concurrent reads of 100 MB, as ranges and in transactions', async () => {
    await fill({ count: 10_000, valueBytes: 10_000 });
    const answered = times(50, async (at) => {
      const [method, message] =
        at % 2 === 0 ? ['KV/Range', ALL] : ['KV/Txn', { success: [{ request_range: ALL }] }];
      const stream = connect().open(method).end(frameOf(method, message));
      let bytes = 0;
      await once(
        stream.on('data', ({ length }: Buffer) => (bytes += length)),
        'close',
      );
      return bytes > 100e6;
    });
    expect(await Promise.all(answered)).not.to.include(false);
  });

  it('answer concurrent deletions of 600,000 keys with their previous values', async () => {
    await fill({ count: 600_000, valueBytes: 1 });
    const revision = (): Promise<number> => call('KV/Range', { key: btoa('other') });
    const filled = await revision();
    const outcomes = [];
    for (let at = 0; at < 6; at += 1) {
      // Deletions take turns, and a call times out after 7 s. Three wait at a time, while earlier ones are being answered.
      await until('an earlier deletion', async () => at - ((await revision()) - filled) < 3, LONG_TIMEOUT_MS);
      const range = rangeOf(at * 100_000, (at + 1) * 100_000);
      outcomes.push(connect().call('KV/DeleteRange', { ...range, prev_kv: true }));
    }
    for (const { code, message, body } of await Promise.all(outcomes)) {
      expect(code, message).to.equal(GRPC.ok);
      expect(body.length).to.be.above(100_000 * keyAt(0).length);
    }
  });

  it('list the 100,000 keys of a lease to 50 clients', async () => {
    await call('Lease/LeaseGrant', { ID: 7, TTL: 3_600 });
    await fill({ count: 100_000, valueBytes: 1, lease: 7 });
    const outcomes = times(50, () => client.call('Lease/LeaseTimeToLive', { ID: 7, keys: true }));
    for (const { code, message } of await Promise.all(outcomes)) expect(code, message).to.equal(GRPC.ok);
  });

  it('answer many transactions that each compare 100,000 keys', async () => {
    await fill({ count: 100_000, valueBytes: 1 });
    const compare = [{ ...ALL, target: 0, version: 1 }];
    await Promise.all([
      ...times(100, () => call('KV/Txn', { compare })),
      ...times(20, () => call('KV/Txn', { compare, success: [{ request_put: { key: btoa('other') } }] })),
    ]);
  });

  /** Fills the store, and returns the query for the changes that follow. */
  async function feedAtEnd(every_change: boolean): Promise<object> {
    await fill({ count: 100_000, valueBytes: 10 });
    const query = { of: 'keys', prefix: 'k/', limit: 10_000, every_change };
    const pageAfter = async (cursor?: string): Promise<{ cursor: string; more: boolean }> =>
      JSON.parse(
        Buffer.concat(await (await post('/feed', { ...query, cursor })).toArray()).toString(),
      ) as never;
    let page = await pageAfter();
    while (page.more) page = await pageAfter(page.cursor);
    return { ...query, cursor: page.cursor, wait_ms: LONG_TIMEOUT_MS };
  }

  async function statusOfFeed(query: object, signal?: AbortSignal): Promise<number | undefined> {
    const answer = await post('/feed', query, signal);
    await once(answer.resume(), 'end');
    return answer.statusCode;
  }

  for (const [title, every_change] of Object.entries({ 'the change feed': false, 'every change': true }))
    it(`report the deletion of 100,000 keys to 200 readers of ${title}`, async () => {
      const query = await feedAtEnd(every_change);
      const statuses = times(200, () => statusOfFeed(query));
      await call('KV/DeleteRange', ALL);
      const all = await Promise.all(statuses);
      // A reader whose turn does not come within its deadline is told to try again.
      expect(all).to.include(200);
      expect(all.filter((status) => status !== 200 && status !== 503)).to.deep.equal([]);
    });

  it('drop the pages of 200 readers of every change that hang up during a deletion', async () => {
    const query = await feedAtEnd(true);
    const readers = times(200, () => new AbortController());
    for (const { signal } of readers) statusOfFeed(query, signal).catch(ignore);
    await call('KV/DeleteRange', ALL);
    for (const reader of readers) reader.abort();
    expect(await statusOfFeed(query)).to.equal(200);
  });
});
