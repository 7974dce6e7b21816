import type { Socket } from 'node:net';
import { mock } from 'node:test';
import { expect } from 'chai';
import { until, within } from '../../../../lab/cluster/waiting.js';
import { frame, OPENING, RawPeer, setting, word } from '../../../../lab/http2/rawPeer.js';
import { UNRESTRICTED } from '../../../../src/config/tokensFile.js';
import { etcdError } from '../../../../src/server/api/etcd/errors.js';
import { LongList, type Outlet } from '../../../../src/server/api/etcd/method.js';
import { encodeFrame } from '../../../../src/server/api/etcd/transport/binaryMessages.js';
import type { Endpoint, EtcdCall } from '../../../../src/server/api/etcd/transport/call.js';
import { signatureOf } from '../../../../src/server/api/etcd/transport/schema.js';
import { StreamCall } from '../../../../src/server/api/etcd/transport/streamCall.js';
import { UnaryCall } from '../../../../src/server/api/etcd/transport/unaryCall.js';
import { Budget } from '../../../../src/util/budget.js';
import { SlotMap } from '../../../../src/util/slotMap.js';
import { GrpcServer } from '../../../../src/wire/grpc/server.js';
import { noCallEvents } from '../../../../src/wire/http/clientCall.js';
import { FLAG, FRAME, INT31_MAX, PREFACE, SETTING } from '../../../../src/wire/http2/frames.js';
import { encodeFields } from '../../../../src/wire/http2/hpack.js';
import { ignore } from '../../../../src/wire/net/connections.js';
import { frameOf } from '../../../../lab/cluster/rawGrpc.js';
import { closeListeners, closeOf, listen, listenerOf, socketTo } from '../../listener/listeners.js';
import { createBudgets } from '../../../../src/server/admission/budgets.js';
import { SlowStreams } from '../../../../src/server/api/etcd/transport/slowStreams.js';

const MIB = 1024 * 1024;
const VALUE = Buffer.alloc(1_500_000);
const FIELDS = { ':method': 'POST', ':scheme': 'http', ':path': '/', 'content-type': 'application/grpc' };

/** Opens a connection with this many calls, which only the window of the connection limits. */
async function connect(grpc: GrpcServer, peer: RawPeer, count: number): Promise<void> {
  // eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- a socket in memory
  grpc.accept(peer.socket as Socket, OPENING, 60_000);
  await peer.send(setting(SETTING.initialWindow, INT31_MAX));
  for (let id = 1; id < 2 * count; id += 2)
    await peer.send(
      frame(FRAME.headers, FLAG.endHeaders, id, encodeFields(FIELDS)),
      frame(FRAME.data, FLAG.endStream, id, frameOf('KV/Range', {})),
    );
}

describe('a slow client of gRPC', () => {
  const endpoint: Endpoint = {
    ...signatureOf('KV/Range'),
    method: { name: 'KV/Range', paths: [], needs: 'read', run: () => ({ kvs: [{ value: VALUE }] }) },
    surface: 'etcd',
    encode: encodeFrame,
    messageBytesMax: 1024,
    events: noCallEvents,
    budgets: createBudgets(),
    streams: new SlowStreams(createBudgets().streams),
    calls: new SlotMap<EtcdCall>(),
  };
  let grpc: GrpcServer;
  let peer: RawPeer;

  beforeEach(() => {
    grpc = new GrpcServer(
      (_path, exchange) => new UnaryCall(endpoint, exchange, UNRESTRICTED, false),
      ignore,
      endpoint.budgets.arriving,
      () => etcdError('tooManyRequests'),
    );
    peer = new RawPeer();
  });
  afterEach(async () => {
    grpc.cut();
    await closeListeners();
  });

  async function get(count: number): Promise<void> {
    await connect(grpc, peer, count);
    await until('the responses begin', () => peer.of(FRAME.headers).length === count);
  }

  /** Simulates these seconds, and stops early when no call is left. */
  async function read(bytesPerSecond: number, seconds: number): Promise<void> {
    for (let second = 0; second < seconds && endpoint.calls.size > 0; second += 1) {
      for (const [, call] of endpoint.calls.all()) call.checkTime(1_000 * second);
      await peer.send(...(bytesPerSecond > 0 ? [frame(FRAME.windowUpdate, 0, 0, word(bytesPerSecond))] : []));
    }
  }

  for (const [count, bytesPerSecond] of [
    [1, 12_000],
    [40, 600_000],
  ] as const)
    it(`gets ${count} × 1.5 MB at ${bytesPerSecond} bytes a second`, async () => {
      await get(count);
      await read(bytesPerSecond, 1_000);
      expect(peer.of(FRAME.reset)).to.have.length(0);
      expect(peer.bodyOf().length).to.be.above(count * VALUE.length);
    });

  it('loses its responses if it reads nothing for a minute', async () => {
    await get(2);
    await read(0, 62);
    expect(peer.of(FRAME.reset)).to.have.length(2);
  });

  it('is disconnected if it does not complete its preface, and only then', async () => {
    const etcd = { grpc, answers: () => false, drain: () => Promise.resolve() };
    const port = await listen(listenerOf({ etcd }, { firstByteMs: 300 }));
    const open = (bytes: Buffer): Socket => {
      const socket = socketTo(port).resume();
      socket.write(bytes);
      return socket;
    };
    const complete = open(OPENING);
    for (const bytes of [PREFACE.subarray(0, 14), PREFACE, OPENING.subarray(0, -1)])
      await within(closeOf(open(bytes)), 10_000, `the end after ${bytes.length} bytes`);
    expect(complete.destroyed).to.equal(false);
  });
});

describe('a connection with many watch streams of large values', () => {
  const STREAMS = 12;
  const RESPONSES = 3;
  let endpoint: Endpoint;
  let grpc: GrpcServer;
  let peer: RawPeer;
  let nowMs: number;

  beforeEach(async () => {
    nowMs = performance.now();
    mock.method(performance, 'now', () => nowMs);
    const watch = {
      open: (outlet: Outlet) => {
        for (let sent = 0; sent < RESPONSES; sent += 1)
          outlet.send({ events: new LongList([() => [{ kv: { value: Buffer.alloc(MIB) } }]]) });
        outlet.end();
        return { receive: ignore };
      },
    };
    endpoint = {
      ...signatureOf('Watch/Watch'),
      method: { name: 'Watch/Watch', paths: [], needs: 'read', ...watch },
      surface: 'etcd',
      encode: encodeFrame,
      messageBytesMax: 1024,
      events: noCallEvents,
      budgets: createBudgets(),
      streams: new SlowStreams(new Budget(14 * MIB)),
      calls: new SlotMap<EtcdCall>(),
    };
    grpc = new GrpcServer(
      (_path, exchange) => {
        const call = new StreamCall(endpoint, exchange, UNRESTRICTED, false);
        call.open(watch);
        return call;
      },
      ignore,
      endpoint.budgets.arriving,
      () => etcdError('tooManyRequests'),
    );
    peer = new RawPeer();
    await connect(grpc, peer, STREAMS);
    await until('a backlog', async () => {
      await peer.send(frame(FRAME.windowUpdate, 0, 0, word(20_000)));
      return endpoint.streams.unread.used > 3.5 * MIB;
    });
  });
  afterEach(() => {
    mock.restoreAll();
    grpc.cut();
  });

  /** Simulates these seconds, and stops early when no call is left. */
  async function read(bytesPerSecond: number, seconds: number): Promise<void> {
    for (let second = 0; second < seconds && endpoint.calls.size > 0; second += 1) {
      await peer.send(frame(FRAME.windowUpdate, 0, 0, word(bytesPerSecond)));
      for (const [, call] of endpoint.calls.all()) call.checkTime(nowMs);
      nowMs += 1_000;
    }
  }

  it('leaves room for the events of other connections', async () => {
    await read(1_000, 10);
    expect(peer.of(FRAME.reset)).to.have.length(0);
    expect(endpoint.streams.isCrowded).to.equal(false);
  });

  it('gets the events of its streams in turn, as fast as it reads', async () => {
    await until('all events, without a periodic check', async () => {
      await peer.send(frame(FRAME.windowUpdate, 0, 0, word(MIB)));
      return endpoint.calls.size === 0;
    });
    const received = new Map<number, number>();
    for (const { id, payload } of peer.of(FRAME.data)) {
      const bytes = (received.get(id) ?? 0) + payload.length;
      received.set(id, bytes);
      if (bytes > RESPONSES * MIB) break;
    }
    expect([...received.values()].filter((bytes) => bytes > MIB)).to.have.length(STREAMS);
  });

  describe('while other streams take the rest of the budget', () => {
    beforeEach(() => {
      endpoint.streams.unread.open().force(8 * MIB);
      expect(endpoint.streams.isCrowded).to.equal(true);
    });

    it('gets all events if it reads 1 MiB in two seconds', async () => {
      await read(600_000, 100);
      expect(peer.of(FRAME.reset)).to.have.length(0);
      expect(peer.bodyOf().length).to.be.above(STREAMS * RESPONSES * MIB);
    });

    it('loses streams if it reads more slowly', async () => {
      await read(100_000, 10);
      expect(peer.of(FRAME.reset)).not.to.have.length(0);
    });
  });
});
