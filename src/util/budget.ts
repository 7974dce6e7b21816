// A limit that many calls share, and the queue in front of it. The design is in src/server/admission/DESIGN.md.
import { LinkedList } from './linkedList.js';
import { StallWatch } from './stallWatch.js';

/** Small holders may take this part of the capacity even while others wait, or while the budget is full. */
export const RESERVE_SHARE = 1 / 8;
/** A holder is small up to this part of the capacity. */
export const SMALL_SHARE = RESERVE_SHARE / 4;
/** The waiters, and the holders that depend on a client, are polled at this interval. */
export const POLL_MS = 100;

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
   * @param stuckMs for how much of the wait the queue, the holders and their clients have made no progress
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
  /**
   * Adds to the share if that needs no wait.
   * @param remainder for a `BodyBudget`: the most that the holder will need besides, before it can finish
   */
  tryAdd(item: number | Piece, remainder?: number): boolean;
  /** As `tryAdd`, for a call that is refused otherwise. */
  addOrRefuse(amount: number): boolean;
  /** Adds to the share, now or in turn. Resolves to false if the holder gives up, or releases the share meanwhile. */
  add(item: number | Piece, remainder?: number): true | Promise<boolean>;
  /** Counts what exists already, even beyond the capacity. A negative number gives some back. */
  force(item: number | Piece): void;
  /** Replaces the whole share, including its pieces, even beyond the capacity. */
  setTo(amount: number): void;
  /** Sets the amount without waiting. Beyond the capacity, the oldest holders are evicted, except for a sole one. */
  hold(amount: number): void;
  release(): void;
}

/** What a budget records about one share. */
export class Holding {
  amount = 0;
  /** The part of `amount` that is not in pieces. */
  plainAmount = 0;
  readonly pieces: Piece[] = [];
  /** Includes what the holder is waiting for. */
  remainder = 0;
  /** An empty holding is small. */
  isLarge = false;
  waiters: Waiter[] = [];
  /** From the first poll on. */
  stallWatch: StallWatch | undefined;

  constructor(readonly holder: Holder) {}

  /** Whether the holder is large, and is not waiting. */
  get isRunning(): boolean {
    return this.isLarge && this.waiters.length === 0;
  }

  /** Whether the holder is small, and would still be with this much more. */
  staysSmall(added: number, capacity: number): boolean {
    return !this.isLarge && this.amount + added <= SMALL_SHARE * capacity;
  }
}

interface Waiter {
  readonly holding: Holding;
  readonly item: number | Piece;
  readonly remainder: number;
  readonly sinceMs: number;
  readonly end: (isAdmitted: boolean) => void;
  leaveQueue?: () => void;
}

/** What the metrics and the health checks read of a budget. */
export type BudgetUsage = Pick<Budget, 'used' | 'capacity' | 'waiting' | 'longestWaitMs' | 'counts'>;

/** Whether a request is granted, and as what its holder counts afterwards. */
export type Verdict = 'small' | 'large' | 'waits';

/**
 * A weighted queue. Waiters are admitted in their order, with these exceptions:
 *
 * 1. Small holders pass the queue as long as they fit into a reserve beyond the capacity.
 * 2. A large holder that needs more goes first, because it frees nothing until it has finished.
 * 3. If all large holders are waiting, the first waiter runs alone, even beyond the capacity. So a call that is larger
 *    than the budget succeeds, and holders that grow cannot deadlock.
 * 4. Preferred waiters take turns with the others.
 *
 * While others wait, a holder whose client has stalled is evicted.
 */
export class Budget {
  /** Since the start. A waiter that gives up counts as refused. */
  readonly counts = { waits: 0, refusals: 0, evictions: 0 };
  used = 0;
  waiting = 0;
  /** Oldest first. */
  protected readonly holdings = new Set<Holding>();
  /** The amounts of the small holders that are not waiting, and of those that are. */
  protected smallTotal = 0;
  protected waitingSmallTotal = 0;
  /** How often each piece is held. A `Map` would keep released pieces until a full collection; see `SlotMap`. */
  private readonly pieces = new WeakMap<Piece, number>();
  private readonly growing = new LinkedList<Waiter>();
  private readonly preferred = new LinkedList<Waiter>();
  private readonly ordinary = new LinkedList<Waiter>();
  private isPreferredNext = false;
  private wanted = 0;
  /** The number of large holders that are not waiting. */
  private running = 0;
  private movedAtMs = 0;
  private isAdmissionDue = false;
  private timer: NodeJS.Timeout | undefined;

  /**
   * @param limit the capacity, or a function if it changes or depends on the amount that is asked for
   * @param mayRunAlone false if nothing may exceed the capacity; holders must not grow then
   */
  constructor(
    private readonly limit: number | ((amount: number) => number),
    private readonly mayRunAlone = true,
  ) {}

  get capacity(): number {
    return this.capacityFor(0);
  }

  /** For how long the oldest waiter has waited; 0 without waiters. */
  get longestWaitMs(): number {
    const nowMs = performance.now();
    const firsts = [this.growing, this.preferred, this.ordinary].map(({ first }) => first?.sinceMs ?? nowMs);
    return nowMs - Math.min(...firsts);
  }

  /** What the next waiter lacks; 0 without waiters. */
  get shortfall(): number {
    const size = sizeOf((this.growing.first ?? this.ordinary.first ?? this.preferred.first)?.item ?? 0);
    return size === 0 ? 0 : Math.max(0, this.used + size - this.capacityFor(size));
  }

  /** What is used and what the waiters ask for, together. */
  get demand(): number {
    return this.used + this.wanted;
  }

  open(holder: Holder = {}): Share {
    const holding = new Holding(holder);
    return {
      amount: () => holding.amount,
      tryAdd: (item, remainder = 0) => this.tryAdd(holding, item, remainder),
      addOrRefuse: (amount) => {
        const isAdded = this.tryAdd(holding, amount, 0);
        if (!isAdded) this.counts.refusals += 1;
        return isAdded;
      },
      add: (item, remainder = 0) =>
        this.tryAdd(holding, item, remainder) || this.enqueue(holding, item, remainder),
      force: (item) => this.force(holding, item),
      setTo: (amount) => this.setTo(holding, amount),
      hold: (amount) => this.hold(holding, amount),
      release: () => this.release(holding),
    };
  }

  /** A holder has done a slice of its work. Many holders that take turns all finish late, but their queue is not stuck. */
  noteProgress(): void {
    if (this.waiting > 0) this.movedAtMs = performance.now();
  }

  evictAll(): void {
    for (const holding of [...this.holdings]) this.evict(holding);
  }

  protected get waiters(): Waiter[] {
    return [...this.growing, ...this.preferred, ...this.ordinary];
  }

  /** @param isFirst whether no other waiter comes before this request */
  protected decide(holding: Holding, item: number | Piece, _remainder: number, isFirst: boolean): Verdict {
    const size = sizeOf(item);
    const capacity = this.capacityFor(size);
    const granted = holding.staysSmall(size, capacity) ? 'small' : 'large';
    const isCountedAlready = typeof item !== 'number' && this.pieces.has(item);
    if (size === 0 || isCountedAlready) return granted;
    if (granted === 'small' && this.fitsReserve(holding, size, capacity)) return 'small';
    if (!isFirst && !holding.isRunning) return 'waits';
    if (this.used + size <= capacity) return granted;
    // A holder that runs alone counts as large. Otherwise small holders would take turns at growing without a limit.
    return this.mayRunAlone && this.isAlone(holding, capacity) ? 'large' : 'waits';
  }

  private fitsReserve(holding: Holding, size: number, capacity: number): boolean {
    // A holder that grows may end up waiting with what it has taken, so such holders can block only each other.
    const reserved = this.smallTotal + (holding.amount > 0 ? this.waitingSmallTotal : 0);
    return reserved + size <= RESERVE_SHARE * capacity;
  }

  /** Whether no other large holder is running, and the small ones are within their reserve. */
  private isAlone(holding: Holding, capacity: number): boolean {
    const others = this.running - (holding.isRunning ? 1 : 0);
    return others === 0 && this.smallTotal <= RESERVE_SHARE * capacity;
  }

  protected admitWaiters(): void {
    for (;;) {
      const [one, other] = this.isPreferredNext
        ? [this.preferred, this.ordinary]
        : [this.ordinary, this.preferred];
      const waiter = this.growing.first ?? one.first ?? other.first;
      if (waiter === undefined || !this.tryAdmit(waiter, true)) return;
      this.isPreferredNext = waiter.holding.holder.isPreferred !== true;
    }
  }

  protected tryAdmit(waiter: Waiter, isFirst: boolean): boolean {
    if (!this.tryAdd(waiter.holding, waiter.item, waiter.remainder, isFirst)) return false;
    if (isFirst) this.movedAtMs = performance.now();
    this.endWait(waiter, true);
    return true;
  }

  /** Changes a holding, and with it the figures that depend on it. */
  protected update(holding: Holding, change: () => unknown): void {
    this.tally(holding, -1);
    change();
    holding.isLarge &&= holding.amount > 0;
    this.tally(holding, 1);
    if (holding.amount === 0) this.holdings.delete(holding);
    else this.holdings.add(holding);
  }

  private tryAdd(
    holding: Holding,
    item: number | Piece,
    remainder: number,
    isFirst = this.waiting === 0,
  ): boolean {
    const verdict = this.decide(holding, item, remainder, isFirst);
    if (verdict === 'waits') return false;
    holding.remainder = remainder;
    this.force(holding, item, verdict === 'large');
    return true;
  }

  private enqueue(holding: Holding, item: number | Piece, remainder: number): Promise<boolean> {
    return new Promise((end) => {
      const waiter: Waiter = { holding, item, remainder, sinceMs: performance.now(), end };
      const queue = holding.holder.isPreferred === true ? this.preferred : this.ordinary;
      waiter.leaveQueue = (holding.isLarge ? this.growing : queue).push(waiter);
      this.wanted += sizeOf(item);
      this.waiting += 1;
      this.counts.waits += 1;
      holding.remainder = sizeOf(item) + remainder;
      this.update(holding, () => holding.waiters.push(waiter));
      this.startPolling();
      this.reconsider();
    });
  }

  private force(holding: Holding, item: number | Piece, isLarge?: boolean): void {
    const size = typeof item === 'number' ? Math.max(item, -holding.plainAmount) : item.length;
    if (typeof item === 'number') {
      holding.plainAmount += size;
      this.used += size;
    } else {
      holding.pieces.push(item);
      this.countPiece(item, 1);
    }
    this.update(holding, () => {
      holding.amount += size;
      holding.isLarge = isLarge ?? holding.amount > SMALL_SHARE * this.capacity;
    });
    if (holding.holder.progress !== undefined) this.startPolling();
    if (size < 0) this.reconsider();
  }

  private setTo(holding: Holding, amount: number): void {
    if (holding.pieces.length > 0) {
      for (const piece of holding.pieces.splice(0)) this.countPiece(piece, -1);
      this.update(holding, () => (holding.amount = holding.plainAmount));
      this.reconsider();
    }
    if (amount !== holding.amount) this.force(holding, amount - holding.amount);
  }

  private hold(holding: Holding, amount: number): void {
    if (amount === holding.amount) return;
    this.force(holding, amount - holding.amount);
    if (amount === 0) return;
    for (const oldest of this.holdings) {
      if (this.holdings.size === 1 || this.used <= this.capacity) return;
      this.evict(oldest);
    }
  }

  private release(holding: Holding): void {
    if (holding.amount === 0 && holding.waiters.length === 0) return;
    for (const waiter of holding.waiters) this.endWait(waiter, false);
    for (const piece of holding.pieces.splice(0)) this.countPiece(piece, -1);
    this.used -= holding.plainAmount;
    holding.stallWatch = undefined;
    this.update(holding, () => (holding.amount = holding.plainAmount = holding.remainder = 0));
    this.reconsider();
  }

  private capacityFor(amount: number): number {
    return typeof this.limit === 'number' ? this.limit : this.limit(amount);
  }

  private countPiece(piece: Piece, change: 1 | -1): void {
    const count = this.pieces.get(piece) ?? 0;
    if (count === 0 || count + change === 0) this.used += change * piece.length;
    if (count + change === 0) this.pieces.delete(piece);
    else this.pieces.set(piece, count + change);
  }

  private tally(holding: Holding, sign: 1 | -1): void {
    const isWaiting = holding.waiters.length > 0;
    if (holding.isLarge) this.running += isWaiting ? 0 : sign;
    else if (isWaiting) this.waitingSmallTotal += sign * holding.amount;
    else this.smallTotal += sign * holding.amount;
  }

  private evict(holding: Holding): void {
    this.counts.evictions += 1;
    this.release(holding);
    holding.holder.evict?.();
  }

  /** Not at once, because a holder may release its share only to replace it. */
  private reconsider(): void {
    if (this.waiting === 0 || this.isAdmissionDue) return;
    this.isAdmissionDue = true;
    queueMicrotask(() => {
      this.isAdmissionDue = false;
      this.admitWaiters();
    });
  }

  private endWait(waiter: Waiter, isAdmitted: boolean): void {
    const { holding, item } = waiter;
    waiter.leaveQueue?.();
    this.wanted -= sizeOf(item);
    this.waiting -= 1;
    this.update(holding, () => (holding.waiters = holding.waiters.filter((other) => other !== waiter)));
    waiter.end(isAdmitted);
  }

  /** Evicts the largest first, and no more than the waiters need. */
  private evictStalled(): void {
    const stalled = [...this.holdings]
      .filter((holding) => this.hasStalled(holding))
      .sort((one, other) => other.amount - one.amount);
    for (const holding of stalled) {
      const isHarmless = !holding.isLarge && this.smallTotal <= (RESERVE_SHARE * this.capacity) / 2;
      if (this.waiting === 0 || isHarmless) return;
      this.evict(holding);
      this.admitWaiters();
    }
  }

  /** Call once for each poll. */
  private hasStalled(holding: Holding): boolean {
    const progress = holding.waiters.length > 0 ? undefined : holding.holder.progress?.();
    const watch = (holding.stallWatch ??= new StallWatch());
    const pace = watch.poll(progress, this.waiting > 0);
    if (pace === 'moving') this.movedAtMs = performance.now();
    return pace === 'stalled';
  }

  private startPolling(): void {
    this.timer ??= setInterval(() => this.poll(), POLL_MS).unref();
  }

  protected poll(): void {
    // The capacity may have grown, and the reserve may have room again.
    this.admitWaiters();
    for (const waiter of this.waiters) this.tryAdmit(waiter, false);
    this.evictStalled();
    const nowMs = performance.now();
    for (const waiter of this.waiters) {
      const { holding, sinceMs } = waiter;
      if (holding.holder.givesUp?.(nowMs - sinceMs, nowMs - Math.max(sinceMs, this.movedAtMs)) !== true)
        continue;
      this.counts.refusals += 1;
      this.endWait(waiter, false);
    }
    this.reconsider();
    if (this.waiting > 0 || [...this.holdings].some(({ holder }) => holder.progress !== undefined)) return;
    clearInterval(this.timer);
    this.timer = undefined;
  }
}

export function sizeOf(item: number | Piece): number {
  return typeof item === 'number' ? item : item.length;
}
