import { Counter, Gauge, type Registry } from 'prom-client';
import type { BudgetUsage } from '../../util/budget.js';

/**
 * The metrics of the budgets, labelled by their names.
 * @returns a function that updates them all
 */
export function budgetMetrics(registry: Registry, budgets: ReadonlyMap<string, BudgetUsage>): () => void {
  const common = { labelNames: ['budget'], registers: [registry] };
  const gauge = (name: string, help: string): Gauge =>
    new Gauge({ name: `surfstore_budget_${name}`, help, ...common });
  const counter = (name: string, help: string): Counter =>
    new Counter({ name: `surfstore_budget_${name}_total`, help, ...common });
  const used = gauge('used', 'What calls hold of a budget: bytes, or a number of jobs, blocks or keys');
  const capacity = gauge('capacity', 'Present size of a budget, in the unit of surfstore_budget_used');
  const waiting = gauge('waiting', 'Calls that wait for a budget');
  const waits = counter('waits', 'Waits for a budget, however short');
  const refusals = counter(
    'refusals',
    'Calls that were refused because a budget had no room for them in time',
  );
  const evictions = counter(
    'evictions',
    'Calls that were ended, or cache entries that were dropped, to make room in a budget',
  );
  return () => {
    for (const each of [waits, refusals, evictions]) each.reset();
    for (const [name, budget] of budgets) {
      const labels = { budget: name };
      used.set(labels, budget.used);
      capacity.set(labels, budget.capacity);
      waiting.set(labels, budget.waiting);
      waits.inc(labels, budget.counts.waits);
      refusals.inc(labels, budget.counts.refusals);
      evictions.inc(labels, budget.counts.evictions);
    }
  };
}
