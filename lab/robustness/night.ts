// Which runs fit into one night.
import { runsOf } from './combinations.js';
import { faults } from './faults/index.js';
import type { Plan } from './plan.js';
import { type Scenario, scenarios } from './scenarios.js';

/** Runs that can share the machine go two at a time, so a night lasts about nine minutes. */
const BUDGET_SECONDS = { shared: 540, alone: 270 };

type Run = Scenario & { readonly plan: Partial<Plan> };

export function needsIdleMachine({ faults: names = [] }: Partial<Plan>): boolean {
  return names.some((name) => faults[name]?.isTimed);
}

/** The core scenarios, and those of the others whose turn it is. Consecutive seeds take the turns in order. */
export function nightlyRuns(seed: number): Partial<Plan>[] {
  const runs = Object.values<Scenario>(scenarios)
    .flatMap((scenario) => runsOf(scenario.run).map((plan) => ({ ...scenario, plan })))
    .sort(longestFirst);
  const shared = runs.filter(({ plan }) => !needsIdleMachine(plan));
  const alone = runs.filter(({ plan }) => needsIdleMachine(plan));
  return [...turnOf(seed, shared, BUDGET_SECONDS.shared), ...turnOf(seed, alone, BUDGET_SECONDS.alone)]
    .sort(longestFirst)
    .map(({ plan }) => plan);
}

/** Divides the runs into as few turns of about equal length as the budget allows. Each turn has the core runs. */
function turnOf(seed: number, runs: readonly Run[], budgetSeconds: number): readonly Run[] {
  const core = runs.filter(({ when }) => when === 'nightly');
  const others = runs.filter(({ when }) => when === undefined);
  const count = Math.ceil(secondsOf(others) / (budgetSeconds - secondsOf(core)));
  const turns = Array.from({ length: count }, () => [...core]);
  for (const run of others) turns.reduce((a, b) => (secondsOf(b) < secondsOf(a) ? b : a)).push(run);
  return turns[seed % count] ?? core;
}

function secondsOf(runs: readonly Run[]): number {
  return runs.reduce((sum, { seconds }) => sum + seconds, 0);
}

/** In this order, two jobs end at about the same time. */
function longestFirst(a: Run, b: Run): number {
  return b.seconds - a.seconds;
}
