import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { expect } from 'chai';
import { Budget } from '../../../src/util/budget.js';
import {
  parseMethodResponse,
  PrebuiltXml,
  serializeMethodCall,
  serializeMethodResponse,
  XmlRpcFault,
  type XmlRpcValue,
} from '../../../src/wire/xmlrpc/index.js';
import {
  closeServers,
  connectRaw,
  exchangeRaw,
  post,
  startServer,
  until,
} from '../../support/xmlrpcServer.js';
import { impatient, occupy } from '../../support/tickets.js';

const call = post(serializeMethodCall('surfstore.getfileinfomap', []));
const closingCall = post(serializeMethodCall('surfstore.getfileinfomap', []), ['Connection: close']);

function mapOf(files: number): Map<string, XmlRpcValue> {
  const hash = (index: number): string => createHash('sha256').update(String(index)).digest('hex');
  const info = (index: number): XmlRpcValue => [1, [hash(index), hash(index + 1), hash(index + 2)]];
  return new Map(Array.from({ length: files }, (_, index) => [`directory/file${index}`, info(index)]));
}

describe('XML-RPC server: large answers', () => {
  afterEach(closeServers);

  describe('a large answer', () => {
    const map = mapOf(10_000);

    it('is complete, and has a Content-Length', async () => {
      const { port } = await startServer(() => map);
      const { headers, text } = await exchangeRaw(port, closingCall);
      expect(headers).to.include(`content-length: ${Buffer.byteLength(text)}`);
      expect(text).to.equal(serializeMethodResponse(map));
      assert.deepEqual(parseMethodResponse(text), { value: map });
    });

    it('of 10,000 files does not hold the event loop for more than 20 ms, for five clients at a time', async () => {
      // Real time would include the garbage collector's pauses. On this clock, only the writing of a file takes time.
      let nowMs = performance.now();
      class SlowMap extends Map<string, XmlRpcValue> {
        override *entries(): MapIterator<[string, XmlRpcValue]> {
          for (const entry of super.entries()) {
            nowMs += 0.01;
            yield entry;
          }
        }
      }
      const slowMap = new SlowMap(map);
      const { port } = await startServer(() => slowMap);
      const connections = [1, 2, 3, 4, 5].map(() => connectRaw(port, ''));
      await Promise.all(connections.map(({ socket }) => once(socket, 'connect')));
      let waiting = connections.length;
      for (const { socket } of connections) {
        socket.once('readable', () => (waiting -= 1));
        socket.pause().write(call);
      }
      const times = [nowMs];
      performance.now = () => nowMs;
      try {
        await until(() => times.push(nowMs) > 0 && waiting === 0);
      } finally {
        Reflect.deleteProperty(performance, 'now');
      }
      const turnsMs = times.slice(1).map((time, at) => time - (times[at] ?? 0));
      expect(turnsMs.reduce((sum, ms) => sum + ms)).to.be.closeTo(500, 1);
      expect(turnsMs.reduce((longest, ms) => Math.max(longest, ms))).to.be.lessThan(20);
      for (const { socket } of connections) socket.destroy();
    });

    it('stops being made when the client goes away', async () => {
      let made = 0;
      let ended = false;
      const endless = new PrebuiltXml(function* () {
        try {
          for (; ; made += 1) yield 'a'.repeat(16_384);
        } finally {
          ended = true;
        }
      });
      const { port } = await startServer(() => endless);
      const connection = connectRaw(port, call);
      await until(() => made > 0);
      connection.socket.destroy();
      await until(() => ended);
    });

    it('goes at the pace of the client', async () => {
      const { port } = await startServer(() => 'a'.repeat(50_000_000).match(/.{1,50000}/g) ?? []);
      const connection = connectRaw(port, closingCall);
      connection.socket.pause();
      await until(() => connection.socket.readableLength > 0);
      connection.socket.resume();
      await connection.closed;
      expect(connection.received().length).to.be.greaterThan(50_000_000);
      expect(connection.received()).to.match(/<\/methodResponse>$/);
    });

    it('is dropped when the client goes away in the middle of it', async () => {
      const { port } = await startServer((methodName) => (methodName === 'ping' ? true : map));
      for (const bytes of [1, 100_000, 1_000_000]) {
        const connection = connectRaw(port, call);
        await until(() => connection.received().length >= bytes);
        connection.socket.resetAndDestroy();
        await connection.closed;
      }
      const ping = post(serializeMethodCall('ping', []), ['Connection: close']);
      expect((await exchangeRaw(port, ping)).status).to.equal(200);
    });
  });

  it('a response needs only the memory of a slice, and is abandoned at its timeout without that', async () => {
    let made = 0;
    const pieces = function* (): Generator<Buffer, void, undefined> {
      for (let piece = 0; piece < 40; piece += 1) {
        made += 1;
        yield Buffer.alloc(100_000, 'x');
      }
    };
    const budgets = impatient({ replies: new Budget(2_000_000) });
    const waitFault = () => new XmlRpcFault(17, 'no room');
    const { port } = await startServer(() => new PrebuiltXml(pieces), { waitFault }, budgets);
    const others = occupy(budgets.replies, -1);
    expect((await exchangeRaw(port, closingCall)).text).to.include('<int>17</int>');
    expect(made).to.equal(1);
    others.release();
    occupy(budgets.replies, 300_000);
    expect((await exchangeRaw(port, closingCall)).text.length).to.be.greaterThan(4_000_000);
    await until(() => budgets.replies.used === 1_700_000);
  });
});
