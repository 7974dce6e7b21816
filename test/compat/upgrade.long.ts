import { expect } from 'chai';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { LAST_RELEASE, lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { runPlan } from '../../lab/robustness/run.js';
import { scenarios } from '../../lab/robustness/scenarios.js';

describe(`a cluster of ${LAST_RELEASE}`, function () {
  this.timeout(600_000);
  afterEach(stopEverything);

  it('goes to this version and back under load, and replaces disks while the versions are mixed', async () => {
    const { faults, workloads } = await runPlan({ ...scenarios['mixed-releases'].run, clients: 2 });
    expect(faults).to.deep.equal({ 'mixed-releases': 1 });
    expect(workloads['appends']?.['acknowledged']).to.be.above(0);
  });

  for (const isUpgraded of [true, false])
    it(`in memory leaves ${isUpgraded ? 'an upgraded' : 'a'} survivor no history of its own, after the others have begun anew`, async () => {
      const cluster = await Cluster.start(3, { flags: quickElections, main: lastReleaseMain });
      const [survivor = -1] = cluster.others(await cluster.leader());
      const others = cluster.others(survivor);
      const write = async (name: string): Promise<void> => {
        await cluster.call(await cluster.leader(), 'updatefile', [name, 1, ['h']]);
      };
      const has = async (name: string): Promise<boolean> =>
        (await cluster.call(survivor, 'tester_getversion', [name])) === 1;
      await write('old');
      cluster.main = undefined;
      if (isUpgraded) await cluster.kill(survivor).then(() => cluster.restart(survivor));
      await until('the survivor has caught up', () => has('old'));
      await cluster.crash(survivor);
      await cluster.kill(...others);
      await cluster.restart(...others);
      await write('new');
      await cluster.restore(survivor);
      await until('the survivor has the new history', () => has('new'));
      expect(await cluster.versions('old')).to.deep.equal([0, 0, 0]);
    });

  it('goes to this version and back in memory too', async () => {
    const run = {
      ...scenarios.upgrade.run,
      workloads: ['appends', 'files'],
      inMemory: true,
      clients: 2,
    } as const;
    expect((await runPlan(run)).faults).to.deep.equal({ upgrade: 2 });
  });
});
