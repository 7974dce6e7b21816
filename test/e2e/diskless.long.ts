import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

describe('a durable cluster in which one server is restarted without --data-dir', function () {
  this.timeout(180_000);
  after(stopEverything);

  it('loses no acknowledged write, logs the reason, and is degraded until the flag is back', async () => {
    const cluster = await Cluster.start(3, {
      durable: true,
      flags: quickElections,
    });
    const health = async (...flags: readonly string[]): Promise<string> => {
      const program = surfstore(['health', cluster.configFile, ...flags]);
      return `${await program.closed} ${program.stdout}`;
    };
    expect(await health('--wait', '60s')).to.match(/^0 /);
    await cluster.kill(2);
    expect(await cluster.update(await cluster.leader(LONG_TIMEOUT_MS), 'x', 1)).to.equal(true);
    await cluster.kill(0, 1);

    const diskless = surfstore(['server', cluster.configFile, '1', ...quickElections]);
    await cluster.restart(2);
    await until(
      'it logs the reason',
      () => diskless.stderr.includes('this server runs without --data-dir'),
      LONG_TIMEOUT_MS,
    );
    await cluster.restart(0);
    expect(await cluster.leader(LONG_TIMEOUT_MS)).to.equal(0);
    await until('server 2 has the write', async () => (await cluster.version(2, 'x')) === 1, LONG_TIMEOUT_MS);
    await until(
      'so has the server in memory',
      async () => (await cluster.version(1, 'x')) === 1,
      LONG_TIMEOUT_MS,
    );
    expect(await health()).to.match(/^[1-9].*server 1 runs without --data-dir/s);

    await diskless.kill();
    await cluster.restart(1);
    expect(await health('--wait', '30s')).to.match(/^0 /);
    expect(await cluster.versions('x')).to.deep.equal([1, 1, 1]);
  });
});
