// Our HTTP/1.1 and HTTP/2 servers beside those of Node.js. Each reads a request and answers it at once, without TLS. The
// load comes from h2load (`apt-get install nghttp2-client`).
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { Command } from 'commander';
import { FastPath } from '../../src/wire/http/fastPath.js';
import { Http2Connection } from '../../src/wire/http2/connection.js';
import { encodeFields } from '../../src/wire/http2/hpack.js';
import { atEnd, temporaryFolder } from '../cluster/cluster.js';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { Program } from '../cluster/program.js';
import { wholeNumber } from '../kit/flagValues.js';
import { type Cell, type Rate, ratioTable } from './ratios.js';

const flags = new Command('http-servers')
  .option('--rounds <n>', 'repetitions of each measurement', wholeNumber, 5)
  .option('--seconds <n>', 'the length of a measurement', wholeNumber, 1)
  .parse()
  .opts<{ rounds: number; seconds: number }>();

const BODY = Buffer.alloc(200, 'x');
const TIMEOUT_MS = 60_000;
/** An answer over HTTP/2 ends with trailers, as in gRPC. */
const TRAILERS = { 'grpc-status': '0' };

function ignore(): void {
  // h2load resets its connections at the end of a measurement.
}

function serverOf(accept: (socket: Socket) => unknown): Server {
  return createServer({ allowHalfOpen: true, noDelay: true }, (socket) => accept(socket.on('error', ignore)));
}

function ownHttp(): Server {
  const path = new FastPath({
    serve: (_request, reply) => reply.writeHead(200, { 'Content-Length': BODY.length }).end(BODY),
    keepAliveMs: TIMEOUT_MS,
    unreadMs: TIMEOUT_MS,
    headMs: TIMEOUT_MS,
    pauseMs: TIMEOUT_MS,
    discardMs: TIMEOUT_MS,
  });
  return serverOf((socket) => path.accept(socket, Buffer.alloc(0)));
}

function nodeHttp(): Server {
  return createHttpServer((request, reply) => {
    request.resume().on('end', () => reply.writeHead(200, { 'Content-Length': BODY.length }).end(BODY));
  });
}

function ownHttp2(): Server {
  const head = encodeFields({ ':status': '200' });
  const trailers = encodeFields(TRAILERS);
  return serverOf(
    (socket) =>
      new Http2Connection(socket, (stream) => ({
        data: ignore,
        drained: ignore,
        closed: ignore,
        received: () => {
          if (!stream.isComplete) return;
          stream.respond(head);
          stream.write(BODY);
          stream.end(trailers);
        },
      })),
  );
}

function nodeHttp2(): Server {
  return createHttp2Server().on('stream', (stream) => {
    stream.on('error', ignore).on('wantTrailers', () => stream.sendTrailers(TRAILERS));
    stream.resume().on('end', () => {
      if (stream.destroyed) return;
      stream.respond({ ':status': 200 }, { waitForTrailers: true });
      stream.end(BODY);
    });
  });
}

async function urlOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

async function rateOf(url: string, load: readonly string[]): Promise<Rate> {
  const duration = [`--duration=${flags.seconds}`, '--warm-up-time=500ms'];
  const output = await new Program(['h2load', ...duration, ...load, url]).output();
  const perSecond = Number(/([\d.]+) req\/s[^]* 0 failed, 0 errored/.exec(output)?.[1] ?? 0);
  if (perSecond === 0) throw new Error(`h2load's requests have failed:\n${output}`);
  return { perSecond };
}

await runAndCleanUp(async () => {
  const bodyFile = join(temporaryFolder(), 'body');
  writeFileSync(bodyFile, BODY);
  const http = { ours: await urlOf(ownHttp()), node: await urlOf(nodeHttp()) };
  const http2 = { ours: await urlOf(ownHttp2()), node: await urlOf(nodeHttp2()) };
  const cells = [
    { name: 'HTTP/1.1, 1 connection', ...http, load: ['--h1'] },
    { name: 'HTTP/1.1, 16 connections', ...http, load: ['--h1', '--clients=16'] },
    { name: 'HTTP/2, 1 stream', ...http2, load: [] },
    { name: 'HTTP/2, 16 streams', ...http2, load: ['--max-concurrent-streams=16'] },
  ].map((cell) => ({ ...cell, rounds: [] as Cell['rounds'] }));
  for (let round = 0; round < flags.rounds; round += 1)
    for (const { ours, node, load, rounds } of cells) {
      const posts = [...load, `--data=${bodyFile}`];
      rounds.push({ ours: await rateOf(ours, posts), counterpart: await rateOf(node, posts) });
    }
  console.log(ratioTable(cells, 'Node.js'));
});
