import { BLOCK_BYTES_MAX } from '../../protocol/blocks.js';
import { ServiceError } from '../../protocol/errors.js';
import { BodyBudget } from '../../util/bodyBudget.js';
import { Budget, type BudgetUsage } from '../../util/budget.js';
import { Semaphore } from '../../util/semaphore.js';
import type { Budgets } from '../../wire/budgets.js';
import type { BlockBudgets } from '../blocks/clusterBlocks.js';
import { PinnedValues } from './pinnedValues.js';
import { BLOCK_READS_MIN, FIXED, type Plan, planBudgets, QUEUED_SHARE } from './plan.js';

/** The plan of a heap that is so large that every budget has its greatest size. */
const LARGEST_PLAN = planBudgets(2 ** 40);

/** Every budget of one server. */
export interface ServerBudgets extends Budgets, BlockBudgets {
  /** What the streams of the etcd API have sent, and their clients have not read yet. */
  readonly streams: Budget;
  /** The heap that the watchers of the etcd API take. It lasts, so a watcher that does not fit is refused at once. */
  readonly watchers: Budget;
  /** The encodings of recent events, which watchers share. */
  readonly eventBatches: Budget;
  /** The long commands that this server has proposed for its clients or followers, and that have no result yet. */
  readonly entries: Budget;
  /** The number of keys that the entries in flight delete or compare. */
  readonly touchedKeys: Budget;
  /** The sets of hashes that garbage collections build. */
  readonly scans: Budget;
}

/**
 * @param given replaces the budgets that the plan gives
 * @param plan the present plan
 */
export function createBudgets(
  given: Partial<ServerBudgets> = {},
  plan = (): Plan => LARGEST_PLAN,
): ServerBudgets {
  const planned = (name: keyof Plan['outside']): Budget => new Budget(() => plan().outside[name]);
  const queued = new Budget(() => QUEUED_SHARE * plan().outside.buffers);
  return {
    arriving: new Budget(() => plan().outside.buffers - queued.used),
    arrivingFromPeers: new Budget(FIXED.arrivingFromPeers),
    queued,
    bodies: new BodyBudget(() => plan().outside.bodies),
    work: new Budget(Infinity),
    renewals: new Budget(() => plan().renewals),
    turn: new Budget(FIXED.turn),
    jobs: new Budget(FIXED.jobs),
    inflations: new Budget(FIXED.inflations),
    answers: new Budget(Infinity),
    pinned: new PinnedValues(Infinity),
    replies: planned('replies'),
    streams: planned('streams'),
    watchers: new Budget(Infinity),
    eventBatches: planned('eventBatches'),
    caches: planned('caches'),
    blockReads: new Semaphore(() =>
      Math.max(BLOCK_READS_MIN, Math.floor(plan().outside.blockReads / BLOCK_BYTES_MAX)),
    ),
    blockWrites: new Semaphore(FIXED.blockWrites),
    entries: createEntriesBudget(() => 0),
    touchedKeys: new Budget(FIXED.touchedKeys),
    scans: planned('scans'),
    heapBytesMax: () => Infinity,
    waitPolicyOf: () => ({}),
    overloaded: (reason) => new ServiceError('overloaded', reason),
    ...given,
  };
}

/** The budgets by their names, which are also their labels in the metrics and must therefore stay. */
export function budgetsByName(budgets: ServerBudgets): ReadonlyMap<string, BudgetUsage> {
  return new Map(
    Object.entries(budgets).filter((entry): entry is [string, BudgetUsage] => typeof entry[1] !== 'function'),
  );
}

/**
 * An entry stays in the log when its call has given up, and has released its share. While many such entries are
 * uncommitted, nothing is admitted, or the log would grow by a whole budget for every timeout.
 */
export function createEntriesBudget(uncommittedBytes: () => number): Budget {
  const entries: Budget = new Budget((bytes) => {
    const abandonedBytes = uncommittedBytes() - entries.used;
    return abandonedBytes > FIXED.entries / 2 ? 0 : Math.max(FIXED.entries, bytes + FIXED.entries / 4);
  }, false);
  return entries;
}
