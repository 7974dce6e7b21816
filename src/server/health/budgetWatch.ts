import { budgetNotes, EXHAUSTED_SECONDS } from '../../health/budgetNotes.js';
import type { Budget } from '../../util/budget.js';

/** Shorter waits are the ordinary queueing of a busy server. */
const LONG_WAIT_MS = 2_000;

/** Finds the budgets that have recently kept a call waiting for long, refused one, or ended one. */
export class BudgetWatch {
  private seconds = 0;
  /** For each budget that was ever exhausted: its refusals and evictions so far, and when it was last found so. */
  private readonly findings = new Map<string, { readonly losses: number; readonly atSeconds: number }>();

  constructor(private readonly budgets: ReadonlyMap<string, Pick<Budget, 'counts' | 'longestWaitMs'>>) {}

  /** The names of those budgets. */
  get exhausted(): string[] {
    return [...this.findings].flatMap(([name, { atSeconds }]) =>
      this.seconds - atSeconds < EXHAUSTED_SECONDS ? name : [],
    );
  }

  /** To be called every second. */
  check(): void {
    this.seconds += 1;
    for (const [name, { counts, longestWaitMs }] of this.budgets) {
      if (!budgetNotes.has(name)) continue;
      const losses = counts.refusals + counts.evictions;
      if (longestWaitMs >= LONG_WAIT_MS || losses > (this.findings.get(name)?.losses ?? 0))
        this.findings.set(name, { losses, atSeconds: this.seconds });
    }
  }
}
