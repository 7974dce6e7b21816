// Crowds of readers, and floods of keys that expire.
import assert from 'node:assert/strict';
import { request } from 'node:http';
import { slowElections } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import { MetadataClient } from '../../../src/client/index.js';
import { serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';
import type { FaultContext } from '../faults/fault.js';
import { loadScript } from './script.js';

const DEADLINE = { deadlineMs: 120_000 };
const ONE_SERVER = { servers: 1, inMemory: true, heap: 750 };

export const revisionLoads = {
  'feed-crowd': loadScript(ONE_SERVER, (context) => answerCrowd(context, '/feed')),
  'rpc-crowd': loadScript(ONE_SERVER, (context) => answerCrowd(context, '/RPC2')),
  'expiring-keys': loadScript({ flags: slowElections }, expireLock),
};

/** 1,000 readers that wait all get a value of 2 MB, and one more is refused. */
async function answerCrowd({ bed: { cluster } }: FaultContext, path: string): Promise<void> {
  const client = cluster.connect(MetadataClient, DEADLINE);
  const query = {
    of: 'keys',
    cursor: (await client.getChanges({ of: 'keys' })).cursor,
    wait_ms: 100_000,
    timeout_ms: 100_000,
  };
  const body =
    path === '/feed'
      ? JSON.stringify(query)
      : serializeMethodCall('getchanges', [new Map(Object.entries(query))]);
  const answers = Array.from({ length: 1_001 }, () => post(cluster.port(0), path, body));
  assert.ok((await Promise.race(answers)).includes('1000 clients wait'));
  const [texts] = await Promise.all([
    Promise.all(answers),
    client.transact([{ key: 'large', value: 'x'.repeat(2_000_000) }]),
  ]);
  const others = new Set(texts.filter((text) => !text.includes('large')));
  assert.equal(texts.filter((text) => text.includes('large')).length, 1_000, [...others].join('\n'));
  assert.ok((await post(cluster.port(0), path, body)).includes('large'));
}

/** A lock expires after a flood of expiring keys. */
async function expireLock({ bed: { cluster } }: FaultContext): Promise<void> {
  const client = cluster.connect(MetadataClient, DEADLINE);
  for (let round = 0, endsAt = performance.now() + 8_000; performance.now() < endsAt; round += 1)
    await client.transact(
      Array.from({ length: 1_000 }, (_, at) => ({
        key: `${round}/${at}`.padEnd(200),
        value: 1,
        ttl_ms: 1_000,
      })),
    );
  await client.transact([{ key: 'lock', value: 1, ttl_ms: 1_000 }]);
  await until(
    'the lock has expired',
    async () => (await client.getRecords({ keys: ['lock'] })).keys[0]?.revision === 0,
  );
}

/** The beginning of the answer. The rest is read and dropped. */
function post(port: number, path: string, body: string): Promise<string> {
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', port, path, method: 'POST', agent: false }, (response) => {
      let text = '';
      response.once('data', (bytes: Buffer) => (text = bytes.toString('utf8', 0, 400)));
      response.on('end', () => resolve(text)).on('error', reject);
    })
      .on('error', reject)
      .end(body);
  });
}
