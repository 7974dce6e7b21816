import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { ELECTION_MS, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { roleLogFlags } from '../../cluster/roleLog.js';
import { until } from '../../cluster/waiting.js';
import type { Testbed } from '../testbed.js';
import { needsThreeMembers, type Fault } from './fault.js';
import { delaySyncs, slowDisk } from './slowDisk.js';
import { measure, timedFault } from './timed.js';

/** A server that returns must follow the leader within this time, and that of some syncs one after another. */
const RECOVER_MS = 10_000;
const SYNCS_TO_RECOVER = 15;

type Step = (bed: Testbed, id: number) => unknown;

export const leaderCrash = leaderLoss(
  'crashed by its hook',
  ({ cluster }, id) => cluster.crash(id),
  ({ cluster }, id) => cluster.restore(id),
);

export const leaderKill = leaderLoss(
  'killed',
  ({ cluster }, id) => cluster.kill(id),
  (bed, id) => bed.start(id),
);

/** The connections of a paused leader stay open, and silent. */
export const leaderPause = leaderLoss(
  'paused',
  ({ cluster }, id) => cluster.process(id).signal('SIGSTOP'),
  ({ cluster }, id) => cluster.process(id).signal('SIGCONT'),
);

/** Another server must lead within the contract's time, also if every sync takes `--sync-ms` longer. */
function leaderLoss(how: string, lose: Step, bringBack: Step): Fault {
  return timedFault({
    whyNot: needsThreeMembers,
    prepare(bed) {
      bed.flags.push(...roleLogFlags);
      return bed.plan.syncMs > 0 ? slowDisk.prepare?.(bed) : undefined;
    },
    async inject(context) {
      const { bed, loads, prng } = context;
      const { syncMs } = bed.plan;
      const replace = async (leader: number): Promise<Record<string, number>> => {
        if (syncMs > 0) delaySyncs(bed, bed.members, syncMs);
        // Heartbeats and timers are at a random point of their cycle.
        await sleep(prng.between(0, 300));
        const lostAt = Date.now();
        await lose(bed, leader);
        const { at } = await until(
          'another server leads',
          () => bed.roles.since(lostAt).find(({ role, server }) => role === 'leader' && server !== leader),
          LONG_TIMEOUT_MS,
        );
        assert.ok(at - lostAt <= ELECTION_MS, `the leader was replaced only after ${at - lostAt} ms`);
        await loads.progress();
        return { replaced: at - lostAt };
      };
      const label = `the leader is ${how}${syncMs > 0 ? `, with syncs of ${syncMs} ms` : ''}`;
      await measure(context, label, replace, async (leader) => {
        await bringBack(bed, leader);
        await bed.cluster.heal(RECOVER_MS + SYNCS_TO_RECOVER * syncMs);
      });
      if (syncMs > 0) delaySyncs(bed, bed.members, 0);
    },
  });
}
