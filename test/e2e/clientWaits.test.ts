import { randomBytes } from 'node:crypto';
import { getEventListeners, once } from 'node:events';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { Cluster, stopEverything, LONG_TIMEOUT_MS } from '../../lab/cluster/cluster.js';
import { OpenCall, until } from '../../lab/cluster/waiting.js';
import { type Client, ClientError, connect, isConflict, MetadataClient } from '../../src/client/index.js';
import { Gate } from '../support/gate.js';

async function drain(items: AsyncIterable<unknown>) {
  for await (const item of items) if ((item as { type?: string }).type === 'progress') return;
}

const HOUR_MS = 3_600_000;

describe('the waits of the client of connect()', () => {
  let direct: Client;
  let gate: Gate;
  let client: Client;
  let port = 0;
  let past = 0;
  // No wait ends by itself within a test.
  const settings = { deadlineMs: HOUR_MS, attemptMs: HOUR_MS, backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } };
  const open = () => connect({ servers: [{ id: 0, host: '127.0.0.1', port: gate.port }], ...settings });

  before(async () => {
    const cluster = await Cluster.start(1, { inProcess: true });
    port = cluster.port(0);
    direct = connect(cluster.addresses);
    const admin = new MetadataClient(cluster.addresses);
    await admin.keepHistory({ files_bytes: 2 ** 22, keys_bytes: 2 ** 22 }).finally(() => admin.close());
  });
  beforeEach(async () => {
    gate = await new Gate(port).listen();
    client = open();
  });
  afterEach(() => {
    client.close();
    gate.close();
  });
  after(async () => {
    direct.close();
    await stopEverything();
  });

  /** Aborts a call that waits, and expects it to end without the help of the network or of a long timer. */
  async function expectAbort(call: OpenCall, controller: AbortController, mayReturn = false) {
    expect(call.outcome).to.equal(undefined);
    controller.abort();
    await until('the call ends', () => call.outcome !== undefined);
    if (!mayReturn) expect(call.outcome).to.nested.include({ 'error.code': 'aborted' });
    await until('its requests end', () => gate.held.size === 0);
    await until('its listeners are gone', () => getEventListeners(controller.signal, 'abort').length === 0);
  }

  describe('an abort', () => {
    type Call = (options: { signal: AbortSignal }) => Promise<unknown>;
    const calls: Record<string, Call | { prepare(): Promise<Call> }> = {
      'keys.get': (options) => client.keys.get('k/a', options),
      'keys.getBytes': (options) => client.keys.getBytes('k/a', options),
      'keys.getJson': (options) => client.keys.getJson('k/a', options),
      'keys.entry': (options) => client.keys.entry('k/a', options),
      'keys.set': (options) => client.keys.set('k/a', '3', options),
      'keys.update': (options) => client.keys.update('k/a', () => '3', options),
      'keys.delete': (options) => client.keys.delete('k/a', options),
      'keys.list': (options) => drain(client.keys.list('k/', options)),
      'keys.versions': (options) => drain(client.keys.versions('k/a', options)),
      'keys.watch': (options) => drain(client.keys.watch('k/', { ...options, progress: true })),
      'files.write': (options) => client.files.write('f/a', randomBytes(70_000), options),
      'files.write of small blocks': (options) =>
        Promise.all(['f/x', 'f/y', 'f/z'].map((name) => client.files.write(name, randomBytes(9), options))),
      'files.read': (options) => client.files.read('f/a', options),
      'files.createReadStream': (options) => buffer(client.files.createReadStream('f/a', options)),
      'files.entry': (options) => client.files.entry('f/a', options),
      'files.move': (options) => client.files.move('f/a', `moved/${past}`, options),
      'files.delete': (options) => client.files.delete('f/a', options),
      'files.list': (options) => drain(client.files.list('f/', options)),
      'files.versions': (options) => drain(client.files.versions('f/a', options)),
      'files.watch': (options) => drain(client.files.watch('f/', { ...options, progress: true })),
      transact: (options) => client.transact([{ key: 'k/a', value: 3 }], options),
      'revert of keys': (options) => client.revert('k/', { of: 'keys', prefix: true, to: past, ...options }),
      'revert of files': (options) =>
        client.revert('f/', { of: 'files', prefix: true, to: past, ...options }),
      lease: (options) => client.lease(HOUR_MS, options),
      lock: (options) => client.lock(`locks/${past}`, { ttlMs: HOUR_MS, ...options }),
      'lease.revoke': {
        async prepare() {
          const lease = await client.lease(HOUR_MS);
          return (options) => lease.revoke(options);
        },
      },
      'lock.release': {
        async prepare() {
          const lock = await client.lock(`held/${past}`, { ttlMs: HOUR_MS });
          return (options) => lock.release(options);
        },
      },
    };

    for (const [name, row] of Object.entries(calls))
      for (const [verdict, wait] of [
        ['hold', 'each answer'],
        ['refuse', 'each retry'],
      ] as const)
        it(`ends ${name} while it waits for ${wait}`, async () => {
          for (let place = 1; ; place += 1) {
            await direct.files.write('f/a', 'first');
            past = await direct.keys.set('k/a', '1');
            await Promise.all([direct.files.write('f/a', 'second'), direct.keys.set('k/a', '2')]);
            client.close();
            client = open();
            Object.assign(gate, { judge: () => 'pass', stopped: 0 });
            const start = typeof row === 'function' ? row : await row.prepare();
            const controller = new AbortController();
            let requests = 0;
            gate.judge = (path) => {
              // A lock revokes its lease in the background, whatever has become of the call.
              const isCleanUp = name === 'lock' || (name === 'lock.release' && gate.stopped > 0);
              if (isCleanUp && path === '/leases/revoke') return 'pass';
              return (requests += 1) >= place ? verdict : 'pass';
            };
            const call = new OpenCall(start({ signal: controller.signal }));
            await until('the call waits or ends', () => gate.stopped > 0 || call.outcome !== undefined);
            if (gate.stopped === 0) {
              expect(call.outcome).to.have.property('value');
              expect(place).to.be.above(1);
              return;
            }
            await expectAbort(call, controller, name.endsWith('watch'));
            if (name === 'lock')
              await until(
                'the queue is empty',
                async () => (await direct.keys.list(`locks/${past}`).next()).done,
              );
          }
        });

    const otherWaits: Record<string, (signal: AbortSignal, waits: () => void) => Promise<unknown>> = {
      'the discovery of the servers': (signal, waits) => {
        client.close();
        client = connect(`127.0.0.1:${gate.port}`, settings);
        gate.judge = () => (setImmediate(waits), 'hold');
        return client.keys.get('k/a', { signal });
      },
      'its turn behind other calls': async (signal, waits) => {
        gate.judge = () => 'hold';
        const others = Array.from({ length: 256 }, () => client.keys.get('k/a', { signal }).catch(() => 0));
        await until('the other calls are sent', () => gate.held.size === others.length);
        setImmediate(waits);
        return client.keys.get('k/a', { signal });
      },
      'the callback of keys.update': (signal, waits) =>
        client.keys.update('k/a', () => new Promise<string>(waits), { signal }),
      'the next change of a watch': async (signal, waits) => {
        gate.judge = (_path, body) => (body.includes('wait_ms') ? (setImmediate(waits), 'hold') : 'pass');
        await drain(client.keys.watch('k/', { signal }));
      },
      'the holder of a lock': async (signal, waits) => {
        await direct.lock('taken');
        return client.lock('taken', { signal, onWait: waits });
      },
      'a Node.js stream, which it destroys': async (signal, waits) => {
        const source = new PassThrough();
        source.write(Buffer.alloc(2 ** 20));
        source.write(Buffer.alloc(2 ** 20), waits);
        await client.files
          .write('f/a', source, { signal })
          .finally(() => expect(source.destroyed).to.equal(true));
      },
      'a web stream, which it cancels': async (signal, waits) => {
        let isCanceled = false;
        const source = new ReadableStream<string>(
          { pull: waits, cancel: () => void (isCanceled = true) },
          { highWaterMark: 0 },
        );
        await client.files.write('f/a', source, { signal }).finally(() => expect(isCanceled).to.equal(true));
      },
      'a generator': (signal, waits) => {
        const source = (async function* () {
          yield await new Promise<string>(waits);
        })();
        return client.files.write('f/a', source, { signal });
      },
      'the reader of files.createReadStream': async (signal, waits) => {
        await direct.files.write('f/long', randomBytes(300_000));
        await once(client.files.createReadStream('f/long', { signal }).once('readable', waits), 'close');
      },
      'the reader of versions': async (signal, waits) => {
        for (const value of ['1', '2']) await direct.keys.set('k/a', value);
        const versions = client.keys.versions('k/a', { signal });
        await versions.next();
        waits();
        await once(signal, 'abort');
        await versions.next();
      },
    };

    for (const [what, start] of Object.entries(otherWaits))
      it(`ends a call that waits for ${what}`, async () => {
        const controller = new AbortController();
        let isWaiting = false;
        const call = new OpenCall(start(controller.signal, () => (isWaiting = true)));
        await until('the call waits', () => isWaiting || call.outcome !== undefined);
        await expectAbort(call, controller, what.endsWith('watch'));
      });
  });

  describe('the deadline of keys.update', () => {
    it('ends the wait for the callback, whose late value is not written', async () => {
      let finish: (value: string) => void = () => undefined;
      let writes = 0;
      gate.judge = (path) => ((writes += Number(path !== '/records')), 'pass');
      const change = () => new Promise<string>((resolve) => (finish = resolve));
      const call = new OpenCall(client.keys.update('late', change, { deadlineMs: 1_000 }));
      await until('the call ends', () => call.outcome !== undefined);
      expect(call.outcome).to.nested.include({ 'error.code': 'deadline', 'error.outcome': 'notDone' });
      finish('late');
      await nextTurn();
      expect([await client.keys.get('late'), writes]).to.deep.equal([undefined, 0]);
    });

    it('leaves no time for a write after a callback that blocks', async () => {
      const change = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
      const error: unknown = await direct.keys
        .update('late', change, { deadlineMs: 500 })
        .catch((e: unknown) => e);
      expect(error).to.include({ code: 'deadline', outcome: 'notDone' });
    });

    it('is a conflict with a known outcome if it leaves no time to repeat a write', async () => {
      let calls = 0;
      const change = async () => {
        if ((calls += 1) > 1) await new Promise(() => undefined);
        await direct.keys.set('contended', 'theirs');
        return 'ours';
      };
      const error: unknown = await direct.keys
        .update('contended', change, { deadlineMs: 3_000 })
        .catch((e: unknown) => e);
      expect(error).to.satisfy(isConflict).and.include({ outcome: 'notDone' });
    });

    it("is not blamed for the callback's own timeout", async () => {
      const own = new ClientError('noLeader', 'of another cluster', 'notDone');
      const change = async (text?: string) => {
        if (text !== undefined) throw own;
        await direct.keys.set('raced', 'theirs');
        return 'ours';
      };
      expect(await direct.keys.update('raced', change).catch((e: unknown) => e)).to.equal(own);
    });
  });

  describe('a renewal', () => {
    it('does not wait behind the other calls of its client', async () => {
      const servers = [{ id: 0, host: '127.0.0.1', port: gate.port }];
      const older = new MetadataClient({ servers, ...settings });
      const renewals = { fair: 0, older: 0, lease: 0 };
      const ttlMs = 6_000;
      const sendBulk = (calls: number) => {
        for (let call = 0; call < calls; call += 1) {
          client.keys.get('bulk').catch(() => undefined);
          older.getRecords({ keys: ['bulk'] }).catch(() => undefined);
        }
      };
      try {
        // Hundreds of connections take seconds on a busy machine, so they are opened before any time to live begins.
        gate.judge = (_path, body) => (body.includes('bulk') ? 'hold' : 'pass');
        sendBulk(250);
        await until('both clients are close to their limit', () => gate.held.size === 500, LONG_TIMEOUT_MS);
        const lease = await client.lease(ttlMs);
        const manual = await older.grantLease(HOUR_MS);
        const held = [
          lease,
          await client.lock('busy/fair', { ttlMs, onRenewal: () => (renewals.fair += 1) }),
          await older.lock('busy/older', { ttlMs, onRenewal: () => (renewals.older += 1) }),
        ];
        gate.judge = (_path, body) => {
          if (body.includes(`"${lease.id}"`)) renewals.lease += 1;
          return body.includes('bulk') ? 'hold' : 'pass';
        };
        sendBulk(10);
        await until('both clients are at their limit', () => gate.held.size === 512);
        Object.assign(renewals, { fair: 0, older: 0, lease: 0 });
        await until('all are renewed twice', () => Object.values(renewals).every((count) => count >= 2));
        expect(await older.renewLease(manual.id)).to.include({ id: manual.id });
        expect(held.map(({ signal }) => signal.aborted)).to.deep.equal([false, false, false]);
      } finally {
        older.close();
      }
    });
  });
});
