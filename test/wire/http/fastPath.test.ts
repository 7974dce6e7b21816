import { expect } from 'chai';
import { connect } from 'node:net';
import type { FastPath } from '../../../src/wire/http/fastPath.js';
import type { ServerReply, ServerRequest } from '../../../src/wire/http/message.js';
import { readBody } from '../../../src/wire/http/body.js';
import { closeServers, fastServer, listen, until } from '../../support/xmlrpcServer.js';

type Serve = (request: ServerRequest, reply: ServerReply) => void;

/** Says what has come: method, path, all headers but those of the connection, and the body. */
const echo: Serve = (request, reply) => {
  request.on('error', () => undefined);
  reply.on('error', () => undefined);
  readBody(request, 1_000_000, (body) => {
    const { host, ...headers } = request.headers;
    const text = `${request.method ?? ''} ${request.url ?? ''} ${host ?? ''} ${JSON.stringify(headers)} ${body.toString('latin1')}\n`;
    reply.writeHead(200, {
      'Content-Type': 'text/plain',
      'Content-Length': Buffer.byteLength(text, 'latin1'),
    });
    reply.end(Buffer.from(text, 'latin1'));
  });
};

function post(body: string, more = ''): string {
  return `POST /RPC2 HTTP/1.1\r\nHost: h\r\n${more}Content-Length: ${body.length}\r\n\r\n${body}`;
}

const GET = 'GET / HTTP/1.1\r\nHost: h\r\n\r\n';

describe('the fast path of HTTP', () => {
  const closers: (() => void)[] = [];
  afterEach(async () => {
    for (const close of closers.splice(0)) close();
    await closeServers();
  });

  /** The fast path with node:http behind it; counts the requests that went to the latter. */
  async function fast(
    serve: Serve,
    timeouts: { keepAliveMs?: number; unreadMs?: number } = {},
  ): Promise<{ port: number; path: FastPath; handedOver: () => number }> {
    let handedOver = 0;
    const { server, path } = fastServer((request, reply) => {
      if (request.wholeBody === undefined) handedOver += 1;
      serve(request, reply);
    }, timeouts);
    return { port: await listen(server), path, handedOver: () => handedOver };
  }

  /**
   * Everything that comes back for these pieces, after which the client says no more, or waits until it has what it
   * wants.
   */
  function exchange(
    port: number,
    pieces: readonly string[],
    isDone?: (text: string) => boolean,
  ): Promise<string> {
    return new Promise((resolve) => {
      let text = '';
      const socket = connect({ port, host: '127.0.0.1', noDelay: true });
      socket.on('error', () => undefined);
      socket.on('close', () => resolve(text));
      socket.on('data', (bytes) => {
        text += bytes.toString('latin1');
        if (isDone?.(text) === true) socket.destroy();
      });
      const send = (number: number): void => {
        const piece = pieces[number];
        if (piece !== undefined) {
          if (!socket.destroyed) socket.write(piece, 'latin1', () => setTimeout(send, 3, number + 1));
        } else if (isDone === undefined) socket.end();
      };
      socket.on('connect', () => send(0));
    });
  }

  it('serves simple requests itself, and leaves the rest to node:http', async () => {
    const { port, handedOver } = await fast(echo);
    const usual = [
      'GET /a?b HTTP/1.1\r\nHost: h\r\n\r\n',
      post('abc'),
      post('x'.repeat(50_000)),
      post('abc', 'Connection: keep-alive\r\n'),
      post('abc', 'Connection: close\r\n'),
      'DELETE /k HTTP/1.1\r\nHost: h\r\n\r\n',
    ];
    for (const text of usual) expect(await exchange(port, [text])).to.match(/^HTTP\/1\.1 200 OK\r\n/);
    expect(handedOver()).to.equal(0);
    const unusual = [
      post('abc', 'Connection: close, TE\r\n'),
      post('abc', 'Expect: 100-continue\r\n'),
      post('abc', 'Set-Cookie: a=b\r\n'),
      'POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n',
      'HEAD / HTTP/1.1\r\nHost: h\r\n\r\n',
      'GET / HTTP/1.0\r\n\r\n',
      'GET / HTTP/1.1\r\n\r\n',
      post('x'.repeat(200_000)),
    ];
    for (const text of unusual) await exchange(port, [text]);
    expect(handedOver()).to.equal(unusual.length);
  });

  it('lets other work in between the requests that a client has sent at once', async () => {
    const requests = 300;
    let turn = 0;
    const served = new Map<number, number>();
    const { port } = await fast((_request, reply) => {
      served.set(turn, (served.get(turn) ?? 0) + 1);
      for (const endMs = performance.now() + 0.5; performance.now() < endMs;);
      reply.writeHead(200);
      reply.end('x');
    });
    const countTurn = (): void => {
      turn += 1;
      next = setImmediate(countTurn);
    };
    let next = setImmediate(countTurn);
    closers.push(() => clearImmediate(next));
    // The last one is for node:http.
    const last = post('', 'Connection: close, TE\r\n');
    const text = await exchange(port, [GET.repeat(requests - 1) + last]);
    expect(text.match(/HTTP\/1\.1 200 OK/g)).to.have.length(requests);
    expect(Math.max(...served.values()), 'in one turn').to.be.below(30);
  });

  it('answers every one of ten thousand requests that a client has sent at once', async () => {
    const { port, handedOver } = await fast(echo);
    const end = `${'x'.repeat(200_000)}\n`;
    const sent = GET.repeat(10_000) + post(end);
    const text = await exchange(port, [sent], (all) => all.endsWith(`${end}\n`));
    expect(text.match(/HTTP\/1\.1 200 OK/g)).to.have.length(10_001);
    expect(handedOver()).to.equal(1);
  });

  it('finds the end of an unusual request wherever its last line is cut', async () => {
    const { port } = await fast(echo);
    const chunked = 'POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n';
    for (let late = 1; late <= 5; late += 1) {
      const text = await exchange(port, [chunked.slice(0, -late), chunked.slice(-late) + GET]);
      expect(text.match(/HTTP\/1\.1 200 OK/g), `${late} bytes come late`).to.have.length(2);
    }
  });

  it('takes a connection back after an unusual request', async () => {
    const { port, handedOver } = await fast(echo);
    const text = await exchange(port, [post('abc', 'TE: trailers\r\n') + GET + GET]);
    expect(text.match(/HTTP\/1\.1 200 OK/g)).to.have.length(3);
    expect(handedOver()).to.equal(1);
  });

  for (const [by, request] of [
    ['itself', GET],
    ['by node:http', post('', 'TE: trailers\r\n')],
  ] as const) {
    it(`does not pile up answers, made ${by}, for a client that asks on and reads none`, async () => {
      const answer = Buffer.alloc(1_000_000, 'x');
      const unsent: number[] = [];
      const { port } = await fast(({ socket }, reply) => {
        unsent.push(socket.writableLength);
        reply.writeHead(200, { 'Content-Length': answer.length }).end(answer);
      });
      const socket = connect({ port, host: '127.0.0.1' });
      closers.push(() => socket.destroy());
      socket.write(request.repeat(40));
      await until(() => unsent.length > 0);
      socket.resume();
      await until(() => unsent.length === 40);
      expect(Math.max(...unsent)).to.equal(0);
    });
  }

  it('serves the requests of a connection one after another, in their order', async () => {
    const open: (() => void)[] = [];
    const { port } = await fast((request, reply) =>
      open.push(() => reply.writeHead(200).end(request.url ?? '')),
    );
    const answer = exchange(
      port,
      ['GET /1 HTTP/1.1\r\nHost: h\r\n\r\n', 'GET /2 HTTP/1.1\r\nHost: h\r\n\r\n'],
      (text) => text.endsWith('/2'),
    );
    await until(() => open.length === 1);
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(open).to.have.length(1);
    open[0]?.();
    await until(() => open.length === 2);
    open[1]?.();
    expect(await answer).to.match(/^HTTP[^]*\/1HTTP[^]*\/2$/);
  });

  it('tells of a client that goes away before its answer, and not of one that has it', async () => {
    const events: string[] = [];
    let late: ServerReply | undefined;
    const { port } = await fast((request, reply) => {
      reply.once('close', () => events.push(`close ${request.url ?? ''}`));
      if (request.url === '/now') reply.writeHead(200).end('x');
      else late = reply;
    });
    await exchange(port, ['GET /now HTTP/1.1\r\nHost: h\r\n\r\n']);
    expect(events.splice(0)).to.deep.equal(['close /now']);
    const socket = connect({ port, host: '127.0.0.1' });
    socket.write('GET /late HTTP/1.1\r\nHost: h\r\n\r\n');
    await until(() => late !== undefined);
    socket.destroy();
    await until(() => events.length > 0);
    expect(events).to.deep.equal(['close /late']);
    expect(late?.destroyed).to.equal(true);
    late?.writeHead(200).end('nobody hears this');
  });

  /** Answers with 30 MB, piece by piece, and notes what became of each answer. */
  function large(outcomes: boolean[]): Serve {
    const piece = Buffer.alloc(1_000_000, 'x');
    return (_request, reply) => {
      let left = 30;
      const more = (): void => {
        while (left > 0) {
          left -= 1;
          if (!reply.write(piece)) {
            reply.once('drain', more);
            return;
          }
        }
        reply.end();
      };
      reply.once('close', () => outcomes.push(left === 0));
      reply.writeHead(200, { 'Content-Length': 30 * piece.length });
      more();
    };
  }

  it('writes a large answer as fast as the client reads it', async () => {
    const outcomes: boolean[] = [];
    const { port } = await fast(large(outcomes));
    const socket = connect({ port, host: '127.0.0.1' });
    let bytes = 0;
    socket.on('data', (chunk) => (bytes += chunk.length));
    socket.write(GET);
    await until(() => outcomes.length === 1 && bytes > 30_000_000);
    expect(outcomes).to.deep.equal([true]);
    socket.destroy();
  });

  it('cuts a client that does not read its answer', async () => {
    const outcomes: boolean[] = [];
    const { port } = await fast(large(outcomes), { unreadMs: 300 });
    const deaf = connect({ port, host: '127.0.0.1' }).pause();
    deaf.on('error', () => undefined);
    deaf.write(GET);
    await until(() => outcomes.length === 1);
    expect(outcomes).to.deep.equal([false]);
    deaf.destroy();
  });

  it('keeps an idle connection for its time and no longer', async () => {
    const { port } = await fast(echo, { keepAliveMs: 200, unreadMs: 50 });
    const socket = connect({ port, host: '127.0.0.1' });
    const startedAt = performance.now();
    socket.write(post('abc'));
    socket.resume();
    await new Promise((resolve) => socket.once('close', resolve));
    expect(performance.now() - startedAt).to.be.above(190);
  });

  it('ends idle connections when it is closed, and the others after their answer', async () => {
    let answer: (() => void) | undefined;
    const { port, path } = await fast((request, reply) => {
      if (request.url === '/wait') answer = () => reply.writeHead(200).end('done');
      else reply.writeHead(200).end('x');
    });
    const idle = connect({ port, host: '127.0.0.1' });
    const busy = connect({ port, host: '127.0.0.1' });
    let text = '';
    idle.write('GET / HTTP/1.1\r\nHost: h\r\n\r\n');
    busy.write('GET /wait HTTP/1.1\r\nHost: h\r\n\r\n');
    busy.on('data', (bytes) => (text += bytes.toString()));
    await new Promise((resolve) => idle.once('data', resolve));
    await until(() => answer !== undefined);
    const gone = Promise.all(
      [idle, busy].map((socket) => new Promise((resolve) => socket.once('close', resolve))),
    );
    path.close();
    answer?.();
    await gone;
    expect(text).to.match(/^HTTP\/1\.1 200 OK\r\n[^]*\r\n\r\ndone$/);
  });

  it('does not read on without end while a call waits', async () => {
    const { port } = await fast(() => undefined);
    const socket = connect({ port, host: '127.0.0.1' });
    socket.on('error', () => undefined);
    socket.write('GET /wait HTTP/1.1\r\nHost: h\r\n\r\n');
    const blocked = await new Promise<boolean>((resolve) => {
      let written = 0;
      const more = (): void => {
        while (written < 200) {
          written += 1;
          if (!socket.write(Buffer.alloc(100_000, 'x'))) {
            const giveUp = setTimeout(() => resolve(true), 500);
            socket.once('drain', () => {
              clearTimeout(giveUp);
              more();
            });
            return;
          }
        }
        resolve(false);
      };
      more();
    });
    expect(blocked).to.equal(true);
    socket.destroy();
  });
});
