import { type Clock, type Defer, atOnce, EventLoopBatch } from './clock.js';

/**
 * The batching window in milliseconds. It is extended as long as each window brings back `RETURNING` (1/8) of the
 * expected clients.
 */
const RETURN_MS = 2;
const RETURNING = 1 / 8;
/** The longest that a group waits for the previous group, which may never complete without a majority. */
const IN_FLIGHT_WAIT_MS_MAX = 20;
/**
 * A wait pays off if the process was idle during it for at most this multiple of the time that the group then took to
 * complete. Time spent reading other clients' requests does not count as idle.
 */
const WORTH = 2;
/**
 * After a wait that did not pay off, a number of groups are sent without waiting for clients. That number grows
 * exponentially unless most waits pay off.
 */
const WITHOUT_WAIT_MAX = 1024;
const GROWTH = 8;
const DECAY = 1 / 2;

/** How client requests are batched. */
export interface GroupOptions {
  /**
   * Calls back at the end of the current event-loop iteration, so that all client requests received during it reach the
   * core in one step.
   *
   * @default immediately, so that each request is a separate step
   */
  readonly endOfTurn?: Defer;
  /** Lets groups of requests wait for each other, to share a commit. @default they never wait */
  readonly clock?: Clock;
  /** This process's total idle time so far, in milliseconds. @default all elapsed time counts as idle */
  readonly idleMs?: () => number;
  /** Shortens the wait for the previous group, if the links can carry several groups at once. @default it is 20 ms */
  readonly groupIntervalMs?: () => number;
}

/**
 * Batches client requests, so that many of them share one fsync and one round trip to a majority (group commit, Helland
 * et al. 1987).
 *
 * Closed-loop clients, which send a new request as soon as they get a response, would otherwise split into two
 * alternating groups, each waiting for the other's fsync and round trip. So a group is sent once the previous group has
 * completed and its clients have sent their next requests. If clients do not return promptly, groups soon stop waiting
 * for them.
 */
export class GroupCommit<Request> {
  private readonly batch: EventLoopBatch<Request>;
  private held: readonly Request[] = [];
  /** The number of requests in flight: passed to the core and not yet answered. */
  private inFlight = 0;
  /** The number of clients that were active when the last group was done. */
  private expected = 0;
  /** How many of the next groups are sent without waiting for clients. */
  private groupsWithoutWait = 0;
  /** The value that `groupsWithoutWait` takes after the next wait that does not pay off. */
  private groupsWithoutWaitNext = 1;
  private timer: { readonly isForClients: boolean; readonly cancel: () => void } | undefined;
  /** {@link idleMs} when a group began to wait for clients; undefined if none has since the last answer. */
  private idleBefore: number | undefined;
  /** The last wait during which all expected clients returned: its idle time, and when it ended. */
  private waited: { readonly idleMs: number; readonly until: number } | undefined;

  constructor(
    private readonly options: GroupOptions,
    private readonly handOver: (group: readonly Request[]) => void,
  ) {
    this.batch = new EventLoopBatch(options.endOfTurn ?? atOnce, (requests) => {
      this.held = this.held.length === 0 ? requests : [...this.held, ...requests];
      this.consider();
    });
  }

  add(request: Request): void {
    this.batch.add(request);
  }

  /** Call when requests may have been answered. @param inFlight the number of requests still in flight */
  answered(inFlight: number): void {
    const answered = this.inFlight - inFlight;
    if (answered <= 0) return;
    this.inFlight = inFlight;
    if (inFlight > 0) return;
    this.evaluateWait();
    this.expected = answered + this.held.length;
    if (this.held.length > 0) this.consider();
  }

  /** Sends the held requests without waiting any longer. */
  flush(): void {
    if (this.held.length > 0) this.release();
  }

  /** Discards the requests that have not been sent. */
  clear(): void {
    this.stopTimer();
    this.batch.clear();
    this.held = [];
    this.inFlight = this.expected = 0;
    this.idleBefore = this.waited = undefined;
  }

  private consider(): void {
    const { clock, groupIntervalMs } = this.options;
    if (clock === undefined) this.release();
    else if (this.inFlight > 0)
      this.waitFor(clock, Math.min(IN_FLIGHT_WAIT_MS_MAX, groupIntervalMs?.() ?? Infinity), false);
    else if (this.groupsWithoutWait === 0 && this.held.length < this.expected) {
      this.idleBefore ??= this.idleMs(clock);
      this.waitFor(clock, RETURN_MS, true);
    } else {
      if (this.idleBefore !== undefined)
        this.waited = { idleMs: this.idleMs(clock) - this.idleBefore, until: clock.now() };
      this.release();
    }
  }

  private waitFor(clock: Clock, ms: number, isForClients: boolean): void {
    if (this.timer?.isForClients === isForClients) return;
    this.stopTimer();
    const { length } = this.held;
    const cancel = clock.schedule(ms, () => {
      this.timer = undefined;
      if (!isForClients) this.release();
      else if (this.held.length - length >= RETURNING * this.expected) this.waitFor(clock, ms, true);
      else {
        this.release();
        this.backOffWaiting();
      }
    });
    this.timer = { isForClients, cancel };
  }

  /** Once a group is answered, checks whether its wait paid off. It may have been ended only by unrelated clients. */
  private evaluateWait(): void {
    const { waited, options } = this;
    this.idleBefore = this.waited = undefined;
    if (waited === undefined || options.clock === undefined) return;
    if (waited.idleMs > WORTH * (options.clock.now() - waited.until)) this.backOffWaiting();
    else this.groupsWithoutWaitNext = Math.max(1, DECAY * this.groupsWithoutWaitNext);
  }

  private idleMs(clock: Clock): number {
    return this.options.idleMs?.() ?? clock.now();
  }

  private backOffWaiting(): void {
    this.groupsWithoutWait = this.groupsWithoutWaitNext;
    this.groupsWithoutWaitNext = Math.min(WITHOUT_WAIT_MAX, GROWTH * this.groupsWithoutWaitNext);
  }

  private release(): void {
    const { held } = this;
    this.stopTimer();
    this.held = [];
    this.inFlight += held.length;
    this.groupsWithoutWait = Math.max(0, this.groupsWithoutWait - 1);
    this.handOver(held);
  }

  private stopTimer(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }
}
