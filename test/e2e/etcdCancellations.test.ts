import { createConnection } from 'node:net';
import { expect } from 'chai';
import { atEnd, Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { GatewayClient, GrpcClient } from '../../lab/etcd/rawClient.js';
import { frame } from '../../lab/http2/rawPeer.js';
import { ignore } from '../../src/wire/net/connections.js';
import { frameOf } from '../../lab/cluster/rawGrpc.js';
import { below, countOf, put } from './etcdCalls.js';

const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const GOAWAY = 7;
const END_STREAM = 1;
const END_HEADERS = 4;
const CANCEL = Buffer.of(0, 0, 0, 8);

/** In HPACK: POST, http, and literals for the path, the authority and the content type. */
function headersOf(stream: number, method: string): Buffer {
  const literal = (name: string, value: string): string => name + String.fromCharCode(value.length) + value;
  const fields = `\x83\x86${literal('\x04', `/etcdserverpb.${method}`)}${literal('\x01', 'x')}${literal('\x0f\x10', 'application/grpc')}`;
  return frame(HEADERS, END_HEADERS, stream, Buffer.from(fields, 'latin1'));
}

describe('a call of the etcd API', () => {
  let cluster: Cluster;
  let client: GrpcClient;

  before(async () => {
    cluster = await Cluster.start(1, { flags: ['--etcd'], inProcess: true });
    client = new GrpcClient(cluster.port(0));
    await put(client, 'first');
  });
  after(stopEverything);

  it('keeps its connection after a burst of cancellations', async () => {
    const canceled = Array.from({ length: 1_100 }, (_, at) => 2 * at + 1);
    const puts = Array.from({ length: 20 }, (_, at) => 2 * (canceled.length + at) + 1);
    const answered = new Set<number>();
    let received = Buffer.alloc(0);
    let lastStream = Infinity;
    const socket = createConnection(cluster.port(0), '127.0.0.1').on('error', ignore);
    atEnd(() => socket.destroy());
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      while (received.length >= 9 && received.length >= 9 + received.readUIntBE(0, 3)) {
        if (received[3] === GOAWAY) lastStream = Math.min(lastStream, received.readUInt32BE(9));
        if (received[3] === DATA) answered.add(received.readUInt32BE(5));
        received = received.subarray(9 + received.readUIntBE(0, 3));
      }
    });
    socket.write(
      Buffer.concat([
        Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
        frame(SETTINGS, 0, 0, Buffer.of(0, 2, 0, 0, 0, 0)),
        ...canceled.flatMap((id) => [
          headersOf(id, 'Lease/LeaseKeepAlive'),
          frame(RST_STREAM, 0, id, CANCEL),
        ]),
        ...puts.flatMap((id) => [
          headersOf(id, 'KV/Put'),
          frame(DATA, END_STREAM, id, frameOf('KV/Put', { key: btoa(`stream/${id}`) })),
        ]),
      ]),
    );
    await until(
      'the end of each put',
      () => puts.every((id) => answered.has(id) || id > lastStream),
      LONG_TIMEOUT_MS,
    );
    await put(client, 'behind the puts');
    expect(await countOf(client, below('stream'))).to.equal(puts.length);
    expect(lastStream).to.equal(Infinity);
  });

  for (const Client of [GrpcClient, GatewayClient])
    it(`is not started after its deadline, through ${Client.name}`, async () => {
      const late = new Client(cluster.port(0), { 'grpc-timeout': '1n' });
      for (const [method, request] of [
        ['KV/Put', { key: 'late/put' }],
        ['KV/Txn', { success: [{ request_put: { key: 'late/txn' } }] }],
        ['Election/Campaign', { name: 'late' }],
        ['Lease/LeaseGrant', { TTL: 600 }],
      ] as const)
        expect((await late.call(method, request)).failed, method).to.equal('4 context deadline exceeded');
      await put(client, 'behind the calls');
      expect(await countOf(client, below('late'))).to.equal(0);
      expect(await client.call('Lease/LeaseLeases')).not.to.have.property('leases');
    });
});
