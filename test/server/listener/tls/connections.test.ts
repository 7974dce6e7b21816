import { expect } from 'chai';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { createServer, Socket, type AddressInfo } from 'node:net';
import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import tls, { connect, TLSSocket } from 'node:tls';
import { pino } from 'pino';
import { KeyServer } from '../../../../chaos/calls/keyServer.js';
import { RpcClient } from '../../../../chaos/calls/rpcClient.js';
import { ClientError, KeyValueClient, SurfStoreClient } from '../../../../src/client/index.js';
import { defaultOptions } from '../../../../src/config/options.js';
import { watchTlsFiles } from '../../../../src/config/tlsFiles.js';
import { DenialLog } from '../../../../src/server/peers/denialLog.js';
import { NO_CONNECTION_LIMITS } from '../../../../src/server/listener/connectionLimit.js';
import { HttpListener } from '../../../../src/server/listener/listener.js';
import type { Route } from '../../../../src/server/api/apis.js';
import { TlsSwitch } from '../../../../src/server/listener/tlsSwitch.js';
import type { ServerSetup } from '../../../../src/server/setup.js';
import { tlsOfferOf, trustOf } from '../../../../src/server/listener/tls.js';
import { HttpClient, HttpError } from '../../../../src/wire/http/client.js';
import { questionTo, requestWithIdleTimeout } from '../../../../src/wire/http/idleTimeoutRequest.js';
import type { Credentials } from '../../../../src/wire/net/credentials.js';
import { tryHandshake } from '../../../../src/wire/net/tlsClient.js';
import { XmlRpcClient, XmlRpcFault, type XmlRpcServerOptions } from '../../../../src/wire/xmlrpc/index.js';
import { until } from '../../../../lab/cluster/waiting.js';
import { closeListeners, closeOf, linesOf, listen, socketTo } from '../listeners.js';
import { DAY_MS, errorOf, removeFolders, TestFolder } from './folders.js';
import { TlsEcho } from './tlsEcho.js';
import { createBudgets } from '../../../../src/server/admission/budgets.js';

const closing: { close(): unknown }[] = [];
const warnings: string[] = [];
const log = pino({}, { write: (line) => void warnings.push((JSON.parse(line) as { msg: string }).msg) });

/** Tells how a request has arrived. */
const mirror: Route = {
  needs: {},
  matches: (path) => path === '/mirror' || path === '/sessions',
  handle: (call) => {
    const socket = call.connection;
    const way = socket instanceof TLSSocket ? (socket.isSessionReused() ? 'resumed' : 'TLS') : 'plain';
    call.text(200, `${way} ${call.request.headers.authorization ?? ''}`);
  },
};

function setupOf(folder: TestFolder | undefined, tlsOnly = false): ServerSetup {
  const tls = folder && watchTlsFiles(folder.path, 'localhost');
  return { tls, log, options: { ...defaultOptions, allowPlain: !tlsOnly } } as ServerSetup;
}

async function serve(
  setup: ServerSetup,
  { limits = NO_CONNECTION_LIMITS, handshakeMs = 600_000 } = {},
  dispatch: XmlRpcServerOptions['dispatch'] = (_method, [first = true]) => first as string,
): Promise<number> {
  const surfaces = {
    budgets: createBudgets(),
    xmlrpc: { dispatch },
    routes: [mirror],
    allowedHosts: ['db.test'],
    lines: linesOf((line) => Promise.resolve(line)),
  };
  const front = new HttpListener(surfaces, { handshakeMs }, limits, tlsOfferOf(setup));
  closing.push(front);
  return listen(front, '127.0.0.1');
}

function clientOf(credentials: Credentials): HttpClient {
  const client = new HttpClient({
    keepAlive: false,
    credentials,
    lookup: (_host, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]),
  });
  closing.push(client);
  return client;
}

/** How the request has arrived, or the code of its error, which must have come before anything was sent. */
async function ask(client: HttpClient, port: number, host = 'localhost'): Promise<string> {
  const answer = await requestWithIdleTimeout(client, questionTo({ host, port }, '/mirror'), {
    silenceMs: 600_000,
  });
  if (!(answer instanceof HttpError)) return answer.body.toString().trim();
  expect(answer.sent, answer.message).to.equal(false);
  return answer.code;
}

describe('connections with TLS', () => {
  let folder: TestFolder;
  let stranger: TestFolder;
  let trusting: Credentials;

  before(async () => {
    folder = await TestFolder.filled(['db.test']);
    stranger = await TestFolder.filled();
    trusting = { ca: () => folder.text('ca') };
  });
  afterEach(async () => {
    warnings.length = 0;
    await closeListeners();
    for (const one of closing.splice(0).reverse()) await one.close();
  });
  after(removeFolders);

  describe('at a server', () => {
    it('share the port with plain ones under --allow-plain', async () => {
      const both = await serve(setupOf(folder));
      const only = await serve(setupOf(folder, true));
      expect(await ask(clientOf({}), both)).to.equal('plain');
      expect(await ask(clientOf({}), only)).to.match(/^notAllowed: this server speaks only TLS/);
      for (const port of [both, only]) expect(await ask(clientOf(trusting), port)).to.equal('TLS');
    });

    it('carry lines, which --tls refuses in plain text', async () => {
      const port = await serve(setupOf(folder, true));
      const secure = connect({ socket: socketTo(port), ca: folder.text('ca'), servername: 'localhost' });
      const answers = [secure, socketTo(port)].map((socket) => {
        socket.on('error', () => undefined).write('{"a":1}\n');
        return once(socket, 'data');
      });
      const [line, refusal] = (await Promise.all(answers)).map(String);
      expect(line).to.include('{"a":1}');
      expect(refusal).to.include('speaks only TLS');
    });

    it('carry calls that are too large for the fast path, and small ones after them', async () => {
      const port = await serve(setupOf(folder));
      const client = new XmlRpcClient({ host: 'localhost', port, credentials: trusting, maxSockets: 1 });
      closing.push(client);
      for (const text of ['a', 'b'.repeat(500_000), 'c'])
        expect((await client.call('echo', [text])) === text).to.equal(true);
    });

    it('are cut when their handshake is nonsense or never ends, and the server goes on', async () => {
      const patient = await serve(setupOf(folder));
      const hasty = await serve(setupOf(folder), { handshakeMs: 10 });
      for (const [port, bytes] of [
        [patient, Buffer.alloc(100, 0x16)],
        [hasty, Buffer.of(0x16, 3, 1)],
      ] as const) {
        const socket = socketTo(port).resume();
        socket.write(bytes);
        await closeOf(socket);
      }
      expect(await ask(clientOf(trusting), patient)).to.equal('TLS');
    });

    it('count against the limit of connections', async () => {
      const limits = { clientsMax: 0, sparesMax: 4, peerHeader: 'surfstore-peer' };
      const port = await serve(setupOf(folder), { limits });
      const client = new XmlRpcClient({ host: 'localhost', port, credentials: trusting });
      closing.push(client);
      // On a stalled machine the connection is cut before it is told why.
      expect((await errorOf(() => client.call('echo'))).message).to.match(
        /overloaded|closed|ECONNRESET|EPIPE|disconnected/,
      );
    });

    it('begin only a few handshakes in each event loop iteration, and none for a client that has left', async () => {
      const { context } = watchTlsFiles(folder.path, 'localhost').current;
      let begun = 0;
      const offer = { isRequired: true, context: () => ((begun += 1), context) };
      const timeouts = { firstByteMs: 600_000, handshakeMs: 600_000, discardMs: 0 };
      const tlsSwitch = new TlsSwitch(
        offer,
        timeouts,
        { accept: () => undefined },
        { secured: () => undefined },
      );
      closing.push(tlsSwitch);
      const sockets = Array.from({ length: 11 }, () => new Socket());
      for (const socket of sockets) {
        tlsSwitch.accept(socket);
        socket.emit('data', Buffer.of(0x16));
      }
      sockets[0]?.emit('end');
      const counts: number[] = [];
      for (let turn = 0; turn < 4; turn += 1) counts.push(await nextTurn().then(() => begun));
      expect(counts).to.deep.equal([4, 8, 10, 10]);
    });
  });

  describe('of a client', () => {
    it('send the token of the moment with each request', async () => {
      const port = await serve(setupOf(folder));
      let token = 'one';
      const client = clientOf({ ...trusting, token: () => token });
      expect(await ask(client, port)).to.equal('TLS Bearer one');
      token = 'two';
      expect(await ask(client, port)).to.equal('TLS Bearer two');
      token = 'a\r\nb';
      expect(await ask(client, port)).to.equal('ETOKEN');
    });

    it('send nothing to a server of another authority, of another name, or whose certificate has ended', async () => {
      const ended = await TestFolder.filled([], Date.now() - 31 * DAY_MS);
      const port = await serve(setupOf(folder));
      for (const host of ['db.test', 'db.test.', '127.0.0.1'])
        expect(await ask(clientOf(trusting), port, host)).to.equal('TLS');
      expect(await ask(clientOf(trusting), port, 'other.test')).to.equal('ECERT');
      expect(await ask(clientOf({ ca: () => stranger.text('ca') }), port)).to.equal('ECERT');
      expect(await ask(clientOf({ ca: () => ended.text('ca') }), await serve(setupOf(ended)))).to.equal(
        'ECERT',
      );
    });

    it("check an address without Node's own check, which in some releases matches no IPv6 address", async () => {
      const { context } = watchTlsFiles(folder.path, 'localhost').current;
      const port = await serve(setupOf(folder));
      const broken = mock.method(tls, 'checkServerIdentity', () => new Error('no match'));
      closing.push({ close: () => broken.mock.restore() });
      expect(await ask(clientOf(trusting), port, '127.0.0.1')).to.equal('TLS');
      expect(await tryHandshake(context, '0:0:0:0:0:0:0:1', folder.text('ca'))).to.equal(undefined);
      expect((await tryHandshake(context, '::2', folder.text('ca')))?.message).to.include('is not for ::2');
    });

    it('are told what to do, which is never to turn TLS off', async () => {
      const messageOf = async (server: TestFolder | undefined, options: object): Promise<string> => {
        const port = await serve(setupOf(server, true));
        const client = new KeyValueClient({ servers: [{ id: 0, host: 'localhost', port }], ...options });
        closing.push(client);
        return (await errorOf(() => client.get('key'))).message;
      };
      const ended = await TestFolder.filled([], Date.now() - 31 * DAY_MS);
      const early = await TestFolder.filled([], Date.now() + 400 * DAY_MS);
      expect(await messageOf(ended, { ca: ended.paths.ca }))
        .to.include('renew it')
        .and.not.include('SURFSTORE_CA');
      expect(await messageOf(early, { ca: early.paths.ca })).to.include("check the caller's clock");
      expect(await messageOf(undefined, { ca: folder.paths.ca }))
        .to.include('with --tls')
        .and.not.include('unset');
      expect(await messageOf(folder, { ca: '', token: 'one' })).to.include(
        'exposed in plain text: rotate it',
      );
      expect(await messageOf(folder, { ca: '', token: '' }))
        .to.include('only TLS')
        .and.not.include('exposed');
    });

    it('learn that their token is exposed when a proxy refuses plain text', async () => {
      const page =
        '<html><head><title>400 The plain HTTP request was sent to HTTPS port</title></head></html>';
      const proxy = createServer((socket) =>
        socket.once('data', () => socket.end(`HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n${page}`)),
      ).listen(0, '127.0.0.1');
      await once(proxy, 'listening');
      const servers = [{ id: 0, host: '127.0.0.1', port: (proxy.address() as AddressInfo).port }];
      const client = new SurfStoreClient({ servers, token: 'one', ca: '' });
      closing.push(proxy, client);
      expect((await errorOf(() => client.getFileInfoMap())).message).to.include('exposed in plain text');
    });

    it('leave a handshake that took too long to the next request, which alone is sent', async () => {
      const received: unknown[] = [];
      const port = await serve(setupOf(folder), {}, (method) => received.push(method));
      // Stands for a server with a queue of handshakes.
      const waiting: Socket[] = [];
      const queue = createServer((socket) => waiting.push(socket.on('error', () => undefined))).listen(
        0,
        '127.0.0.1',
      );
      await once(queue, 'listening');
      const client = new XmlRpcClient({
        host: '127.0.0.1',
        port: (queue.address() as AddressInfo).port,
        credentials: trusting,
      });
      closing.push(queue, client);
      const first = client.request('first', [], {}, () => undefined);
      await until('the hello has arrived', () => (waiting[0]?.bytesRead ?? 0) > 0);
      first.abort();
      const second = client.call('second', []);
      waiting[0]?.pipe(socketTo(port)).pipe(waiting[0]);
      queue.on('connection', (socket) => socket.destroy());
      await second;
      expect([waiting.length, received]).to.deep.equal([1, ['second']]);
    });

    it('serve a burst over few connections, if requests may wait for one', async () => {
      const port = await serve(setupOf(folder));
      let connections = 0;
      const relay = createServer((socket) => {
        connections += 1;
        socket
          .on('error', () => undefined)
          .pipe(socketTo(port))
          .pipe(socket);
      }).listen(0, '127.0.0.1');
      await once(relay, 'listening');
      const address = { host: '127.0.0.1', port: (relay.address() as AddressInfo).port };
      const client = new XmlRpcClient({ ...address, credentials: trusting, maxSockets: 1000 });
      closing.push(relay, client);
      await Promise.all(Array.from({ length: 200 }, () => client.call('echo', [])));
      expect(connections).to.be.below(150);
    });

    it('move a request from a slow handshake to the first connection that is free', async () => {
      const received: unknown[] = [];
      const port = await serve(setupOf(folder), {}, (method) => received.push(method));
      let connections = 0;
      // Only the first handshake ever ends.
      const relay = createServer((socket) => {
        socket.on('error', () => undefined);
        if ((connections += 1) === 1) socket.pipe(socketTo(port)).pipe(socket);
        else closing.push({ close: () => socket.destroy() });
      }).listen(0, '127.0.0.1');
      await once(relay, 'listening');
      const address = { host: '127.0.0.1', port: (relay.address() as AddressInfo).port };
      const client = new XmlRpcClient({ ...address, credentials: trusting, maxSockets: 2 });
      closing.push(relay, client);
      await Promise.all(['a', 'b', 'c'].map((method) => client.call(method, [])));
      expect([connections, received]).to.deep.equal([2, ['a', 'b', 'c']]);
    });

    it('back off while the process is busy, and then open the connection that a request waits for', async () => {
      const secureContext = tlsOfferOf(setupOf(folder)).context();
      const acceptedAt: number[] = [];
      let requests = 0;
      // Answers no request, so each one needs its own connection.
      const server = createServer((plain) => {
        acceptedAt.push(performance.now());
        const socket = new TLSSocket(plain, { isServer: true, secureContext });
        socket.on('error', () => undefined).once('data', () => (requests += 1));
      }).listen(0, '127.0.0.1');
      await once(server, 'listening');
      const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
      const client = new XmlRpcClient({ ...address, credentials: trusting, maxSockets: 1000 });
      closing.push(server, client);
      let failures = 0;
      for (let count = 0; count < 3; count += 1)
        client.request('echo', [], { timeoutMs: 10_000 }, () => (failures += 1));
      // Keeps the event loop from becoming idle.
      while (requests < 3 && failures === 0) await nextTurn();
      expect(requests).to.equal(3);
      expect(acceptedAt[2] - acceptedAt[0]).to.be.above(140);
    });

    it('never resume a session', async () => {
      const port = await serve(setupOf(folder));
      const client = clientOf(trusting);
      expect([await ask(client, port), await ask(client, port)]).to.deep.equal(['TLS', 'TLS']);
    });

    it('never fall back to plain text', async () => {
      expect(await ask(clientOf(trusting), await serve(setupOf(undefined)))).to.equal('ENOTLS');
    });
  });

  describe('of a peer', () => {
    it('fall back to plain text for a server without TLS, with one warning, only under --allow-plain', async () => {
      const port = await serve(setupOf(undefined));
      const peer = clientOf(trustOf(setupOf(folder)));
      expect([await ask(peer, port), await ask(peer, port)]).to.deep.equal(['plain', 'plain']);
      expect(warnings).to.have.length(1);
      expect(await ask(clientOf(trustOf(setupOf(folder, true))), port)).to.equal('ENOTLS');
    });

    it('carry no token when they fall back', async () => {
      const peer = clientOf({ ...trustOf(setupOf(folder)), token: () => 'one' });
      expect(await ask(peer, await serve(setupOf(undefined)))).to.equal('plain');
    });

    it('do not fall back for a certificate that is not trusted', async () => {
      expect(await ask(clientOf(trustOf(setupOf(folder))), await serve(setupOf(stranger)))).to.equal('ECERT');
    });

    it('use a new certificate and a new authority without a restart, and no longer the old authority', async () => {
      const changing = await TestFolder.filled();
      const old = await serve(setupOf(changing));
      const setup = setupOf(changing);
      const own = await serve(setup);
      const peer = clientOf(trustOf(setup));
      expect([await ask(peer, old), await ask(peer, own)]).to.deep.equal(['TLS', 'TLS']);
      cpSync(stranger.path, changing.path, { recursive: true });
      await setup.tls?.check();
      expect([await ask(peer, old), await ask(peer, own)]).to.deep.equal(['ECERT', 'TLS']);
    });

    it('that are denied are logged in words, once for each peer and reason', async () => {
      const denials = new DenialLog(log);
      const plain = await serve(setupOf(undefined));
      const only = await serve(setupOf(stranger, true));
      for (const [port, credentials] of [
        [only, trusting],
        [only, trusting],
        [plain, trusting],
        [only, {}],
      ] as const) {
        const client = new XmlRpcClient({ host: 'localhost', port, credentials, keepAlive: false });
        denials.failed(1, (await errorOf(() => client.call('echo'))).message);
      }
      denials.failed(1, 'localhost:1: connect ECONNREFUSED 127.0.0.1:1');
      expect(warnings.map((text) => text.split(/[:,]/)[0])).to.deep.equal([
        "a peer's certificate is not trusted",
        'a peer has no TLS',
        'a peer accepts only TLS',
      ]);
    });
  });

  describe('of the chaos monkey', () => {
    it('carry its token, and it says so when it has no authority', async () => {
      const port = await serve(setupOf(folder, true));
      const address = { id: 0, label: 'metadata0', host: 'localhost', port };
      const keys = new KeyServer({ ...address, credentials: { ...trusting, token: () => 'one' } });
      closing.push({ close: () => keys.hangUp() });
      const error = await errorOf(() => keys.openSession({ deadlineMs: 1, timeoutMs: 600_000 }));
      expect(error.message).to.include('TLS Bearer one');
      const plain = new RpcClient('localhost', port);
      const secure = new RpcClient('localhost', port, trusting);
      closing.push({ close: () => [plain, secure].forEach((client) => client.hangUp()) });
      expect(await secure.call('echo', ['x'], 600_000)).to.equal('x');
      expect((await errorOf(() => plain.call('echo', [], 600_000))).message).to.include('set SURFSTORE_CA');
    });
  });

  describe('of the library', () => {
    const optionsFor = (ports: readonly number[]) => ({
      servers: ports.map((port, id) => ({ id, host: 'localhost', port })),
      ...{ ca: folder.paths.ca, token: '', deadlineMs: Infinity, attemptMs: 600_000 },
    });

    it('end a call at once, with advice, when most servers are not trusted or want TLS', async () => {
      const port = await serve(setupOf(stranger, true));
      for (const [ca, advice] of [
        [folder.paths.ca, /certificate is not trusted: .*; check SURFSTORE_CA/],
        ['', /speaks only TLS; .* set SURFSTORE_CA/],
      ] as const) {
        const options = { ...optionsFor([port, port, port]), ca };
        const files = new SurfStoreClient(options);
        const keys = new KeyValueClient(options);
        closing.push(files, keys);
        for (const call of [
          () => files.updateFile('a', 1, ['h']),
          () => files.findLeader(),
          () => files.status(0),
          () => keys.put('k', 1),
        ]) {
          const error = await errorOf(call);
          expect(error).to.be.instanceOf(ClientError).and.to.include({ code: 'denied', outcome: 'notDone' });
          expect(error.message).to.match(advice);
        }
      }
    });

    it('wait for a leader among the others when one server is not trusted', async () => {
      let calls = 0;
      const electing = await serve(setupOf(folder), {}, (method) => {
        if (method !== 'surfstore.getfileinfomap') return false;
        if ((calls += 1) <= 2) throw new XmlRpcFault(1, 'notLeader: no leader is known');
        return new Map();
      });
      const client = new SurfStoreClient(optionsFor([await serve(setupOf(stranger)), electing, electing]));
      closing.push(client);
      expect((await client.getFileInfoMap()).size).to.equal(0);
    });

    it('go on numbering their writes after a token was denied', async () => {
      const methods: string[] = [];
      let isDenying = true;
      const port = await serve(setupOf(folder), {}, (method) => {
        if (isDenying) throw new XmlRpcFault(25, 'notAllowed: it needs a token of level write');
        methods.push(method);
        return method === 'surfstore.openSession' ? 'session' : true;
      });
      const client = new SurfStoreClient(optionsFor([port]));
      closing.push(client);
      expect(await errorOf(() => client.updateFile('a', 1, ['h']))).to.include({ code: 'denied' });
      isDenying = false;
      await client.updateFile('a', 1, ['h']);
      expect(methods).to.deep.equal(['surfstore.openSession', 'surfstore.updatefile']);
    });
  });

  it('keeps a connection whose long request is answered before Node has reported its write', async () => {
    const server = await TlsEcho.start(folder.path);
    closing.push(server);
    const client = new HttpClient({ credentials: { ca: () => server.ca } });
    closing.push(client);
    const request = { ...questionTo({ host: 'localhost', port: server.port }, '/'), method: 'POST' } as const;
    for (let call = 0; call < 10; call += 1) {
      const answer = await new Promise((resolve) => {
        // As a leader does, which syncs its log after it has sent an append.
        setImmediate(() => {
          client.request({ ...request, body: [Buffer.alloc(20_000)] }, resolve);
          if (call > 0) server.blockUntilAnswered(call + 1);
        });
      });
      expect(answer).to.have.property('status', 200);
    }
    expect(server.connections).to.be.at.most(2);
  });
});
