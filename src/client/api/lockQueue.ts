// Each waiter at the server costs a long poll, and a lease. So a client sends only a few of its
// waiters for one name, and keeps the others in order. This queue only admits: every lock is granted by the servers.
import type { JsonValue } from '../../protocol/command.js';
import type { KeyRecord } from '../../protocol/records.js';
import { clearTimeout, performance, setTimeout } from '../../util/realTime.js';
import { abortError, ClientError, isTimeout, stillHeld } from '../cluster/errors.js';
import { transactionCall } from '../cluster/jsonCalls.js';
import { onAbort, timerMs } from '../cluster/operation.js';
import type { Held } from './keepAlive.js';

const ADMITTED_MAX = 32;
/** After this long without a waiter at a server, a timeout is due to the cluster, and not to another holder. */
const SILENCE_MS = 1_000;
/** A waiter whose time ends before that checks at this interval whether an earlier one has had an answer. */
const RECHECK_MS = 50;

/** What an admitted waiter reports to its client's queue. */
export interface Turn {
  /** Whether the waiter has its place at the server, or is on its way there, as it is at first. */
  setQueued(isQueued: boolean): void;
  /** Replaces the option `onWait`. */
  readonly onWait: (holder: KeyRecord) => void;
}

/** A call that waits for a lock. */
interface Waiter {
  readonly value: JsonValue;
  readonly signal: AbortSignal | undefined;
  readonly onWait: (holder: KeyRecord) => void;
  readonly wait: { readonly leftMs: number };
  /** Makes a local waiter check its state. */
  wake?: () => void;
}

/** The queues that have waiters, by connection and by name. */
const queuesOf = new WeakMap<Held, Map<string, LockQueue>>();

/**
 * Calls `acquire` when it is this waiter's turn to go to the server. Closing the client needs no signal: the admitted
 * waiters fail, and so does each one that follows them.
 *
 * @param held identifies the connection
 * @throws ClientError, TypeError
 */
export async function acquireInTurn<Lock>(
  held: Held,
  name: string,
  waiter: Waiter,
  acquire: (turn: Turn) => Promise<Lock>,
): Promise<Lock> {
  const queues = queuesOf.get(held) ?? new Map<string, LockQueue>();
  const queue = queues.get(name) ?? new LockQueue(name);
  queuesOf.set(held, queues.set(name, queue));
  const isLocal = !queue.join(waiter);
  try {
    if (isLocal) await queue.untilAdmitted(waiter);
    return await acquire(queue.turnOf(waiter));
  } catch (error) {
    // A waiter that is admitted just before its deadline has spent its time waiting for other holders.
    throw isLocal && isTimeout(error) && queue.isAnswered ? stillHeld(name) : error;
  } finally {
    queue.leave(waiter);
    if (queue.isEmpty) queues.delete(name);
  }
}

/** The waiters of one client for one name. A holder is not among them. */
class LockQueue {
  private readonly local = new Set<Waiter>();
  /** Admitted, and on their way to the server. */
  private readonly arriving = new Set<Waiter>();
  /** Admitted, and waiting at the server. */
  private readonly queued = new Set<Waiter>();
  private lastQueuedAt = -Infinity;
  /** The last holder that an admitted waiter has seen. */
  private holder: KeyRecord | undefined;

  constructor(private readonly name: string) {}

  get isEmpty(): boolean {
    return this.local.size + this.arriving.size + this.queued.size === 0;
  }

  /** Whether a waiter has recently been at a server. Only that tells a held lock from an outage. */
  get isAnswered(): boolean {
    return this.queued.size > 0 || performance.now() - this.lastQueuedAt < SILENCE_MS;
  }

  /** Returns whether the waiter is admitted at once. */
  join(waiter: Waiter): boolean {
    const isAdmitted = this.local.size === 0 && this.arriving.size + this.queued.size < ADMITTED_MAX;
    (isAdmitted ? this.arriving : this.local).add(waiter);
    return isAdmitted;
  }

  leave(waiter: Waiter): void {
    this.remove(waiter);
    this.admitNext();
  }

  turnOf(waiter: Waiter): Turn {
    return {
      setQueued: (isQueued) => {
        this.remove(waiter);
        (isQueued ? this.queued : this.arriving).add(waiter);
        this.admitNext();
      },
      onWait: (holder) => {
        if (this.holder === undefined) for (const each of this.local) each.wake?.();
        this.holder = holder;
        waiter.onWait(holder);
      },
    };
  }

  /** @throws ClientError, TypeError */
  async untilAdmitted(waiter: Waiter): Promise<void> {
    const { signal, value, onWait, wait } = waiter;
    // Refuses a value that cannot be sent.
    transactionCall([{ key: this.name, value }]);
    const answerDueAt = performance.now() + SILENCE_MS;
    const stopListening = signal && onAbort(signal, () => waiter.wake?.());
    try {
      for (let hasReported = false; ;) {
        if (signal?.aborted === true) throw abortError(signal, 'notDone');
        if (!this.local.has(waiter)) return;
        if (!hasReported && this.holder !== undefined) {
          hasReported = true;
          onWait(this.holder);
          continue;
        }
        const graceMs = this.isAnswered ? 0 : Math.min(RECHECK_MS, answerDueAt - performance.now());
        const leftMs = Math.max(wait.leftMs, graceMs);
        if (leftMs <= 0) throw new ClientError('deadline', 'no answer within the deadline', 'notDone');
        let timer: NodeJS.Timeout | undefined;
        await new Promise<void>((resolve) => {
          waiter.wake = resolve;
          if (Number.isFinite(leftMs)) timer = setTimeout(resolve, timerMs(leftMs));
        });
        clearTimeout(timer);
      }
    } finally {
      stopListening?.();
    }
  }

  private remove(waiter: Waiter): void {
    this.local.delete(waiter);
    this.arriving.delete(waiter);
    if (this.queued.delete(waiter)) this.lastQueuedAt = performance.now();
  }

  /** Two waiters that were on their way at the same time could arrive in either order. */
  private admitNext(): void {
    const [next] = this.local;
    if (next === undefined || this.arriving.size > 0 || this.queued.size >= ADMITTED_MAX) return;
    this.local.delete(next);
    this.arriving.add(next);
    next.wake?.();
  }
}
