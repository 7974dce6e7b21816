import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { pause, timed } from '../../cluster/waiting.js';
import type { FaultContext } from './fault.js';
import { timedFault } from './timed.js';

const IDLE_MS = 5_000;
/** The assignment: "a single node should be able to handle up to O(10) RPC calls per second". */
const PER_SECOND_MAX = 10;

/** The clients pause. With a leader, and then without a majority, each server may receive only a few requests. */
export const idle = timedFault({
  planNeeds: { proxies: true },
  prepare: ({ proxies }) => (proxies === undefined ? 'it needs --proxies' : undefined),
  inject: (context) =>
    context.loads.whilePaused(async () => {
      const { cluster, members, minority } = context.bed;
      const leader = await cluster.heal(LONG_TIMEOUT_MS);
      await pause();
      const rates = await checkRates(context, 'with a leader');
      const areCounted = members.every((id, at) => id === leader || (rates[at] ?? 0) >= 1);
      assert.ok(areCounted, 'the proxies have not counted the heartbeats');
      await cluster.crash(leader, ...cluster.others(leader).slice(0, minority));
      await checkRates(context, 'without a majority');
      await cluster.heal(LONG_TIMEOUT_MS);
    }),
});

/** Returns the requests that each server receives from its peers in a second. */
async function checkRates({ bed, say }: FaultContext, when: string): Promise<number[]> {
  const count = (to: number): number =>
    bed.others(to).reduce((sum, from) => sum + (bed.proxies?.between(from, to).requests ?? 0), 0);
  const before = bed.members.map(count);
  const { tookMs } = await timed(() => sleep(IDLE_MS));
  const rates = bed.members.map((id, at) => (1_000 * (count(id) - (before[at] ?? 0))) / tookMs);
  const report = `${when}, the servers receive ${rates.map((rate) => rate.toFixed(1)).join(' ')} requests a second`;
  assert.ok(Math.max(...rates) <= PER_SECOND_MAX, report);
  say(report);
  return rates;
}
