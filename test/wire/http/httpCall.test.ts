import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { gunzipSync } from 'node:zlib';
import { expect } from 'chai';
import type { Route } from '../../../src/server/api/apis.js';
import type { HttpCall } from '../../../src/wire/http/httpCall.js';
import { until } from '../../support/xmlrpcServer.js';
import { closeListeners, listenerOf, listen, rawTo } from '../../server/listener/listeners.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';

/** Long, and hard to compress into nothing. */
const pieces = Array.from({ length: 40 }, (_, piece) =>
  Buffer.from(Array.from({ length: 4_000 }, (_item, item) => `${piece * item} `).join('')),
);
const whole = Buffer.concat(pieces).toString();

/** More than the system takes for a client that does not read. */
const large = Array<Buffer>(1_000).fill(Buffer.alloc(20_000, 'x'));

/** Serves the pieces to any number of clients. */
const routes: readonly Route[] = [
  {
    needs: {},
    matches: (path) => path === '/pieces',
    handle: (call) =>
      void call.sendPieces(200, 'text/plain', pieces, undefined, {
        wholeBytesMax: undefined,
        isShared: () => true,
      }),
  },
  {
    needs: {},
    matches: (path) => path === '/large',
    handle: (call) => void call.sendPieces(200, 'text/plain', large),
  },
];

async function get(
  port: number,
  headers: Record<string, string>,
): Promise<{ readonly coding: string | undefined; readonly body: Buffer }> {
  const sent = request({ port, host: '127.0.0.1', path: '/pieces', headers }).end();
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  return { coding: response.headers['content-encoding'], body: Buffer.concat(chunks) };
}

const budgets = createBudgets();

describe('http: a reply in pieces that many share', () => {
  let port: number;
  afterEach(closeListeners);
  beforeEach(async () => {
    port = await listen(listenerOf({ budgets, routes }));
  });

  it('is the same to all, and compressed for those that ask', async () => {
    const plain = ['', 'identity', 'br', 'gzip;q=0', 'gzip; q=0.0', 'xgzip'];
    const zipped = ['gzip', 'deflate, gzip', 'GZIP;q=0.5', 'gzip; q=1.0, *;q=0'];
    const answers = await Promise.all(
      [...plain, ...zipped].map((accepted) => get(port, { 'Accept-Encoding': accepted })),
    );
    for (const [index, { coding, body }] of answers.entries()) {
      expect(coding).to.equal(index < plain.length ? undefined : 'gzip');
      expect((coding === 'gzip' ? gunzipSync(body) : body).toString() === whole).to.equal(true);
    }
  });

  it('is held while its clients read, and let go of when they have, or have gone', async () => {
    const slow = Array.from({ length: 4 }, () =>
      rawTo(port, 'GET /large HTTP/1.1\r\nHost: localhost\r\n\r\n'),
    );
    for (const { socket } of slow) socket.pause();
    await until(() => budgets.replies.used > 0);
    await get(port, {});
    expect(budgets.replies.used).to.equal(20_000);
    for (const { socket } of slow.slice(2)) socket.resume();
    for (const { socket } of slow.slice(0, 2)) socket.destroy();
    await until(() => budgets.replies.used === 0);
  });

  it('is sent whole to a client that half-closes meanwhile', async () => {
    for (const version of ['1.0', '1.1']) {
      const client = rawTo(port, `GET /large HTTP/${version}\r\nHost: localhost\r\n\r\n`);
      client.socket.once('data', () => client.socket.end());
      await client.closed;
      expect(client.received().split('\r\n\r\n')[1]).to.have.length(20_000_000);
    }
  });

  it('reaches a client that half-closes while it is being measured', async () => {
    let call: HttpCall | undefined;
    function* body() {
      while (call?.connection.readableEnded === false) yield '';
      yield* pieces;
    }
    const handle = (given: HttpCall) => void (call = given).sendPieces(200, 'text/plain', body);
    const port = await listen(listenerOf({ budgets, routes: [{ needs: {}, matches: () => true, handle }] }));
    const client = rawTo(port, 'GET /pieces HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await until(() => call !== undefined);
    client.socket.end();
    await client.closed;
    expect(client.received().endsWith(whole)).to.equal(true);
  });

  it('holds nothing for a client that has gone before it is made', async () => {
    let late: HttpCall | undefined;
    const port = await listen(
      listenerOf({ budgets, routes: [{ needs: {}, matches: () => true, handle: (call) => (late = call) }] }),
    );
    const client = rawTo(port, 'GET /pieces HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await until(() => late !== undefined);
    client.socket.destroy();
    await until(() => late?.isGone === true);
    expect(await late?.sendPieces(200, 'text/plain', large).catch(String)).to.include('overloaded');
    expect(budgets.replies.used).to.equal(0);
  });
});
