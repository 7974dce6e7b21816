import { expect } from 'chai';
import { stopEverything } from '../../lab/cluster/cluster.js';
import { LAST_RELEASE } from '../../lab/robustness/faults/upgrade.js';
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

  it('does so in memory too', async () => {
    const run = {
      ...scenarios['upgrade'].run,
      workloads: ['appends', 'files'],
      inMemory: true,
      clients: 2,
    } as const;
    expect((await runPlan(run)).faults).to.deep.equal({ upgrade: 2 });
  });
});
