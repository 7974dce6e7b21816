/** One holder's part of a budget. */
export interface Share {
  /** Sets the number of bytes held. May synchronously evict other holders, or this one. */
  hold(bytes: number): void;
}

interface Holding {
  bytes: number;
  readonly evict: () => void;
}

/**
 * A limit on the total bytes of many holders. Beyond it the oldest holder is evicted: requests sent at a normal pace
 * complete quickly, so only slow ones stay. A sole holder is never evicted; its own limit bounds it.
 */
export class ByteBudget {
  /** Oldest first. */
  private readonly holdings = new Set<Holding>();
  private total = 0;

  constructor(private readonly bytesMax: number) {}

  /** The bytes of all holders together. */
  get bytes(): number {
    return this.total;
  }

  /** @param evict called each time the holder is evicted; it must release the bytes */
  open(evict: () => void): Share {
    const holding: Holding = { bytes: 0, evict };
    return { hold: (bytes) => this.hold(holding, bytes) };
  }

  private hold(holding: Holding, bytes: number): void {
    this.total += bytes - holding.bytes;
    holding.bytes = bytes;
    if (bytes === 0) this.holdings.delete(holding);
    else this.holdings.add(holding);
    while (this.total > this.bytesMax && this.holdings.size > 1) this.evictOldest();
  }

  private evictOldest(): void {
    for (const oldest of this.holdings) {
      this.hold(oldest, 0);
      oldest.evict();
      return;
    }
  }
}

/** The limit on the total size of the replies that clients have not read yet. */
export const OPEN_BYTES_MAX = 256 * 1024 * 1024;

/** The replies that wait for memory are refused when none of them has been admitted for this long. */
const WAIT_MS_MAX = 10_000;

/** A reply that waits for memory. */
interface Waiter {
  /** Returns true if it has got its memory. */
  readonly admit: () => boolean;
  readonly refuse: () => void;
}

/** A piece of a reply, identified by its object. */
interface Sized {
  readonly length: number;
}

/**
 * A limit on the bytes that wait to be read by clients. Bytes that several replies share count once, because they are
 * in memory once.
 */
export class OpenReplies {
  /** How many open replies hold each of the pieces. */
  private readonly holders = new Map<Sized, number>();
  private total = 0;
  private readonly waiting = new Set<Waiter>();
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly bytesMax = OPEN_BYTES_MAX,
    private readonly waitMsMax = WAIT_MS_MAX,
  ) {}

  /** The total of all open replies, shared pieces counted once. */
  get bytes(): number {
    return this.total;
  }

  /**
   * Reserves capacity for a reply made of these pieces. A reply is always accepted if it is the only one.
   *
   * @param ownBytes the bytes that the same reply already holds
   * @returns a function to call once the reply is written or its client has disconnected; null if over the limit
   */
  open(pieces: readonly Sized[], ownBytes = 0): (() => void) | null {
    let added = 0;
    for (const piece of pieces) if (!this.holders.has(piece)) added += piece.length;
    if (this.total > ownBytes && this.total + added > this.bytesMax) return null;
    for (const piece of pieces) this.hold(piece);
    let isOpen = true;
    return () => {
      if (isOpen) for (const piece of pieces) this.release(piece);
      isOpen = false;
      this.reconsider();
    };
  }

  /**
   * Waiters are admitted in their order, as memory is released. Replies that fit at once do not queue behind them.
   * @returns a function that leaves the queue
   */
  enqueue(waiter: Waiter): () => void {
    this.waiting.add(waiter);
    this.timer ??= setTimeout(() => this.refuseWaiting(), this.waitMsMax).unref();
    this.admitWaiting();
    return () => {
      if (this.waiting.delete(waiter)) this.reconsider();
    };
  }

  /** Not at once, because a reply releases its parts just before it is opened as a whole. */
  private reconsider(): void {
    if (this.timer !== undefined) queueMicrotask(() => this.admitWaiting());
  }

  private admitWaiting(): void {
    if (this.timer === undefined) return;
    for (const waiter of this.waiting) {
      if (!waiter.admit()) return;
      this.waiting.delete(waiter);
      this.timer.refresh();
    }
    clearTimeout(this.timer);
    this.timer = undefined;
  }

  private refuseWaiting(): void {
    for (const waiter of this.waiting) if (!waiter.admit()) waiter.refuse();
    this.waiting.clear();
    this.timer = undefined;
  }

  private hold(piece: Sized): void {
    const holders = this.holders.get(piece) ?? 0;
    if (holders === 0) this.total += piece.length;
    this.holders.set(piece, holders + 1);
  }

  private release(piece: Sized): void {
    const holders = (this.holders.get(piece) ?? 1) - 1;
    if (holders > 0) {
      this.holders.set(piece, holders);
      return;
    }
    this.holders.delete(piece);
    this.total -= piece.length;
  }
}

/** The memory of one call's answer. It is released when the client has read the answer, or is gone. */
export interface AnswerMemory {
  /** If memory is short, releases all that the call holds, and returns false. May throw if the client is gone. */
  reserve(bytes: number): boolean;
  /** Waits for this much memory, and reserves it. Resolves to false if none comes free. */
  waitFor(bytes: number): Promise<boolean>;
}

/** The bytes that a reply holds while it is being built; many long replies may be built at once. */
export class UnfinishedReply implements AnswerMemory {
  private readonly releases: (() => void)[] = [];
  private held = 0;
  private stopWaiting: (() => void) | undefined;

  constructor(private readonly replies: OpenReplies) {}

  get bytes(): number {
    return this.held;
  }

  /** Reserves capacity for one more piece. Returns false if that would exceed the limit shared by all replies. */
  add(piece: Sized, ownBytes = this.bytes): boolean {
    const release = this.replies.open([piece], ownBytes);
    if (release === null) return false;
    this.releases.push(release);
    this.held += piece.length;
    return true;
  }

  reserve(bytes: number): boolean {
    if (this.add({ length: bytes })) return true;
    this.release();
    return false;
  }

  /** Counts bytes that exist already, even beyond the limit. */
  exceed(bytes: number): void {
    this.add({ length: bytes }, Infinity);
  }

  /**
   * Waits for the capacity of a whole reply, and reserves it. It holds nothing meanwhile, so waiting replies cannot
   * block each other. Resolves to false if it was refused or released.
   */
  waitFor(bytes: number): Promise<boolean> {
    this.release();
    return new Promise((resolve) => {
      const refuse = (): void => resolve(false);
      const admit = (): boolean => {
        const isAdmitted = this.add({ length: bytes });
        if (isAdmitted) resolve(true);
        return isAdmitted;
      };
      const leave = this.replies.enqueue({ admit, refuse });
      this.stopWaiting = () => {
        leave();
        refuse();
      };
    });
  }

  /** Called when the reply is abandoned, or just before it is opened as a whole. */
  release(): void {
    this.stopWaiting?.();
    this.stopWaiting = undefined;
    for (const release of this.releases.splice(0)) release();
    this.held = 0;
  }
}
