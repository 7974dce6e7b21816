import { createHash } from 'node:crypto';
import { expect } from 'chai';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

describe('servers that lose their directories one after another', function () {
  this.timeout(120_000);

  after(stopEverything);

  /** Blocks that the server should have and lacks, as `surfstore blocks stat` tells them. */
  async function missingOn({ configFile }: Cluster, server: number): Promise<number | null | undefined> {
    const stat = callSurfstore(['blocks', 'stat', configFile, '-o', 'json']);
    await stat.closed;
    return (JSON.parse(stat.stdout) as { missing: number | null }[])[server]?.missing;
  }

  it('have all blocks again without help, each before the next one', async () => {
    const { cluster, leader } = await Cluster.startWithLeader(3, {
      flags: quickElections,
      durable: true,
      inProcess: true,
    });
    const blocks = Array.from({ length: 30 }, (_, at) => Buffer.from(`block ${at}`));
    for (const block of blocks) await cluster.call(leader, 'putblock', [block]);
    const hashes = blocks.map((block) => createHash('sha256').update(block).digest('hex'));
    expect(await cluster.update(leader, 'file', 1, hashes)).to.equal(true);
    for (const id of cluster.ids) {
      await cluster.takeDown(id);
      cluster.wipe(id);
      await cluster.restart(id);
      await until('it lacks nothing', async () => (await missingOn(cluster, id)) === 0, 30_000);
    }
    const verified = callSurfstore(['blocks', 'verify', cluster.configFile]);
    expect(await verified.closed, verified.stdout).to.equal(0);
  });
});
