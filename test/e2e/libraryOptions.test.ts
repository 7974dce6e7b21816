import { getEventListeners } from 'node:events';
import { setImmediate as turn } from 'node:timers/promises';
import { expect } from 'chai';
import { atEnd, Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until, within } from '../../lab/cluster/waiting.js';
import { isConflict, KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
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

describe("the library's options", function () {
  this.timeout(30_000);
  let keys: KeyValueClient;
  let client: MetadataClient;
  const recordOf = async (key: string) => (await client.getRecords({ keys: [key] })).keys[0];

  before(async () => {
    const { cluster } = await Cluster.startWithLeader(1, { flags: quickElections });
    keys = closedAtEnd(new KeyValueClient(cluster.addresses));
    client = closedAtEnd(new MetadataClient(cluster.addresses));
  });
  after(stopEverything);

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

describe('arguments that the library ignores', () => {
  // The clients are closed before their first call, and never connect.
  const servers = [{ id: 0, host: 'localhost', port: 9001 }];
  type Untyped = new (
    ...args: unknown[]
  ) => Record<string, (...args: unknown[]) => unknown> & { close(): void };

  it('cause one warning each, which shows no value', async () => {
    const cases = [
      [KeyValueClient, 'append', ['k', 1, { ifRevision: 'secret' }], 'ignores the option "ifRevision"'],
      [KeyValueClient, 'put', ['k', 1, 5_000], 'ignores options that are not an object'],
      [KeyValueClient, 'put', ['k', 1, { ifRevision: undefined }], 'has no condition'],
      [KeyValueClient, 'get', ['k', AbortSignal.abort()], 'ignores options that are not an object'],
      [SurfStoreClient, 'forgetDeleted', [0, { dryRun: true }], 'forgetDeleted ignores the option "dryRun"'],
      [SurfStoreClient, 'updateFile', ['f', 1, [], {}, 'secret'], 'ignores argument 5'],
      [MetadataClient, 'watch', [{ of: 'keys' }, { signal: 1 }], 'ignores argument 2'],
      [MetadataClient, 'lock', ['k', { ttlMs: 1_000, wait: 0 }], 'ignores the option "wait"'],
    ] as const;
    for (const [Client, method, args, text] of cases) {
      const client = new (Client as unknown as Untyped)({ servers });
      client.close();
      const warnings = await warningsOf(() =>
        Promise.allSettled([1, 2].map(() => client[method]?.(...args))),
      );
      expect(warnings, method).to.have.lengthOf(1);
      expect(warnings[0]).to.include(text).and.not.include('secret');
    }
  });

  it('are accepted by a constructor wherever release 0.3 accepted them', async () => {
    const warnings = await warningsOf(() => {
      for (const args of [
        [{ servers, href: '/settings' }],
        [{ servers, href: undefined }],
        [{ servers: new Set(servers) }],
        [Object.assign(() => undefined, { servers })],
        [{ servers }, null],
        [{ servers }, 0, []],
      ])
        for (const Client of [KeyValueClient, SurfStoreClient])
          new (Client as unknown as Untyped)(...args).close();
    });
    expect(warnings.join()).to.include('ignores the option "href"');
  });
});
