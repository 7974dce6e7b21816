import { setTimeout as sleep } from 'node:timers/promises';
import type { Prng } from '../../kit/prng.js';
import type { Measurements } from '../measurements.js';
import type { Operator } from '../operator.js';
import type { Plan } from '../plan.js';
import type { Testbed } from '../testbed.js';
import type { Loads } from '../workloads/workload.js';

/** Three times the guaranteed time of an election, because the servers share this machine with their clients. */
const AVAILABLE_WITHIN_MS = 15_000;

export interface FaultContext {
  readonly bed: Testbed;
  readonly operator: Operator;
  readonly loads: Loads;
  readonly measurements: Measurements;
  readonly prng: Prng;
  /** How often this fault has been injected before. A fault with variants takes them in turn. */
  readonly turn: number;
  readonly say: (line: string) => void;
}

export interface Fault {
  /** Whether it ends by itself, whatever the state of the cluster, and so can be injected during another fault. */
  readonly isTransient?: boolean;
  /** Whether it checks times or terms, and so needs an idle machine; see `timed.ts`. */
  readonly isTimed?: boolean;
  /** Whether it has clients of its own, and needs a cluster to itself; see `scripts/script.ts`. */
  readonly isScripted?: boolean;
  /** What the matrix and the random combinations put into a plan, so that the fault applies. */
  readonly planNeeds?: Partial<Plan>;
  /** Runs before the servers start. Returns the reason if the fault does not apply to this plan or machine. */
  prepare?(bed: Testbed): string | undefined;
  /** The reason if the fault does not apply to the cluster as it is now. */
  whyNot?(context: FaultContext): string | undefined;
  /** Injects the fault and ends it, so that all members run again. */
  inject(context: FaultContext): Promise<void>;
}

export function needsDisks({ plan }: Testbed): string | undefined {
  return plan.inMemory ? 'it needs data directories' : undefined;
}

export function needsThreeMembers({ bed }: FaultContext): string | undefined {
  return bed.members.length < 3 ? 'it needs three or more members' : undefined;
}

/** The variant for this turn. The seed decides with which one a run begins. */
export function variantOf<T>({ bed, turn }: FaultContext, variants: readonly [T, ...T[]]): T {
  return variants[(bed.plan.seed + turn) % variants.length] ?? variants[0];
}

/** A member, more often the leader than not. */
export async function victimOf({ bed, operator, prng }: FaultContext): Promise<number> {
  return prng.chance(0.5) ? operator.leader() : prng.pick(bed.members);
}

/** Lets a fault last for a while. If it leaves a majority intact, that majority must commit a write meanwhile. */
export async function endure({ bed, operator, prng }: FaultContext, serversLost: number): Promise<void> {
  const isAvailable = serversLost <= bed.minority && bed.plan.during.length === 0;
  // A fault that ends at once finds other bugs than one that outlasts an election or a lease.
  if (prng.chance(0.2)) return sleep(prng.between(0, 500));
  await sleep(prng.between(500, 5_000));
  if (!isAvailable) return;
  await operator
    .withClient((client) => client.updateFile('probe', 1, []), { deadlineMs: AVAILABLE_WITHIN_MS })
    .catch((cause: unknown) => {
      throw new Error(`a connected majority did not commit a write: ${String(cause)}`, { cause });
    });
}
