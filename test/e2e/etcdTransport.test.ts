import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { SecureClientSessionOptions } from 'node:http2';
import { request } from 'node:https';
import type { IncomingMessage } from 'node:http';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { expect } from 'chai';
import { Etcd3 } from 'etcd3';
import {
  atEnd,
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { CertificateFolder } from '../../src/certs/certificateFolder.js';
import { parseTokens } from '../../src/config/tokensFile.js';
import { GRPC } from '../../src/wire/grpc/status.js';
import { framed, frameOf, outcomeOf, RawGrpc } from '../../lab/cluster/rawGrpc.js';

describe('the transports of the etcd API', () => {
  const key = btoa('app/key');
  let cluster: Cluster;
  let grpc: RawGrpc;
  const start = async (...flags: string[]): Promise<void> => {
    cluster = await Cluster.start(1, { flags });
    await cluster.leader(LONG_TIMEOUT_MS);
    grpc = new RawGrpc(cluster.port(0));
  };
  const get = (path: string, init?: RequestInit): Promise<Response> =>
    fetch(`http://127.0.0.1:${cluster.port(0)}${path}`, init);
  const post = (path: string, body: object, headers = {}): Promise<Response> =>
    get(path, { method: 'POST', body: JSON.stringify(body), headers });

  describe('without --etcd', () => {
    before(() => start('--log-level', 'warn'));
    after(stopEverything);

    it('are absent, and the log names the flag once', async () => {
      expect((await new RawGrpc(cluster.port(0)).call('KV/Range', { key })).code).to.be.NaN;
      await until('the hint', () => cluster.stderr.includes('--etcd'), LONG_TIMEOUT_MS);
      expect(await post('/v3/kv/range', { key })).to.include({ status: 404 });
      expect(await get('/health')).to.include({ status: 404 });
      expect(await (await get('/version')).json()).to.have.keys('name', 'version', 'node');
      expect(cluster.stderr.match(/--etcd/g)).to.have.length(1);
    });
  });

  describe('with --etcd', () => {
    let client: Etcd3;
    before(async () => {
      await start('--etcd');
      client = new Etcd3({ hosts: `127.0.0.1:${cluster.port(0)}` });
      atEnd(() => client.close());
    });
    afterEach(() => expect(cluster.stderr).not.to.include('internal error'));
    after(stopEverything);

    it('carry large values and events, and count the calls', async () => {
      const value = 'v'.repeat(1_000_000);
      const watcher = await client.watch().key('large').create();
      const event = once(watcher, 'put') as Promise<[{ value: Buffer }]>;
      await client.put('large').value(value);
      expect(String((await event)[0].value)).to.equal(value);
      await watcher.cancel();
      expect(await client.get('large')).to.equal(value);
      expect(await (await post('/v3beta/kv/range', { key: btoa('large') })).json()).to.have.nested.property(
        'kvs[0].value',
        btoa(value),
      );
      expect(await (await get('/metrics')).text()).to.include(
        '{surface="etcd",method="KV/Put",outcome="ok"} 1',
      );
    });

    it('answer each request of a stream at the gateway, with exact 64-bit ids', async () => {
      await post('/v3/lease/grant', { ID: '9007199254740993', TTL: 60 });
      const response = await get('/v3/lease/keepalive', {
        method: 'POST',
        body: '{"ID":9007199254740993}{"ID":9}',
      });
      expect((await response.text()).replace(/"header":{.*?},/g, '')).to.equal(
        '{"result":{"ID":"9007199254740993","TTL":"60"}}\n{"result":{"ID":"9"}}\n',
      );
    });

    it('keep the key of a lock that was answered, and delete that of a waiter that gives up', async () => {
      const request = { name: btoa('lock') };
      const contenders = (count: number): Promise<unknown> =>
        until(
          `${count} contenders`,
          async () => (await client.getAll().prefix('lock/').count()) === count,
          LONG_TIMEOUT_MS,
        );
      expect(await grpc.call('Lock/Lock', request)).to.include({ code: GRPC.ok });
      const waiter = grpc.open('Lock/Lock').end(frameOf('Lock/Lock', request));
      await contenders(2);
      waiter.destroy();
      await contenders(1);
      expect(await grpc.call('Lock/Lock', request, { 'grpc-timeout': '100m' })).to.include({
        code: GRPC.deadlineExceeded,
      });
      expect(await post('/v3/lock/lock', request, { 'Grpc-Timeout': '100m' })).to.include({ status: 504 });
      await contenders(1);
    });

    it('releases the memory of a body whose deadline passes while it arrives', async () => {
      const holdsBodies = async (): Promise<boolean> =>
        !(await (await get('/metrics')).text()).includes('surfstore_budget_used{budget="bodies"} 0\n');
      const socket = createConnection(cluster.port(0), '127.0.0.1').on('error', () => undefined);
      atEnd(() => socket.destroy());
      const head =
        'POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nGrpc-Timeout: 1S\r\nContent-Length: 900000\r\n\r\n';
      socket.write(head + ' '.repeat(500_000));
      expect(String((await once(socket, 'data'))[0])).to.match(/^HTTP\/1.1 504 /);
      await until('the body is released', async () => !(await holdsBodies()), LONG_TIMEOUT_MS / 2);
    });

    const nested = (depth: number): object =>
      depth === 0 ? {} : { success: [{ request_txn: nested(depth - 1) }] };
    for (const [what, request, code, text] of [
      ['no message', Buffer.alloc(0), GRPC.internal, 'no request'],
      ['a truncated frame', Buffer.of(0, 0, 0, 0, 9, 1), GRPC.internal, 'unexpected EOF'],
      ['a truncated field', framed(Buffer.of(10, 9)), GRPC.internal, 'unmarshalling'],
      ['a compressed flag and no encoding', Buffer.of(1, 0, 0, 0, 0), GRPC.internal, 'compressed flag'],
      ['a length of 4 GiB', Buffer.of(0, 255, 255, 255, 255), GRPC.resourceExhausted, 'larger than max'],
      ['more than 1.5 MiB', framed(Buffer.alloc(1_600_000)), GRPC.invalidArgument, 'too large'],
      ['500,000 comparisons', framed(Buffer.alloc(1_000_000, '\n\0')), GRPC.invalidArgument, 'too many'],
      ['deeply nested transactions', nested(140), GRPC.invalidArgument, 'too many'],
      ['deeply nested groups', framed(Buffer.alloc(100_000, 0x7b)), GRPC.internal, 'depth'],
    ] as const)
      it(`refuse a request with ${what}`, async () => {
        const outcome = await grpc.call('KV/Txn', request);
        expect(outcome.message).to.include(text);
        expect(outcome.code).to.equal(code);
      });

    it('refuse compression and gRPC-Web', async () => {
      expect(await grpc.call('KV/Txn', Buffer.of(1, 0, 0, 0, 0), { 'grpc-encoding': 'gzip' })).to.include({
        code: GRPC.unimplemented,
      });
      const withType = async (type: string): Promise<number> =>
        (await grpc.call('KV/Range', { key }, { 'content-type': type })).code;
      expect(await withType('application/grpc-web+proto')).to.equal(GRPC.invalidArgument);
      expect(await withType('application/grpc+proto')).to.equal(GRPC.ok);
    });

    it('accept transactions that are nested as deeply as etcd allows', async () => {
      expect(await grpc.call('KV/Txn', nested(127))).to.include({ code: GRPC.ok });
      expect(await post('/v3/kv/txn', nested(127))).to.include({ status: 200 });
    });

    it('refuse invalid JSON, other HTTP methods and foreign origins at the gateway', async () => {
      for (const body of ['{', '[]', '}', '{"success":[null]}', '['.repeat(1e6), `"${'\\"'.repeat(2e6)}`])
        expect(await get('/v3/kv/txn', { method: 'POST', body }), body.slice(0, 20)).to.include({
          status: 400,
        });
      expect(await get('/v3/kv/txn', { method: 'POST', body: ' '.repeat(5e6) })).to.include({ status: 413 });
      expect(await get('/v3/kv/range')).to.include({ status: 405 });
      expect(await post('/v3/kv/put', { key }, { Origin: 'http://other.invalid' })).to.include({
        status: 403,
      });
    });

    it('accept a URL as the authority, which the Go client of etcd 3.4 sends', async () => {
      const literal = (name: string, value: string): string =>
        name + String.fromCharCode(value.length) + value;
      const frame = (type: number, flags: number, stream: number, payload = ''): string =>
        String.fromCharCode(0, 0, payload.length, type, flags, 0, 0, 0, stream) + payload;
      const headers = [
        '\x83\x86',
        literal('\x45', '/etcdserverpb.Maintenance/Status'),
        literal('\x41', 'http://localhost'),
        literal('\x5f', 'application/grpc'),
      ];
      let received = '';
      const socket = createConnection(cluster.port(0), '127.0.0.1').on(
        'data',
        (chunk) => (received += String(chunk)),
      );
      socket.write(`PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${frame(4, 0, 0)}`);
      await once(socket, 'data');
      socket.write(
        frame(4, 1, 0) + frame(1, 4, 1, headers.join('')) + frame(0, 1, 1, '\0'.repeat(5)),
        'latin1',
      );
      await until('the status', () => received.includes('3.5.13')).finally(() => socket.destroy());
    });

    it('name our own command for a method that is not implemented', async () => {
      const { code, message } = await grpc.call('/etcdserverpb.Cluster/MemberAdd', Buffer.alloc(5));
      expect(`${code} ${message}`).to.match(/^12 .*surfstore member/);
      expect(await (await post('/v3/cluster/member/add', {})).json()).to.deep.equal({
        error: message,
        message,
        code,
      });
      expect(await (await get('/v2/keys/a')).text()).to.include('v2 API');
    });

    it('report a crashed server as unavailable and unhealthy', async () => {
      const watching = outcomeOf(await grpc.watch({ key }));
      await cluster.crash(0);
      expect(await watching).to.include({ code: GRPC.unavailable });
      expect(await (await post('/v3/watch', {})).json()).to.have.nested.property(
        'error.grpc_code',
        GRPC.unavailable,
      );
      expect(await get('/health')).to.include({ status: 503 });
      await cluster.restore(0);
      await cluster.leader(LONG_TIMEOUT_MS);
    });

    it('end streams and send GOAWAY at shutdown', async () => {
      const watching = outcomeOf(await grpc.watch({ key }));
      await Promise.all([once(grpc.session, 'goaway'), cluster.stop(0)]);
      expect(await watching).to.include({ code: GRPC.unavailable });
    });
  });

  describe('during a graceful shutdown', () => {
    after(stopEverything);

    it('send GOAWAY first, refuse new connections, and finish the writes in flight', async () => {
      // The leadership transfer waits for the paused followers until these timeouts end.
      const flags = '--etcd --rpc-timeout-ms 4000 --election-min-ms 5000 --election-max-ms 6000'.split(' ');
      cluster = await Cluster.start(3, { flags, durable: true });
      const leader = await cluster.leader(LONG_TIMEOUT_MS);
      const followers = cluster.others(leader).map((id) => cluster.process(id));
      grpc = new RawGrpc(cluster.port(leader));
      expect(await grpc.call('KV/Put', { key })).to.include({ code: 0 });
      for (const follower of followers) follower.signal('SIGSTOP');
      const writing = grpc.call('KV/Put', { key });
      await until('the write waits', async () => (await cluster.waitingCalls(leader)) > 0);

      cluster.process(leader).signal('SIGTERM');
      await once(grpc.session, 'goaway');
      expect((await new RawGrpc(cluster.port(leader)).call('KV/Put', { key })).code).to.be.NaN;
      for (const follower of followers) follower.signal('SIGCONT');
      expect(await writing).to.include({ code: 0 });
    });
  });

  describe('with tokens and TLS', () => {
    const peer = newToken();
    const token = newToken();
    const NO_USER = { message: 'etcdserver: user name is empty' };
    let tls = '';
    let tokens = '';
    let grpcPort = 0;
    const secure = (options: SecureClientSessionOptions): RawGrpc =>
      new RawGrpc(cluster.port(0), { ca: readFileSync(join(tls, 'ca.crt')), ...options });
    const filesOf = (stem: string): SecureClientSessionOptions => ({
      cert: readFileSync(`${stem}.crt`),
      key: readFileSync(`${stem}.key`),
    });
    const statusOf = async (method: string, path: string, options: object): Promise<number | undefined> => {
      const ca = readFileSync(join(tls, 'ca.crt'));
      const sent = request({ port: cluster.port(0), method, path, ca, agent: false, ...options }).end();
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      return response.resume().statusCode;
    };
    const issue = async (name: string): Promise<SecureClientSessionOptions> => {
      await new CertificateFolder(tls, `${tls}-ca.key`).issueClient(name, `${tls}-${name}`, 1);
      return filesOf(`${tls}-${name}`);
    };

    before(async () => {
      tls = join(temporaryFolder(), 'tls');
      await new CertificateFolder(tls, `${tls}-ca.key`).create([], 1);
      tokens = temporaryFile(
        'tokens',
        `peer ${peer}\ncert:read reader\ncert:write:keys=app/ kube\nwrite:keys=app/ ${token}\n` +
          'cert:write Calico%20Node\n',
      );
      [grpcPort = 0] = await freePorts(1);
      await start(
        '--etcd',
        '--tls',
        tls,
        '--allow-plain',
        '--tokens',
        tokens,
        '--grpc-port',
        String(grpcPort),
      );
      const certs = surfstore(['certs', cluster.configFile, tls, '--client', 'kube']);
      expect(await certs.closed, certs.stderr).to.equal(0);
    });
    after(stopEverything);

    it('accept a token as the password, and then with each call', async () => {
      expect(await post('/v3/auth/authenticate', { password: 'wrong' })).to.include({ status: 400 });
      expect(await (await post('/v3/auth/authenticate', { name: 'any', password: token })).json()).to.include(
        { token },
      );
      for (const authorization of [token, `Bearer ${token}`])
        expect(await post('/v3/kv/put', { key }, { authorization })).to.include({ status: 200 });
      expect(await secure({}).call('KV/Put', { key }, { token })).to.include({ code: GRPC.ok });
      expect(await grpc.call('KV/Put', { key })).to.include(NO_USER);
      expect(await grpc.call('KV/Put', { key }, { token: 'kube' })).to.include({
        code: GRPC.unauthenticated,
      });
    });

    it('serve the version, the health and the members without a valid token', async () => {
      const headers = { authorization: 'outdated' };
      expect(await (await get('/version', { headers })).json()).to.include({
        name: 'surfstore',
        etcdserver: '3.5.13',
        etcdcluster: '3.5.0',
      });
      expect(await (await get('/health')).json()).to.deep.equal({ health: 'true' });
      expect(await post('/v3/cluster/member/list', {}, headers)).to.include({ status: 200 });
    });

    it('give a client certificate the permissions of its line', async () => {
      const kube = secure(filesOf(`${tls}-kube`));
      expect(await kube.call('KV/Put', { key })).to.include({ code: GRPC.ok });
      expect(await kube.call('KV/Put', { key: btoa('other') })).to.include({ code: GRPC.permissionDenied });
    });

    it('ignore a certificate that is foreign, expired or not listed, also in a resumed session', async () => {
      const foreign = new CertificateFolder(`${tls}2`, `${tls}2-ca.key`);
      await foreign.create([], 1);
      await foreign.issueClient('kube', `${tls}-foreign`, 1);
      const own = new CertificateFolder(tls, `${tls}-ca.key`);
      await own.issueClient('kube', `${tls}-expired`, -0.5);
      await own.issueClient('unlisted', `${tls}-unlisted`, 1);
      for (const name of ['foreign', 'expired', 'unlisted', 'kube']) {
        const expected = name === 'kube' ? { code: GRPC.ok } : NO_USER;
        const first = secure(filesOf(`${tls}-${name}`));
        const ticket = once(first.session.socket, 'session') as Promise<[Buffer]>;
        expect(await first.call('KV/Put', { key }), name).to.include(expected);
        const second = secure({ session: (await ticket)[0] });
        expect(await second.call('KV/Put', { key }), name).to.include(expected);
        expect((second.session.socket as TLSSocket).isSessionReused()).to.equal(true);
      }
    });

    it('log once why each of these certificates was refused', async () => {
      const reasons = (): string[] =>
        cluster.stderr.match(/(?<=client's certificate is refused: )\w+ \w+ \w+/g) ?? [];
      await until('the warnings', () => reasons().length >= 3, LONG_TIMEOUT_MS);
      expect(reasons()).to.deep.equal(['it cannot be', 'it has expired', 'its name has']);
    });

    it('accept a percent-encoded common name', async () => {
      expect(await secure(await issue('Calico Node')).call('KV/Put', { key })).to.include({ code: GRPC.ok });
    });

    it('give the metrics to a certificate that may read everything, and no other route', async () => {
      const writer = await issue('Calico Node');
      expect(await statusOf('GET', '/metrics', await issue('reader'))).to.equal(200);
      expect(await statusOf('GET', '/metrics', writer)).to.equal(200);
      for (const name of ['kube', 'foreign', 'expired', 'unlisted'])
        expect(await statusOf('GET', '/metrics', filesOf(`${tls}-${name}`)), name).to.equal(401);
      const headers = { authorization: 'Bearer wrong' };
      expect(await statusOf('GET', '/metrics', { ...writer, headers })).to.equal(401);
      for (const [method, path] of [
        ['POST', '/metrics'],
        ['PUT', '/values/key'],
        ['GET', '/values/key'],
        ['POST', '/messages'],
      ] as const)
        expect(await statusOf(method, path, writer), `${method} ${path}`).to.equal(401);
    });

    it('choose HTTP/2 at --grpc-port, with the same logins, and serve nothing else there', async () => {
      const ca = readFileSync(join(tls, 'ca.crt'));
      const createConnection = (): TLSSocket =>
        connect(grpcPort, { ca, ALPNProtocols: ['http/1.1', 'h2'], ...filesOf(`${tls}-kube`) });
      const proxy = new RawGrpc(grpcPort, { ca, createConnection });
      expect(await proxy.call('KV/Put', { key })).to.include({ code: GRPC.ok });
      expect(proxy.session.alpnProtocol).to.equal('h2');
      expect(await new RawGrpc(grpcPort).call('KV/Put', { key })).to.include(NO_USER);
      expect(await statusOf('GET', '/livez', { port: grpcPort })).to.equal(400);
    });

    it('name --grpc-port if a gRPC call arrives over HTTP/1.1', async () => {
      const response = await post('/etcdserverpb.KV/Range', {});
      expect(response.status).to.equal(404);
      expect(await response.text()).to.include('--grpc-port');
      await until('the hint', () => cluster.stderr.includes('--grpc-port'));
    });

    it('keep browsers on HTTP/1.1', async () => {
      const socket = connect(cluster.port(0), {
        ca: readFileSync(join(tls, 'ca.crt')),
        ALPNProtocols: ['h2', 'http/1.1'],
      });
      await once(socket, 'secureConnect');
      socket.destroy();
      expect(socket.alpnProtocol).to.equal('http/1.1');
    });

    it("never issue a client certificate for the authority's key", async () => {
      const issuing = new CertificateFolder(tls, `${tls}-ca.key`).issueClient('ca', `${tls}-ca`, 1);
      expect(await issuing.catch(String)).to.include('is the key of the authority');
    });

    it('refuse a certificate of level peer, and ambiguous lines', () => {
      for (const line of [
        'cert:peer a',
        'cert:read *',
        'cert:read',
        'cert: a',
        'cert:read a b',
        `cert:read ${peer}`,
        'cert:read first',
        'cert:read %66irst',
        'cert:read 100%',
        'cert:read a%0Ab',
      ])
        expect(() => parseTokens(`peer ${peer}\ncert:read first\n${line}`, 'file'), line).to.throw('file:3:');
    });

    it('end the streams that lose their permission, and no others', async () => {
      const ofToken = outcomeOf(await grpc.watch({ key }, { token }));
      const ofCertificate = outcomeOf(await secure(filesOf(`${tls}-kube`)).watch({ key }));
      const ofGateway = await post('/v3/watch', { create_request: { key } }, { authorization: token });
      const kept = await grpc.watch({ key }, { token: peer });
      writeFileSync(tokens, `peer ${peer}\ncert:write:keys=other/ kube\n`);
      expect(await ofToken).to.include({ code: GRPC.unauthenticated });
      expect(await ofCertificate).to.include({ code: GRPC.permissionDenied });
      expect(await ofGateway.text()).to.include('invalid auth token');
      expect(await outcomeOf(kept.end(frameOf('Watch/Watch', { cancel_request: {} })))).to.include({
        code: GRPC.ok,
      });
    });
  });
});
