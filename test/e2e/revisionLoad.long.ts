import { request } from 'node:http';
import { expect } from 'chai';
import { atEnd, Cluster, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { memoryMib } from '../../lab/cluster/usage.js';
import { until } from '../../lab/cluster/waiting.js';
import { MetadataClient } from '../../src/client/index.js';
import { serializeMethodCall } from '../../src/wire/xmlrpc/index.js';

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

describe('revisions under load', function () {
  this.timeout(180_000);
  afterEach(stopEverything);

  function clientOf(cluster: Cluster): MetadataClient {
    const client = new MetadataClient(cluster.addresses, { deadlineMs: 120_000 });
    atEnd(() => client.close());
    return client;
  }

  for (const path of ['/feed', '/RPC2'])
    it(`answers 1,000 readers of a value of 2 MB at ${path}, within the memory of a heap of 750 MiB`, async () => {
      const { cluster } = await Cluster.startWithLeader(1, {
        env: { NODE_OPTIONS: '--max-old-space-size=750' },
      });
      const client = clientOf(cluster);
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
      expect(await Promise.race(answers)).to.include('1000 clients wait');
      const [texts] = await Promise.all([
        Promise.all(answers),
        client.transact([{ key: 'large', value: 'x'.repeat(2_000_000) }]),
      ]);
      const others = new Set(texts.filter((text) => !text.includes('large')));
      expect(texts.filter((text) => text.includes('large')).length, [...others].join('\n')).to.equal(1_000);
      expect(memoryMib(cluster.process(0).pid, 'VmHWM')).to.be.below(1024);
      expect(await post(cluster.port(0), path, body)).to.include('large');
    });

  it('lets a lock expire after a flood of expiring keys', async () => {
    const { cluster } = await Cluster.startWithLeader(3, { durable: true, flags: slowElections });
    const client = clientOf(cluster);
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
  });
});
