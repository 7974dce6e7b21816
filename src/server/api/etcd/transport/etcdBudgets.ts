import type { Budgets } from '../../../../wire/http/budgets.js';
import { OpenReplies } from '../../../../wire/http/limits.js';

const MIB = 1024 * 1024;
/** From this many unread bytes on, events wait in the history, and the streams that have stalled are aborted. */
const CROWDED_BYTES = 96 * MIB;
/** The same for the batches that unfinished long responses list, each of which takes some bytes of memory. */
const CROWDED_BATCHES = 1_000_000;

/** Streams have a limit of their own, so that stalled watchers cannot take the memory that reads need. */
class StreamBudget {
  readonly unread = new OpenReplies(128 * MIB);
  /** The streams that count towards the limit, beginning with the stream that has read nothing for the longest time. */
  readonly behind = new Map<{ abort(): void }, { readonly sinceMs: number }>();
  listedBatches = 0;
  /** The last periodic check that found the streams crowded. It aborts all that have stalled, not just the first. */
  crowdedAtMs: number | undefined;

  get hasRoomForBytes(): boolean {
    return this.unread.bytes < CROWDED_BYTES;
  }

  get isCrowded(): boolean {
    return !this.hasRoomForBytes || this.listedBatches >= CROWDED_BATCHES;
  }
}

/** The budgets of a server, and those that only its etcd API has. */
export interface EtcdBudgets extends Budgets {
  /** A decoded request keeps all its bytes in memory, and one connection can have thousands of waiting calls. */
  readonly largeRequests: OpenReplies;
  readonly streams: StreamBudget;
}

export function addEtcdBudgets(budgets: Budgets): EtcdBudgets {
  return { ...budgets, largeRequests: new OpenReplies(128 * MIB), streams: new StreamBudget() };
}
