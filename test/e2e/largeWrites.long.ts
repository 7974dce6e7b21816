import { expect } from 'chai';
import { KeyValueClient, SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { ask } from '../support/describedApi.js';

describe('the largest writes', function () {
  this.timeout(300_000);
  after(stopEverything);

  it('reach a server that was down by a snapshot, are read back unchanged, and a little more is refused', async () => {
    const cluster = await Cluster.prepare(3, slowElections, { durable: true });
    await cluster.restart(...cluster.ids);
    const leader = await cluster.leader(LONG_TIMEOUT_MS);
    const [follower = -1, absent = -1] = cluster.others(leader);
    await cluster.kill(absent);
    const hashes = Array.from({ length: 65_536 }, (_, at) => String(at).padStart(64, 'f'));
    const texts = Array.from({ length: 698_000 }, (_, at) => String(at).padStart(7, 't'));
    const page = '<p class="a">Gr\u00fc\u00dfe \u{1f600}\uffff</p>\n'.repeat(100_000);
    const options = { servers: readClusterFile(cluster.configFile).servers, deadlineMs: 120_000 };
    const files = new SurfStoreClient(options);
    const keys = new KeyValueClient(options);
    const path = (key: string): string => `/keys/${key}?timeout_ms=120000`;
    const put = (value: readonly string[]): ReturnType<typeof ask> =>
      ask(cluster.port(follower), 'POST', path('texts'), { body: { type: 'PUT', value } });
    try {
      expect(await files.updateFile('large', 1, hashes)).to.equal(true);
      await keys.put('page', [page]);
      expect((await put(texts)).status).to.equal(204);
      const refused = await put([...texts, 'x'.repeat(1_406_000)]);
      expect(refused.status).to.equal(413);
      expect(refused.text).to.match(
        /^the command takes 838\d{4} bytes in the log; at most 8384512 are allowed/,
      );
      await cluster.restart(absent);
      for (const [key, value] of Object.entries({ texts, page: [page] })) {
        const { text } = await ask(cluster.port(absent), 'GET', path(key));
        expect(text === `${JSON.stringify(value)}\n`, key).to.equal(true);
      }
      const stored = (await files.getFileInfoMap()).get('large')?.hashList;
      expect(JSON.stringify(stored) === JSON.stringify(hashes)).to.equal(true);
    } finally {
      files.close();
      keys.close();
    }
  });
});
