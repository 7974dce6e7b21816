import { createServer } from 'node:http2';
import { expect } from 'chai';
import { until } from '../../../lab/cluster/waiting.js';
import { fuzz } from '../../../lab/http2/fuzz.js';
import { echoOf, EchoPeer, frame, OPENING, RawPeer, setting, word } from '../../../lab/http2/rawPeer.js';
import { splitAtRandom, validTraffic } from '../../../lab/http2/traffic.js';
import { Prng } from '../../../lab/kit/prng.js';
import { ERROR, FLAG, FRAME, INT31_MAX, PREFACE, SETTING } from '../../../src/wire/http2/frames.js';
import { encodeFields } from '../../../src/wire/http2/hpack.js';

const POST = { ':method': 'POST', ':scheme': 'http', ':path': '/' };
const hex = (text: string) => Buffer.from(text, 'hex');
const zeros = (length: number) => Buffer.alloc(length);
const block = (id: number, ...parts: Buffer[]) => frame(FRAME.headers, FLAG.endHeaders, id, ...parts);
const open = (id: number, more = {}) => block(id, encodeFields({ ...POST, ...more }));
const last = (id: number, bytes = 0) => frame(FRAME.data, FLAG.endStream, id, zeros(bytes));
const widen = (id: number, bytes: number) => frame(FRAME.windowUpdate, 0, id, word(bytes));
const cancel = (id: number) => frame(FRAME.reset, 0, id, word(8));
const PING = frame(FRAME.ping, 0, 0, zeros(8));
/** The frames for each of the first stream ids, as one chunk. */
const many = (count: number, framesOf: (id: number) => Buffer | Buffer[]) =>
  Buffer.concat(Array.from({ length: count }, (_, at) => framesOf(2 * at + 1)).flat());

describe('an HTTP/2 connection', () => {
  let peer: EchoPeer;
  const send = (...frames: Buffer[]) => peer.send(Buffer.concat(frames));
  const errors = () => ({
    connection: peer.of(FRAME.goAway).map(({ payload }) => payload.readUInt32BE(4)),
    streams: peer.of(FRAME.reset).map(({ payload }) => payload.readUInt32BE()),
  });
  beforeEach(() => (peer = new EchoPeer()).send(OPENING));
  afterEach(() => peer.connection.destroy());

  it('reads random valid traffic as node:http2 does', async () => {
    const server = createServer().on('stream', (stream, headers) => {
      const body: Buffer[] = [];
      stream
        .on('data', (chunk: Buffer) => body.push(chunk))
        .on('end', () => {
          if (stream.closed) return;
          stream.respond();
          stream.end(echoOf(headers, body));
        });
    });
    for (let seed = 1; seed <= 200; seed += 1) {
      const prng = new Prng(seed);
      const ours = new EchoPeer();
      const theirs = new RawPeer();
      const { frames, completed } = await validTraffic(prng);
      server.emit('connection', theirs.socket);
      const bytes = Buffer.concat([OPENING, ...frames]);
      for (const chunk of splitAtRandom(prng, bytes, prng.pick([0, 10, 300]))) await ours.send(chunk);
      await theirs.send(bytes);
      await until(`the answers for seed ${seed}`, () =>
        completed.every((id) => theirs.of(FRAME.data, id).at(-1)?.flags === FLAG.endStream),
      );
      const resultOf = (each: RawPeer) => [
        completed.map((id) => each.bodyOf(id).toString('latin1')),
        each.of(FRAME.ping),
        each.of(FRAME.settings).length,
        each.of(FRAME.goAway),
      ];
      expect(resultOf(ours), `seed ${seed}`).to.deep.equal(resultOf(theirs));
      for (const { socket } of [ours, theirs]) socket.destroy();
    }
  });

  it('neither fails nor hangs on damaged traffic', async () => {
    for (let seed = 1; seed <= 20; seed += 1) expect(await fuzz(seed)).to.be.within(1, 49);
  });

  const fatal: [keyof typeof ERROR, string, ...Buffer[]][] = [
    ['protocol', 'an even stream id', open(2)],
    ['protocol', 'a lower stream id', open(5), open(3)],
    ['protocol', 'DATA on an idle stream', last(1)],
    ['protocol', 'a reset of stream 0', cancel(0)],
    ['protocol', 'PING on a stream', frame(FRAME.ping, 0, 1, zeros(8))],
    ['protocol', 'PUSH_PROMISE', frame(FRAME.pushPromise, 0, 1, word(2))],
    ['protocol', 'CONTINUATION alone', frame(FRAME.continuation, 0, 1)],
    ['protocol', 'a frame within a field block', frame(FRAME.headers, 0, 1), PING],
    ['protocol', 'too much padding', open(1), frame(FRAME.data, FLAG.padded, 1, hex('01'))],
    ['protocol', 'an increment of 0', widen(0, 0)],
    ['protocol', 'ENABLE_PUSH of 2', setting(SETTING.enablePush, 2)],
    ['protocol', 'a small MAX_FRAME_SIZE', setting(SETTING.frameBytesMax, 100)],
    ['frameSize', 'a long frame', open(1), last(1, 16_385)],
    ['frameSize', 'a short PING', frame(FRAME.ping, 0, 0)],
    ['frameSize', 'a part of a setting', frame(FRAME.settings, 0, 0, zeros(5))],
    ['flowControl', 'a window that overflows', widen(0, INT31_MAX)],
    [
      'flowControl',
      'a setting that makes a window overflow',
      open(1),
      widen(1, 1),
      setting(SETTING.initialWindow, INT31_MAX),
    ],
    ['compression', 'index 0', block(1, hex('80'))],
    ['compression', 'an index beyond the table', block(1, hex('be'))],
    ['compression', 'an evicted entry', block(1, hex('4001610162')), block(3, hex('20be'))],
    ['compression', 'a larger table', block(1, hex('3fe21f'))],
    ['compression', 'a late size update', block(1, hex('8220'))],
    ['compression', 'an endless integer', block(1, hex('ff8080808080808000'))],
    ['compression', 'a truncated string', block(1, hex('040561'))],
    ['compression', 'EOS in a string', block(1, hex('0484ffffffff'))],
    ['compression', 'a byte of Huffman padding', block(1, hex('0481ff'))],
    ['compression', 'Huffman padding of zeros', block(1, hex('048100'))],
    ['enhanceYourCalm', 'a flood of pings (CVE-2019-9512)', many(9_000, () => PING)],
    [
      'enhanceYourCalm',
      'a flood of priorities (CVE-2019-9513)',
      many(9_000, (id) => frame(FRAME.priority, 0, id, zeros(5))),
    ],
    ['enhanceYourCalm', 'a flood of invalid requests (CVE-2019-9514)', many(9_000, block)],
    ['enhanceYourCalm', 'a flood of settings (CVE-2019-9515)', many(9_000, () => setting(9, 0))],
    [
      'enhanceYourCalm',
      'settings that each visit all streams',
      many(4_000, open),
      many(200, (id) => setting(SETTING.initialWindow, id)),
    ],
    [
      'enhanceYourCalm',
      'a flood of empty frames (CVE-2019-9518)',
      open(1),
      many(9_000, () => frame(FRAME.data, 0, 1)),
    ],
    [
      'enhanceYourCalm',
      'a flood of continuations (CVE-2024-27983)',
      frame(FRAME.headers, 0, 1),
      many(40, () => frame(FRAME.continuation, 0, 1)),
    ],
    [
      'enhanceYourCalm',
      'a long field block',
      frame(FRAME.headers, 0, 1),
      many(5, () => frame(FRAME.continuation, 0, 1, zeros(16_000))),
    ],
    [
      'enhanceYourCalm',
      'a flood of provoked resets (CVE-2025-8671)',
      many(9_000, (id) => [open(id), widen(id, 0)]),
    ],
  ];
  for (const [code, what, ...frames] of fatal)
    it(`ends after ${what}`, async () => {
      await send(...frames);
      expect([errors().connection, peer.open, peer.socket.writableEnded]).to.deep.equal([
        [ERROR[code]],
        0,
        true,
      ]);
    });

  it('ends after a wrong preface, or without settings', async () => {
    for (const opening of [[Buffer.from('PRI * HTTP/2.0 ')], [PREFACE, PING]]) {
      await (peer = new EchoPeer()).send(...opening);
      expect(errors().connection).to.deep.equal([ERROR.protocol]);
    }
  });

  const ofStream: typeof fatal = [
    ...[
      { Upper: '' },
      { connection: 'close' },
      { te: 'gzip' },
      { a: '\n' },
      { ':status': '200' },
      { ':path': '' },
      { a: '', ':authority': 'late' },
      { 'content-length': '1' },
    ].map((fields): (typeof fatal)[number] => ['protocol', JSON.stringify(fields), open(1, fields), last(1)]),
    ['protocol', 'trailers that do not end the request', open(1), block(1)],
    ['streamClosed', 'DATA after the end', open(1), last(1), last(1)],
    ['flowControl', 'a window that overflows', open(1), widen(1, INT31_MAX)],
    ['enhanceYourCalm', 'empty headers (CVE-2019-9516)', block(1, zeros(15_000))],
    [
      'enhanceYourCalm',
      'an HPACK bomb (CVE-2016-6581)',
      block(1, hex('4001617f811e'), Buffer.alloc(3_968, 'a'), Buffer.alloc(12_000, 0xbe)),
    ],
  ];
  for (const [code, what, ...frames] of ofStream)
    it(`resets only the stream after ${what}`, async () => {
      await send(...frames, open(3), last(3));
      expect(errors()).to.deep.equal({ connection: [], streams: [ERROR[code]] });
      expect([...peer.started]).to.deep.equal([3]);
    });

  it('does no work for rapid resets, and keeps the connection (CVE-2023-44487)', async () => {
    await send(many(20_000, (id) => [open(id), last(id), cancel(id)]));
    await send(open(50_001), last(50_001));
    await until('the answer', () => peer.bodyOf(50_001).length > 0);
    expect([peer.started.size, errors().connection]).to.deep.equal([1, []]);
  });

  it('refuses the streams beyond its limit', async () => {
    await send(many(4_097, open));
    expect([peer.open, errors().streams]).to.deep.equal([4_096, [ERROR.refusedStream]]);
  });

  it("obeys a stream's window byte by byte, also a negative window (CVE-2019-9511)", async () => {
    await send(setting(SETTING.initialWindow, 5), open(1), last(1));
    await send(setting(SETTING.initialWindow, 0), widen(1, 5));
    expect(peer.bodyOf(1)).to.have.length(5);
    await send(many(7, () => widen(1, 1)));
    expect(peer.of(FRAME.data).map(({ payload }) => payload.length)).to.deep.equal([5, 7]);
  });

  it("obeys the connection's window, and renews its own windows", async () => {
    await send(
      setting(SETTING.initialWindow, INT31_MAX),
      open(1),
      many(128, () => frame(FRAME.data, 0, 1, zeros(16_384))),
      last(1),
    );
    expect(
      peer
        .of(FRAME.windowUpdate)
        .slice(1)
        .map(({ id, payload }) => [id, payload.readUInt32BE()]),
    ).to.deep.equal([
      [0, 2 ** 21],
      [1, 2 ** 21],
    ]);
    expect(peer.bodyOf()).to.have.length(65_535);
    await send(open(3), last(3), widen(0, 20_000));
    expect([peer.bodyOf().length, peer.open]).to.deep.equal([85_535, 1]);
  });

  it('buffers little for a client with wide windows that does not read (CVE-2019-9517)', async () => {
    peer.isReading = false;
    await send(
      widen(0, 2 ** 30),
      many(200, (id) => [open(id), last(id, 16_000)]),
    );
    expect(peer.socket.writableLength).to.be.below(200_000);
    peer.resumeReading();
    await until('all answers', () => peer.open === 0);
  });

  describe("the ping with which Go's gRPC estimates the bandwidth", () => {
    const estimate = frame(FRAME.ping, 0, 0, hex('02041010090e0707'));

    it('is acknowledged together with the next long response', async () => {
      await send(estimate, open(1), last(1));
      expect([peer.of(FRAME.ping).length, peer.of(FRAME.headers, 1).length > 0]).to.deep.equal([0, true]);
      await send(open(3), last(3, 10_000));
      expect(peer.of(FRAME.ping)).to.have.length(1);
    });

    it('is acknowledged on an idle connection too, time and again', async () => {
      for (const count of [1, 2]) {
        await send(estimate);
        await until('the acknowledgment', () => peer.of(FRAME.ping).length === count);
      }
    });

    it('does not delay the acknowledgment of another ping', async () => {
      await send(estimate, PING);
      expect(peer.of(FRAME.ping)).to.have.length(2);
    });
  });

  it('stops reading from a client that does not read its resets', async () => {
    peer.isReading = false;
    await send(many(25_000, open));
    await send(PING);
    expect(peer.socket.readableLength).to.equal(PING.length);
    peer.resumeReading();
    await until('the answer', () => peer.of(FRAME.ping).length === 1);
  });

  const lastIds = () => peer.of(FRAME.goAway).map(({ payload }) => payload.readUInt32BE());

  it('serves the calls that cross its first GOAWAY, and starts none after the second', async () => {
    await send(open(1));
    peer.connection.close();
    await send(open(3), last(3));
    expect(lastIds()).to.deep.equal([INT31_MAX]);
    const answers = peer.of(FRAME.ping).map(({ payload }) => frame(FRAME.ping, FLAG.ack, 0, payload));
    await send(...answers, open(5), last(5), last(1));
    expect(lastIds()).to.deep.equal([INT31_MAX, 3]);
    expect(errors()).to.deep.equal({ connection: [ERROR.none, ERROR.none], streams: [ERROR.refusedStream] });
    expect([1, 3, 5].map((id) => peer.bodyOf(id).length > 0)).to.deep.equal([true, true, false]);
    expect([[...peer.started], peer.socket.writableEnded]).to.deep.equal([[1, 3], true]);
  });

  it('shuts down even if the client does not answer the ping', async () => {
    peer.connection.close();
    await until('the end', () => peer.socket.writableEnded);
    expect(lastIds()).to.deep.equal([INT31_MAX, 0]);
  });
});
