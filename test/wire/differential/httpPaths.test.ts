import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import type { Route } from '../../../src/server/api/apis.js';
import { readBody } from '../../../src/wire/http/body.js';
import type { ServerRequest } from '../../../src/wire/http/message.js';
import { Prng } from '../../../lab/kit/prng.js';
import {
  closeServers,
  connectRaw,
  fastServer,
  listen as listenPlain,
  until,
} from '../../support/xmlrpcServer.js';
import { closeListeners, listenerOf, listen } from '../../server/listener/listeners.js';
import { mixtureOf } from './httpMixtures.js';

/** Mixture N is drawn from seed N. For a long run set FAST_PATH_MIXTURES, and FAST_PATH_SEED for the first seed. */
const MIXTURES = Number(process.env['FAST_PATH_MIXTURES'] ?? 500);
const FIRST_SEED = Number(process.env['FAST_PATH_SEED'] ?? 1);

/** The statuses that a connection got, without interim ones, and the requests that were carried out for it. */
interface Outcome {
  readonly statuses: number[];
  readonly done: string[];
}

function treatmentOf({ url = '' }: ServerRequest): string {
  return /\/(skip|close|refuse)-/.exec(url)?.[1] ?? 'read';
}

/** All that a surface sees of a request. */
function described({ method, url = '', headers }: ServerRequest, body: string): string {
  const path = url.slice(url.lastIndexOf('/'));
  return JSON.stringify([method, path, Object.entries(headers), body]).replace(/[UX]pgrade/gi, 'upgrade');
}

interface ParsedRequest {
  readonly request: IncomingMessage;
  readonly keepsAlive: boolean;
}

/** The requests that node:http alone finds in the text, and whether it meets an error, at the latest at its end. */
async function parsedByNode(text: string): Promise<{ requests: ParsedRequest[]; hasError: boolean }> {
  const result = { requests: [] as ParsedRequest[], hasError: false };
  const note = (request: IncomingMessage, { shouldKeepAlive }: ServerResponse): void =>
    void result.requests.push({ request, keepsAlive: shouldKeepAlive });
  const server = createServer({ requireHostHeader: false }, note);
  server.on('checkExpectation', note).on('clientError', () => (result.hasError = true));
  const connection = new Duplex({ read: () => undefined, write: (_bytes, _encoding, done) => done() });
  server.emit('connection', connection);
  // It would drop whatever follows such a request.
  connection.emit('data', Buffer.from(text.replaceAll('Upgrade:', 'Xpgrade:'), 'latin1'));
  connection.emit('end');
  await nextTurn();
  return result;
}

/** Each request is answered in its turn and done unless it is refused, up to the first answer that closes. */
async function expectedFor(text: string): Promise<Outcome> {
  const { requests, hasError } = await parsedByNode(text);
  const outcome: Outcome = { statuses: [], done: [] };
  const refused = (status: number): Outcome => ({ ...outcome, statuses: [...outcome.statuses, status] });
  for (const { request, keepsAlive } of requests) {
    const treatment = treatmentOf(request);
    if (request.httpVersion === '1.1' && request.headers.host === undefined) return refused(400);
    if (treatment === 'refuse') return refused(405);
    if (treatment !== 'skip' && !request.complete) return refused(400);
    const body = treatment === 'skip' ? null : (request.read() as Buffer | null);
    outcome.done.push(described(request, body?.toString('latin1') ?? ''));
    outcome.statuses.push(200);
    if (treatment === 'close' || !keepsAlive || !request.complete) return outcome;
  }
  return hasError ? refused(400) : outcome;
}

function statusesIn(text: string): number[] {
  return [...text.matchAll(/HTTP\/1\.1 ([2-5]\d\d) /g)].map(([, status]) => Number(status));
}

describe('the fast path and node:http', function () {
  this.timeout(this.timeout() + 100 * MIXTURES);
  afterEach(closeListeners);
  afterEach(closeServers);

  it('find the same requests in any mixture, however it is cut; no answer contradicts what was done', async () => {
    let done: string[] = [];
    const route: Route = {
      needs: {},
      matches: () => true,
      handle: (call) => {
        const treatment = treatmentOf(call.request);
        const act = (body: Buffer | string): void => {
          done.push(described(call.request, body.toString('latin1')));
          const answer = (): void =>
            call.text(200, 'done', treatment === 'close' ? { Connection: 'close' } : {});
          if (call.path.includes('later')) setImmediate(answer);
          else answer();
        };
        if (treatment === 'refuse') call.refuse({ status: 405, reason: 'Refused.' });
        else if (treatment === 'skip') act('');
        else readBody(call.request, Infinity, act);
      },
    };
    const port = await listen(listenerOf({ routes: [route] }));
    const seen = new Set<number>();
    for (let seed = FIRST_SEED; seed < FIRST_SEED + MIXTURES; seed += 1) {
      const pieces = mixtureOf(new Prng(seed));
      const title = `seed ${seed}: ${JSON.stringify(pieces).replace(/x{100,}/g, 'x...')}`;
      const expected = await expectedFor(pieces.join(''));
      done = [];
      const { socket, received, closed } = connectRaw(port, '');
      socket.setNoDelay(true);
      await once(socket, 'connect');
      for (const piece of pieces) {
        if (socket.writable) socket.write(piece, 'latin1');
        await nextTurn();
        await nextTurn();
      }
      // A client that ends its side while its call waits counts as gone.
      const isAnswered = (): boolean => statusesIn(received()).length >= expected.done.length;
      await until(() => socket.destroyed || isAnswered()).catch(() => expect.fail(`no answer, ${title}`));
      socket.end();
      await closed;
      expect({ statuses: statusesIn(received()), done }, title).to.deep.equal(expected);
      for (const status of expected.statuses) seen.add(status);
    }
    if (MIXTURES > 100) expect([...seen]).to.have.members([200, 400, 405]);
  });

  it('write the same bytes for the same answer', async () => {
    const { server } = fastServer(({ url }, reply) => {
      if (url === '/204') reply.writeHead(204).end();
      else reply.writeHead(200, { 'Content-Type': 'text/plain', 'Content-Length': 3 }).end('é\n');
    });
    const port = await listenPlain(server);
    for (const path of ['/200', '/204']) {
      const answers = ['', 'TE: trailers\r\n'].map(async (unusual) => {
        const client = connectRaw(port, `GET ${path} HTTP/1.1\r\nHost: localhost\r\n${unusual}\r\n`);
        client.socket.end();
        await client.closed;
        return client.received().replace(/^Date: .* GMT$/m, 'Date');
      });
      const [fast, byNode] = await Promise.all(answers);
      expect(fast)
        .to.match(/^HTTP\/1\.1 20/)
        .and.equal(byNode);
    }
  });
});
