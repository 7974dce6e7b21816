import { expect } from 'chai';
import type { SwitchTimeouts } from '../../../src/server/listener/protocolSwitch.js';
import type { Route } from '../../../src/server/api/apis.js';
import { serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';
import { exchangeRaw, post, until, type RawConnection } from '../../support/xmlrpcServer.js';
import { closeListeners, listenerOf, listen, rawTo, socketTo } from './listeners.js';

/** The status, and the body if it is one sentence of plain text and the last answer of its connection. */
function answerIn(text: string): string {
  const found =
    /^HTTP\/1\.1 (\d+) (?=[^]*text\/plain)(?=[^]*Connection: close)[^]*?\r\n\r\n([^\n]+\.)\n$/.exec(text);
  return found === null ? text : `${found[1] ?? ''} ${found[2] ?? ''}`;
}

function statusesIn({ received }: RawConnection): number[] {
  return [...received().matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, status]) => Number(status));
}

/** Makes node:http read the request. */
const UNUSUAL = 'TE: trailers';

function call(name: string, ...headers: string[]): string {
  return post(serializeMethodCall(name, []), headers);
}

describe('api: requests that are not as they should be', () => {
  /** The calls and deletions that were carried out. */
  let done: string[];
  beforeEach(() => (done = []));
  afterEach(closeListeners);

  /** Like a write, each of them is answered in a later turn. */
  function serve(timeouts: Partial<SwitchTimeouts> = {}): Promise<number> {
    const keys: Route = {
      needs: {},
      matches: (path) => path.startsWith('/keys/'),
      handle: (request) => {
        done.push(request.path);
        setImmediate(() => request.nothing());
      },
    };
    const bytes: Route = {
      needs: {},
      matches: (path) => path === '/bytes',
      handle: (request) => request.send(200, 'text/plain', Buffer.from('bytes')),
    };
    const dispatch = (name: string): Promise<string> => {
      done.push(name);
      return new Promise((resolve) => setImmediate(resolve, name));
    };
    return listen(
      listenerOf({ routes: [keys, bytes], xmlrpc: { dispatch, bodyBytesMax: () => 100_000 } }, timeouts),
    );
  }

  async function answersTo(text: string, timeouts: Partial<SwitchTimeouts> = {}): Promise<RawConnection> {
    const client = rawTo(await serve(timeouts), text);
    await client.closed;
    return client;
  }

  describe('what the HTTP parser cannot read is answered in a sentence', () => {
    it('431 to a head that is too large', async () => {
      const client = await answersTo(
        `GET / HTTP/1.1\r\nHost: localhost\r\nCookie: ${'c'.repeat(17_000)}\r\n\r\n`,
      );
      expect(answerIn(client.received())).to.match(/^431 The head of the request is too large/);
    });

    it('400 to what is not HTTP', async () => {
      const client = await answersTo('hello\r\n\r\n');
      expect(answerIn(client.received())).to.match(/^400 This is not a request in HTTP/);
    });

    it('400 to a body that is shorter than its length, when the client has ended', async () => {
      const client = rawTo(await serve(), call('a').slice(0, -1));
      client.socket.end();
      await client.closed;
      expect(answerIn(client.received())).to.match(/^400 The connection ended before .* Content-Length/);
    });

    it('411 to a POST without Content-Length, whether its body comes with the head or not', async () => {
      for (const body of [serializeMethodCall('a', []), '']) {
        const client = await answersTo(`POST /RPC2 HTTP/1.1\r\nHost: localhost\r\n\r\n${body}`);
        expect(answerIn(client.received())).to.match(
          /^411 A POST with a body needs the header Content-Length/,
        );
      }
      const port = await serve();
      const withoutBody = await exchangeRaw(port, 'POST /keys/a HTTP/1.0\r\n\r\n');
      expect(withoutBody.status, 'where no body is read').to.equal(204);
    });

    it('nothing is put into the middle of an answer that has begun', async () => {
      let end = (): void => undefined;
      const route: Route = {
        needs: {},
        matches: () => true,
        handle: ({ reply }) => {
          reply.writeHead(200, { 'Content-Length': 10 }).write('begun');
          end = () => void reply.end('ended');
        },
      };
      const port = await listen(listenerOf({ routes: [route] }));
      const client = rawTo(port, `GET / HTTP/1.1\r\nHost: localhost\r\n${UNUSUAL}\r\n\r\nhello\r\n\r\n`);
      await until(() => client.received().includes('begun'));
      end();
      await client.closed;
      expect(client.received()).to.match(/\r\n\r\nbegunendedHTTP\/1\.1 400 /);
    });
  });

  describe('an answer never contradicts what was done', () => {
    const chunked = 'DELETE /keys/d HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n';
    const cases: [title: string, sent: string, statuses: number[], done: string[]][] = [
      ['a zero byte behind HTTP/1.0', 'DELETE /keys/d HTTP/1.0\r\n\r\n\0', [204], ['/keys/d']],
      ['a zero byte behind a last call', `${call('a', UNUSUAL, 'Connection: close')}\0`, [200], ['a']],
      ['a zero byte behind a call', `${call('a', UNUSUAL)}\0`, [200, 400], ['a']],
      ['a broken body that nobody reads', `${chunked}nonsense\r\n`, [204], ['/keys/d']],
      ['a broken body that is read', `${chunked.replace('DELETE /keys/d', 'POST /')}nonsense\r\n`, [400], []],
      [
        'a stray byte behind a refusal',
        `GET /RPC2 HTTP/1.1\r\nHost: localhost\r\n${UNUSUAL}\r\n\r\ny`,
        [405],
        [],
      ],
      [
        'a call behind an answer that closes',
        `GET /no HTTP/1.1\r\nHost: localhost\r\n${UNUSUAL}\r\n\r\n${call('a')}`,
        [404],
        [],
      ],
      [
        'a call behind one that offers another protocol',
        call('a', 'Connection: Upgrade, HTTP2-Settings', 'Upgrade: h2c') + call('b', 'Connection: close'),
        [200, 200],
        ['a', 'b'],
      ],
      [
        'a length behind more headers than node:http shows by default',
        call('a', UNUSUAL).replace('Host:', `${'a:\r\n'.repeat(2_100)}Host:`) +
          call('b', 'Connection: close'),
        [200, 200],
        ['a', 'b'],
      ],
    ];
    for (const [title, sent, statuses, expected] of cases) {
      it(title, async () => {
        expect(statusesIn(await answersTo(sent))).to.deep.equal(statuses);
        expect(done).to.deep.equal(expected);
      });
    }

    it('a refusal is not lost for a byte too many', async () => {
      const client = await answersTo('POST /RPC2 HTTP/1.1\r\nContent-Length: 1\r\n\r\nxy');
      expect(answerIn(client.received())).to.equal('400 A request of HTTP/1.1 needs the header Host.');
    });

    it('a call that comes after an answer that closes has left is not done', async () => {
      const port = await serve();
      const socket = socketTo(port, '127.0.0.1', { allowHalfOpen: true }).resume();
      socket.write('GET /no HTTP/1.1\r\nHost: localhost\r\n\r\n');
      await until(() => socket.readableEnded);
      socket.end(call('late'));
      await until(() => socket.destroyed);
      await exchangeRaw(port, call('next', 'Connection: close'));
      expect(done).to.deep.equal(['next']);
    });

    it('"100 Continue" comes before the answer that it belongs to', async () => {
      const second = post('x', ['Expect: 100-continue', 'Connection: close']).replace('/RPC2', '/bytes');
      const client = await answersTo(call('a', UNUSUAL) + second);
      expect(statusesIn(client)).to.deep.equal([200, 100, 200]);
    });

    it('a client that sends all of a long body before it reads gets its 404', async () => {
      const port = await serve();
      const client = rawTo(port);
      client.socket.pause();
      const sent = post('x'.repeat(20_000_000)).replace('/RPC2', '/no');
      const error = await new Promise((resolve) => client.socket.write(sent, resolve));
      expect(error ?? null).to.equal(null);
      client.socket.resume();
      await client.closed;
      expect(statusesIn(client)).to.deep.equal([404]);
    });
  });

  it('a refusal has its reason in the status line, too, which is all that Python shows', async () => {
    for (const size of [100_001, 1_000_000]) {
      const [line] = (await answersTo(post('x'.repeat(size)))).received().split('\r\n');
      expect(line).to.match(/^HTTP\/1\.1 413 [\w ]+: The request body is larger than the 100000 bytes that/);
    }
    const [line] = (await answersTo(post('x', ['Content-Encoding: é']))).received().split('\r\n');
    expect(line).to.contain('415 Unsupported Media Type: The request body is compressed as ??;');
  });

  describe('a slow request', () => {
    /** Writes the text every 20 ms, until the connection ends. */
    async function trickle(client: RawConnection, text: string): Promise<string> {
      const timer = setInterval(() => client.socket.write(text), 20);
      await client.closed.finally(() => clearInterval(timer));
      return answerIn(client.received());
    }

    const head = 'POST /RPC2 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n';

    it('is served however long its body takes, while it keeps coming', async () => {
      const client = rawTo(
        await serve({ headMs: 300, pauseMs: 300 }),
        head + serializeMethodCall('slow', []),
      );
      const timer = setInterval(() => client.socket.write(' '.repeat(2_000)), 20);
      await until(() => client.received() !== '').finally(() => clearInterval(timer));
      expect([statusesIn(client)[0], done]).to.deep.equal([200, ['slow']]);
    });

    it('gets 408 when its head has no end', async () => {
      const client = rawTo(await serve({ headMs: 100 }), 'GET / HTTP/1.1\r\n');
      expect(await trickle(client, 'X: 1\r\n')).to.match(
        /^408 The request took too long to arrive: its head/,
      );
    });

    it('gets 408 when its body pauses, however fast it began', async () => {
      const client = rawTo(
        await serve({ pauseMs: 200 }),
        head.replace('Host', 'Expect: 100-continue\r\nHost'),
      );
      await until(() => client.received() !== '');
      client.socket.write('x'.repeat(99_999));
      await client.closed;
      expect(answerIn(client.received().replace('HTTP/1.1 100 Continue\r\n\r\n', ''))).to.match(
        /^408 The request took too long to arrive: its body paused/,
      );
    });

    it('gets 408 when its body only trickles', async () => {
      const client = rawTo(await serve({ pauseMs: 100 }), head);
      expect(await trickle(client, 'x')).to.match(/^408 .* less than 500 bytes a second/);
    });

    it('gets its own answer, and no 408, when it is done without the body that does not come', async () => {
      const client = await answersTo(head.replace('POST /RPC2', 'DELETE /keys/d'), { pauseMs: 50 });
      expect(statusesIn(client)).to.deep.equal([204]);
    });

    it('is not begun by the line break that some clients send behind a body', async () => {
      const port = await serve({ headMs: 1 });
      const client = rawTo(port, `${call('a', UNUSUAL)}\r\n`);
      await until(() => statusesIn(client).length === 1);
      await rawTo(port, 'GET / HT').closed;
      client.socket.write(call('b', 'Connection: close'));
      await client.closed;
      expect(statusesIn(client)).to.deep.equal([200, 200]);
    });
  });
});
