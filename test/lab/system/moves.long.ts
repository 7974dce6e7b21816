import { expect } from 'chai';
import { KeyValueClient, SurfStoreClient } from '../../../src/client/index.js';
import { readClusterFile } from '../../../src/config/clusterFile.js';
import { Prng } from '../../../lab/sim/prng.js';
import { atEnd, Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../../lab/cluster/cluster.js';
import { replace, runMoves, untilReady, type Move } from '../../../lab/system/moves.js';

describe('field: a server is replaced by one at another address', function () {
  this.timeout(10 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('under load: the history is linearizable, and its blocks come back', async () => {
    const moves: Move[] = [];
    await runMoves({ servers: 3, clients: 4, moves: 1, prng: new Prng(1) }, (move) => moves.push(move));
    expect(moves).to.have.length(1);
    expect(moves[0]?.blocks).to.be.above(0);
  });

  it('clients with the old cluster file find it when it leads', async () => {
    const cluster = await Cluster.start(3, { durable: true, startMs: LONG_TIMEOUT_MS });
    await untilReady(cluster, cluster.ids);
    const options = { servers: readClusterFile(cluster.configFile).servers, deadlineMs: LONG_TIMEOUT_MS };
    const [files, keys] = [new SurfStoreClient(options), new KeyValueClient(options)];
    atEnd(() => [files, keys].forEach((client) => client.close()));
    await replace(cluster, 2, [0, 1]);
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
