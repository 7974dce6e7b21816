import { once } from 'node:events';
import type { ClientHttp2Stream } from 'node:http2';
import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { Program, surfstoreCommand } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { GRPC } from '../../src/wire/grpc/status.js';
import { frameOf, outcomeOf, RawGrpc } from '../../lab/cluster/rawGrpc.js';

const MIB = 1024 * 1024;

describe('gRPC calls without a token', () => {
  const token = newToken();
  const key = btoa('key');
  let server: Program;
  let port: number;
  const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make);

  async function start(openFilesMax: number): Promise<RawGrpc> {
    const cluster = await Cluster.prepare(1);
    const flags = ['--etcd', '--in-memory', '--tokens', temporaryFile('tokens', `peer ${token}\n`)];
    const limited = ['sh', '-c', `ulimit -n ${openFilesMax}; exec "$@"`, 'sh', ...surfstoreCommand];
    server = new Program([...limited, 'server', cluster.configFile, '0', ...flags]);
    port = cluster.port(0);
    await server.firstLine(LONG_TIMEOUT_MS);
    const client = new RawGrpc(port);
    expect(await client.call('KV/Put', { key }, { token })).to.include({ code: GRPC.ok });
    return client;
  }
  afterEach(stopEverything);

  async function watchHealth(client: RawGrpc): Promise<ClientHttp2Stream> {
    const stream = client.open('Health/Watch').end(frameOf('Health/Watch', {}));
    await new Promise((resolve) => stream.once('response', resolve).once('close', resolve));
    return stream;
  }

  it('give way at the limit of calls, which is logged and counted', async () => {
    const client = await start(1024);
    const ownHealth = await watchHealth(client);
    for (const anonymous of times(200, () => new RawGrpc(port)))
      await Promise.all(times(100, () => watchHealth(anonymous)));
    const disconnected = once(client.session, 'close').then(() => expect.fail('the client is disconnected'));
    const opened = Promise.all(times(150, () => client.watch({ key }, { token })));
    const watches = await Promise.race([opened, disconnected]);
    expect(await client.call('KV/Put', { key }, { token })).to.include({ code: GRPC.ok });
    expect([ownHealth, ...watches].filter(({ closed }) => closed)).to.have.length(0);
    const headers = { authorization: `Bearer ${token}` };
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`, { headers })).text();
    expect(metrics).to.include('surfstore_grpc_calls_evicted_total{kind="anonymous"} 200\n');
    await until('the warning', () => server.stderr.includes('gRPC calls without a token were ended'));
  });

  it('give way at the limit of connections', async () => {
    const watching = await (await start(256)).watch({ key }, { token });
    for (let count = 0; count < 256; count += 1) await watchHealth(new RawGrpc(port));
    expect(await new RawGrpc(port).call('KV/Put', { key }, { token })).to.include({ code: GRPC.ok });
    expect(watching.closed).to.equal(false);
  });

  it('cannot displace a request that is still arriving', async () => {
    const client = await start(1024);
    const request = frameOf('KV/Put', { key, value: Buffer.alloc(MIB) });
    const put = client.open('KV/Put', { token });
    const outcome = outcomeOf(put);
    await new Promise((resolve) => put.write(request.subarray(0, -1), resolve));
    const anonymous = new RawGrpc(port, { settings: { initialWindowSize: 0 } });
    const backlog = Buffer.alloc(7 * MIB);
    for (let count = 0; count < 40; count += 1) {
      const stream = anonymous.open('Health/Watch');
      stream.write(frameOf('Health/Watch', {}));
      await once(stream, 'response');
      await new Promise((resolve) => stream.write(backlog, resolve));
    }
    put.end(request.subarray(-1));
    expect(await outcome).to.include({ code: GRPC.ok });
  });
});
