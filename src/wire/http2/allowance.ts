/** A token bucket that may go into debt. */
export class Allowance {
  private tokens: number;
  private refilledAtMs = performance.now();

  constructor(
    private readonly burst: number,
    private readonly perSecond: number,
  ) {
    this.tokens = burst;
  }

  /** @returns the time until the debt is paid, or 0 without a debt */
  spend(cost: number): number {
    const nowMs = performance.now();
    const refill = ((nowMs - this.refilledAtMs) * this.perSecond) / 1_000;
    this.tokens = Math.min(this.burst, this.tokens + refill) - cost;
    this.refilledAtMs = nowMs;
    return Math.max(0, (-1_000 * this.tokens) / this.perSecond);
  }
}
