/** The election timeout (section 5.2), in ticks. */
export class ElectionTimer {
  elapsed = 0;
  timeout = 0;
  /** Whether the timeout was shortened because the leader is lost. */
  isShortened = false;

  constructor(private readonly randomTicks: () => number) {
    this.reset();
  }

  get ticksLeft(): number {
    return this.timeout - this.elapsed;
  }

  /** Restarts the timer with a new random timeout, so that servers do not time out together. */
  reset(): void {
    this.elapsed = 0;
    this.timeout = this.randomTicks();
    this.isShortened = false;
  }

  /** Makes the timer expire after `ticks` plus jitter, unless it would expire earlier anyway. */
  shorten(ticks: number): void {
    const jitter = this.randomTicks() % 2;
    this.timeout = Math.min(this.timeout, this.elapsed + ticks + jitter);
    this.isShortened = true;
  }

  /** Extends a shortened timeout so that at least `ticks` remain. */
  postpone(ticks: number): void {
    if (this.isShortened) this.timeout = Math.max(this.timeout, this.elapsed + ticks);
  }
}
