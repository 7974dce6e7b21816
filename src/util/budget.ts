// A limit that many calls share, and the queue in front of it. The design is in src/server/admission/DESIGN.md.

/** Small holders may take this part of the capacity even while others wait, or while the budget is full. */
const RESERVE_SHARE = 1 / 8;
/** A holder is small up to this part of the capacity. */
const SMALL_SHARE = RESERVE_SHARE / 4;
/** While anybody waits, the waiters and the holders are polled at this interval. */
const POLL_MS = 100;
/**
 * A client has stalled if it moves fewer bytes within that many polls. Unlike a clock, polls stop with the process. The
 * kernel reports a reader's progress in steps of up to megabytes, so a large step earns more polls, up to a limit.
 */
const STALL = { bytes: 16 * 1024, polls: 80, earnedPollsMax: 250 };

/** Bytes that several holders may share. They count once, because they are in memory once. */
export interface Piece {
  readonly length: number;
}

/** What a budget asks the owner of a share. */
export interface Holder {
  /** Whether the holder has waited elsewhere already, and therefore passes most of the queue. */
  readonly isPreferred?: boolean;
  /**
   * Whether to stop waiting. Without this method, a wait has no limit.
   * @param stuckMs for how much of the wait neither the queue nor the client of a holder has moved
   */
  givesUp?(waitedMs: number, stuckMs: number): boolean;
  /** The bytes that the client has moved so far; undefined unless the holder is waiting for its client. */
  progress?(): number | undefined;
  /** The share has been taken away, and the holder must drop what the share stood for. */
  evict?(): void;
}

/** One holder's part of a budget. It can be used again after `release`. */
export interface Share {
  /** Includes the pieces that others hold too. */
  amount(): number;
  /** Adds to the share if that needs no wait. */
  tryAdd(item: number | Piece): boolean;
  /** Adds to the share, now or in turn. Resolves to false if the holder gives up, or releases the share meanwhile. */
  add(item: number | Piece): true | Promise<boolean>;
  /** Counts what exists already, even beyond the capacity. A negative number gives some back. */
  force(item: number | Piece): void;
  /** Sets the amount without waiting. Beyond the capacity, the oldest holders are evicted, except for a sole one. */
  hold(amount: number): void;
  release(): void;
}

interface Holding {
  readonly holder: Holder;
  amount: number;
  /** The part of `amount` that is not in pieces. */
  plainAmount: number;
  pieces: Piece[];
  isSmall: boolean;
  waits: number;
  lastProgress: number | undefined;
  stalledPolls: number;
}

interface Waiter {
  readonly holding: Holding;
  readonly item: number | Piece;
  readonly sinceMs: number;
  readonly end: (isAdmitted: boolean) => void;
}

/**
 * A weighted queue. Waiters are admitted in their order, with these exceptions:
 *
 * 1. Small holders pass the queue as long as they fit into a reserve beyond the capacity.
 * 2. A large holder that needs more goes first, because it frees nothing until it has finished.
 * 3. If all large holders are waiting, the first waiter runs alone, even beyond the capacity. So a call that is larger
 *    than the budget succeeds, and holders that grow cannot deadlock.
 * 4. While others wait, a holder whose client has stalled is evicted. Every second time, its room goes to the newest
 *    waiter, because the older ones have probably stalled too.
 * 5. Preferred waiters take turns with the others.
 */
export class Budget {
  /** Oldest first. */
  private readonly holdings = new Set<Holding>();
  /** How often each piece is held. A `Map` would keep released pieces until a full collection; see `SlotMap`. */
  private readonly pieces = new WeakMap<Piece, number>();
  private waiters: Waiter[] = [];
  private total = 0;
  private piecesTotal = 0;
  private wanted = 0;
  /** The amounts of the small holders that are not waiting, and of those that are. */
  private smallTotal = 0;
  private waitingSmallTotal = 0;
  /** The number of large holders that are not waiting. */
  private running = 0;
  private movedAtMs = 0;
  private isAdmissionDue = false;
  private isNewestNext = false;
  private timer: NodeJS.Timeout | undefined;

  /**
   * @param limit the capacity, or a function if it changes or depends on the amount that is asked for
   * @param mayRunAlone false if nothing may exceed the capacity; holders must not grow then
   */
  constructor(
    private readonly limit: number | ((amount: number) => number),
    private readonly mayRunAlone = true,
  ) {}

  get used(): number {
    return this.total;
  }

  /** The part of {@link used} that was not added as pieces. */
  get plainUsed(): number {
    return this.total - this.piecesTotal;
  }

  get capacity(): number {
    return this.capacityFor(0);
  }

  get waiting(): number {
    return this.waiters.length;
  }

  /** What is used and what the waiters ask for, together. */
  get demand(): number {
    return this.total + this.wanted;
  }

  open(holder: Holder = {}): Share {
    const holding: Holding = {
      holder,
      amount: 0,
      plainAmount: 0,
      pieces: [],
      isSmall: true,
      waits: 0,
      lastProgress: undefined,
      stalledPolls: 0,
    };
    return {
      amount: () => holding.amount,
      tryAdd: (item) => this.tryAdd(holding, item),
      add: (item) => this.tryAdd(holding, item) || this.enqueue(holding, item),
      force: (item) => this.force(holding, item),
      hold: (amount) => this.hold(holding, amount),
      release: () => this.release(holding),
    };
  }

  /** Holds this amount while the work runs. The wait for it has no limit. */
  async run<Result>(amount: number, work: () => Promise<Result>): Promise<Result> {
    const share = this.open();
    const admitted = share.add(amount);
    if (admitted !== true) await admitted;
    try {
      return await work();
    } finally {
      share.release();
    }
  }

  evictAll(): void {
    for (const holding of [...this.holdings]) this.evict(holding);
  }

  private tryAdd(holding: Holding, item: number | Piece, isFirst = this.waiters.length === 0): boolean {
    const size = sizeOf(item);
    const added = typeof item === 'number' || !this.pieces.has(item) ? size : 0;
    const capacity = this.capacityFor(size);
    const isSmall = !isLarge(holding) && holding.amount + size <= SMALL_SHARE * capacity;
    const isRunning = isLarge(holding) && holding.waits === 0;
    const reserve = RESERVE_SHARE * capacity;
    // A holder that grows may end up waiting with what it has taken, so such holders can block only each other.
    const reserved = this.smallTotal + (holding.amount > 0 ? this.waitingSmallTotal : 0);
    const isAlone = this.mayRunAlone && this.running === Number(isRunning) && this.smallTotal <= reserve;
    const hasTurn = isFirst || isRunning;
    const fits =
      added === 0 || (isSmall && reserved + size <= reserve) || (hasTurn && this.total + added <= capacity);
    const isAdmitted = fits || (hasTurn && isAlone);
    // A holder that runs alone counts as large. Otherwise small holders would take turns at growing without a limit.
    if (isAdmitted) this.force(holding, item, isSmall && fits);
    return isAdmitted;
  }

  private enqueue(holding: Holding, item: number | Piece): Promise<boolean> {
    return new Promise((end) => {
      const waiter = { holding, item, sinceMs: performance.now(), end };
      this.wanted += sizeOf(item);
      this.waiters.splice(this.placeFor(holding), 0, waiter);
      this.update(holding, () => (holding.waits += 1));
      this.timer ??= setInterval(() => this.poll(), POLL_MS).unref();
      this.reconsider();
    });
  }

  private placeFor(holding: Holding): number {
    if (isLarge(holding)) return 0;
    if (holding.holder.isPreferred !== true) return this.waiters.length;
    return this.waiters.findLastIndex((waiter) => waiter.holding.holder.isPreferred === true) + 2;
  }

  private force(holding: Holding, item: number | Piece, isSmall?: boolean): void {
    const size = typeof item === 'number' ? Math.max(item, -holding.plainAmount) : item.length;
    if (typeof item === 'number') {
      holding.plainAmount += size;
      this.total += size;
    } else {
      holding.pieces.push(item);
      this.countPiece(item, 1);
    }
    this.update(holding, () => {
      holding.amount += size;
      holding.isSmall = isSmall ?? holding.amount <= SMALL_SHARE * this.capacity;
    });
    if (size < 0) this.reconsider();
  }

  private hold(holding: Holding, amount: number): void {
    if (amount === holding.amount) return;
    this.force(holding, amount - holding.amount);
    if (amount === 0) return;
    for (const oldest of this.holdings) {
      if (this.holdings.size === 1 || this.total <= this.capacity) return;
      this.evict(oldest);
    }
  }

  private release(holding: Holding): void {
    if (holding.waits > 0) this.endWaits((waiter) => waiter.holding === holding);
    else if (holding.amount === 0) return;
    for (const piece of holding.pieces.splice(0)) this.countPiece(piece, -1);
    this.total -= holding.plainAmount;
    holding.lastProgress = undefined;
    this.update(holding, () => (holding.amount = holding.plainAmount = holding.stalledPolls = 0));
    this.reconsider();
  }

  private capacityFor(amount: number): number {
    return typeof this.limit === 'number' ? this.limit : this.limit(amount);
  }

  private countPiece(piece: Piece, change: 1 | -1): void {
    const count = this.pieces.get(piece) ?? 0;
    const added = count === 0 || count + change === 0 ? change * piece.length : 0;
    this.total += added;
    this.piecesTotal += added;
    if (count + change === 0) this.pieces.delete(piece);
    else this.pieces.set(piece, count + change);
  }

  /** Changes a holding, and with it the figures that depend on it. */
  private update(holding: Holding, change: () => unknown): void {
    this.tally(holding, -1);
    change();
    this.tally(holding, 1);
    if (holding.amount === 0) this.holdings.delete(holding);
    else this.holdings.add(holding);
  }

  private tally(holding: Holding, sign: 1 | -1): void {
    if (isLarge(holding)) this.running += holding.waits > 0 ? 0 : sign;
    else if (holding.waits > 0) this.waitingSmallTotal += sign * holding.amount;
    else this.smallTotal += sign * holding.amount;
  }

  private evict(holding: Holding): void {
    this.release(holding);
    holding.holder.evict?.();
  }

  /** Not at once, because a holder may release its share only to replace it. */
  private reconsider(): void {
    if (this.waiters.length === 0 || this.isAdmissionDue) return;
    this.isAdmissionDue = true;
    queueMicrotask(() => {
      this.isAdmissionDue = false;
      this.admitInOrder();
    });
  }

  private admitInOrder(): void {
    while (this.tryAdmit(0));
  }

  private tryAdmit(at: number): boolean {
    const waiter = this.waiters.at(at);
    if (waiter === undefined || !this.tryAdd(waiter.holding, waiter.item, true)) return false;
    this.waiters.splice(at, 1);
    this.movedAtMs = performance.now();
    this.endWait(waiter, true);
    return true;
  }

  private endWaits(isEnded: (waiter: Waiter) => boolean, isAdmitted = false): void {
    this.waiters = this.waiters.filter((waiter) => {
      if (!isEnded(waiter)) return true;
      this.endWait(waiter, isAdmitted);
      return false;
    });
  }

  private endWait({ holding, item, end }: Waiter, isAdmitted: boolean): void {
    this.wanted -= sizeOf(item);
    this.update(holding, () => (holding.waits -= 1));
    end(isAdmitted);
  }

  /** Evicts the largest first, and no more than the waiters need. */
  private evictStalled(): void {
    const stalled = [...this.holdings]
      .filter((holding) => this.hasStalled(holding))
      .sort((one, other) => other.amount - one.amount);
    for (const holding of stalled) {
      const isHarmless = holding.isSmall && this.smallTotal <= (RESERVE_SHARE * this.capacity) / 2;
      if (this.waiters.length === 0 || isHarmless) return;
      this.evict(holding);
      this.isNewestNext = !this.isNewestNext;
      if (this.isNewestNext) this.tryAdmit(-1);
      this.admitInOrder();
    }
  }

  /** Call once for each poll. */
  private hasStalled(holding: Holding): boolean {
    const progress = holding.waits > 0 ? undefined : holding.holder.progress?.();
    const { lastProgress } = holding;
    const moved =
      progress === undefined || lastProgress === undefined ? undefined : Math.abs(progress - lastProgress);
    if (moved === undefined || moved >= STALL.bytes) {
      holding.lastProgress = progress;
      if (moved !== undefined) this.movedAtMs = performance.now();
      const earnedPolls = Math.min(STALL.earnedPollsMax, Math.floor((moved ?? 0) / STALL.bytes));
      holding.stalledPolls = Math.min(0, holding.stalledPolls + 1, -earnedPolls);
    } else holding.stalledPolls += 1;
    return holding.stalledPolls >= STALL.polls;
  }

  private poll(): void {
    // The capacity may have grown, and the reserve may have room again.
    this.admitInOrder();
    this.endWaits(({ holding, item }) => this.tryAdd(holding, item, false), true);
    if (this.waiters.length > 0) this.evictStalled();
    const nowMs = performance.now();
    this.endWaits(
      ({ holding, sinceMs }) =>
        holding.holder.givesUp?.(nowMs - sinceMs, nowMs - Math.max(sinceMs, this.movedAtMs)) === true,
    );
    this.reconsider();
    if (this.waiters.length > 0) return;
    // The next waiter must not find the progress of all the time in between.
    for (const holding of this.holdings) holding.lastProgress = undefined;
    clearInterval(this.timer);
    this.timer = undefined;
  }
}

function sizeOf(item: number | Piece): number {
  return typeof item === 'number' ? item : item.length;
}

function isLarge({ amount, isSmall }: Holding): boolean {
  return amount > 0 && !isSmall;
}
