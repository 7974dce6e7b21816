/** Calls back at a fixed pace. */
export interface Ticker {
  start(onTick: () => void): void;
  stop(): void;
  /**
   * The next `quietTicks` ticks need not come on time, until this is called again: they may come together, before the
   * tick that follows them, or when {@link catchUp} is called.
   */
  putOff(quietTicks: number): void;
  /** Something is about to happen: ticks whose time has passed come now. */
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
 * The largest number of ticks that are put off. A process that was stalled cannot tell how many of these it has missed,
 * and each brings an election nearer although messages may wait to be read.
 */
const PUT_OFF_MAX = 15;

/**
 * Ticks on a fixed grid, so that lateness does not add up. Ticks missed while the process was stalled are
 * skipped, not replayed: a burst of them would start an election at once although messages wait to be read.
 *
 * While ticks are put off the process sleeps: an idle server would otherwise wake up a hundred times a second, only to
 * count.
 */
export class GridTicker implements Ticker {
  private onTick: (() => void) | undefined;
  private cancel = (): void => undefined;
  /** The times of the next pending tick, of the next one that may not be put off, and of the next wake-up. */
  private nextMs = 0;
  private neededMs = 0;
  private wakeMs = 0;
  private isTicking = false;

  constructor(
    private readonly tickMs: number,
    private readonly clock: Clock = systemClock,
    private readonly putOffMax = PUT_OFF_MAX,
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
    this.neededMs = this.nextMs + Math.min(quietTicks, this.putOffMax) * this.tickMs;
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

  /** Missed ticks never come: the grid continues as though that time had not passed. */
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
 * Runs a function soon, after work that is already queued; the returned function cancels it. The simulator brings its
 * own.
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

/** Gathers what comes in one turn of the event loop, and hands it over together. */
export class TurnBatch<Item> {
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

  /** Forgets what has not been handed over. */
  clear(): void {
    this.items = [];
  }
}

/**
 * Long work in short pieces, so that everything else gets its turn in between.
 *
 * @param step does one piece; false when that was the last
 * @returns a function that cancels the remaining pieces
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
