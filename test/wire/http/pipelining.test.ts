import { expect } from 'chai';
import { createServer, type Socket } from 'node:net';
import { HttpClient, HttpError, type HttpExchange } from '../../../src/wire/http/client.js';
import { closeServers, listen, until } from '../../support/xmlrpcServer.js';

const ok = (body: string, header = ''): string =>
  `HTTP/1.1 200 OK\r\n${header}Content-Length: ${body.length}\r\n\r\n${body}`;

describe('pipelined HTTP requests', () => {
  let client: HttpClient;
  let port: number;
  let sockets: Socket[];
  let received: string;
  let outcomes: string[];
  let exchanges: HttpExchange[];

  function send(name: string, after?: HttpExchange): HttpExchange {
    const request = {
      host: '127.0.0.1',
      port,
      path: `/${name}`,
      headers: {},
      body: [],
      bodyBytesMax: () => 100,
      after,
    };
    return client.request(request, (outcome) => {
      outcomes.push(`${name} ${outcome instanceof HttpError ? outcome.code : outcome.body.toString()}`);
    });
  }

  async function ended(count = 3): Promise<string[]> {
    await until(() => outcomes.length >= count);
    return outcomes;
  }

  beforeEach(async () => {
    client = new HttpClient();
    sockets = [];
    received = '';
    outcomes = [];
    port = await listen(
      createServer((socket) => {
        sockets.push(socket.setNoDelay());
        socket.on('error', () => undefined).on('data', (bytes) => (received += bytes.toString()));
      }),
    );
    exchanges = [send('a')];
    await until(() => received.includes('/a'));
    for (const name of ['b', 'c']) exchanges.push(send(name, exchanges.at(-1)));
    await until(() => received.includes('/c'));
  });

  afterEach(async () => {
    client.close();
    await closeServers();
  });

  it('share a connection in their order, which is kept afterwards', async () => {
    expect(received.match(/(?<=POST \/)\w/g)).to.deep.equal(['a', 'b', 'c']);
    const chunked = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n2\r\n0\r\n\r\n';
    sockets[0]?.write(ok('1') + chunked + ok('3'));
    expect(await ended()).to.deep.equal(['a 1', 'b 2', 'c 3']);
    send('d', exchanges[2]);
    await until(() => received.includes('/d'));
    expect(sockets).to.have.length(1);
  });

  it('get responses that are split anywhere', async () => {
    const text = ok('1') + ok('2') + ok('3');
    for (let at = 0; at < text.length; at += 7) {
      sockets[0]?.write(text.slice(at, at + 7));
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(await ended()).to.deep.equal(['a 1', 'b 2', 'c 3']);
  });

  it('fail after a response that closes the connection, whatever follows it', async () => {
    sockets[0]?.write(ok('1', 'Connection: close\r\n') + ok('2'));
    expect(await ended()).to.deep.equal(['a 1', 'b ECONNRESET', 'c ECONNRESET']);
  });

  it('fail in their order when the connection breaks', async () => {
    sockets[0]?.end(ok('1'));
    expect(await ended()).to.deep.equal(['a 1', 'b ECONNRESET', 'c ECONNRESET']);
  });

  it("never get another request's response after one of them is aborted", async () => {
    exchanges[1]?.abort('given up');
    sockets[0]?.write(ok('1') + ok('2') + ok('3'));
    expect(await ended()).to.deep.equal(['b EABORTED', 'a ECONNRESET', 'c ECONNRESET']);
  });

  it('follow only the last request of a connection', async () => {
    send('d', exchanges[0]);
    await until(() => received.includes('/d'));
    expect(sockets).to.have.length(2);
  });
});
