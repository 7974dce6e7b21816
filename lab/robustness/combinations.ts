// Plans that come from the lists of workloads and faults, so that a new entry in either list needs no scenario.
import { Prng } from '../kit/prng.js';
import { faults } from './faults/index.js';
import type { Plan } from './plan.js';
import { workloads } from './workloads/index.js';

const combinable = Object.entries(faults).filter(([, { planNeeds }]) => planNeeds?.workloads === undefined);

const drawnWorkloads = Object.keys(workloads).filter(
  (name) => (workloads[name]?.installs ?? workloads[name]?.isSolitary) !== true,
);

export const transientFaults = Object.keys(faults).filter((name) => faults[name]?.isTransient);

/** One plan for each fault, with every workload to which it applies. */
export function matrix(): Partial<Plan>[] {
  const unscripted = Object.entries(faults).filter(([, { isScripted }]) => isScripted !== true);
  return unscripted.map(([name, { isTransient, planNeeds }]) => ({
    workloads: Object.keys(workloads).filter((name) => workloads[name]?.isSolitary !== true),
    faults: [name],
    rounds: isTransient === true ? 4 : 2,
    ...planNeeds,
  }));
}

/** A pair of workloads under a pair of faults, in most plans with a further fault during each. */
export function randomPlan(seed: number): Partial<Plan> {
  const prng = new Prng(seed);
  const pair = prng.shuffle(combinable).slice(0, 2);
  const plan = {
    seed,
    workloads: prng.shuffle(drawnWorkloads).slice(0, 2),
    faults: pair.map(([name]) => name),
    during: prng.chance(0.7) ? prng.shuffle(transientFaults).slice(0, 2) : [],
    servers: prng.pick([3, 3, 4, 5]),
    secure: prng.chance(0.3),
    seconds: 30,
  };
  return pair.reduce<Partial<Plan>>((all, [, { planNeeds }]) => ({ ...all, ...planNeeds }), plan);
}

/** The runs of a plan: one for each fault if all are scripted, and otherwise the plan itself. */
export function runsOf(plan: Partial<Plan>): Partial<Plan>[] {
  const { faults: names = [] } = plan;
  if (names.length === 0 || !names.every((name) => faults[name]?.isScripted)) return [plan];
  return names.map((name) => ({ ...faults[name]?.planNeeds, ...plan, faults: [name] }));
}
