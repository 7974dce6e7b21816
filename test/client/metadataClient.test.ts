import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  connect,
  isCompacted,
  isCursorRefused,
  isUnsupported,
  MetadataClient,
  type MetadataClientOptions,
  type Step,
  type WatchBatch,
} from '../../src/client/index.js';
import { until } from '../../lab/cluster/waiting.js';
import { clientErrorOf } from './cluster.js';
import { MessageCluster, type MessageReply, type MessageScript } from './messageCluster.js';
import { useIdleClock } from '../support/idleClock.js';

const applied = (revision: number): MessageReply => ({ json: { applied: true, revision } });

function fault(word: string, status = 503): MessageReply {
  return { page: status, text: `${word}: by the script\n` };
}

/** A page at this revision, whose cursor is `cREVISION`. Each record is `NAME@REVISION`, or `-NAME@REVISION` if removed. */
function page(revision: number, more: boolean, ...changes: string[]): MessageReply {
  const records = changes.map((change) => {
    const [, minus, name, at] = /^(-?)(.*)@(\d+)$/.exec(change) ?? [];
    return {
      name,
      revision: Number(at),
      ...(minus === '-' ? { removed: true } : { value: 1, ttl_ms: 60_000 }),
    };
  });
  return { json: { records, revision, cursor: `c${revision}`, more } };
}

describe('the client for records, feeds and transactions', () => {
  useIdleClock();
  let cluster: MessageCluster;
  let client: MetadataClient;

  async function start(
    scripts: MessageScript[],
    options: Partial<MetadataClientOptions> = {},
  ): Promise<void> {
    cluster = await MessageCluster.of(...scripts);
    client = new MetadataClient({ servers: cluster.servers, backoff: { minMs: 2, maxMs: 4 }, ...options });
  }

  /** One member of each body that the servers have received. */
  function sent(member: string): unknown[] {
    return cluster.messages.map((body) => (body as unknown as Record<string, unknown>)[member]);
  }

  afterEach(async () => {
    client.close();
    await cluster.close();
  });

  describe('history and leases', () => {
    for (const [word, isExpected] of [
      ['compacted', isCompacted],
      ['cursorRefused', isCursorRefused],
    ] as const)
      it(`end a watch of every change on ${word}, instead of listing again`, async () => {
        await start([fault(word, 410)]);
        const watch = client.watch({ of: 'keys', everyChange: true, cursor: 'c1' });
        expect(isExpected(await clientErrorOf(watch.next()))).to.equal(true);
        expect(sent('cursor')).to.deep.equal(['c1']);
      });

    it('refuse a moment that would be dropped, and send nothing', async () => {
      await start([applied(7)]);
      const results = await Promise.allSettled([
        client.getRecords({ keys: ['a'], at: Number.NaN }),
        client.compactHistory({ at: undefined } as never),
        client.watch({ of: 'keys', at: 1 }).next(),
      ]);
      for (const result of results) expect(result).to.have.property('reason').that.is.instanceOf(TypeError);
      expect(cluster.messages).to.deep.equal([]);
    });
  });

  describe('a call', () => {
    it('repeats a transaction on the next servers under one request id, and reuses the session', async () => {
      await start(['hang up', fault('timedOut'), applied(7)]);
      const steps = [{ key: 'k', ifRevision: 0, value: 1 }];
      expect(await client.transact(steps, { epoch: 3 })).to.deep.equal({ applied: true, revision: 7 });
      await client.transact(steps);
      expect(cluster.heads[0]).to.equal('POST /transactions application/json');
      expect(sent('request')).to.deep.equal([1, 1, 1, 2].map((sequence) => ({ clientId: 's1', sequence })));
      expect(sent('steps')).to.deep.equal(Array(4).fill(steps));
      expect(sent('epoch')).to.deep.equal([3, 3, 3, undefined]);
    });

    it('has an unknown outcome if a server crashed before the next one refused it', async () => {
      await start([fault('isCrashed'), fault('sessionExpired', 409)]);
      const error = await clientErrorOf(client.transact([{ key: 'k', value: 1 }]));
      expect(error).to.include({ code: 'refused', outcome: 'unknown' });
      expect(cluster.opened).to.have.length(1);
    });

    it('sends nothing if a condition is undefined, or an argument has the wrong type', async () => {
      await start([applied(7)]);
      const errors = await Promise.all(
        [
          client.transact([{ key: 'k', ifRevision: undefined, value: 1 } as unknown as Step]),
          client.getRecords(['k'] as never),
          client.getChanges({ of: 'keys', waitMs: NaN }),
          client.lock('k', { ttlMs: 10 }),
        ].map((call) => call.catch(String)),
      );
      expect(errors).to.deep.equal([
        'TypeError: steps[0]["ifRevision"] must be something that JSON can carry, not undefined',
        "TypeError: the argument must be an object such as { keys: ['a'] }, not an Array",
        'TypeError: waitMs must be a whole number of milliseconds, not NaN',
        'TypeError: ttlMs must be a whole number from 1000 to 86400000, not 10',
      ]);
      expect(cluster.messages).to.deep.equal([]);
    });

    it('is unsupported after one attempt if the feature level is too low', async () => {
      await start([fault('levelTooLow'), 'silence'], { deadlineMs: Infinity });
      const error = await clientErrorOf(client.getRecords({ keys: ['k'] }));
      expect([isUnsupported(error), isCursorRefused(error), error.outcome]).to.deep.equal([
        true,
        false,
        'notDone',
      ]);
      expect(cluster.asked).to.deep.equal([0]);
    });

    it('reports a refused cursor, and bad input, after one attempt', async () => {
      await start([[fault('cursorRefused', 410), { page: 400, text: 'this is not a cursor' }], 'silence']);
      const ask = (): Promise<unknown> => client.getChanges({ of: 'keys', cursor: 'c' });
      expect(isCursorRefused(await clientErrorOf(ask()))).to.equal(true);
      const error = await clientErrorOf(ask());
      expect([error.code, isCursorRefused(error), isUnsupported(error)]).to.deep.equal([
        'refused',
        false,
        false,
      ]);
      expect(error.message).to.include('this is not a cursor');
    });

    it('gives a long poll its wait, and the next server only what is left of it', async () => {
      await start(['silence', page(5, false)], { attemptMs: 200 });
      await client.getChanges({ of: 'keys', cursor: 'c4', waitMs: 100 });
      expect(sent('wait_ms')[0]).to.be.within(1, 100);
      expect(sent('wait_ms').at(-1)).to.equal(undefined);
    });
  });

  describe('a watch', () => {
    async function batches(count: number, cursor?: string): Promise<string[]> {
      const texts: string[] = [];
      const textOf = ({ records, cursor: next, isReset, isComplete }: WatchBatch): string =>
        `${isReset ? 'reset ' : ''}[${records.map(({ name }) => name).join('')}] ${next}${isComplete ? '' : ' incomplete'}`;
      for await (const batch of client.watch({ of: 'keys', cursor }))
        if (texts.push(textOf(batch)) === count) break;
      return texts;
    }

    it('yields complete copies, skips empty answers, and lists again after an outage and a refusal', async () => {
      await start([
        [
          ...[page(3, true, 'a@1'), page(4, false, 'b@2'), page(5, false), page(6, false, '-a@6')],
          ...[
            page(7, true, 'x@7'),
            'hang up',
            fault('noLeader'),
            fault('cursorRefused', 410),
            page(2, false),
          ],
        ] as MessageReply[],
      ]);
      expect(await batches(3)).to.deep.equal(['reset [ab] c4', '[a] c6', 'reset [] c2']);
      expect(sent('cursor')).to.deep.equal([undefined, 'c3', 'c4', 'c5', 'c6', 'c7', 'c7', 'c7', undefined]);
      expect(
        sent('wait_ms')
          .map((ms) => (ms === undefined ? '-' : 'w'))
          .join(''),
      ).to.equal('--www----');
    });

    it('yields an incomplete copy after ten pages of new changes, but not within a long backlog', async () => {
      const backlog = Array.from({ length: 12 }, (_, at) => page(100, true, `o@${at + 1}`));
      const news = Array.from({ length: 10 }, (_, at) => page(102 + at, true, `n@${101 + at}`));
      await start([[...backlog, ...news, page(112, false)]]);
      expect(await batches(2, 'c0')).to.deep.equal([
        `[${'o'.repeat(12)}${'n'.repeat(10)}] c111 incomplete`,
        '[] c112',
      ]);
    });

    for (const way of ['return', 'throw', Symbol.asyncDispose])
      it(`ends a pending next on ${String(way)}, as an iteration of keys does`, async () => {
        await start(['silence']);
        for (const [at, iterator] of [client.watch({ of: 'keys' }), cluster.client().keys()].entries()) {
          const pending = iterator.next();
          await until('the call waits', () => cluster.messages.length > at);
          const ending = (Reflect.get(iterator, way) as (value: unknown) => Promise<unknown>).call(
            iterator,
            'why',
          );
          const [next, end] = await Promise.allSettled([pending, ending]);
          expect(next).to.deep.include({ value: { done: true, value: undefined } });
          expect(end).to.include(way === 'throw' ? { reason: 'why' } : { status: 'fulfilled' });
        }
      });

    it('ends on its signal, and when the client is closed', async () => {
      await start(['silence']);
      const controller = new AbortController();
      const [first, second] = [controller.signal, undefined].map((signal) =>
        client.watch({ of: 'files', signal }).next(),
      );
      controller.abort();
      expect(await first).to.include({ done: true });
      client.close();
      expect(await second).to.include({ done: true });
    });
  });

  describe('a lease', () => {
    const granted: MessageReply = { json: { id: '7' } };
    const renewed: MessageReply = { json: { ended: [] } };
    const ended: MessageReply = { json: { ended: ['7'] } };

    it('is lost when the client is closed', async () => {
      await start([granted]);
      const { signal } = await client.lease(60_000);
      client.close();
      expect(String(signal.reason)).to.equal('Error: the lease 7 is lost: the client was closed');
    });

    it('is not granted by an answer that comes after its time, and is tried under a new request id', async () => {
      await start([['silence', granted, { json: { id: '9' } }]], { attemptMs: 1_010 });
      expect((await client.lease(1_000)).id).to.equal('9');
      expect(cluster.messages.map(({ request }) => request?.sequence)).to.deep.equal([1, 1, 2]);
    });

    it('is renewed, also after a refusal, until it has ended', async () => {
      await start([[granted, { page: 400 }, renewed, ended]]);
      const { signal } = await client.lease(1_500);
      await once(signal, 'abort');
      expect(String(signal.reason)).to.include('it has expired');
      expect(sent('ids').slice(1)).to.deep.equal(Array(3).fill(['7']));
    });

    it('gives a renewal more time after each attempt that was too short', async () => {
      await start([[granted, fault('timedOut'), fault('timedOut'), ended]]);
      await once((await client.lease(3_000)).signal, 'abort');
      expect(sent('timeout_ms').slice(1)).to.deep.equal([2_700, 5_400, 8_100]);
    });

    it('does so for a single renewal through call, as the command makes it', async () => {
      await start([[fault('timedOut'), fault('timedOut'), granted]]);
      const other = connect({ servers: cluster.servers });
      await other.call('renewLease', { id: '7' }).finally(() => other.close());
      expect(sent('timeout_ms')).to.deep.equal([2_700, 5_400, 8_100]);
    });

    it('is renewed over a new connection after the idle ones were dropped without notice', async () => {
      const writes = Array<MessageReply>(16).fill(applied(1));
      await start([[...writes, granted, ended]], { attemptMs: 1_000 });
      await Promise.all(writes.map(() => client.transact([{ key: 'a', value: 1 }])));
      const { signal } = await client.lease(6_000);
      expect(cluster.dropConnections()).to.be.above(6);
      await once(signal, 'abort');
      expect(String(signal.reason)).to.include('it has expired');
    });

    it('is kept by a second renewal while the first has no answer', async () => {
      await start([[granted, 'silence', renewed, ended]]);
      const { signal } = await client.lease(3_000);
      await once(signal, 'abort');
      expect(String(signal.reason)).to.include('it has expired');
    });

    it('aborts its signal before it can expire, if no renewal is answered', async () => {
      await start([[granted, 'silence']]);
      const { signal } = await client.lease(2_000);
      // Timers fire in order, and the lease has set its own by now.
      await sleep(1_900);
      expect(String(signal.reason)).to.include('it could not be renewed within 2000 ms');
    });
  });
});
