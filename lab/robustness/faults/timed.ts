// A timed fault measures the gap in the writes and the new terms that it causes, and checks a guarantee on times or terms.
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { isReady } from '../../cluster/probes.js';
import { until } from '../../cluster/waiting.js';
import type { Fault, FaultContext } from './fault.js';

/** Further times that a fault has measured, by their names. */
type OwnTimes = Readonly<Record<string, number>>;

export function timedFault(fault: Fault): Fault {
  return {
    ...fault,
    isTimed: true,
    planNeeds: { workloads: ['writes'], ...fault.planNeeds },
    prepare(bed) {
      const { secure, full, during } = bed.plan;
      const isPlain = !secure && full === undefined && during.length === 0;
      return isPlain ? fault.prepare?.(bed) : 'a timed fault excludes --secure, --full and --during';
    },
  };
}

/**
 * Measures a fault that begins and ends while all servers follow one leader.
 *
 * @param inject gets the leader; the gap in the writes is measured until all clients are served after it
 * @param end makes all servers run again, and reach each other
 * @returns the number of new terms
 */
export async function measure(
  context: FaultContext,
  label: string,
  inject: (leader: number) => Promise<OwnTimes>,
  end?: (leader: number) => Promise<unknown>,
): Promise<number> {
  const { bed, loads, measurements, say } = context;
  const before = await settle(context);
  await loads.drain();
  loads.takeLongest();
  const own = await inject(before.leader);
  await loads.drain();
  const { gapMs, callMs } = loads.takeLongest();
  await end?.(before.leader);
  const terms = (await settle(context)).term - before.term;
  const { main = 'this build', servers } = bed.plan;
  const times = { ...own, 'gap in writes': gapMs, 'slowest call': callMs };
  measurements.add(`${main}, ${servers} servers: ${label}`, times, terms);
  say(`${label}: a gap of ${Math.round(gapMs)} ms, new terms: ${terms}`);
  return terms;
}

/** Waits until all servers are ready, and follow one leader. */
async function settle({
  bed: { cluster, members },
}: FaultContext): Promise<{ leader: number; term: number }> {
  await cluster.heal(LONG_TIMEOUT_MS);
  for (const id of members)
    await until(`server ${id} is ready`, () => isReady(cluster.port(id)), LONG_TIMEOUT_MS);
  const leader = await cluster.heal(LONG_TIMEOUT_MS);
  return { leader, term: await cluster.term(leader) };
}
