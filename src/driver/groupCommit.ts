import { type Clock, type Defer, atOnce, EventLoopBatch } from './clock.js';

/**
 * The batching window is the time that the last group took, within these limits, so it suits machines of any speed.
 * It is extended as long as each window brings back `RETURNING` (1/8) of the expected clients.
 */
const WINDOW_MS_MIN = 2;
const WINDOW_MS_MAX = 10;
const RETURNING = 1 / 8;
/** The longest that a group waits for the previous group, which may never complete without a majority.
 * After this time, the clients of a completed group are no longer expected either. */
const IN_FLIGHT_WAIT_MS_MAX = 20;
/**
 * A wait pays off if the process was idle during it for at most this multiple of the time that the group then took to
 * complete. Time spent reading other clients' requests does not count as idle.
 */
const WORTH = 2;
/**
 * After a wait that did not pay off, no group waits for clients for a number of windows. That number grows exponentially
 * unless most waits pay off.
 */
const PAUSE_WINDOWS_MAX = 64;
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
  private windowMs = WINDOW_MS_MIN;
  private releasedAtMs = 0;
  private answeredAtMs = 0;
  /** Until then, groups are sent without waiting for clients. */
  private pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** The length of the pause after the next wait that does not pay off. */
  private pauseWindows = 1;
  private timer: { readonly isForClients: boolean; readonly cancel: () => void } | undefined;
  /** {@link idleMs} when a group began to wait for clients; undefined if none has since the last answer. */
  private idleBefore: number | undefined;
  /** The idle time of the last group's wait, if most of the expected clients returned during it. */
  private waitedMs: number | undefined;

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
    this.idleBefore = this.waitedMs = undefined;
  }

  private consider(): void {
    const { clock, groupIntervalMs } = this.options;
    if (clock === undefined) this.release();
    else if (this.inFlight > 0)
      this.waitFor(clock, Math.min(IN_FLIGHT_WAIT_MS_MAX, groupIntervalMs?.() ?? Infinity), false);
    else if (this.held.length < this.expected && this.mayWait(clock.now())) {
      this.idleBefore ??= this.idleMs(clock);
      this.waitFor(clock, this.windowMs, true);
    } else {
      this.endWait(clock);
      this.release();
    }
  }

  private endWait(clock: Clock): void {
    if (this.idleBefore !== undefined) this.waitedMs = this.idleMs(clock) - this.idleBefore;
  }

  private mayWait(nowMs: number): boolean {
    const isRecent = this.idleBefore !== undefined || nowMs - this.answeredAtMs < IN_FLIGHT_WAIT_MS_MAX;
    return isRecent && nowMs >= this.pausedUntilMs;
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
        // A few stragglers do not make the wait useless. They join the next group.
        if (this.held.length > Math.max(1, this.expected / 2)) this.endWait(clock);
        else this.pause(clock.now());
        this.release();
      }
    });
    this.timer = { isForClients, cancel };
  }

  /** Once a group is answered, checks whether its wait paid off. It may have been ended only by unrelated clients. */
  private evaluateWait(): void {
    const { waitedMs } = this;
    this.idleBefore = this.waitedMs = undefined;
    this.answeredAtMs = this.options.clock?.now() ?? 0;
    const groupMs = this.answeredAtMs - this.releasedAtMs;
    this.windowMs = Math.min(Math.max(WINDOW_MS_MIN, Math.round(groupMs)), WINDOW_MS_MAX);
    if (waitedMs === undefined) return;
    if (waitedMs > WORTH * groupMs) this.pause(this.answeredAtMs);
    else this.pauseWindows = Math.max(1, DECAY * this.pauseWindows);
  }

  private idleMs(clock: Clock): number {
    return this.options.idleMs?.() ?? clock.now();
  }

  private pause(nowMs: number): void {
    this.pausedUntilMs = nowMs + this.pauseWindows * this.windowMs;
    this.pauseWindows = Math.min(PAUSE_WINDOWS_MAX, GROWTH * this.pauseWindows);
  }

  private release(): void {
    const { held } = this;
    this.stopTimer();
    this.held = [];
    this.inFlight += held.length;
    this.releasedAtMs = this.options.clock?.now() ?? 0;
    this.handOver(held);
  }

  private stopTimer(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }
}
