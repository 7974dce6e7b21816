import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import { needsThreeMembers, type Fault } from './fault.js';

const FILLER = ['x'.repeat(256 * 1024)];

/** Cuts a follower off until the others have compacted the entries that it lacks, so that it must install a snapshot. */
export const snapshot: Fault = {
  planNeeds: { during: [] },
  prepare: ({ plan }) =>
    plan.during.length > 0 ? 'another fault could reset the metrics that it reads' : undefined,
  whyNot: needsThreeMembers,
  async inject({ bed, operator, loads, prng, say }) {
    const follower = prng.pick(bed.others(await operator.leader()));
    await loads.each((load) => load.beforeRefill?.(follower));
    const installs = (): Promise<number> => operator.metric(follower, 'raft_snapshots_installed_total');
    const before = await installs();
    say(`server ${follower}`);
    const heal = bed.isolate(follower);
    await operator.withClient(async (client) => {
      const isCompacted = async (): Promise<boolean> => {
        // The version is wrong, so the update fills the log but not the state.
        await client.updateFile('filler', 2, FILLER);
        const firsts = await Promise.all(
          bed.others(follower).map((id) => operator.metric(id, 'raft_first_index')),
        );
        // A request that was sent before the cut may still deliver entries after it.
        return Math.min(...firsts) > (await client.status(follower)).lastIndex + bed.plan.snapshotEntries;
      };
      await until('the logs lack the entries that the follower needs', isCompacted, 3 * LONG_TIMEOUT_MS);
    });
    heal();
    await until('the follower installs a snapshot', async () => (await installs()) > before, LONG_TIMEOUT_MS);
  },
};
