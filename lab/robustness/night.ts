// Which runs fit into one night.
import { Prng } from '../kit/prng.js';
import { runsOf } from './combinations.js';
import { faults } from './faults/index.js';
import type { Plan } from './plan.js';
import { type Scenario, scenarios } from './scenarios.js';

/** Runs that can share the machine go two at a time, so a night lasts about nine minutes. */
const BUDGET_SECONDS = { shared: 540, alone: 270 };

export function needsIdleMachine({ faults: names = [] }: Partial<Plan>): boolean {
  return names.some((name) => faults[name]?.isTimed);
}

/** The core scenarios, and as many other runs as fit, in an order that the seed draws. */
export function nightlyRuns(seed: number): Partial<Plan>[] {
  const all = Object.values<Scenario>(scenarios).flatMap((scenario) =>
    runsOf(scenario.run).map((plan) => ({ ...scenario, plan })),
  );
  const core = all.filter(({ when }) => when === 'nightly');
  const inTurns = new Prng(seed).shuffle(all.filter(({ when }) => when === undefined));
  const left = { ...BUDGET_SECONDS };
  const chosen: typeof all = [];
  for (const run of [...core, ...inTurns]) {
    const stage = needsIdleMachine(run.plan) ? 'alone' : 'shared';
    if (run.when === undefined && run.seconds > left[stage]) continue;
    left[stage] -= run.seconds;
    chosen.push(run);
  }
  // The longest begin first, so that the two jobs end at about the same time.
  return chosen.sort((a, b) => b.seconds - a.seconds).map(({ plan }) => plan);
}
