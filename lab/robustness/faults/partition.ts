import { endure, needsThreeMembers, variantOf, victimOf, type Fault } from './fault.js';

/** Cuts off a minority, or cuts a single link in one direction. Clients still reach every server. */
export const partition: Fault = {
  isTransient: true,
  whyNot: needsThreeMembers,
  async inject(context) {
    const { bed, prng } = context;
    const victim = await victimOf(context);
    const [peer = 0, ...rest] = prng.shuffle(bed.others(victim));
    const minority = [victim, ...rest].slice(0, prng.between(1, bed.minority));
    const isOneLink = variantOf(context, [false, false, true]);
    context.say(isOneLink ? `server ${victim} cannot call server ${peer}` : `servers ${minority.join(', ')}`);
    const heal = isOneLink ? bed.cut([[victim, peer]]) : bed.isolate(...minority);
    await endure(context, minority.length);
    heal();
  },
};
