import type { Budget } from '../../../../util/budget.js';
import type { Backlog } from '../../../../wire/grpc/exchange.js';

/** From this share of the budget on, events wait in the history, and the streams that have stalled are aborted. */
const CROWDED_SHARE = 0.75;
/** The same for the batches that unfinished long responses list, each of which takes some bytes of memory. */
const CROWDED_BATCHES = 1_000_000;

/** The backlog of one connection may take this share of the budget, so that a slow connection does not delay the others. */
const CONNECTION_SHARE = 0.25;

interface Waiter {
  /** Continues if the stream waits for room, and there is room. Returns whether it did. */
  wake(): boolean;
}

/** The streams whose clients are behind. They have a budget of their own, so that they cannot take the memory of reads. */
export class SlowStreams {
  /** The streams that count towards the limit, beginning with the stream that has read nothing for the longest time. */
  readonly behind = new Map<{ abort(): void }, { readonly sinceMs: number }>();
  listedBatches = 0;
  /** The last periodic check that found the streams crowded. It aborts all that have stalled, not just the first. */
  crowdedAtMs: number | undefined;
  private readonly queues = new WeakMap<Backlog, Set<Waiter>>();

  constructor(readonly unread: Budget) {}

  get hasRoomForBytes(): boolean {
    return this.unread.used < CROWDED_SHARE * this.unread.capacity;
  }

  hasRoomBehind(backlog: Backlog | undefined): boolean {
    return this.hasRoomForBytes && (backlog?.waitingBytes ?? 0) < CONNECTION_SHARE * this.unread.capacity;
  }

  /** The streams of a connection that wait for room, in the order of their turns. */
  queueBehind(backlog: Backlog): Set<Waiter> {
    let queue = this.queues.get(backlog);
    if (queue === undefined) this.queues.set(backlog, (queue = new Set()));
    return queue;
  }

  get isCrowded(): boolean {
    return !this.hasRoomForBytes || this.listedBatches >= CROWDED_BATCHES;
  }
}
