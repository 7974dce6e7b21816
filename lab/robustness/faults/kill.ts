import { setTimeout as sleep } from 'node:timers/promises';
import { endure, needsThreeMembers, variantOf, type Fault, type FaultContext } from './fault.js';

/** SIGKILL for one, some or all servers, and sometimes again while a server starts. */
export const kill: Fault = {
  isTransient: true,
  prepare: ({ plan }) =>
    plan.inMemory && plan.during.length > 0
      ? 'in memory, a killed server must catch up before the next fault'
      : undefined,
  whyNot: (context) => (context.bed.plan.inMemory ? needsThreeMembers(context) : undefined),
  inject: (context) =>
    context.bed.exclusively(async () => {
      const { bed, prng } = context;
      const victims = await victimsOf(context);
      context.say(`servers ${victims.join(', ')}`);
      await bed.cluster.kill(...victims);
      await endure(context, victims.length);
      if (prng.chance(0.3)) {
        const starting = bed.launch(prng.pick(victims));
        await sleep(prng.between(100, 800));
        await starting.kill();
      }
      await bed.start(...victims);
      if (bed.plan.inMemory) await context.operator.untilHealthy();
    }),
};

async function victimsOf(context: FaultContext): Promise<readonly number[]> {
  const { members, minority, plan } = context.bed;
  const most = plan.inMemory ? [] : [members.length, members.length - minority];
  const variant = variantOf<'leader' | number>(context, ['leader', ...most, Math.max(1, minority)]);
  return variant === 'leader'
    ? [await context.operator.leader()]
    : context.prng.shuffle(members).slice(0, variant);
}
