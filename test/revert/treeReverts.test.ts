import { expect } from 'chai';
import { stopEverything } from '../../lab/cluster/cluster.js';
import { revertTrees } from '../../lab/system/treeReverts.js';

describe('a revert of a randomly damaged tree', function () {
  this.timeout(180_000);
  after(stopEverything);

  it('restores both folders, publishes no ignored file, and names each exception', async () => {
    const { counts, problems } = await revertTrees(1, 12);
    expect(problems).to.deep.equal([]);
    expect(counts.complete).to.be.above(counts.failed);
  });
});
