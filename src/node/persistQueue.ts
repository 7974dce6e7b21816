import type { Output, StorageBatch } from '../raft/output.js';
import type { Message } from '../raft/types.js';
import type { Storage } from './storage.js';
import type { NodeListener, TimedOperation } from './listener.js';

/** A write that takes longer than this (a second, at the usual tick) keeps a cluster from electing a leader in time. */
export const DISK_SLOW_TICKS = 100;
/**
 * A write that takes longer than this (ten seconds) may never end: a leader steps down so that another server can take
 * over.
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
 * Holds votes and acknowledgements back until the state they promise is durable. A message without a batch of its own
 * waits for the newest batch under way: it may acknowledge entries that an earlier step appended.
 */
export class PersistQueue {
  private outstanding: BatchInFlight[] = [];
  private epoch = 0;
  /** Ticks for which the oldest write has been under way. */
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
    else if (newest !== undefined) newest.deliveries.push(...deliveries);
    else deliveries.forEach((send) => send());
  }

  /** A tick passes; returns the number of ticks for which the oldest write has been under way. */
  tick(): number {
    this.waitingTicks = this.outstanding.length === 0 ? 0 : this.waitingTicks + 1;
    return this.waitingTicks;
  }

  /** A crash: completions of writes under way are ignored from now on. */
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
