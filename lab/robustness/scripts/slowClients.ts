// Particular slow transfers, and the fast calls that must pass them.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { atEnd, type Cluster, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import { TcpProxy } from '../../kit/processes/tcpProxy.js';
import { operationNamed } from '../overload/operations.js';
import { type Request, sendAlone } from '../overload/requests.js';
import { SlowLine } from '../overload/slowLine.js';
import { Store } from '../overload/store.js';
import { MetadataClient } from '../../../src/client/index.js';
import { packBlocks } from '../../../src/protocol/blockBatches.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import type { Fault } from '../faults/fault.js';
import type { Plan } from '../plan.js';
import { loadScript } from './script.js';

const KIB = 1024;
const MIB = 1024 * KIB;
const MB = 1_000_000;
/** Far shorter than the slow transfers, and far longer than a fast call. */
const FAST_MS_MAX = 15_000;

interface Server {
  readonly cluster: Cluster;
  readonly leader: number;
  readonly port: number;
}

function slowCase(play: (server: Server) => Promise<void>, needs: Partial<Plan> = {}): Fault {
  return loadScript({ servers: 1, heap: 320, ...needs }, async ({ bed: { cluster }, operator }) => {
    const leader = await operator.leader();
    await play({ cluster, leader, port: cluster.port(leader) });
  });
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
  assert.deepEqual(
    outcomes,
    Object.keys(calls).map((name) => `${name}: answered`),
  );
  assert.deepEqual(line.outcomes, [], 'the slow transfers that have ended');
}

export const slowClients = {
  'slow-list': slowCase(listSlowly),
  'slow-values': slowCase((server) => writeSlowly(server, put('/values/slow', 7 * MB), 4, 100_000)),
  'slow-blocks': slowCase((server) => writeSlowly(server, putBatch(4 * MIB), 16, 500_000 / 16)),
  'slow-batches': slowCase(uploadBatches, { servers: 3 }),
  'slow-readers': slowCase(readSlowly),
  'abandoned-upload': slowCase((server) => abandonWrite(server, upload, (socket) => socket.destroy())),
  'abandoned-line': slowCase((server) => abandonWrite(server, putLine, (socket) => socket.resetAndDestroy())),
  'repeated-lists': slowCase(repeatLargeLists, { heap: 750 }),
};

/** A client that reads a list of 60 MB delays no other list. */
async function listSlowly(server: Server): Promise<void> {
  const { port } = server;
  await addKeys(server, 62 * MB);
  const line = await startSlowly(port, list(60 * MB), 1, MB);
  await expectToPass(line, {
    'the same list': { port, request: list(60 * MB) },
    'a list of 4 MB': { port, request: list(4 * MB) },
  });
  assert.deepEqual(await line.finish(LONG_TIMEOUT_MS), ['answered']);
}

/** Slow uploads delay no write of 1 MB. */
async function writeSlowly(
  { port }: Server,
  request: Request,
  count: number,
  bytesPerSecond: number,
): Promise<void> {
  const line = await startSlowly(port, request, count, bytesPerSecond);
  await expectToPass(line, { 'the write': { port, request: put('/values/fast', MB) } });
  assert.deepEqual(await line.finish(LONG_TIMEOUT_MS), Array(count).fill('answered'));
}

/** 17 clients that upload batches of blocks delay neither a small file nor a forwarded put. */
async function uploadBatches({ cluster, leader }: Server): Promise<void> {
  const [follower = leader] = cluster.others(leader);
  // Each client shares 100 KB/s among four batches.
  const line = await startSlowly(cluster.port(leader), putBatch(640 * KIB), 17 * 4, 25_000);
  await expectToPass(line, {
    'a file of 1 KB': { port: cluster.port(leader), request: put('/files/small', 1_000) },
    'a put at a follower': { port: cluster.port(follower), request: put('/values/forwarded', 200_000) },
  });
}

/** None of eight slow readers of a value of 6 MB is cut off. */
async function readSlowly({ port }: Server): Promise<void> {
  assert.equal(await sendAlone(port, put('/values/large', 6 * MB), LONG_TIMEOUT_MS), 'answered');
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
  assert.deepEqual(await reads, Array(8).fill('answered, complete'));
}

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

/** A write that waits for memory does not replace a newer version once its client has left. */
async function abandonWrite(
  { port }: Server,
  textOf: (key: string) => string,
  leave: (socket: Socket) => unknown,
): Promise<void> {
  const url = `http://127.0.0.1:${port}`;
  const read = async (): Promise<string> =>
    (await (await fetch(`${url}/values/contested`)).text()).slice(0, 20);
  // These bodies really arrive, and together they exceed the budget of any server with this heap.
  const others = await SlowLine.start(port);
  others.send(put('/values/other', 256 * KIB), 160, 'stalled before the end');
  await until('the other uploads are in progress', () => others.inProgress === 160, LONG_TIMEOUT_MS);

  const abandoned = await send(port, textOf('contested'));
  await sleep(PATIENCE_MS);
  assert.equal(abandoned.bytesRead, 0, 'the bytes of an answer to the write that should wait');
  leave(abandoned);
  const headers = { 'Content-Type': 'application/json' };
  const body = JSON.stringify({ steps: [{ key: 'contested', value: 'v' }] });
  assert.equal((await fetch(`${url}/transactions`, { method: 'POST', headers, body })).status, 200);
  const acknowledged = await read();

  await others.close();
  // The first of these writes waits behind the abandoned one, and the second begins after that.
  for (const name of ['behind', 'after']) await once(await send(port, textOf(name)), 'data');
  assert.equal(await read(), acknowledged);
}

/** Repeated lists of 240 MB stay within the memory of the manifests. */
async function repeatLargeLists(server: Server): Promise<void> {
  const store = await addKeys(server, 310 * MB);
  // A store in use has a history, and garbage has made its whole heap resident.
  await server.cluster.connect(MetadataClient).keepHistory({ keys_bytes: 174 * MIB });
  await store.overwrite(1, ['keys']);
  const listRepeatedly = async (name: string): Promise<void> => {
    for (let time = 0; time < 6; time += 1) {
      let bytes = 0;
      const count = ({ length }: Buffer): void => void (bytes += length);
      assert.equal(await sendAlone(server.port, list(240 * MB, name), LONG_TIMEOUT_MS, count), 'answered');
      assert.ok(bytes >= 240 * MB, `the reply to ${name}`);
    }
  };
  await Promise.all(['gRPC KV/Range', 'gRPC KV/Range', 'POST /v3/kv/range'].map(listRepeatedly));
}
