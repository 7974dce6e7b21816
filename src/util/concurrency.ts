/** The limits of one request, and of the number of concurrent requests. */
export interface BatchLimits<Item> {
  /** The maximum number of requests in flight. */
  readonly atOnce: number;
  readonly itemsMax: number;
  readonly bytesMax: number;
  readonly bytesOf: (item: Item) => number;
}

interface WaitingItem<Item, Result> {
  readonly item: Item;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Batches small items, for which the per-request overhead dominates. Items that arrive while `atOnce` requests are in
 * flight go into the next request, so nothing waits for a batch to fill.
 */
export class Batches<Item, Result> {
  private readonly waiting: WaitingItem<Item, Result>[] = [];
  private running = 0;
  private isPlanned = false;

  /** @param send returns a result for each item, in order */
  constructor(
    private readonly limits: BatchLimits<Item>,
    private readonly send: (items: readonly Item[]) => Promise<readonly Result[]>,
  ) {}

  /** @throws the error of the request that carries this item */
  add(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ item, resolve, reject });
      this.plan();
    });
  }

  private plan(): void {
    if (this.isPlanned || this.waiting.length === 0 || this.running >= this.limits.atOnce) return;
    this.isPlanned = true;
    // Items that are added in the same event-loop iteration join the batch.
    setImmediate(() => {
      this.isPlanned = false;
      void this.sendNext();
    });
  }

  private async sendNext(): Promise<void> {
    const batch = this.waiting.splice(0, this.nextCount());
    this.running += 1;
    this.plan();
    try {
      const results = await this.send(batch.map(({ item }) => item));
      for (const [at, result] of results.entries()) batch[at]?.resolve(result);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    this.running -= 1;
    this.plan();
  }

  /** The size of the next batch, which includes at least one item, however large. */
  private nextCount(): number {
    const { itemsMax, bytesMax, bytesOf } = this.limits;
    let count = 0;
    let bytes = 0;
    for (const { item } of this.waiting) {
      bytes += bytesOf(item);
      if (count > 0 && (count === itemsMax || bytes > bytesMax)) break;
      count += 1;
    }
    return count;
  }
}

/** The maximum number of concurrent jobs; each may hold a block. */
const RUNNING_MAX = 16;
/** The maximum number of queued jobs, and the maximum number of bytes that they may hold. */
const WAITING_MAX = 10_000;
const WAITING_BYTES_MAX = 256 * 1024 * 1024;

/** Thrown when the queue of waiting jobs is full. */
export class TooMuchWorkError extends Error {
  override readonly name = 'TooMuchWorkError';
}

/** Limits the number of concurrent jobs; further ones wait in a bounded queue. */
export class WorkLimit {
  private running = 0;
  private waitingBytes = 0;
  private readonly waiting: (() => void)[] = [];

  constructor(private runningMax = RUNNING_MAX) {}

  /** Halves the number of concurrent jobs, down to one. */
  halve(): void {
    this.runningMax = Math.ceil(Math.min(this.runningMax, Math.max(1, this.running)) / 2);
  }

  /**
   * @param bytes held by the work while it waits
   * @throws TooMuchWorkError
   */
  async run<T>(bytes: number, work: () => Promise<T>): Promise<T> {
    if (this.running >= this.runningMax) await this.turn(bytes);
    else this.running += 1;
    try {
      return await work();
    } finally {
      const next = this.running > this.runningMax ? undefined : this.waiting.shift();
      if (next === undefined) this.running -= 1;
      else next();
    }
  }

  /** Resolves when a finished job frees its slot. */
  private async turn(bytes: number): Promise<void> {
    if (this.waiting.length >= WAITING_MAX || this.waitingBytes + bytes > WAITING_BYTES_MAX)
      throw new TooMuchWorkError(
        `${this.waiting.length} calls wait for their turn to store or read a block; try again later`,
      );
    this.waitingBytes += bytes;
    await new Promise<void>((resolve) => this.waiting.push(resolve));
    this.waitingBytes -= bytes;
  }
}

/**
 * Runs the action for each item, `atOnce` at a time. After a failure no more actions start, and the first error is
 * thrown once the running actions have finished.
 */
export async function forEachOf<T>(
  items: Iterable<T> | AsyncIterable<T>,
  atOnce: number,
  action: (item: T) => Promise<void>,
): Promise<void> {
  const iterator = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  const failures: unknown[] = [];
  const work = async (): Promise<void> => {
    while (failures.length === 0)
      try {
        const taken = iterator.next();
        const next = taken instanceof Promise ? await taken : taken;
        if (next.done === true) return;
        await action(next.value);
      } catch (error) {
        failures.push(error);
      }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  if (failures.length > 0) throw failures[0];
}

/** Receives the progress of a long operation. */
export type Progress = (done: number, total: number) => void;

/** Wraps the action of {@link forEachOf}, so that each finished item is reported. */
export function tracked<T>(
  action: (item: T) => Promise<void>,
  total: number,
  progress: Progress | undefined,
): (item: T) => Promise<void> {
  let done = 0;
  return async (item) => {
    await action(item);
    done += 1;
    progress?.(done, total);
  };
}
