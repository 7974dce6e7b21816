import { getEventListeners, once } from 'node:events';
import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import {
  ClientError,
  connect,
  isConflict,
  type Lock,
  type LockOptions,
  MetadataClient,
} from '../../src/client/index.js';
import { Gate } from '../support/gate.js';

const ADMITTED = 32;
const HOUR_MS = 3_600_000;

interface Locker {
  lock(name: string, options: LockOptions): Promise<Lock>;
  close(): void;
}

function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

function errorOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => undefined,
    (error: unknown) => error,
  );
}

describe('the locks of a client with many tasks', () => {
  let port = 0;
  let observer: MetadataClient;
  let gate: Gate;
  let name = '';
  let names = 0;
  const clients: Locker[] = [];
  const warnings: Error[] = [];
  const noteWarning = (warning: Error) => warnings.push(warning);
  const at = (port: number) => ({ servers: [{ id: 0, host: '127.0.0.1', port }] });
  const keysBelow = async (prefix: string) => (await observer.getChanges({ of: 'keys', prefix })).records;

  function open(to = gate.port): Locker {
    const client = connect(at(to));
    clients.push(client);
    return client;
  }

  before(async () => {
    port = (await Cluster.start(1)).port(0);
    observer = new MetadataClient(at(port));
    process.on('warning', noteWarning);
  });
  beforeEach(async () => {
    gate = await new Gate(port).listen();
    name = `locks/${(names += 1)}-`;
  });
  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
    gate.close();
    expect(warnings.splice(0)).to.deep.equal([]);
  });
  after(async () => {
    process.off('warning', noteWarning);
    observer.close();
    await stopEverything();
  });

  describe('a lock', () => {
    it('ends a wait in the client like any other wait, and without a request', async () => {
      await open(port).lock(name, { ttlMs: HOUR_MS });
      const client = open();
      const waiting = new Set<number>();
      const controller = new AbortController();
      const { signal } = controller;
      let sent = 0;
      gate.judge = (_path, body) => ((sent += Number(body.includes('"local"'))), 'pass');
      const wait = (options: Partial<LockOptions>) =>
        errorOf(client.lock(name, { ttlMs: HOUR_MS, value: 'local', ...options }));
      const closed = times(2 * ADMITTED, (task) =>
        wait({ onWait: () => waiting.add(task), ...(task < ADMITTED && { value: null }) }),
      );
      let reports = 0;
      const aborted = times(50, () => wait({ signal, onWait: () => (reports += 1) }));
      await until('all tasks wait', () => waiting.size === closed.length && reports >= aborted.length);
      expect(await wait({ deadlineMs: 0 })).to.satisfy(isConflict);
      expect(await wait({ deadlineMs: 20 })).to.satisfy(isConflict);
      expect(await wait({ ttlMs: 1 })).to.be.instanceOf(TypeError);
      expect(await wait({ value: 1n as never })).to.be.instanceOf(TypeError);
      expect(await wait({ onWait: () => expect.fail('in onWait') })).to.include({ message: 'in onWait' });
      controller.abort();
      for (const error of await Promise.all(aborted))
        expect(error).to.include({ code: 'aborted', outcome: 'notDone' });
      expect(getEventListeners(signal, 'abort')).to.deep.equal([]);
      client.close();
      for (const error of await Promise.all(closed)) expect(error).to.include({ code: 'aborted' });
      expect({ sent, reports }).to.deep.equal({ sent: 0, reports: aborted.length });
    });

    it('reports no conflict to a waiter in the client while no server answers', async () => {
      const client = open();
      gate.judge = () => 'hold';
      for (let task = 0; task < ADMITTED; task += 1) void errorOf(client.lock(name, { ttlMs: HOUR_MS }));
      const error = await errorOf(client.lock(name, { ttlMs: HOUR_MS, deadlineMs: 0 }));
      expect(error).to.be.instanceOf(ClientError).and.include({ code: 'deadline' });
      expect(error).not.to.satisfy(isConflict);
    });

    it('is released in the background if the signal of the release is aborted', async () => {
      const client = open();
      const lock = await client.lock(name, { ttlMs: HOUR_MS });
      expect(await errorOf(lock.release({ signal: AbortSignal.abort() }))).to.include({ code: 'aborted' });
      client.close();
      await until('its keys are gone', async () => (await keysBelow(name)).length === 0);
    });
  });

  for (const verdict of ['refuse', 'hold'] as const)
    it(`keeps a lock while the servers ${verdict} the reads of its keys, until one shows a change`, async () => {
      let renewals = 0;
      gate.judge = (path) => (path.startsWith('/records') ? verdict : 'pass');
      const { signal } = await open().lock(name, { ttlMs: 1_500, onRenewal: () => (renewals += 1) });
      await until('its time to live has passed', () => renewals > 7 || signal.aborted);
      expect(signal.reason).to.equal(undefined);
      const lost = once(signal, 'abort');
      await observer.transact([{ key: name, value: 'changed' }]);
      gate.judge = () => 'pass';
      await lost;
      expect(String(signal.reason)).to.include('was changed');
    });
});
