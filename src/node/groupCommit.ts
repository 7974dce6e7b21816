import { type Clock, type Defer, atOnce, TurnBatch } from './clock.js';

/**
 * A group keeps waiting for clients that have just been answered while an eighth of them return in each such interval,
 * in milliseconds.
 */
const RETURN_MS = 2;
const RETURNING = 1 / 8;
/** How long a group waits for the one before it: without a majority that one may never be done. */
const TURN_MS_MAX = 20;
/**
 * A wait is worth it if this process was idle meanwhile for at most this many times as long as the group then needed for
 * its answer. Time in which it reads the requests of the others is not lost.
 */
const WORTH = 2;
/**
 * After a useless wait, some groups are sent without waiting for clients. Their number grows unless most waits are
 * worth it.
 */
const WITHOUT_WAIT_MAX = 1024;
const GROWTH = 8;
const DECAY = 1 / 2;

/** How the requests of clients are gathered. */
export interface GroupOptions {
  /**
   * Calls back when everything that arrives in this turn of the event loop has been taken in: what clients ask for
   * meanwhile reaches the core in one step.
   *
   * @default at once, so that each request is a step of its own
   */
  readonly endOfTurn?: Defer;
  /** Lets groups of requests wait for each other, to share a commit. @default they never wait */
  readonly clock?: Clock;
  /** This process's total idle time so far, in milliseconds. @default all the time */
  readonly idleMs?: () => number;
}

/**
 * Gathers what clients ask for, so that many share one sync and one exchange with a majority (group commit, Helland et
 * al. 1987).
 *
 * Clients that ask again as soon as they are answered would fall into two groups that take turns, and each of them
 * would wait for the sync and the exchange of the other. So a group is sent when the one before it is done and its
 * clients are back. Where they do not come back immediately, groups soon stop waiting for them.
 */
export class GroupCommit<Request> {
  private readonly turn: TurnBatch<Request>;
  private held: readonly Request[] = [];
  /** The number of requests that have been handed over and not answered. */
  private underWay = 0;
  /** The number of clients that were active when the last group was done. */
  private expected = 0;
  /** How many of the next groups are sent without waiting for clients. */
  private groupsWithoutWait = 0;
  /** The same after the next useless wait. */
  private groupsWithoutWaitNext = 1;
  private timer: { readonly isForClients: boolean; readonly cancel: () => void } | undefined;
  /** {@link idleMs} when a group began to wait for clients; undefined if none has since the last answer. */
  private idleBefore: number | undefined;
  /** The last wait that brought all clients back: the idle time in it, and when it ended. */
  private waited: { readonly idleMs: number; readonly until: number } | undefined;

  constructor(
    private readonly options: GroupOptions,
    private readonly handOver: (group: readonly Request[]) => void,
  ) {
    this.turn = new TurnBatch(options.endOfTurn ?? atOnce, (requests) => {
      this.held = this.held.length === 0 ? requests : [...this.held, ...requests];
      this.consider();
    });
  }

  add(request: Request): void {
    this.turn.add(request);
  }

  /** To be called when requests may have been answered. @param underWay the number that still wait for their answer */
  answered(underWay: number): void {
    const answered = this.underWay - underWay;
    if (answered <= 0) return;
    this.underWay = underWay;
    if (underWay > 0) return;
    this.judgeWait();
    this.expected = answered + this.held.length;
    if (this.held.length > 0) this.consider();
  }

  /** Hands over everything without waiting any longer. */
  flush(): void {
    if (this.held.length > 0) this.release();
  }

  /** Forgets what has not been handed over. */
  clear(): void {
    this.stopTimer();
    this.turn.clear();
    this.held = [];
    this.underWay = this.expected = 0;
    this.idleBefore = this.waited = undefined;
  }

  private consider(): void {
    const { clock } = this.options;
    if (clock === undefined) this.release();
    else if (this.underWay > 0) this.waitFor(clock, TURN_MS_MAX, false);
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
        this.waitedInVain();
      }
    });
    this.timer = { isForClients, cancel };
  }

  /** The last group is answered: other clients may have come, too, and then it has waited for too long. */
  private judgeWait(): void {
    const { waited, options } = this;
    this.idleBefore = this.waited = undefined;
    if (waited === undefined || options.clock === undefined) return;
    if (waited.idleMs > WORTH * (options.clock.now() - waited.until)) this.waitedInVain();
    else this.groupsWithoutWaitNext = Math.max(1, DECAY * this.groupsWithoutWaitNext);
  }

  private idleMs(clock: Clock): number {
    return this.options.idleMs?.() ?? clock.now();
  }

  private waitedInVain(): void {
    this.groupsWithoutWait = this.groupsWithoutWaitNext;
    this.groupsWithoutWaitNext = Math.min(WITHOUT_WAIT_MAX, GROWTH * this.groupsWithoutWaitNext);
  }

  private release(): void {
    const { held } = this;
    this.stopTimer();
    this.held = [];
    this.underWay += held.length;
    this.groupsWithoutWait = Math.max(0, this.groupsWithoutWait - 1);
    this.handOver(held);
  }

  private stopTimer(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }
}
