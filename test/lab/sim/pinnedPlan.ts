import { generatePlan } from '../../../lab/sim/generatePlan.js';
import type { FaultKind } from '../../../lab/sim/faults.js';
import type { Plan } from '../../../lab/sim/plan.js';

/** Never extend this list. */
const kindsToChoose: readonly FaultKind[] = [
  ...(['crash', 'kill', 'pause', 'diskFailure', 'slowDisk'] as const),
  ...(['partition', 'bridge', 'isolate', 'deafen', 'mute', 'slowLinks'] as const),
];

/** For tests whose seeds were chosen for what they show: a new kind of fault does not change these plans. */
export function pinnedPlan(seed: number, limits: Parameters<typeof generatePlan>[1] = {}): Plan {
  return generatePlan(seed, { kindsToChoose, ...limits });
}
