import { expect } from 'chai';
import fc from 'fast-check';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { RawGrpc } from '../../lab/cluster/rawGrpc.js';
import { valueOfBytes } from '../../src/protocol/valueInput.js';
import { anyBytes, anyText } from '../support/anyValue.js';
import { SEED } from '../support/seed.js';

const flags = ['--etcd', '--snapshot-entries', '10'];
const struct = (members: object) => new Map(Object.entries(members));

type Put<T> = (key: string, value: T) => unknown;
type Stored = Readonly<{ value: string; encoding?: 'base64' }>;

/** One server through each of its APIs. */
function apisOf(cluster: Cluster, id: number) {
  const grpc = new RawGrpc(cluster.port(id));
  const send = async (method: string, path: string, body: Buffer | string | null) => {
    const headers = { 'Content-Type': 'application/json', 'SurfStore-Forward': '1' };
    const response = await fetch(`http://127.0.0.1:${cluster.port(id)}${path}`, { method, headers, body });
    const bytes = Buffer.from(await response.arrayBuffer());
    expect(response.ok, bytes.toString()).to.equal(true);
    return bytes;
  };
  const post = async (path: string, members: object) =>
    JSON.parse(String(await send('POST', path, JSON.stringify(members)))) as Record<
      string,
      Record<string, unknown>[]
    >;
  const inBase64 = (bytes: Buffer) => ({ value: bytes.toString('base64'), encoding: 'base64' });
  return {
    post,
    ofBytes: [
      (key, bytes) => send('PUT', `/values/${key}`, bytes),
      (key, value) => grpc.ask('KV/Put', { key: Buffer.from(key), value }),
      (key, bytes) => post('/v3/kv/put', { key: btoa(key), value: bytes.toString('base64') }),
      (key, bytes) => post('/transactions', { steps: [{ key, ...inBase64(bytes) }] }),
    ] satisfies Put<Buffer>[],
    ofText: [
      (key, value) => post('/messages', { type: 'put', payload: { key, value } }),
      (key, value) => post('/transactions', { steps: [{ key, value }] }),
      (key, text) =>
        cluster.call(id, 'transact', [
          struct({ steps: [struct({ key, value: Buffer.from(JSON.stringify(text)) })] }),
        ]),
    ] satisfies Put<string>[],
    async expectValue(key: string, stored: Stored) {
      const bytes = Buffer.from(stored.value, stored.encoding).toString('base64');
      const { kvs } = await grpc.ask('KV/Range', { key: Buffer.from(key) });
      expect(Buffer.from(kvs[0].value ?? '').toString('base64'), key).to.equal(bytes);
      expect((await send('GET', `/values/${key}`, null)).toString('base64')).to.equal(bytes);
      expect((await post('/v3/kv/range', { key: btoa(key) })).kvs[0].value ?? '').to.equal(bytes);
      expect((await post('/records', { keys: [key] })).keys[0]).to.include(stored);
      expect((await post('/versions', { of: 'keys', name: key })).versions[0]).to.include(stored);
      const answer = (await cluster.call(id, 'getrecords', [struct({ keys: [key] })])) as Map<
        string,
        Map<string, string>[]
      >;
      expect(JSON.parse(answer.get('keys')[0].get('value'))).to.equal(stored.value);
      expect((await post('/messages', { type: 'get', payload: { key } })).payload).to.deep.equal({
        key,
        ...stored,
      });
    },
  };
}

describe(`any bytes and any text (seed ${SEED})`, function () {
  this.timeout(8 * LONG_TIMEOUT_MS);
  after(stopEverything);

  it('read as they were written, also after restarts, from snapshots and from backups', async () => {
    const stored = new Map<string, Stored>();
    const cluster = await Cluster.start(3, { durable: true, flags });
    let round = 0;
    const write = async () => {
      await cluster.leader(LONG_TIMEOUT_MS);
      for (const id of cluster.running) {
        const { ofBytes, ofText } = apisOf(cluster, id);
        for (const put of [...ofBytes, ...ofText]) {
          const [value] = fc.sample(ofText.includes(put) ? anyText : anyBytes, {
            seed: SEED + (round += 1),
            numRuns: 1,
          });
          await put(`k${round % 60}`, value);
          stored.set(`k${round % 60}`, typeof value === 'string' ? { value } : valueOfBytes(value));
        }
      }
    };
    const read = async (servers: Cluster) => {
      await servers.leader(LONG_TIMEOUT_MS);
      const sizes = new Set();
      for (const id of servers.running) {
        const apis = apisOf(servers, id);
        for (const [key, value] of stored) await apis.expectValue(key, value);
        const status = await servers.status(id);
        sizes.add(status.stateBytes);
      }
      expect(sizes.size).to.equal(1);
      return sizes;
    };

    await write();
    await cluster.waitForVoters();
    await cluster.kill(2);
    const missed = Number((await cluster.status(0)).commitIndex) + 50;
    while (Number((await cluster.status(await cluster.leader(LONG_TIMEOUT_MS))).snapshotIndex) < missed)
      await write();
    await cluster.restart(2);
    await read(cluster);
    const metrics = await (await fetch(`http://127.0.0.1:${cluster.port(2)}/metrics`)).text();
    expect(metrics).to.match(/raft_snapshots_installed_total [1-9]/);

    stored.set('large', valueOfBytes(Buffer.alloc(1_100_000, 0xfe)));
    const once = { steps: [{ key: 'large', ...stored.get('large') }], request: 'once' };
    const outcome = await apisOf(cluster, 0).post('/transactions', once);
    await cluster.kill(...cluster.ids);
    await cluster.restart(...cluster.ids);
    const sizes = await read(cluster);

    const [backup] = (
      await surfstore(['backup', 'save', cluster.configFile, temporaryFolder()]).output()
    ).split(': ');
    await surfstore(['backup', 'check', backup]).output();
    const restored = await Cluster.prepare(1, flags, { durable: true });
    await surfstore([
      'backup',
      'restore',
      backup,
      restored.configFile,
      '0',
      '--data-dir',
      restored.dataDir(0),
    ]).output();
    await restored.restart(0);
    expect(await read(restored)).to.deep.equal(sizes);
    expect(await apisOf(restored, 0).post('/transactions', once)).to.deep.equal(outcome);
  });
});
