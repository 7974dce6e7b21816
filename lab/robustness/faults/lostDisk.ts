import { needsDisks, needsThreeMembers, victimOf, type Fault, type FaultContext } from './fault.js';

/** A server dies with its disk, and returns with an empty one. */
export const lostDisk: Fault = {
  prepare: needsDisks,
  whyNot: needsThreeMembers,
  async inject(context) {
    const { bed } = context;
    await repairBlocks(context);
    const id = await victimOf(context);
    context.say(`server ${id}`);
    await bed.exclusively(async () => {
      await bed.cluster.kill(id);
      bed.wipe(id);
      await bed.start(id);
    });
  },
};

/** What the manual asks for before the next disk is replaced. */
export async function repairBlocks({ loads, operator }: FaultContext): Promise<void> {
  await Promise.all(['blocks', 'sync'].map(async (name) => loads.byName.get(name)?.runner.drain()));
  await operator.run('blocks verify', '--repair');
}
