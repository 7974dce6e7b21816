import { clearTimeout, setImmediate, setTimeout } from './realTime.js';

/** The limits of one request, and of the number of concurrent requests. */
export interface BatchLimits<Item> {
  /** The maximum number of requests in flight. */
  readonly atOnce: number;
  /** This long after the latest request, one more may start in spite of `atOnce`, because the others may hang. @default never */
  readonly overtakeMs?: number;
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
  private mayOvertake = false;
  private overtaking: NodeJS.Timeout | undefined;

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
    if (this.isPlanned || this.waiting.length === 0) return;
    if (this.running >= this.limits.atOnce && !this.mayOvertake) return;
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
    this.postponeOvertaking();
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

  private postponeOvertaking(): void {
    const { overtakeMs } = this.limits;
    if (overtakeMs === undefined) return;
    this.mayOvertake = false;
    clearTimeout(this.overtaking);
    this.overtaking = setTimeout(() => {
      this.mayOvertake = true;
      this.plan();
    }, overtakeMs).unref();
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
