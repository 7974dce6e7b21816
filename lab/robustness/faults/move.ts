import assert from 'node:assert/strict';
import { needsDisks, needsThreeMembers, variantOf, type Fault } from './fault.js';
import { repairBlocks } from './lostDisk.js';

/**
 * One server after another dies, and returns at a new address, with its disk or with an empty one. Its peers get the
 * address from `member move`, or by restarting with the new cluster file.
 */
export const move: Fault = {
  prepare: needsDisks,
  whyNot: needsThreeMembers,
  async inject(context) {
    const { bed, operator, turn } = context;
    const id = bed.members[turn % bed.members.length] ?? 0;
    // A restart beside the moved server can leave no majority for a moment, which sync rightly reports.
    const way = bed.plan.expect.includes('quiet-sync')
      ? 'with an empty disk'
      : variantOf(context, [
          'with its disk',
          'with an empty disk, by restarts',
          'with an empty disk',
        ] as const);
    await repairBlocks(context);
    context.say(`server ${id}, ${way}`);
    await bed.exclusively(async () => {
      await bed.cluster.kill(id);
      if (way !== 'with its disk') bed.wipe(id);
      bed.joining.add(id);
      await bed.assignPort(id);
      await bed.start(id);
    });
    if (way.endsWith('by restarts')) {
      for (const other of bed.others(id)) await bed.restart(other);
      await operator.untilHealthy();
    }
    await operator.run('member move', id);
    const [refusal] = /another (?:list of servers|cluster).*/.exec(bed.cluster.stderr) ?? [];
    assert.ok(refusal === undefined, `a server was refused: ${refusal ?? ''}`);
  },
};
