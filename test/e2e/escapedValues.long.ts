import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { GatewayClient, GrpcClient } from '../../lab/etcd/rawClient.js';
import type { XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import { put } from './etcdCalls.js';

const MIB = 1024 * 1024;
const ZEROS = '\0'.repeat(1.5 * MIB - 100);

describe('values that JSON must escape', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);
  let cluster: Cluster;

  function send(
    id: number,
    method: string,
    path: string,
    body: Buffer | string | null = null,
  ): Promise<Response> {
    const query = /^\/(?:keys|values)\//.test(path) ? `?timeout_ms=${LONG_TIMEOUT_MS}` : '';
    const headers = method === 'POST' ? { 'Content-Type': 'application/json' } : {};
    return fetch(`http://127.0.0.1:${cluster.port(id)}${path}${query}`, {
      method,
      body,
      headers,
    });
  }

  async function expectValue(id: number, key: string, value: Buffer | string): Promise<void> {
    const stored = await (await send(id, 'GET', `/values/${key}`)).arrayBuffer();
    expect(Buffer.from(value).equals(Buffer.from(stored)), key).to.equal(true);
  }

  it('are stored by kv set from a file', async () => {
    ({ cluster } = await Cluster.startWithLeader(1));
    const file = join(temporaryFolder(), 'zeros');
    writeFileSync(file, ZEROS);
    const program = surfstore(['kv', 'set', cluster.configFile, 'zeros', '--file', file]);
    expect(await program.closed, program.stderr).to.equal(0);
    await expectValue(0, 'zeros', ZEROS);
  });

  for (const durable of [false, true])
    it(`pass through a follower of every API ${durable ? 'with directories' : 'in memory'}`, async () => {
      const flags = [
        ...slowElections,
        '--etcd',
        '--snapshot-entries',
        '5',
        '--body-bytes-max',
        String(2 * MIB),
      ];
      cluster = await Cluster.start(3, { flags, durable });
      const leader = await cluster.leader(LONG_TIMEOUT_MS);
      const [follower = 0, absent = 0] = cluster.others(leader);
      if (durable) await cluster.waitForVoters();
      await cluster.stop(absent);
      const text = '\0\x01"\\\udc80'.repeat(80_000);
      const bodies = {
        zeros: Buffer.alloc(2_090_000),
        invalid: Buffer.alloc(2_090_000, 0xff),
        markup: '&'.repeat(MIB),
      };
      for (const [key, body] of Object.entries(bodies)) {
        const answer = await send(follower, 'PUT', `/values/${key}`, body);
        expect(answer.ok, await answer.text()).to.equal(true);
      }
      await put(new GrpcClient(cluster.port(follower)), 'grpc', ZEROS);
      await put(new GatewayClient(cluster.port(follower)), 'gateway', ZEROS.slice(0, 1_200_000));
      for (const [id, path, body] of [
        [follower, '/keys/list', { type: 'PUT', value: [text] }],
        [follower, '/keys/list', { type: 'APPEND', value: [text] }],
        [follower, '/transactions', { steps: [{ key: 'step', value: { [text]: 1 } }] }],
        [leader, '/messages', { type: 'put', payload: { key: 'message', value: [text] } }],
      ] as const) {
        const answer = await send(id, 'POST', path, JSON.stringify(body));
        expect(answer.ok, await answer.text()).to.equal(true);
      }
      const step = new Map<string, XmlRpcValue>([
        ['key', 'xml'],
        ['value', JSON.stringify([text])],
      ]);
      await cluster.call(follower, 'transact', [new Map([['steps', [step]]])]);

      await cluster.restart(absent);
      if (durable) {
        await cluster.stop(...cluster.ids);
        await cluster.restart(...cluster.ids);
      }
      for (const [key, value] of Object.entries({
        ...bodies,
        grpc: ZEROS,
        gateway: ZEROS.slice(0, 1_200_000),
        list: JSON.stringify([text, text]),
        step: JSON.stringify({ [text]: 1 }),
        message: JSON.stringify([text]),
        xml: JSON.stringify([text]),
      }))
        await expectValue(absent, key, value);
      expect((await cluster.status(absent))['clusterLevel']).to.be.at.least(6);
    });

  it('are restored by a revert from a backup', async () => {
    cluster = await Cluster.start(1, { durable: true });
    const folder = temporaryFolder();
    const run = async (...args: readonly string[]): Promise<void> => {
      const program = surfstore(args, { env: { SURFSTORE_CLUSTER: cluster.configFile } });
      expect(await program.closed, program.stderr).to.equal(0);
    };
    await send(0, 'PUT', '/values/k', `é${ZEROS}`);
    await run('backup', 'save', cluster.configFile, folder);
    await send(0, 'PUT', '/values/k', 'overwritten');
    await run('revert', 'k', '--keys', '--from-backup', folder);
    await expectValue(0, 'k', `é${ZEROS}`);
  });
});
