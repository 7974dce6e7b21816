/** The time budget for slices in one event-loop iteration, in milliseconds. */
const TURN_MS_MAX = 5;
/** The time that a job gets in the iteration in which it starts; small jobs finish within it. */
const FIRST_MS_MAX = 1;

/** Does a small part of a long job, well under a millisecond. False when the job is complete. Must not throw. */
type Slice = () => boolean;

/**
 * A cooperative scheduler for long jobs. However many are queued or started, together they take a bounded part of each
 * event-loop iteration, in round-robin order, so that timers and sockets are served in between.
 */
export class SliceQueue {
  private waiting: Slice[] = [];
  private isScheduled = false;
  /** The milliseconds left in this iteration for jobs that start in it. */
  private firstMsLeft = TURN_MS_MAX;
  private turnMs = TURN_MS_MAX;

  /** @param now in milliseconds; for tests */
  constructor(private readonly now: () => number = () => performance.now()) {}

  /** Starts a job synchronously if this iteration has time left, and continues it in later iterations. */
  begin(slice: Slice): void {
    if (this.firstMsLeft <= 0) {
      this.add(slice);
      return;
    }
    this.schedule();
    const beganAt = this.now();
    const more = this.runFor(slice, Math.min(FIRST_MS_MAX, this.firstMsLeft));
    this.firstMsLeft -= this.now() - beganAt;
    if (more) this.add(slice);
  }

  /** Defers a whole job to later iterations. */
  add(slice: Slice): void {
    this.waiting.push(slice);
    this.schedule();
  }

  /** Gives the jobs less time in this iteration, because other work advances only once in each iteration. */
  shortenTurn(): void {
    if (this.isScheduled) this.turnMs = FIRST_MS_MAX;
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(() => this.turn());
  }

  private turn(): void {
    this.isScheduled = false;
    this.firstMsLeft = TURN_MS_MAX;
    const endsAt = this.now() + this.turnMs;
    this.turnMs = TURN_MS_MAX;
    const round = this.waiting;
    const again: Slice[] = [];
    this.waiting = [];
    let taken = 0;
    for (const slice of round) {
      taken += 1;
      if (this.runFor(slice, Math.min(TURN_MS_MAX / round.length, endsAt - this.now()))) again.push(slice);
      if (this.now() >= endsAt) break;
    }
    const added = this.waiting;
    this.waiting = [...round.slice(taken), ...again, ...added];
    if (this.waiting.length > 0) this.schedule();
  }

  /** Repeats the slice until the job is complete (returns false) or the time is up (returns true). */
  private runFor(slice: Slice, budgetMs: number): boolean {
    const deadline = this.now() + budgetMs;
    while (slice()) {
      if (this.now() >= deadline) return true;
    }
    return false;
  }
}

/** The process-wide queue, since there is only one event loop. */
export const sliceQueue = new SliceQueue();
