import { setTimeout as sleep } from 'node:timers/promises';
import { pause, timed } from '../../cluster/waiting.js';
import { timedFault } from './timed.js';

const IDLE_MS = 10_000;

/** The clients pause, while the proxies count the requests that each server receives from its peers. */
export const idle = timedFault({
  planNeeds: { proxies: true },
  prepare: ({ proxies }) => (proxies === undefined ? 'it needs --proxies' : undefined),
  inject: ({ bed, loads, say }) =>
    loads.whilePaused(async () => {
      const count = (to: number): number =>
        bed.others(to).reduce((sum, from) => sum + (bed.proxies?.between(from, to).requests ?? 0), 0);
      await pause();
      const before = bed.members.map(count);
      const { tookMs } = await timed(() => sleep(IDLE_MS));
      const rates = bed.members.map((id, at) => (1_000 * (count(id) - (before[at] ?? 0))) / tookMs);
      say(`the servers receive ${rates.map((rate) => rate.toFixed(1)).join(' ')} requests a second`);
    }),
});
