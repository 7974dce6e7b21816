/**
 * A client has stalled if it moves fewer bytes within that many polls. Unlike a clock, polls stop with the process. The
 * kernel reports a reader's progress in steps of up to megabytes, so a short wait of others evicts nobody.
 */
const STALL = { bytes: 16 * 1024, polls: 80, pollsWithWaiters: 10 };

/** Distinguishes a client that has stalled from one that is only slow. */
export class StallWatch {
  private lastProgress: number | undefined;
  private stalledPolls = 0;
  /** Those of the stalled polls at which others were waiting. */
  private blockingPolls = 0;

  /** @param progress the bytes that the client has moved so far; undefined unless the server is waiting for it */
  poll(progress: number | undefined, hasWaiters: boolean): 'moving' | 'stalled' | 'undecided' {
    const { lastProgress } = this;
    const isComparable = progress !== undefined && lastProgress !== undefined;
    if (!isComparable || Math.abs(progress - lastProgress) >= STALL.bytes) {
      this.lastProgress = progress;
      this.stalledPolls = this.blockingPolls = 0;
      return isComparable ? 'moving' : 'undecided';
    }
    this.stalledPolls += 1;
    if (hasWaiters) this.blockingPolls += 1;
    const hasStalled = this.stalledPolls >= STALL.polls && this.blockingPolls >= STALL.pollsWithWaiters;
    return hasStalled ? 'stalled' : 'undecided';
  }
}
