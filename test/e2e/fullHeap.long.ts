import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { constants } from 'node:http2';
import { text as readText } from 'node:stream/consumers';
import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { MetadataClient } from '../../src/client/index.js';
import { health } from '../support/health.js';
import { callXml } from '../support/http.js';
import { frameOf, RawGrpc } from '../../lab/cluster/rawGrpc.js';

const MIB = 1024 * 1024;
const NO_LIMIT = ['--state-bytes-max', String(1024 * MIB)];

const heapOf = (mib: number) => ({ NODE_OPTIONS: `--max-old-space-size=${mib}` });

describe('a server with a small heap', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);
  let cluster: Cluster;

  afterEach(stopEverything);

  const url = (id: number, path: string) => `http://127.0.0.1:${cluster.port(id)}${path}`;

  /** Returns the text of the refusal, or undefined. */
  async function send(id: number, method: string, key: string, body?: string): Promise<string | undefined> {
    const response = await fetch(url(id, `/values/${key}`), { method, body: body ?? null });
    const text = await response.text();
    return response.ok ? undefined : text;
  }

  function untilAccepted(id: number, key: string, value: string): Promise<boolean> {
    const isAccepted = async () => (await send(id, 'PUT', key, value)) === undefined;
    return until(`${key} is written`, isAccepted, LONG_TIMEOUT_MS);
  }

  /** Adds keys at the pace of the server `reader`, and returns the first refusal. */
  async function fill(id: number, reader: number, value: string): Promise<string> {
    for (let count = await metric(id, 'server_keys'); ; count += 1) {
      const refusal = await send(id, 'PUT', `k${count}`, value);
      if (refusal !== undefined) return refusal;
      expect(await send(reader, 'GET', `k${count}`)).to.equal(undefined);
    }
  }

  /** The earlier refusals end by themselves, when a snapshot has freed memory. */
  function fillUntilDataIsRefused(
    id: number,
    reader: number,
    value: string,
    timeoutMs: number,
  ): Promise<string> {
    const findLastingRefusal = async () => {
      const refusal = await fill(id, reader, value);
      return refusal.includes('delete keys') && refusal;
    };
    return until('the heap stays full', findLastingRefusal, timeoutMs);
  }

  /** Fills the heap of a single server with its state alone. */
  async function fillHeap(value: string): Promise<void> {
    await keep('--keys', '0');
    await fillUntilDataIsRefused(0, 0, value, LONG_TIMEOUT_MS);
  }

  async function metric(id: number, name: string): Promise<number> {
    const page = await (await fetch(url(id, '/metrics'))).text();
    return Number(new RegExp(`^surfstore_${name} (.*)$`, 'm').exec(page)?.[1]);
  }

  async function keep(...flags: readonly string[]): Promise<string> {
    const program = surfstore(['history', 'keep', cluster.configFile, ...flags]);
    expect(await program.closed, program.stderr).to.equal(0);
    return program.stderr;
  }

  for (const durable of [true, false])
    it(`drops old versions when their budget does not fit, ${durable ? 'with' : 'without'} a data directory`, async () => {
      ({ cluster } = await Cluster.startWithLeader(1, { durable, env: heapOf(192) }));
      const warning = await keep('--keys', '256MiB', '--for', '7d');
      expect(warning).to.match(/the heap of server 0 is too small .*=--max-old-space-size=\d{3,},/);
      // Each text takes two bytes per character, so the writes add up to one and a half times the heap.
      const text = `€${'x'.repeat(100_000)}`;
      for (let count = 0; count < 1_500; count += 1) await untilAccepted(0, `k${count % 100}`, text);
      expect(await metric(0, 'history_retention_at_risk')).to.be.at.least(1);
      // The capacity leaves 85 MiB beside the state, and about 6 MiB more once the server has measured its heap.
      expect(await metric(0, 'memory_history_bytes')).to.be.within(MIB, 96 * MIB);
      const { text: report } = await health(cluster.configFile);
      expect(report).to.include('give the servers a larger heap').and.not.include('raise its budget');
    });

  for (const size of [1, 3])
    it(`keeps versions that take less than their estimate, in a cluster of ${size}, until others need the room`, async () => {
      cluster = await Cluster.start(size, {
        durable: true,
        flags: slowElections,
        env: heapOf(128),
        startMs: LONG_TIMEOUT_MS,
      });
      await keep('--keys', '64MiB', '--for', '30d');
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
      expect(await countChanges()).to.equal(200);
      await cluster.kill(...cluster.ids);
      await cluster.restart(...cluster.ids);
      for (const key of ['a', 'b', 'c']) await client.transact([{ key, value: 1 }]);
      expect(await countChanges()).to.equal(203);

      // These values take more than their estimate, so the correction must not outlive its data.
      for (let count = 0; count < 1_000; count += 1)
        await untilAccepted(0, `k${count % 250}`, 'x'.repeat(100_000));
      expect(await countChanges()).to.be.below(700);
      expect(cluster.running).to.deep.equal(cluster.ids);
    });

  it('outlives backups that nobody reads while all values are overwritten', async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags: NO_LIMIT, env: heapOf(192) }));
    await keep('--keys', '0');
    const value = 'x'.repeat(100_000);
    const backups: IncomingMessage[] = [];
    for (let round = 0; round < 3; round += 1) {
      if (round > 0) {
        const asked = get(url(0, '/admin/backup?level_max=1000'), { agent: false });
        backups.push(...((await once(asked, 'response')) as [IncomingMessage]));
      }
      for (let key = 0; key < 500; key += 1) await untilAccepted(0, `k${key}`, value);
    }
    const [oldest] = await Promise.all(backups.map((backup) => readText(backup).catch(() => '')));
    expect(oldest?.slice(-100)).to.not.include('"sha256"');
    await until('the log says why', () => cluster.process(0).stderr.includes('a backup was ended'));
    expect(await metric(0, 'server_keys')).to.equal(500);
  });

  it('keeps refusing without harm, and finds room after deletes without further writes', async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags: NO_LIMIT, env: heapOf(128) }));
    const value = 'x'.repeat(100_000);
    await fillHeap(value);
    // Refused commands must not pile up: these would take the whole heap.
    for (let count = 0; count < 700; count += 1) await send(0, 'PUT', `more${count}`, value);
    const backup = await fetch(url(0, '/admin/backup?level_max=1000'));
    expect((await backup.text()).slice(-100)).to.include('"sha256"');
    for (let key = 0; key < 200; key += 1) expect(await send(0, 'DELETE', `k${key}`)).to.equal(undefined);
    await until('there is room', async () => (await metric(0, 'memory_full')) === 0, LONG_TIMEOUT_MS);
  });

  it('survives overwrites, and finds room after deletes, without a data directory', async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { flags: NO_LIMIT, env: heapOf(128) }));
    const value = 'x'.repeat(100_000);
    await fillHeap(value);
    for (let key = 0; key < 100; key += 1) await untilAccepted(0, `k${key}`, value);
    for (let key = 0; key < 200; key += 1) expect(await send(0, 'DELETE', `k${key}`)).to.equal(undefined);
    await untilAccepted(0, 'new', value);
  });

  it('lets requests wait that do not fit beside the others, and refuses those that never fit', async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags: ['--etcd'], env: heapOf(128) }));
    await keep('--keys', '0');
    const post = async (path: string, body: unknown): Promise<string> => {
      const headers = { 'Content-Type': 'application/json' };
      return (await fetch(url(0, path), { method: 'POST', headers, body: JSON.stringify(body) })).text();
    };
    const value = 'x'.repeat(MIB);
    const grpc = new RawGrpc(cluster.port(0));
    const hashes = `<array><data>${`<value>${'a'.repeat(64)}</value>`.repeat(30_000)}</data></array>`;
    const update = callXml('surfstore.updatefile', 'f', '<int>1</int>', hashes);
    for (const write of [
      () => send(0, 'PUT', 'k', value.repeat(7)),
      () => send(0, 'PUT', 'k', value),
      () => post('/v3/kv/put', { key: btoa('k'), value: btoa(value) }),
      () => grpc.call('KV/Put', { key: Buffer.from('k'), value: Buffer.alloc(MIB, 0xff) }),
      async () => (await fetch(url(0, '/RPC2'), { method: 'POST', body: update })).text(),
    ])
      await Promise.all(Array.from({ length: 30 }, write));
    const steps = [{ key: 'objects', value: Array(1_500_000).fill({}) }];
    expect(await post('/transactions', { steps })).to.include('no room for a request of this size');
    await untilAccepted(0, 'k', value.repeat(7));
  });

  it('frees the request of an etcd call whose client does not read the response', async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags: ['--etcd'], env: heapOf(128) }));
    await keep('--keys', '4MiB');
    await untilAccepted(0, 'read', 'x'.repeat(200_000));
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
      expect(headers, cluster.stderr).to.be.an('object').that.does.not.have.property('grpc-status');
    }
  });

  it('refuses the watchers that do not fit, and takes new ones when others have ended', async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags: ['--etcd'], env: heapOf(128) }));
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
      stream.write(
        frameOf('Watch/Watch', { create_request: { key: Buffer.of(2), range_end: Buffer.of(1) } }),
      );
      const hasEnded = () => responses.includes('range is empty') || stream.closed;
      await until('the last request is answered', hasEnded, LONG_TIMEOUT_MS);
      expect(stream.closed, cluster.stderr).to.equal(false);
      return { stream, hasAll: !responses.includes('no room for more than') };
    };
    const watches = [];
    while (watches.at(-1)?.hasAll !== false) watches.push(await watchMany(`${watches.length}/`, 200));
    expect(watches.length).to.be.above(10);
    expect(await send(0, 'PUT', 'k', 'x'.repeat(MIB))).to.equal(undefined);
    for (const { stream } of watches) stream.close(constants.NGHTTP2_CANCEL);
    expect((await watchMany('later', 200)).hasAll).to.equal(true);
  });

  it('lets large writes pass the campaigns that wait with large values', async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true, flags: ['--etcd'], env: heapOf(128) }));
    const grpc = new RawGrpc(cluster.port(0));
    const campaign = { name: Buffer.from('election'), value: Buffer.alloc(MIB, 'v') };
    for (let count = 0; count < 12; count += 1) void grpc.call('Election/Campaign', campaign);
    await until('all have a key', async () => (await metric(0, 'server_keys')) >= 12, LONG_TIMEOUT_MS);
    expect(await send(0, 'PUT', 'k', 'x'.repeat(MIB))).to.equal(undefined);
  });

  it('has the leader refuse new data while it answers', async () => {
    const flags = [...NO_LIMIT, ...slowElections, '--etcd'];
    cluster = await Cluster.prepare(3, flags);
    await cluster.restart(0, 1);
    const leader = await cluster.leader(LONG_TIMEOUT_MS);
    await cluster.launch(2, flags, heapOf(128)).firstLine(LONG_TIMEOUT_MS);
    const refusal = await fillUntilDataIsRefused(leader, 2, 'x'.repeat(100_000), 4 * LONG_TIMEOUT_MS);
    expect(refusal).to.include('overloaded').and.include('the heap of server 2 is nearly full');
    const put = await fetch(url(1 - leader, '/v3/kv/put'), {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ key: btoa('new'), value: btoa('x') }),
    });
    expect(await put.text()).to.include('database space exceeded');
    expect((await health(cluster.configFile)).text).to.include('server 2 has a full heap');
    expect(await send(leader, 'DELETE', 'k0')).to.equal(undefined);
    await cluster.kill(2);
    await untilAccepted(leader, 'new', 'x');
  });
});
