import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { expect } from 'chai';
import { ClientFaults } from '../../../chaos/application/clientFaults.js';
import { Endpoints } from '../../../chaos/application/endpoints.js';
import { ManagedCluster, serverProgram } from '../../../chaos/cluster/managed.js';
import { slowElections, stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { until } from '../../../lab/cluster/waiting.js';
import type { ClientFaultKind } from '../../../lab/kit/runRecord.js';
import { Prng } from '../../../lab/kit/prng.js';
import { signatureOf } from '../../../src/server/api/etcd/transport/schema.js';
import { serializeMethodCall, type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';

describe("chaos: the proxies of the user's command", () => {
  let cluster: ManagedCluster;
  let leader: number;
  let endpoints: Endpoints;
  let faults: ClientFaults;
  let healed: AbortController;
  /** Where the calls below go. */
  let port: number;

  async function http(path: string, body?: object | string, method = 'POST'): Promise<string> {
    const isText = typeof body === 'string';
    const headers = { 'content-type': isText ? 'text/xml' : 'application/json' };
    const request = body === undefined ? {} : { method, headers, body: isText ? body : JSON.stringify(body) };
    return (await fetch(`http://127.0.0.1:${port}${path}`, request)).text();
  }

  const rpc = (name: string, ...params: XmlRpcValue[]) => http('/RPC2', serializeMethodCall(name, params));

  async function line(type: string, key: string): Promise<string> {
    const socket = connect(port, '127.0.0.1');
    socket.write(`\n${JSON.stringify({ type, payload: { key, value: 1 } })}\n`);
    for await (const chunk of socket) return String(chunk);
    throw new Error('no reply');
  }

  async function grpc(name: string, argument: object): Promise<string> {
    const { grpcPath, request } = signatureOf(name);
    const message = request.encode(request.fromObject(argument)).finish();
    const session = connectHttp2(`http://127.0.0.1:${port}`).on('error', () => undefined);
    const stream = session.request({
      ':method': 'POST',
      ':path': grpcPath,
      'content-type': 'application/grpc',
    });
    let status: unknown;
    for (const event of ['response', 'trailers'])
      stream.on(event, (headers: Record<string, unknown>) => (status = headers['grpc-status']));
    stream.write(Buffer.of(0, 0, 0, 0, message.length, ...message));
    if (name !== 'Watch/Watch') stream.end();
    const answer = await text(stream).finally(() => session.destroy());
    if (status === undefined) throw new Error('no status');
    return answer;
  }

  async function inject(...kinds: ClientFaultKind[]): Promise<void> {
    let time = 0;
    faults = new ClientFaults(kinds, new Prng(1), () => (time += 1_000));
    endpoints = new Endpoints((call, caller) => faults.begin(call, caller));
    await endpoints.open(cluster.knownPorts);
    healed = new AbortController();
    faults.start(endpoints.proxies, healed.signal);
    port = endpoints.proxies[leader]?.port ?? 0;
  }

  const fails = (call: Promise<unknown>) =>
    call.then(
      () => false,
      () => true,
    );

  before(async () => {
    const flags = ['--etcd', ...slowElections];
    cluster = await ManagedCluster.start({
      size: 2,
      program: serverProgram,
      flags,
      state: 'temporary',
      logDir: temporaryFolder(),
    });
    port = cluster.port(0);
    await until(
      'a first write',
      async () => (await http('/v3/kv/put', { key: btoa('a') })).includes('header'),
      30_000,
    );
    leader = (await http('/admin/status')).includes('"role":"leader"') ? 0 : 1;
  });

  afterEach(() => {
    healed.abort();
    endpoints.close();
  });

  after(async () => {
    await cluster.close();
    await stopEverything();
  });

  const putIfVersion = (key: string, version: number) => ({
    compare: [{ key: btoa(key), version }],
    success: [{ request_put: { key: btoa(key) } }],
    failure: [{ request_range: { key: btoa(key) } }],
  });
  const struct = (members: Record<string, XmlRpcValue>) => new Map(Object.entries(members));

  /** Each creates the name if `wrong` is 0, and is refused otherwise. */
  const writes: Record<string, (name: string, wrong: number) => Promise<string>> = {
    'a gRPC transaction': (key, wrong) => grpc('KV/Txn', putIfVersion(key, wrong)),
    'a gRPC put': (key, lease) => grpc('KV/Put', { key: btoa(key), lease }),
    'a transaction at the gateway': (key, wrong) => http('/v3/kv/txn', putIfVersion(key, wrong)),
    'an HTTP transaction': (key, ifRevision) =>
      http('/transactions', { steps: [{ key, ifRevision, value: 1 }] }),
    'a plain value': (key, wrong) => http(`/values/${key}${wrong ? '?lease=1' : ''}`, 'x', 'PUT'),
    'a posted message': (key, wrong) =>
      http('/messages', { type: wrong ? 'delete' : 'put', payload: { key, value: 1 } }),
    'a JSON line': (key, wrong) => line(wrong ? 'delete' : 'put', key),
    updatefile: (file, wrong) => rpc('surfstore.updateFile', file, 1 + wrong, []),
    updatefiles: (file, wrong) => rpc('updatefiles', [[file, 1 + wrong, []]]),
    'an XML-RPC transaction': (key, ifRevision) =>
      rpc('transact', struct({ steps: [struct({ key, ifRevision, value: '1' })] })),
    'a multicall': (file, wrong) =>
      rpc('system.multicall', [
        struct({ methodName: 'ping', params: [] }),
        struct({ methodName: 'updatefile', params: [file, 1 + wrong, []] }),
      ]),
  };

  for (const [what, write] of Object.entries(writes))
    it(`loses the answer to ${what} only if it was applied, and counts each loss`, async () => {
      await inject('lost-answer');
      const names = Array.from({ length: 10 }, (_, number) => `${what.replaceAll(' ', '-')}${number}`);
      const lost: string[] = [];
      for (const name of names) {
        await write(name, 1);
        if (await fails(write(name, 0))) lost.push(name);
      }
      expect(lost).to.have.length(faults.injected.length).and.not.be.empty;
      expect(faults).to.include({ calls: 20, writes: 10 });
      const records = await http('/records', { keys: lost, files: lost });
      expect(records.match(/"name":"[^"]*","revision":[1-9]/g)).to.have.length(lost.length);
    });

  it('names only the proxies in member lists and leader hints', async () => {
    await inject();
    port = endpoints.proxies[1 - leader]?.port ?? 0;
    const answers = await Promise.all([
      ...[grpc('Cluster/MemberList', {}), http('/v3/cluster/member/list', {}), http('/admin/status')],
      ...[rpc('members'), rpc('status'), rpc('getfileinfomap'), line('get', 'a')],
      http('/messages', { type: 'get', payload: { key: 'a' } }),
    ]);
    for (const answer of answers) {
      expect(answer).to.include(endpoints.addresses[leader]);
      for (const hidden of cluster.knownPorts.flat()) expect(answer).not.to.include(`:${hidden}`);
    }
  });

  it('changes no stored data, even if it is the address of a server', async () => {
    await inject();
    const content = `127.0.0.1:${cluster.port(0)} `.repeat(20_000);
    for (const path of ['/values/address', '/files/address']) {
      await http(path, content, 'PUT');
      expect(await http(path)).to.equal(content);
    }
    expect(await grpc('KV/Range', { key: btoa('address') })).to.include(content);
  });

  it('answers JSON lines after the client has closed its sending side', async () => {
    await inject();
    const get = '{"type":"get","payload":{"key":"a"}}';
    expect((await text(connect(port, '127.0.0.1').end(`${get}\n${get}`))).match(/success/g)).to.have.length(
      2,
    );
  });

  it('cuts the connections that carry a watch, and no others', async () => {
    await inject('cut-watch');
    const idle = connect(port, '127.0.0.1');
    await once(idle, 'connect');
    const query = { of: 'keys', name: 'watched' };
    const { cursor } = JSON.parse(await http('/feed', query)) as { cursor: string };
    const create = { create_request: { key: btoa('watched') } };
    const poll = { ...query, cursor, wait_ms: 30_000 };
    const watches = [
      grpc('Watch/Watch', create),
      http('/v3/watch', create),
      http('/feed', poll),
      rpc('getchanges', struct(poll)),
    ];
    expect(await Promise.all(watches.map(fails))).not.to.include(false);
    expect(faults.injected.map((fault) => fault.text)).to.deep.equal([
      'cut 4 connections with an open watch',
    ]);
    expect(await buffer(idle.end('{}\n'))).not.to.be.empty;
  });
});
