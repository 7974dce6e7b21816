import { once, setMaxListeners } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { mock } from 'node:test';
import { expect } from 'chai';
import { Connection } from '../../../src/client/cluster/connection.js';
import { HttpBlocks, StoreRefusal } from '../../../src/client/cluster/httpBlocks.js';
import { HttpBlockPeer } from '../../../src/server/peers/blockPeer.js';
import { closePeerClients, peerClient } from '../../support/peerClients.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { BlockCalls } from '../../../src/cli/operate/blockCalls.js';
import type { ServerInfo } from '../../../src/client/index.js';
import { SilenceWatch, type SilenceLimit } from '../../../src/wire/net/silence.js';
import { Limiter } from '../../../src/sync/remote/blockTransport.js';
import { findServers } from '../../../src/sync/remote/clusterStore.js';
import { watchStore } from '../../../src/sync/watch/watch.js';
import { closeServers, listen, until } from '../../support/xmlrpcServer.js';
import { gate, rejection } from './suite.js';

const SILENCE_MS = 300;
/** A ping comes after three tenths of the limit on silence, so these take longer than that limit. */
const PINGS = 5;
const large = Buffer.alloc(1_000_000, 'kelp');
const hash = keyOf(large);

type Handler = (request: IncomingMessage, response: ServerResponse) => unknown;

function serverOf(handle: Handler): Server {
  return createServer((request, response) => {
    buffer(request).then(
      () => handle(request, response),
      () => undefined,
    );
  });
}

async function serve(handle: Handler, id = 0): Promise<ServerInfo & { readonly label: string }> {
  return { id, host: '127.0.0.1', port: await listen(serverOf(handle)), label: '' };
}

/** Answers pings at once, and other requests only after some pings; it notes the methods of these. */
function slowly(methods: string[], answer: (response: ServerResponse) => void): Handler {
  const arrived = gate();
  let pings = 0;
  return async ({ url = '', method = '' }, response) => {
    if (url.startsWith('/blocks/stored')) {
      if (++pings === PINGS) arrived.open();
      response.end('{"stored":[]}');
      return;
    }
    methods.push(method);
    await arrived.opened;
    answer(response);
  };
}

describe('the limit on silence', () => {
  beforeEach(() => mock.timers.enable({ apis: ['setInterval'] }));
  afterEach(() => mock.timers.reset());

  /** The second in which a request is given up. */
  async function endOf(limit: Omit<SilenceLimit, 'silenceMs'>, heardUntil = 0): Promise<number> {
    const state = { isOver: false };
    const watch = new SilenceWatch({ silenceMs: 10_000, ...limit }, () => (state.isOver = true));
    for (let second = 1; ; second += 1) {
      mock.timers.tick(1_000);
      await Promise.resolve();
      if (state.isOver) return second;
      if (second <= heardUntil) watch.heard();
    }
  }

  it('counts from the last byte, and not from the start', async () => {
    expect(await endOf({})).to.equal(11);
    expect(await endOf({}, 100)).to.equal(111);
  });

  it('counts from the last answered ping while the request may be on its way', async () => {
    expect(await endOf({ busy: { forMs: 100_000, ping: () => Promise.resolve(true) } })).to.equal(110);
    expect(await endOf({ busy: { forMs: 100_000, ping: () => Promise.resolve(false) } })).to.equal(11);
  });
});

describe('blocks over slow links and through proxies', () => {
  let ended: AbortController;
  let closing: { close(): void }[];

  beforeEach(() => {
    ended = new AbortController();
    setMaxListeners(0, ended.signal);
    closing = [];
  });
  afterEach(async () => {
    ended.abort();
    for (const each of closing) each.close();
    await closeServers();
  });

  function connectTo(servers: readonly ServerInfo[]): Connection {
    const connection = new Connection({ servers });
    closing.push(connection);
    return connection;
  }

  function syncWith(servers: readonly ServerInfo[], silenceMs?: number): HttpBlocks {
    const limiter = new Limiter(undefined, Date.now, () => Promise.resolve());
    return new HttpBlocks(connectTo(servers), limiter, silenceMs);
  }

  it('are sent once by sync, however long the server that is alive takes to get them', async () => {
    const methods: string[] = [];
    const server = await serve(slowly(methods, (response) => response.writeHead(201).end()));
    await syncWith([server], SILENCE_MS).put(hash, large, ended.signal);
    expect(methods).to.deep.equal(['PUT']);
  });

  it('are asked for once by sync, however long the server takes to get them from another one', async () => {
    const methods: string[] = [];
    const server = await serve(slowly(methods, (response) => response.end(large)));
    expect(await syncWith([server], SILENCE_MS).get(hash, ended.signal)).to.deep.equal(large);
    expect(methods).to.deep.equal(['GET']);
  });

  it('go to the next server when one answers nothing at all', async () => {
    let stored = 0;
    const next = await serve((_request, response) => response.writeHead(201).end(`${++stored}`), 1);
    await syncWith([await serve(() => undefined), next], SILENCE_MS).put(hash, large, ended.signal);
    expect(stored).to.be.at.least(1);
  });

  it('are sent fewer at a time after a 408, and the user reads what the server said', async () => {
    const waiting: ServerResponse[] = [];
    const troubles: unknown[] = [];
    const atOnce: number[] = [];
    let asked = 0;
    let open = 0;
    const server = await serve((_request, response) => {
      asked += 1;
      if (asked <= 8) waiting.push(response);
      if (asked === 8) for (const each of waiting) each.writeHead(408).end('It took too long.');
      if (asked <= 8) return;
      troubles.push(blocks.trouble);
      atOnce.push(++open);
      setImmediate(() => response.writeHead(201).end(`${--open}`));
    });
    const blocks = syncWith([server]);
    await Promise.all(Array.from({ length: 8 }, () => blocks.put(hash, large, ended.signal)));
    expect(atOnce).to.deep.equal(Array(8).fill(1));
    expect(troubles[0]).to.equal(`127.0.0.1:${server.port}: It took too long`);
  });

  it("make the user read a server's complaint only once all servers have failed", async () => {
    const troubles: unknown[] = [];
    const removed = await serve((_request, response) => response.writeHead(503).end('Stop this process.'));
    const next = await serve((_request, response) => {
      response.writeHead(troubles.push(blocks.trouble) === 1 ? 503 : 201).end();
    }, 1);
    const blocks = syncWith([removed, next]);
    await blocks.put(hash, large, ended.signal);
    expect(troubles).to.deep.equal([undefined, `127.0.0.1:${removed.port}: Stop this process`]);
  });

  it('do not count as stored when a proxy answers 404', async () => {
    const server = await serve((_request, response) =>
      response.writeHead(404).end('<title>Not Found</title>'),
    );
    const error = await rejection(syncWith([server]).put(hash, large, ended.signal));
    expect(error).to.be.instanceOf(StoreRefusal);
    expect((error as Error).message).to.contain('status 404 with the web page "Not Found"');
  });

  it('do not count as stored when a login page answers everything with 200', async () => {
    const login = await serve((_request, response) => response.end('<html><title>Log in</title></html>'));
    const urls: string[] = [];
    const real = await serve(({ url = '' }, response) => {
      urls.push(url);
      response.writeHead(url === '/blocks/stored' ? 200 : 201).end('{"epoch":3,"stored":[]}');
    }, 1);
    const blocks = syncWith([login, real]);
    const small = ['kelp', 'eel'].map((text) => Buffer.from(text));
    await Promise.all(small.map((block) => blocks.put(keyOf(block), block, ended.signal)));
    expect(urls).to.have.members(small.map((block) => `/blocks/${keyOf(block)}`));
    expect(await syncWith([login, real]).stored([hash], ended.signal)).to.deep.equal({
      stored: new Set(),
      epoch: 3,
    });
  });

  it('reach another server however long they take, more of them than there are connections', async () => {
    const methods: string[] = [];
    const server = await serve(slowly(methods, (response) => response.writeHead(201).end()));
    const peer = new HttpBlockPeer(1, peerClient(server), SILENCE_MS);
    closing.push({ close: closePeerClients });
    const stored = await Promise.all(Array.from({ length: 10 }, () => peer.put(large, hash)));
    expect(stored).to.deep.equal(Array(10).fill({ isNew: true }));
    expect(methods).to.have.lengthOf(10);
  });

  it('are counted by a command however long that takes, and not waited for at a server that is frozen', async () => {
    const calls = new BlockCalls({ shortMs: SILENCE_MS, longMs: SILENCE_MS });
    closing.push(calls);
    const slow = await serve(slowly([], (response) => response.end('{"blocks":300000}')));
    expect(await calls.usage(slow)).to.deep.equal({ blocks: 300_000 });
    const frozen = await serve(() => undefined);
    expect(await rejection(calls.readOn(frozen, hash))).to.include({ isSilent: true });
  });

  it('are synced with a server on a port that browsers refuse', async () => {
    const server = serverOf(({ url }, response) =>
      response.end(url === '/admin/status' ? '{"id":0}' : '{"index":1,"changed":true}'),
    );
    closing.push({ close: () => server.close().closeAllConnections() });
    const port = await listenOnAny(server, [6666, 6665, 6667, 6668, 6669, 6566, 6679, 6697, 10_080]);
    const servers = await findServers(`127.0.0.1:${port}`, [], ended.signal, () => undefined);
    expect(servers).to.deep.equal([{ id: 0, host: '127.0.0.1', port }]);
    let changes = 0;
    const watching = watchStore(connectTo(servers), () => (changes += 1), ended.signal);
    await until(() => changes > 0);
    ended.abort();
    await watching;
  });

  it('are synced with the whole cluster although a proxy answers the first question', async () => {
    const reasons: unknown[] = [];
    const { port } = await serve((_request, response) => {
      if (reasons.length === 0) response.writeHead(502).end('<html><title>502 Bad Gateway</title></html>');
      else response.end('{"id":0,"members":[{"id":1,"address":"far:9001"}]}');
    });
    const servers = await findServers(`127.0.0.1:${port}`, [], ended.signal, (reason) =>
      reasons.push(reason),
    );
    expect(servers.map(({ host }) => host)).to.deep.equal(['127.0.0.1', 'far']);
    expect(reasons[0]).to.match(/^no server has answered for \d+ s \(.*502 Bad Gateway/);
  });
});

/** The first of these ports that is free. */
async function listenOnAny(server: Server, ports: readonly number[]): Promise<number> {
  for (const port of ports) {
    const isFree = await once(server.listen(port, '127.0.0.1'), 'listening').then(
      () => true,
      () => false,
    );
    if (isFree) return port;
  }
  throw new Error('all of these ports are taken');
}
