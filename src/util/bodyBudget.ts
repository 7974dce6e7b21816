import {
  Budget,
  type Holding,
  type Piece,
  RESERVE_SHARE,
  sizeOf,
  SMALL_SHARE,
  type Verdict,
} from './budget.js';

const FAST_BYTES_PER_POLL = 64 * 1024;

/** The large holders of a budget. */
interface Survey {
  /** Among those that still have to grow. */
  readonly least: Holding | undefined;
  /** Whether any has all that it needs, and will therefore give its memory back without a client's help. */
  readonly hasComplete: boolean;
}

/**
 * A budget for bodies, which grow chunk by chunk at the pace of their clients. A holder takes only what has arrived, and
 * names its remainder. There is no order of arrival, and nothing is set aside for anybody:
 *
 * 1. A chunk is granted if the body with the least remainder can still finish afterwards. A remainder counts with at
 *    most half the capacity, so that bodies of unknown length do not exclude each other.
 * 2. Unless a complete body is about to make room, one body, the runner, goes on regardless, even beyond the capacity.
 *    So bodies cannot deadlock, and the excess is about that of one body. A slow runner hands over: to the next waiter
 *    while memory is left, so that it delays nobody, and then to the body with the least remainder.
 * 3. Small bodies have their reserve, and do not count for the first two rules.
 */
export class BodyBudget extends Budget {
  private survey: Survey | undefined;
  private runner: { readonly holding: Holding; amountAtPoll: number } | undefined;

  protected override decide(holding: Holding, item: number | Piece, remainder: number): Verdict {
    const { capacity } = this;
    const size = sizeOf(item);
    const isSmall = holding.staysSmall(size + remainder, capacity);
    if (isSmall && this.smallTotal + this.waitingSmallTotal + size <= RESERVE_SHARE * capacity)
      return 'small';
    const freeBytes = capacity - this.used - size;
    if (size === 0 || freeBytes >= Math.min(remainder, capacity / 2)) return 'large';
    const { least, hasComplete } = (this.survey ??= this.surveyHoldings());
    if (freeBytes >= (least?.remainder ?? Infinity)) return 'large';
    if (hasComplete) return 'waits';
    if (this.runner === undefined && this.waiting === 0) this.chooseRunner(holding);
    return this.runner?.holding === holding ? 'large' : 'waits';
  }

  protected override admitWaiters(): void {
    if (this.runner === undefined) this.chooseRunner(this.waiters[0]?.holding);
    for (const waiter of this.waiters.sort((one, other) => one.holding.remainder - other.holding.remainder))
      this.tryAdmit(waiter, true);
  }

  protected override poll(): void {
    const { runner } = this;
    if (runner !== undefined) {
      const isSlow = runner.holding.amount - runner.amountAtPoll < FAST_BYTES_PER_POLL;
      runner.amountAtPoll = runner.holding.amount;
      const hasExcess = runner.holding.amount > 0 && this.used > (1 + SMALL_SHARE) * this.capacity;
      if (isSlow && !hasExcess) this.runner = undefined;
    }
    super.poll();
  }

  protected override update(holding: Holding, change: () => unknown): void {
    super.update(holding, change);
    this.survey = undefined;
    const hasEnded = holding.waiters.length === 0 && holding.remainder === 0;
    if (this.runner?.holding === holding && hasEnded) this.runner = undefined;
  }

  private chooseRunner(next: Holding | undefined): void {
    if (next === undefined) return;
    const { least = next } = (this.survey ??= this.surveyHoldings());
    const holding = this.used < this.capacity ? next : least;
    this.runner = { holding, amountAtPoll: holding.amount };
  }

  private surveyHoldings(): Survey {
    let least: Holding | undefined;
    let hasComplete = false;
    for (const holding of this.holdings) {
      if (!holding.isLarge) continue;
      if (holding.remainder === 0) hasComplete = true;
      else if (holding.remainder < (least?.remainder ?? Infinity)) least = holding;
    }
    return { least, hasComplete };
  }
}
