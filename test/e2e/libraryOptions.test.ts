import { getEventListeners } from 'node:events';
import { setImmediate as turn } from 'node:timers/promises';
import { expect } from 'chai';
import { atEnd, Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until, within } from '../../lab/cluster/waiting.js';
import {
  connect,
  isConflict,
  KeyValueClient,
  MetadataClient,
  SurfStoreClient,
} from '../../src/client/index.js';
import { clientErrorOf } from '../client/cluster.js';

function closedAtEnd<Client extends { close(): void }>(client: Client): Client {
  atEnd(() => client.close());
  return client;
}

async function warningsOf(action: () => unknown): Promise<string[]> {
  const messages: string[] = [];
  const listeners = process.listeners('warning');
  process.removeAllListeners('warning').on('warning', ({ message }) => messages.push(message));
  try {
    await action();
    await turn();
  } finally {
    process.removeAllListeners('warning');
    for (const listener of listeners) process.on('warning', listener);
  }
  return messages;
}

describe("the library's options", () => {
  let cluster: Cluster;
  let keys: KeyValueClient;
  let client: MetadataClient;
  const recordOf = async (key: string) => (await client.getRecords({ keys: [key] })).keys[0];

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { flags: quickElections }));
    keys = closedAtEnd(new KeyValueClient(cluster.addresses));
    client = closedAtEnd(new MetadataClient(cluster.addresses));
  });
  after(stopEverything);

  it('connects by a cluster file, and by SURFSTORE_CLUSTER', async () => {
    await closedAtEnd(connect(cluster.configFile)).keys.set('found', 'yes');
    try {
      for (const location of [cluster.configFile, cluster.addresses.join()]) {
        process.env['SURFSTORE_CLUSTER'] = location;
        expect(await closedAtEnd(connect()).keys.get('found')).to.equal('yes');
      }
    } finally {
      delete process.env['SURFSTORE_CLUSTER'];
    }
    expect(() => connect()).to.throw(TypeError, 'set SURFSTORE_CLUSTER');
  });

  it('puts and deletes under a condition, and with a time to live', async () => {
    await keys.put('k', 1, { ifRevision: 0, ttlMs: 60_000 });
    for (const write of [
      () => keys.put('k', 2, { ifRevision: 0 }),
      () => keys.delete('k', { ifRevision: 1 }),
    ])
      expect(await clientErrorOf(write()))
        .to.include({ code: 'refused', outcome: 'notDone' })
        .and.satisfy(isConflict);
    const record = await recordOf('k');
    expect(record).to.include({ value: 1, ttl_ms: 60_000 });
    expect(await keys.delete('k', { ifRevision: record?.revision ?? 0 })).to.equal(true);
    expect(await keys.delete('k', { ifRevision: 0 })).to.equal(false);
  });

  it('refuses to write without a condition that it was given', async () => {
    const lock = await client.lock('lost', { ttlMs: 60_000 });
    await lock.release();
    for (const options of [{ lock }, { ifRevision: undefined }, { ttl: 5_000 }])
      expect(await keys.put('unwritten', 1, options as never).catch(String)).to.match(/^TypeError/);
    expect(await keys.get('unwritten')).to.equal(undefined);
  });

  it('applies a transaction with a request id once', async () => {
    for (const request of ['once', { clientId: 'mine', sequence: 1 }]) {
      const send = () => client.transact([{ key: 'r', value: 1 }], { request });
      expect(await send()).to.deep.equal(await send());
    }
  });

  it('tries a lock once, or until a deadline', async () => {
    await client.lock('held', { ttlMs: 60_000, deadlineMs: 0 });
    for (const deadlineMs of [0, 1_000]) {
      const error = await within(
        clientErrorOf(client.lock('held', { ttlMs: 60_000, deadlineMs })),
        10_000,
        'an error',
      );
      expect(error).to.include({ code: 'deadline', outcome: 'notDone' }).and.satisfy(isConflict);
    }
  });

  it('follows one name, and not the names that begin with it', async () => {
    const write = (...names: string[]) => client.transact(names.map((key) => ({ key, value: 1 })));
    await write('jobs', 'jobs/1');
    const watch = client.watch({ of: 'keys', name: 'jobs' });
    const seen: string[][] = [];
    for await (const { records } of watch) {
      if (seen.push(records.map(({ name }) => name)) === 2) break;
      void write('jobs/2')
        .then(() => write('jobs', 'jobs/3'))
        .catch(() => undefined);
    }
    expect(seen).to.deep.equal([['jobs'], ['jobs']]);
  });

  it('names the holder that a lock waits for, and releases a lock that is disposed of', async () => {
    const first = await client.lock('turns', { ttlMs: 60_000, value: 'first' });
    let holder: unknown;
    const second = client.lock('turns', { ttlMs: 60_000, onWait: ({ value }) => (holder = value) });
    await until('the holder is known', () => holder === 'first');
    await (first as unknown as AsyncDisposable)[Symbol.asyncDispose]();
    expect((await second).revision).to.be.above(first.revision);
  });

  it('leaves no key and no listener behind, whenever a lock is aborted', async () => {
    for (let turns = 0; turns < 8; turns += 1) {
      const controller = new AbortController();
      const locking = client.lock('aborted', { ttlMs: 60_000, signal: controller.signal });
      for (let count = 0; count < turns; count += 1) await turn();
      controller.abort();
      await locking.then(
        (lock) => lock.release(),
        () => undefined,
      );
      await until('the key is gone', async () => (await recordOf('aborted'))?.revision === 0);
      expect(getEventListeners(controller.signal, 'abort')).to.deep.equal([]);
    }
  });

  it('warns that a lock waits for an ordinary key', async () => {
    await keys.put('plain', 1);
    const warnings = await warningsOf(async () => {
      process.once('warning', () => void keys.delete('plain'));
      await within(client.lock('plain', { ttlMs: 60_000 }), 10_000, 'the lock');
    });
    expect(warnings.join()).to.include('never expires');
  });
});

describe('forgetDeleted', () => {
  it('refuses an age that would only count as 0 by conversion', async () => {
    const client = new SurfStoreClient('localhost:9001');
    client.close();
    for (const age of [null, false, '', []])
      expect(await client.forgetDeleted(age as never).catch((error: unknown) => error)).to.be.instanceOf(
        TypeError,
      );
  });
});

describe('an argument that the library would ignore', () => {
  // The clients are closed before their first call, and never connect.
  const servers = [{ id: 0, host: 'localhost', port: 1 }];
  type Untyped = new (
    ...args: unknown[]
  ) => Record<string, (...args: unknown[]) => Promise<unknown>> & { close(): void };

  it('makes a method reject with a TypeError, which shows no value', async () => {
    const cases = [
      {
        Client: KeyValueClient,
        method: 'append',
        args: ['k', 1, { ifRevision: 'secret' }],
        text: 'no option "ifRevision"',
      },
      { Client: KeyValueClient, method: 'put', args: ['k', 1, 5_000], text: 'must be an object' },
      {
        Client: KeyValueClient,
        method: 'delete',
        args: ['k', { ifRevision: undefined }],
        text: 'ifRevision must be',
      },
      { Client: KeyValueClient, method: 'get', args: ['k', AbortSignal.abort()], text: 'must be an object' },
      { Client: KeyValueClient, method: 'list', args: [{ prefx: 'secret' }], text: 'no option "prefx"' },
      { Client: SurfStoreClient, method: 'forgetDeleted', args: [0, { dryRun: true }], text: 'isDryRun' },
      {
        Client: SurfStoreClient,
        method: 'updateFile',
        args: ['f', 1, [], {}, 'secret'],
        text: 'after argument 4',
      },
      {
        Client: SurfStoreClient,
        method: 'updateFilesNamed',
        args: [[{ lock: 1 }]],
        text: 'no option "lock"',
      },
      { Client: MetadataClient, method: 'transact', args: [[], { lock: 1 }], text: 'no option "lock"' },
      {
        Client: MetadataClient,
        method: 'lock',
        args: ['k', { ttlMs: 1_000, wait: 0 }],
        text: 'no option "wait"',
      },
    ];
    for (const { Client, method, args, text } of cases) {
      const client = new (Client as unknown as Untyped)({ servers });
      client.close();
      expect(await client[method]?.(...args).catch(String), method)
        .to.match(/^TypeError/)
        .and.include(text)
        .and.not.include('secret');
    }
  });

  it('makes a watch and a constructor throw a TypeError', () => {
    const Client = MetadataClient as unknown as Untyped;
    const client = new Client({ servers });
    client.close();
    expect(() => client['watch']?.({ of: 'keys' }, { signal: 1 })).to.throw(TypeError, 'after argument 1');
    for (const args of [
      [{ servers, tokn: 't' }],
      [{ servers }, { timeout: 5 }],
      [{ servers }, 5],
      [{ servers }, {}, {}],
      [{ servers, backoff: { max: 1 } }],
    ])
      expect(() => new Client(...args), JSON.stringify(args)).to.throw(TypeError);
    expect(() => connect('localhost:1', { timeout: 5 } as never)).to.throw(TypeError, 'no option "timeout"');
  });
});
