/** Calls back at a fixed interval. */
export interface Ticker {
  start(onTick: () => void): void;
  stop(): void;
  /**
   * Allows the next `quietTicks` ticks to be deferred, until this is called again. Deferred ticks are delivered
   * together, either before the tick that follows them or when {@link catchUp} is called.
   */
  putOff(quietTicks: number): void;
  /** Delivers the deferred ticks that are due. Called before any other event is handled. */
  catchUp(): void;
}

/** The two functions of the host that a ticker needs; times in milliseconds from any fixed origin. */
export interface Clock {
  now(): number;
  /** Calls back once after `delayMs`; the returned function cancels it. */
  schedule(delayMs: number, callback: () => void): () => void;
}

export const systemClock: Clock = {
  now: () => performance.now(),
  schedule: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

/**
 * The maximum number of deferred ticks. A stalled process cannot tell how many of them it has missed, and each one
 * brings an election closer even though messages may be waiting to be read.
 */
const DEFERRED_TICKS_MAX = 15;

/**
 * Ticks on a fixed schedule, so that timer delays do not accumulate. Ticks missed while the process was stalled are
 * skipped, not replayed: a burst of them would start an election immediately even though messages are waiting to be
 * read.
 *
 * The process sleeps while ticks are deferred; otherwise an idle server would wake up a hundred times a second just to
 * increment counters.
 */
export class GridTicker implements Ticker {
  private onTick: (() => void) | undefined;
  private cancel = (): void => undefined;
  /** The times of the next pending tick, of the next tick that cannot be deferred, and of the next wake-up. */
  private nextMs = 0;
  private neededMs = 0;
  private wakeMs = 0;
  private isTicking = false;

  constructor(
    private readonly tickMs: number,
    private readonly clock: Clock = systemClock,
    private readonly deferredTicksMax = DEFERRED_TICKS_MAX,
  ) {}

  start(onTick: () => void): void {
    this.stop();
    this.onTick = onTick;
    this.nextMs = this.neededMs = this.clock.now() + this.tickMs;
    this.sleep();
  }

  stop(): void {
    this.cancel();
    this.onTick = undefined;
  }

  putOff(quietTicks: number): void {
    this.neededMs = this.nextMs + Math.min(quietTicks, this.deferredTicksMax) * this.tickMs;
    const isLate = this.ticksBetween(this.neededMs, this.wakeMs) > 0;
    if (isLate && this.onTick !== undefined && !this.isTicking) this.sleep();
  }

  catchUp(): void {
    if (this.onTick === undefined || this.isTicking) return;
    const putOff = this.ticksBetween(this.nextMs, this.wakeMs);
    if (putOff <= 0) return;
    const passed = Math.floor((this.clock.now() - this.nextMs) / this.tickMs) + 1;
    this.tick(Math.min(passed, putOff));
  }

  private wake(): void {
    this.skip(Math.floor((this.clock.now() - this.wakeMs) / this.tickMs));
    const { onTick } = this;
    if (this.ticksBetween(this.wakeMs, this.neededMs) <= 0)
      this.tick(this.ticksBetween(this.nextMs, this.wakeMs) + 1);
    if (this.onTick === onTick) this.sleep();
  }

  /** Drops missed ticks: the schedule continues as if that time had not passed. */
  private skip(missed: number): void {
    if (missed <= 0) return;
    this.nextMs += missed * this.tickMs;
    this.neededMs += missed * this.tickMs;
    this.wakeMs += missed * this.tickMs;
  }

  private tick(count: number): void {
    const { onTick } = this;
    this.isTicking = true;
    for (let done = 0; done < count && onTick !== undefined && this.onTick === onTick; done += 1) {
      this.nextMs += this.tickMs;
      this.neededMs = this.nextMs;
      onTick();
    }
    this.isTicking = false;
  }

  private sleep(): void {
    this.cancel();
    this.wakeMs = this.neededMs;
    this.cancel = this.clock.schedule(Math.max(0, this.wakeMs - this.clock.now()), () => this.wake());
  }

  private ticksBetween(fromMs: number, toMs: number): number {
    return Math.round((toMs - fromMs) / this.tickMs);
  }
}

/**
 * Runs a function after the work that is already queued; the returned function cancels it. The simulator supplies its
 * own implementation.
 */
export type Defer = (run: () => void) => () => void;

export const systemDefer: Defer = (run) => {
  const handle = setImmediate(run);
  return () => clearImmediate(handle);
};

/** Runs the function immediately. */
export const atOnce: Defer = (run) => {
  run();
  return () => undefined;
};

/** Collects the items added during one event-loop iteration, and delivers them as one batch. */
export class EventLoopBatch<Item> {
  private items: Item[] = [];

  constructor(
    private readonly endOfTurn: Defer,
    private readonly handOver: (items: readonly Item[]) => void,
  ) {}

  add(item: Item): void {
    if (this.items.push(item) > 1) return;
    this.endOfTurn(() => {
      const { items } = this;
      this.items = [];
      if (items.length > 0) this.handOver(items);
    });
  }

  /** Discards the items that have not been delivered. */
  clear(): void {
    this.items = [];
  }
}

/**
 * Runs a long task in short steps, yielding to the event loop between them.
 *
 * @param step performs one step; returns false after the last
 * @returns a function that cancels the remaining steps
 */
export function inPieces(defer: Defer, step: () => boolean): () => void {
  let cancel = (): void => undefined;
  const next = (): void => {
    cancel = defer(() => {
      if (step()) next();
    });
  };
  next();
  return () => cancel();
}
