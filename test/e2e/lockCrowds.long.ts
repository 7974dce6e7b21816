import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { atEnd, Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { ClientError, connect, MetadataClient } from '../../src/client/index.js';
import { Prng } from '../../lab/kit/prng.js';
import { Gate } from '../support/gate.js';
import { SEED } from '../support/seed.js';

const TTL_MS = 10_000;
const HOUR_MS = 3_600_000;
const CROWD = 1_000;
const ADMITTED = 32;

function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

function closedAtEnd<T extends { close(): void }>(resource: T): T {
  atEnd(() => resource.close());
  return resource;
}

describe('locks under load and faults', function () {
  this.timeout(3 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('survive a silent outage of 6 s with a time to live of 10 s, whenever it begins', async () => {
    const cluster = await Cluster.start(1);
    const survives = async (kind: string, beginMs: number): Promise<string> => {
      const proxy = closedAtEnd(await TcpProxy.start(cluster.port(0)));
      const options = { servers: [{ id: 0, host: '127.0.0.1', port: proxy.port }] };
      const client = closedAtEnd(connect(options));
      const name = `${kind} ${beginMs}`;
      const { signal } = await (kind === 'lease'
        ? client.lease(TTL_MS)
        : client.lock(name, { ttlMs: TTL_MS }));
      // These times are the fault's schedule. The connections of the outage stay silent for ever.
      await sleep(beginMs);
      proxy.hold();
      await sleep(6_000);
      proxy.release([]);
      const { requests } = proxy;
      await until(
        'several renewals have passed',
        () => signal.aborted || proxy.requests > requests + 6,
        LONG_TIMEOUT_MS,
      );
      return signal.aborted ? `${name}: ${String(signal.reason)}` : 'kept';
    };
    const runs = ['lock', 'lease'].flatMap((kind) => [0, 700, 1_400].map((ms) => survives(kind, ms)));
    expect(await Promise.all(runs)).to.deep.equal(runs.map(() => 'kept'));
  });

  const open = ({ addresses }: Cluster) => closedAtEnd(connect(addresses));

  it('serve 1,000 tasks on one lock with a bounded number of calls, and another client meanwhile', async () => {
    const cluster = await Cluster.start(1);
    const gate = closedAtEnd(await new Gate(cluster.port(0)).listen());
    const options = { servers: [{ id: 0, host: '127.0.0.1', port: gate.port }] };
    const client = closedAtEnd(connect(options));
    const observer = closedAtEnd(new MetadataClient(cluster.addresses));
    const unrelated = await client.lock('unrelated', { ttlMs: 5_000 });
    const served: { task: number; token: number }[] = [];
    let calls = 0;
    let keysMax = 0;
    let secondClient: Promise<void> | undefined;
    gate.judge = () => ((calls += 1), 'pass');
    const work = async (locker: typeof client, task: number): Promise<void> => {
      const lock = await locker.lock('lock', { ttlMs: HOUR_MS, value: task < 0 ? 'second client' : null });
      if (served.push({ task, token: lock.revision }) % 50 === 1)
        keysMax = Math.max(
          keysMax,
          (await observer.getChanges({ of: 'keys', prefix: 'lock/' })).records.filter(
            (key) => 'value' in key && key.value === null,
          ).length,
        );
      secondClient ??= work(open(cluster), -1);
      expect(keysMax).to.be.at.most(ADMITTED + 1);
      expect(calls).to.be.at.most(15 * served.length + 4 * ADMITTED * ADMITTED);
      expect(await lock.release()).to.equal(true);
    };
    await Promise.all(times(CROWD, (task) => work(client, task)));
    await secondClient;
    const tokens = served.map(({ token }) => token);
    expect(tokens)
      .to.have.length(CROWD + 1)
      .and.deep.equal([...new Set(tokens)].sort((a, b) => a - b));
    const tasks = served.map(({ task }) => task);
    expect(tasks.indexOf(-1)).to.be.below(CROWD);
    expect(tasks.filter((task) => task >= ADMITTED)).to.deep.equal(
      times(CROWD - ADMITTED, (task) => task + ADMITTED),
    );
    expect(await unrelated.release()).to.equal(true);
  });

  it('stay held when one client has 1,000 of them for longer than their time to live', async () => {
    const client = open(await Cluster.start(1));
    const renewals = Array<number>(1_000).fill(0);
    const locks = await Promise.all(
      renewals.map((_, at) =>
        client.lock(`lock-${at}`, {
          ttlMs: TTL_MS,
          onRenewal: () => (renewals[at] = (renewals[at] ?? 0) + 1),
        }),
      ),
    );
    const isLost = () => locks.some(({ signal }) => signal.aborted);
    await until(
      'each is renewed seven times',
      () => isLost() || renewals.every((count) => count > 7),
      LONG_TIMEOUT_MS,
    );
    expect(await Promise.all(locks.map((lock) => lock.release()))).not.to.include(false);
  });

  it(`have one holder at a time under random aborts and a killed leader (seed ${SEED})`, async () => {
    const random = new Prng(SEED);
    const cluster = await Cluster.start(3);
    const leader = await cluster.leader(LONG_TIMEOUT_MS);
    const observer = closedAtEnd(new MetadataClient(cluster.addresses));
    const clients = [open(cluster), open(cluster)];
    const controllers = Array.from({ length: 400 }, () => new AbortController());
    const tokens: number[] = [];
    const queuedLeases = new Set<unknown>();
    let holders = 0;
    const work = async ({ signal }: AbortController, at: number): Promise<void> => {
      try {
        // Nothing expires within this test, so whatever is left behind blocks it.
        const lock = await clients[at % clients.length]?.lock('lock', { ttlMs: HOUR_MS, signal });
        if (lock === undefined) return;
        expect((holders += 1)).to.equal(1);
        if (tokens.push(lock.revision) === 30) await cluster.kill(leader);
        const { records } = await observer.getChanges({ of: 'keys', prefix: 'lock/' });
        for (const record of records) if ('lease' in record) queuedLeases.add(record.lease);
        expect(records.length).to.be.at.most(
          2 * 33 + controllers.filter((each) => each.signal.aborted).length,
        );
        controllers[random.between(0, controllers.length - 1)]?.abort();
        holders -= 1;
        await lock.release({ signal });
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'aborted') throw error;
      }
    };
    await Promise.all(controllers.map(work));
    expect(tokens)
      .to.have.length.above(30)
      .and.deep.equal([...new Set(tokens)].sort((a, b) => a - b));
    await until(
      'no key is left',
      async () => (await observer.getChanges({ of: 'keys', prefix: 'lock' })).records.length === 0,
    );
    // A grant that is aborted in flight leaves an empty lease, whose id the client never learns.
    await until('no lease of a waiter is left', async () =>
      (await observer.getLeases()).leases.every(({ id }) => !queuedLeases.has(id)),
    );
  });
});
