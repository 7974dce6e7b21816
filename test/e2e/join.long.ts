import { expect } from 'chai';
import { untilReady } from '../support/readiness.js';
import { Cluster, LONG_TIMEOUT_MS, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

describe('--join', function () {
  this.timeout(3 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('lets a majority of empty directories wait, and then follow a recovered server', async () => {
    const cluster = await Cluster.prepare(3, quickElections, { durable: true });
    await Promise.all(
      cluster.ids.map((id) => cluster.startServer(id, [...quickElections, ...(id > 0 ? ['--join'] : [])])),
    );
    const hasCampaigned = async (): Promise<boolean> => (await cluster.status(0))['role'] !== 'follower';
    await until('the server without the flag asks for votes', hasCampaigned, LONG_TIMEOUT_MS);
    await cluster.kill(0);
    for (const id of [1, 2]) {
      const answer = await fetch(`http://127.0.0.1:${cluster.port(id)}/readyz`);
      expect(`${answer.status} ${await answer.text()}`).to.match(/^503 waiting for its cluster \(--join\): /);
    }

    const recover = surfstore([
      'recover',
      cluster.configFile,
      '0',
      '--data-dir',
      cluster.dataDir(0),
      '--accept-loss',
    ]);
    expect(await recover.closed, recover.stderr).to.equal(0);
    await cluster.restart(0);
    await untilReady(cluster, cluster.ids);
  });
});
