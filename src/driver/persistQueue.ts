import type { Output, StorageBatch } from '../raft/output.js';
import type { Message } from '../raft/types.js';
import { pushAll } from '../util/arrays.js';
import type { Storage } from './storage.js';
import type { NodeListener, TimedOperation } from './listener.js';

/** A disk write that takes longer than this (one second at the default tick) delays leader elections. */
export const DISK_SLOW_TICKS = 100;
/**
 * A disk write that takes longer than this (ten seconds) may never complete, so a leader steps down to let another
 * server take over.
 */
export const DISK_STUCK_TICKS = 1_000;

interface BatchInFlight extends TimedOperation {
  readonly batch: StorageBatch;
  /** Sends the messages that wait until this batch is durable. */
  readonly deliveries: (() => void)[];
}

/** The listener of the queue. */
interface PersistReports {
  persisted(batch: StorageBatch): void;
  failed(error: Error): void;
}

/**
 * Holds back votes and acknowledgements until the state that they report is durable. A message without a batch of its
 * own waits for the latest batch in flight, because it may acknowledge entries that an earlier step appended.
 */
export class PersistQueue {
  private outstanding: BatchInFlight[] = [];
  private epoch = 0;
  /** Ticks for which the oldest write has been in flight. */
  private waitingTicks = 0;

  constructor(
    private readonly storage: Storage,
    private readonly reports: PersistReports,
    private readonly listener: NodeListener = {},
  ) {}

  /** Stores the step's batch, if any, and delivers its held-back messages when that is safe. */
  add(output: Output, deliver: (message: Message) => void): void {
    const deliveries = output.messagesAfterPersist.map((message) => () => deliver(message));
    const newest = this.outstanding.at(-1);
    if (output.batch !== null) this.persist({ batch: output.batch, deliveries, startedAt: 0 });
    else if (newest !== undefined) pushAll(newest.deliveries, deliveries);
    else deliveries.forEach((send) => send());
  }

  /** Advances one tick, and returns the number of ticks for which the oldest write has been in flight. */
  tick(): number {
    this.waitingTicks = this.outstanding.length === 0 ? 0 : this.waitingTicks + 1;
    return this.waitingTicks;
  }

  /** Called on a crash: the completions of writes in flight are ignored from now on. */
  reset(): void {
    this.epoch += 1;
    this.outstanding = [];
  }

  private persist(item: BatchInFlight): void {
    const { epoch } = this;
    this.outstanding.push(item);
    this.listener.persistStarted?.(item);
    this.storage.persist(item.batch, (error) => {
      // A failure of the disk counts even when no message waits for the write.
      if (error !== null) {
        this.reports.failed(error);
        return;
      }
      this.listener.persisted?.(item);
      if (epoch !== this.epoch) return;
      this.outstanding.shift();
      this.waitingTicks = 0;
      this.reports.persisted(item.batch);
      item.deliveries.forEach((send) => send());
    });
  }
}
