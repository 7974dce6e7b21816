// What an operator is told about a budget that is exhausted, in the log, by `health` and on the dashboard.

/** A budget counts as exhausted for this long after a call has last suffered from it. */
export const EXHAUSTED_SECONDS = 30;

const SLOW_UPLOADS = 'look for slow or numerous uploads';
const SLOW_READERS = 'look for clients that read large replies slowly';
const REFUSED = 'wait or are refused';

interface BudgetNote {
  readonly holds: string;
  readonly effect: string;
  readonly advice: string;
}

/**
 * The budgets whose exhaustion needs attention, by their label in the metrics. The others are caches, or only make the
 * calls of a busy server take turns.
 */
export const budgetNotes: ReadonlyMap<string, BudgetNote> = new Map(
  Object.entries({
    arriving: { holds: 'unfinished requests', effect: 'the oldest are cut off', advice: SLOW_UPLOADS },
    arrivingFromPeers: {
      holds: 'unfinished requests of other servers',
      effect: 'the oldest are cut off',
      advice: 'check the network between the servers',
    },
    queued: {
      holds: 'waiting requests',
      effect: 'large requests are refused',
      advice: 'send fewer large requests at once',
    },
    bodies: { holds: 'uploads', effect: `large writes ${REFUSED}`, advice: SLOW_UPLOADS },
    work: {
      holds: 'requests in progress',
      effect: `large requests ${REFUSED}`,
      advice: 'send fewer large requests at once',
    },
    renewals: {
      holds: 'renewals of leases',
      effect: `large renewals ${REFUSED}`,
      advice: 'renew fewer leases at once',
    },
    answers: { holds: 'large lists', effect: `large reads ${REFUSED}`, advice: SLOW_READERS },
    replies: { holds: 'unread replies', effect: `large reads ${REFUSED}`, advice: SLOW_READERS },
    pinned: {
      holds: 'old values in unread replies',
      effect: 'the largest replies are cut off',
      advice: SLOW_READERS,
    },
    streams: {
      holds: 'unread events of the etcd API',
      effect: 'slow streams are cut off',
      advice: 'look for watchers that read slowly',
    },
    watchers: {
      holds: 'watchers of the etcd API',
      effect: 'new watchers are refused',
      advice: 'use fewer watchers',
    },
  }),
);

/**
 * @param where such as `this server` or `servers 1 and 2`
 * @param budget may come from a newer release, and be unknown here
 */
export function exhaustedBudgetText(where: string, budget: string): string {
  const note = budgetNotes.get(budget);
  if (note === undefined) return `the budget "${budget}" is exhausted on ${where}: its log says what to do`;
  const { holds, effect, advice } = note;
  return `the memory for ${holds} (budget "${budget}") is exhausted on ${where}, so ${effect}: ${advice}, or use a larger heap`;
}
