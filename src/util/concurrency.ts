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

/** The first item, and all items including the first. */
export async function peeked<T>(
  items: Iterable<T> | AsyncIterable<T>,
): Promise<[T | undefined, AsyncIterable<T>]> {
  const iterator = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  const first = await iterator.next();
  async function* all(): AsyncIterable<T> {
    for (let next = first; next.done !== true; next = await iterator.next()) yield next.value;
  }
  return [first.done === true ? undefined : first.value, all()];
}
