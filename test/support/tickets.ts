import { createBudgets, type ServerBudgets } from '../../src/server/admission/budgets.js';
import type { Budget, Share } from '../../src/util/budget.js';
import type { WaitPolicy } from '../../src/wire/budgets.js';
import { Ticket } from '../../src/wire/ticket.js';

/** The ticket of a call without a connection. */
export function ticketOf(budgets = createBudgets(), waitPolicy: WaitPolicy = {}): Ticket {
  return new Ticket(budgets, {
    waitPolicy: () => waitPolicy,
    progress: () => undefined,
    evict: () => undefined,
  });
}

/** Budgets whose calls give up at the first poll. */
export function impatient(given: Partial<ServerBudgets>): ServerBudgets {
  return createBudgets({ waitPolicyOf: () => ({ timeoutMs: 0 }), ...given });
}

/** Takes the capacity, except for `left`. With less than nothing left, it also takes the reserve for small holders. */
export function occupy(budget: Budget, left = 0): Pick<Share, 'release'> {
  const { capacity } = budget;
  const sizes = [capacity - Math.max(0, left), ...Array<number>(left < 0 ? 4 : 0).fill(capacity / 32)];
  const shares = sizes.map((size) => {
    const share = budget.open();
    share.force(size);
    return share;
  });
  return { release: () => shares.forEach((share) => share.release()) };
}
