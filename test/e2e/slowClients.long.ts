// SURFSTORE_TEST_MAIN names the main.js of another build, to be tested in place of this one.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { atEnd, Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { memoryMib } from '../../lab/cluster/usage.js';
import { until } from '../../lab/cluster/waiting.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { operationNamed } from '../../lab/overload/operations.js';
import { Overload } from '../../lab/overload/overload.js';
import { type Request, sendAlone } from '../../lab/overload/requests.js';
import { SlowLine } from '../../lab/overload/slowLine.js';
import { Store } from '../../lab/overload/store.js';
import { MetadataClient } from '../../src/client/index.js';
import { packBlocks } from '../../src/protocol/blockBatches.js';
import { keyOf } from '../../src/protocol/blocks.js';

const KIB = 1024;
const MIB = 1024 * KIB;
const MB = 1_000_000;
/** Far shorter than the slow transfers, and far longer than a fast call. */
const FAST_MS_MAX = 15_000;
const main = process.env['SURFSTORE_TEST_MAIN'];

interface Server {
  readonly cluster: Cluster;
  readonly port: number;
}

async function startServer(heap: number): Promise<Server> {
  const env = { NODE_OPTIONS: `--max-old-space-size=${heap}` };
  const options = { durable: true, flags: ['--etcd'], env, main, startMs: LONG_TIMEOUT_MS };
  const { cluster } = await Cluster.startWithLeader(1, options);
  return { cluster, port: cluster.port(0) };
}

async function addKeys({ cluster }: Server, bytes: number): Promise<Store> {
  const { stateBytesMax } = await cluster.status(0);
  const store = new Store(cluster, 0);
  await store.fill(bytes / Number(stateBytesMax), ['keys']);
  return store;
}

function put(path: string, bytes: number): Request {
  return { api: 'http', method: 'PUT', path, body: Buffer.alloc(bytes, 'v') };
}

function putBatch(bytes: number): Request {
  const block = Buffer.alloc(bytes, 'b');
  return {
    api: 'http',
    method: 'PUT',
    path: '/blocks/batch',
    body: packBlocks([{ hash: keyOf(block), block }]),
  };
}

/** A Range of values of this size together. The operation asks for a value of 50 KB for every 20,000 bytes. */
function list(bytes: number, name = 'gRPC KV/Range'): Request {
  return operationNamed(name).request(0.4 * bytes);
}

async function startSlowly(
  port: number,
  request: Request,
  count: number,
  bytesPerSecond: number,
): Promise<SlowLine> {
  const line = await SlowLine.start(port, { bytesPerSecond });
  line.send(request, count);
  await until('the slow transfers are in progress', () => line.inProgress === count, LONG_TIMEOUT_MS);
  return line;
}

/** The calls, which are sent together, must be answered while all transfers of the line are still running. */
async function expectToPass(
  line: SlowLine,
  calls: Record<string, { port: number; request: Request }>,
): Promise<void> {
  const outcomes = await Promise.all(
    Object.entries(calls).map(
      async ([name, { port, request }]) => `${name}: ${await sendAlone(port, request, FAST_MS_MAX)}`,
    ),
  );
  expect(outcomes).to.deep.equal(Object.keys(calls).map((name) => `${name}: answered`));
  expect(line.outcomes, 'the slow transfers that have ended').to.deep.equal([]);
}

describe('a slow client', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('delays no other list while it reads a list of 60 MB', async () => {
    const server = await startServer(320);
    const { port } = server;
    await addKeys(server, 62 * MB);
    const line = await startSlowly(port, list(60 * MB), 1, MB);
    await expectToPass(line, {
      'the same list': { port, request: list(60 * MB) },
      'a list of 4 MB': { port, request: list(4 * MB) },
    });
    expect(await line.finish(LONG_TIMEOUT_MS)).to.deep.equal(['answered']);
  });

  for (const { what, request, count, bytesPerSecond } of [
    { what: 'four values of 7 MB', request: put('/values/slow', 7 * MB), count: 4, bytesPerSecond: 100_000 },
    { what: '16 blocks of 4 MiB', request: putBatch(4 * MIB), count: 16, bytesPerSecond: 500_000 / 16 },
  ])
    it(`delays no write of 1 MB while it sends ${what}`, async () => {
      const { port } = await startServer(320);
      const line = await startSlowly(port, request, count, bytesPerSecond);
      await expectToPass(line, { 'the write': { port, request: put('/values/fast', MB) } });
      expect(await line.finish(LONG_TIMEOUT_MS)).to.deep.equal(Array(count).fill('answered'));
    });

  it('delays neither a small file nor a forwarded put, as one of 17 that upload batches of blocks', async () => {
    const { cluster, leader } = await Overload.start({ heap: 320, main });
    const [follower = leader] = cluster.others(leader);
    // Each client shares 100 KB/s among four batches.
    const line = await startSlowly(cluster.port(leader), putBatch(640 * KIB), 17 * 4, 25_000);
    await expectToPass(line, {
      'a file of 1 KB': { port: cluster.port(leader), request: put('/files/small', 1_000) },
      'a put at a follower': { port: cluster.port(follower), request: put('/values/forwarded', 200_000) },
    });
  });

  it('is not cut off as one of eight readers of a value of 6 MB', async () => {
    const { port } = await startServer(320);
    expect(await sendAlone(port, put('/values/large', 6 * MB), LONG_TIMEOUT_MS)).to.equal('answered');
    let isSlow = true;
    let mostBytes = 0;
    // With the buffers of loopback, the server sees a reader's progress only in steps of a megabyte or more.
    const proxy = await TcpProxy.start(port, {
      throttle: (bytes) => (isSlow ? sleep(bytes / 100) : Promise.resolve()),
    });
    atEnd(() => proxy.close());
    const get: Request = { api: 'http', method: 'GET', path: '/values/large', body: Buffer.alloc(0) };
    const read = async (): Promise<string> => {
      let bytes = 0;
      const outcome = await sendAlone(proxy.port, get, 2 * LONG_TIMEOUT_MS, ({ length }) => {
        bytes += length;
        mostBytes = Math.max(mostBytes, bytes);
      });
      return `${outcome}, ${bytes === 6 * MB ? 'complete' : 'incomplete'}`;
    };
    const reads = Promise.all(Array.from({ length: 8 }, read));
    await until('a reader has a quarter of the value', () => mostBytes >= 1.5 * MB, LONG_TIMEOUT_MS);
    isSlow = false;
    expect(await reads).to.deep.equal(Array(8).fill('answered, complete'));
  });
});

describe('a write that waits for memory', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  /** How long the client waits for its answer. */
  const PATIENCE_MS = 1_500;
  const upload = (name: string): string =>
    `PUT /values/${name} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 500000\r\n\r\n${'o'.repeat(500_000)}`;
  // The line is too long to be read without a wait, and short enough to reach the server before the reset does.
  const putLine = (key: string): string =>
    `${JSON.stringify({ type: 'put', payload: { key, value: 'o'.repeat(240_000) } })}\n`;

  async function send(port: number, text: string): Promise<Socket> {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    atEnd(() => socket.destroy());
    await new Promise((resolve) => socket.write(text, resolve));
    return socket;
  }

  for (const { route, textOf, leave } of [
    { route: 'an upload to /values', textOf: upload, leave: (socket: Socket) => socket.destroy() },
    { route: 'a put in JSON lines', textOf: putLine, leave: (socket: Socket) => socket.resetAndDestroy() },
  ])
    it(`does not replace a newer version once its client has left, as ${route}`, async () => {
      const { port } = await startServer(320);
      const url = `http://127.0.0.1:${port}`;
      const read = async (): Promise<string> =>
        (await (await fetch(`${url}/values/contested`)).text()).slice(0, 20);
      // These bodies really arrive, and together they exceed the budget of any server with this heap.
      const others = await SlowLine.start(port);
      others.send(put('/values/other', 256 * KIB), 160, 'stalled before the end');
      await until('the other uploads are in progress', () => others.inProgress === 160, LONG_TIMEOUT_MS);

      const abandoned = await send(port, textOf('contested'));
      await sleep(PATIENCE_MS);
      expect(abandoned.bytesRead, 'the bytes of an answer to the write that should wait').to.equal(0);
      leave(abandoned);
      const headers = { 'Content-Type': 'application/json' };
      const body = JSON.stringify({ steps: [{ key: 'contested', value: 'v' }] });
      expect((await fetch(`${url}/transactions`, { method: 'POST', headers, body })).status).to.equal(200);
      const acknowledged = await read();

      await others.close();
      // The first of these writes waits behind the abandoned one, and the second begins after that.
      for (const name of ['behind', 'after']) await once(await send(port, textOf(name)), 'data');
      expect(await read()).to.equal(acknowledged);
    });
});

describe('a server with the heap of the manifests', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('stays within 1 GiB under repeated lists of 240 MB', async () => {
    const server = await startServer(750);
    const store = await addKeys(server, 310 * MB);
    // A store in use has a history, and garbage has made its whole heap resident.
    await server.cluster.connect(MetadataClient).keepHistory({ keys_bytes: 174 * MIB });
    await store.overwrite(1, ['keys']);
    const listRepeatedly = async (name: string): Promise<void> => {
      for (let time = 0; time < 6; time += 1) {
        let bytes = 0;
        const count = ({ length }: Buffer): void => void (bytes += length);
        expect(await sendAlone(server.port, list(240 * MB, name), LONG_TIMEOUT_MS, count)).to.equal(
          'answered',
        );
        expect(bytes, `the reply to ${name}`).to.be.at.least(240 * MB);
      }
    };
    await Promise.all(['gRPC KV/Range', 'gRPC KV/Range', 'POST /v3/kv/range'].map(listRepeatedly));
    const peakMib = Math.round(memoryMib(server.cluster.process(0).pid, 'VmHWM'));
    console.log(`      peak resident memory: ${peakMib} MiB`);
    expect(peakMib).to.be.at.most(1024);
  });
});
