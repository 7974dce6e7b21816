import { endure, needsThreeMembers, victimOf, type Fault } from './fault.js';

/** Latency and a limited bandwidth on the links to one server, or to all. */
export const slowLink: Fault = {
  isTransient: true,
  whyNot: needsThreeMembers,
  async inject(context) {
    const { bed, prng } = context;
    const slow = prng.chance(0.5) ? bed.members : [await victimOf(context)];
    const delayMs = prng.between(20, slow.length > 1 ? 200 : 700);
    const mbit = prng.pick([10, 50]);
    const ports = slow.flatMap((to) => bed.others(to).flatMap((from) => bed.portsOf([from, to])));
    context.say(`${delayMs} ms and ${mbit} Mbit/s to servers ${slow.join(', ')}`);
    bed.host.set({ slowPorts: { ports, delayMs, bytesPerMs: (mbit * 1_000) / 8 } });
    await endure(context, 0);
    bed.host.set({ slowPorts: undefined });
  },
};
