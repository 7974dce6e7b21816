import { expect } from 'chai';
import { KeyValueClient, SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { atEnd, Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { untilReady } from '../support/readiness.js';

describe('a server is replaced by one at another address', function () {
  this.timeout(10 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('clients with the old cluster file find it when it leads', async () => {
    const cluster = await Cluster.start(3, { durable: true });
    await untilReady(cluster, cluster.ids);
    const options = { servers: readClusterFile(cluster.configFile).servers, deadlineMs: LONG_TIMEOUT_MS };
    const files = new SurfStoreClient(options);
    const keys = new KeyValueClient(options);
    atEnd(() => [files, keys].forEach((client) => client.close()));
    await cluster.kill(2);
    cluster.wipe(2);
    await cluster.givePort(2);
    await cluster.startServer(2, ['--join']);
    for (const other of [0, 1]) {
      cluster.process(other).signal('SIGTERM');
      await cluster.process(other).closed;
      await cluster.restart(other);
      await untilReady(cluster, [other]);
    }
    await untilReady(cluster, cluster.ids);
    expect(cluster.process(0).stderr).to.include('servers have moved');

    // Server 0 misses a write, so that it can only follow.
    await cluster.crash(0);
    expect(await files.updateFile('a', 1, ['h'])).to.equal(true);
    await cluster.crash(1);
    await cluster.restore(0);
    expect(await files.updateFile('a', 2, ['h'])).to.equal(true);
    await keys.put('k', ['v']);
    expect(await keys.get('k')).to.deep.equal(['v']);
  });
});
