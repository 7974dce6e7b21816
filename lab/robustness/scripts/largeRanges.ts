// The largest deletions and reads, with the heap and the memory of the Kubernetes manifests. None may cause an election.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { atEnd, type Cluster, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { readPod } from '../../cluster/pod.js';
import { until } from '../../cluster/waiting.js';
import { signatureOf } from '../../../src/server/api/etcd/transport/schema.js';
import { GRPC } from '../../../src/wire/grpc/status.js';
import { ignore } from '../../../src/wire/net/connections.js';
import { countEvents, countJsonEvents, type Received } from '../checks/eventCounter.js';
import { frameOf, RawGrpc } from '../../cluster/rawGrpc.js';
import { forbidElections } from '../checks/elections.js';
import type { Fault } from '../faults/fault.js';
import type { Testbed } from '../testbed.js';
import { loadScript } from './script.js';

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

export const largeRanges = {
  'delete-small-keys': deletion({ count: 100_000, valueBytes: 10 }),
  'delete-full-store': deletion({ count: 100_000, valueBytes: 1_120 }),
  'delete-large-values': deletion({ count: 123, valueBytes: MIB }),
  'delete-long-keys': deletion({ count: 3_000, valueBytes: 1, suffix: Buffer.alloc(4_000, 0xff) }),
  'feed-readers': rangeCase((ranges) => ranges.reportToReaders(false)),
  'change-readers': rangeCase((ranges) => ranges.reportToReaders(true)),

  /** The revocation of a lease with 100,000 keys reaches 100 watchers. */
  'revoke-lease': rangeCase(async (ranges) => {
    await ranges.call('Lease/LeaseGrant', { ID: 7, TTL: 3_600 });
    await ranges.deleteUnderWatchers({ count: 100_000, valueBytes: 10, lease: 7 }, () =>
      ranges.call('Lease/LeaseRevoke', { ID: 7 }),
    );
  }),

  /** A deletion reaches 50,000 watchers, each of which has a range of its own. */
  'many-watchers': rangeCase(async (ranges) => {
    await ranges.fill({ count: 100_000, valueBytes: 10 });
    const stream = ranges.connect().open('Watch/Watch');
    const received = countEvents(stream);
    const pairs = times(50_000, (at) => ({ create_request: rangeOf(2 * at, 2 * at + 2) }));
    const requests = pairs.map((each) => frameOf('Watch/Watch', each));
    stream.write(Buffer.concat(requests));
    await until('the watchers', () => received.created === pairs.length, LONG_TIMEOUT_MS);
    await ranges.call('KV/DeleteRange', ALL);
    await ranges.expectEveryEvent([{ received, expected: { events: 100_000, messages: 50_000 } }]);
  }),

  /** A deletion reaches a watcher that reads, beside 8,000 that do not. */
  'stalled-watchers': rangeCase(async (ranges) => {
    await ranges.fill({ count: 12_000, valueBytes: 10_000 });
    for (const stalled of times(
      4,
      () => new RawGrpc(ranges.cluster.port(ranges.leader), { settings: { initialWindowSize: 256 } }),
    ))
      for (let first = 0; first < 2_000; first += 200)
        await Promise.all(
          times(200, (at) =>
            stalled.watch({ ...rangeOf(first + at, 12_000), prev_kv: true, fragment: true }),
          ),
        );
    const reader = await ranges.watch(ranges.connect(), 0, 12_000);
    await ranges.call('KV/DeleteRange', ALL);
    await ranges.expectEveryEvent([reader]);
  }),

  /** 50 concurrent reads of 100 MB are answered, as ranges and in transactions. */
  'large-reads': rangeCase(async (ranges) => {
    await ranges.fill({ count: 10_000, valueBytes: 10_000 });
    const answered = times(50, async (at) => {
      const [method, message] =
        at % 2 === 0 ? ['KV/Range', ALL] : ['KV/Txn', { success: [{ request_range: ALL }] }];
      const stream = ranges.connect().open(method).end(frameOf(method, message));
      let bytes = 0;
      await once(
        stream.on('data', ({ length }: Buffer) => (bytes += length)),
        'close',
      );
      return bytes > 100e6;
    });
    assert.ok(!(await Promise.all(answered)).includes(false));
  }),

  /** Deletions of 600,000 keys are answered with their previous values. */
  'concurrent-deletions': rangeCase(async (ranges) => {
    await ranges.fill({ count: 600_000, valueBytes: 1 });
    const revision = (): Promise<number> => ranges.call('KV/Range', { key: btoa('other') });
    const filled = await revision();
    const outcomes = [];
    for (let at = 0; at < 6; at += 1) {
      // Deletions take turns, and a call times out after 7 s. Three wait at a time, while earlier ones are being answered.
      await until('an earlier deletion', async () => at - ((await revision()) - filled) < 3, LONG_TIMEOUT_MS);
      const range = rangeOf(at * 100_000, (at + 1) * 100_000);
      outcomes.push(ranges.connect().call('KV/DeleteRange', { ...range, prev_kv: true }));
    }
    for (const { code, message, body } of await Promise.all(outcomes)) {
      assert.equal(code, GRPC.ok, message);
      assert.ok(body.length > 100_000 * keyAt(0).length);
    }
  }),

  /** The 100,000 keys of a lease are listed to 50 clients. */
  'lease-keys': rangeCase(async (ranges) => {
    await ranges.call('Lease/LeaseGrant', { ID: 7, TTL: 3_600 });
    await ranges.fill({ count: 100_000, valueBytes: 1, lease: 7 });
    const outcomes = times(50, () => ranges.client.call('Lease/LeaseTimeToLive', { ID: 7, keys: true }));
    for (const { code, message } of await Promise.all(outcomes)) assert.equal(code, GRPC.ok, message);
  }),

  /** Many transactions each compare 100,000 keys. */
  'large-comparisons': rangeCase(async (ranges) => {
    await ranges.fill({ count: 100_000, valueBytes: 1 });
    const compare = [{ ...ALL, target: 0, version: 1 }];
    await Promise.all([
      ...times(100, () => ranges.call('KV/Txn', { compare })),
      ...times(20, () =>
        ranges.call('KV/Txn', { compare, success: [{ request_put: { key: btoa('other') } }] }),
      ),
    ]);
  }),

  /** The pages of 200 readers that hang up during a deletion are dropped. */
  'abandoned-feeds': rangeCase(async (ranges) => {
    const query = await ranges.feedAtEnd(true);
    const readers = times(200, () => new AbortController());
    for (const { signal } of readers) ranges.statusOfFeed(query, signal).catch(ignore);
    await ranges.call('KV/DeleteRange', ALL);
    for (const reader of readers) reader.abort();
    assert.equal(await ranges.statusOfFeed(query), 200);
  }),
};

/** The deletion of these keys reaches 100 watchers. */
function deletion(keys: Keys): Fault {
  return rangeCase((ranges) => ranges.deleteUnderWatchers(keys));
}

function rangeCase(play: (ranges: Ranges) => Promise<void>): Fault {
  return loadScript({ heap: HEAP_MIB, memory: MEMORY_MIB }, async ({ bed, operator }) => {
    const ranges = new Ranges(bed, await operator.leader());
    await play(ranges);
    assert.doesNotMatch(bed.cluster.stderr, /internal error|fatal/i);
    await ranges.checkTerm();
  });
}

/** The clients of one case. */
class Ranges {
  readonly cluster: Cluster;
  readonly client: RawGrpc;
  checkTerm: () => Promise<void> = () => assert.fail('the store was not filled');

  constructor(
    private readonly bed: Testbed,
    public leader: number,
  ) {
    this.cluster = bed.cluster;
    this.client = this.connect();
  }

  connect(id = this.leader): RawGrpc {
    const connection = new RawGrpc(this.cluster.port(id), { settings: { initialWindowSize: WINDOW_BYTES } });
    connection.session.once('connect', () => connection.session.setLocalWindowSize(WINDOW_BYTES));
    return connection;
  }

  /** Returns the revision of the answer. */
  async call(method: string, message: object, by = this.client): Promise<number> {
    const { code, message: text, body } = await by.call(method, message);
    assert.equal(code, GRPC.ok, `${method}: ${text}`);
    const { header } = signatureOf(method).response.decode(body.subarray(5)).toJSON() as {
      header: { revision: string };
    };
    return Number(header.revision);
  }

  /** Also notes the terms, which must not change from then on. */
  async fill({ count, valueBytes, suffix = Buffer.alloc(0), lease }: Keys): Promise<void> {
    const value = Buffer.alloc(valueBytes, 'v');
    const most = Math.min(125, Math.ceil(MIB / 8 / (valueBytes + suffix.length)));
    for (let next = 0; next < count;) {
      const success = times(Math.min(most, count - next), () => ({
        request_put: { key: Buffer.concat([keyAt(next++), suffix]), value, lease },
      }));
      await this.call('KV/Txn', { success });
    }
    for (const id of this.cluster.ids)
      await this.call('KV/Range', { key: keyAt(0), count_only: true }, this.connect(id));
    this.leader = await this.cluster.leader(LONG_TIMEOUT_MS);
    this.checkTerm = await forbidElections(this.bed);
  }

  async post(path: string, body: object, signal?: AbortSignal): Promise<IncomingMessage> {
    const sent = request({
      host: '127.0.0.1',
      port: this.cluster.port(this.leader),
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

  async watchJson(count: number): Promise<IncomingMessage> {
    const range = { key: keyAt(0).toString('base64'), range_end: keyAt(count).toString('base64') };
    return this.post('/v3/watch', { create_request: { ...range, prev_kv: true } });
  }

  async watch(by: RawGrpc, from: number, end: number, options: object = {}): Promise<Watcher> {
    const stream = await by.watch({ ...rangeOf(from, end), prev_kv: true, ...options });
    return { received: countEvents(stream), expected: { events: end - from, messages: 1 } };
  }

  /** 80 watchers that read, and 10 that do not. Most are on the leader, whose pauses would cause an election. */
  async liveWatchers(count: number): Promise<Watcher[]> {
    const shared = this.connect();
    const stalled = this.connect();
    await Promise.all([
      ...times(8, (at) => stalled.watch({ ...rangeOf(at, count), prev_kv: true })),
      ...times(2, () => this.watchJson(count)),
    ]);
    const single = this.connect().open('Watch/Watch');
    const together = countEvents(single);
    for (let at = 0; at < 10; at += 1)
      single.write(frameOf('Watch/Watch', { create_request: { ...ALL, prev_kv: true } }));
    await until('the watchers', () => together.created === 10);
    return [
      { received: together, expected: { events: 10 * count, messages: 10 } },
      ...(await Promise.all([
        ...times(20, () => this.watch(this.connect(), 0, count)),
        ...times(30, (at) => this.watch(shared, at + 1, count - at)),
        ...times(10, (at) => this.watch(this.connect(this.cluster.others(this.leader)[at % 2]), at, count)),
        ...times(10, async () => ({
          received: countJsonEvents(await this.watchJson(count)),
          expected: { events: count, messages: 1 },
        })),
      ])),
    ];
  }

  /** Writes all the while, so that a revision beyond the history's budget is compacted before it is delivered. */
  async expectEveryEvent(watchers: readonly Watcher[]): Promise<void> {
    const isDone = ({ received, expected }: Watcher): boolean =>
      received.isBroken || received.events >= expected.events;
    await until(
      'all events',
      () => this.call('KV/Put', { key: btoa('other') }).then(() => watchers.every(isDone)),
      DELIVERY_MS,
    );
    assert.deepEqual(
      watchers.map(({ received: { events, messages, isBroken } }) => ({ events, messages, isBroken })),
      watchers.map(({ expected }) => ({ ...expected, isBroken: false })),
    );
  }

  async deleteUnderWatchers(keys: Keys, remove = () => this.call('KV/DeleteRange', ALL)): Promise<void> {
    await this.fill(keys);
    const live = await this.liveWatchers(keys.count);
    const start_revision = await remove();
    const late = await Promise.all(
      times(10, (at) => this.watch(this.connect(), at, keys.count, { start_revision })),
    );
    await this.expectEveryEvent([...live, ...late]);
  }

  /** Fills the store, and returns the query for the changes that follow. */
  async feedAtEnd(every_change: boolean): Promise<object> {
    await this.fill({ count: 100_000, valueBytes: 10 });
    const query = { of: 'keys', prefix: 'k/', limit: 10_000, every_change };
    const pageAfter = async (cursor?: string): Promise<{ cursor: string; more: boolean }> =>
      JSON.parse(
        Buffer.concat(await (await this.post('/feed', { ...query, cursor })).toArray()).toString(),
      ) as never;
    let page = await pageAfter();
    while (page.more) page = await pageAfter(page.cursor);
    return { ...query, cursor: page.cursor, wait_ms: LONG_TIMEOUT_MS };
  }

  async statusOfFeed(query: object, signal?: AbortSignal): Promise<number | undefined> {
    const answer = await this.post('/feed', query, signal);
    await once(answer.resume(), 'end');
    return answer.statusCode;
  }

  async reportToReaders(every_change: boolean): Promise<void> {
    const query = await this.feedAtEnd(every_change);
    const statuses = times(200, () => this.statusOfFeed(query));
    await this.call('KV/DeleteRange', ALL);
    const all = await Promise.all(statuses);
    // A reader whose turn does not come within its deadline is told to try again.
    assert.ok(all.includes(200));
    assert.deepEqual(
      all.filter((status) => status !== 200 && status !== 503),
      [],
    );
  }
}
