import type { PendingCall } from './pendingRequests.js';
import type { Clock } from './clock.js';

/** A call that takes longer than this delays only its own readers: the next call is sent concurrently. */
const OVERLAP_AFTER_MS = 50;

interface Reader {
  resolve(index: number): void;
  reject(error: Error): void;
}

/** The readers of one call. */
interface Round {
  readonly readers: Set<Reader>;
  cancel: () => void;
}

/**
 * Batches concurrent reads into one ReadIndex call to the leader. A read joins the next call, never one in flight,
 * because the index that the leader confirms for that call may be older than the read.
 */
export class SharedReadIndex {
  private inFlight: Round | undefined;
  private next: Round | undefined;
  private cancelOverlapTimer: () => void = () => undefined;

  /** @param ask asks the leader; once its call is cancelled the promise need not settle */
  constructor(
    private readonly ask: () => PendingCall<number>,
    private readonly clock: Clock,
  ) {}

  read(): PendingCall<number> {
    const round = this.next ?? this.openRound();
    let cancel = (): void => undefined;
    const promise = new Promise<number>((resolve, reject) => {
      const reader = { resolve, reject };
      round.readers.add(reader);
      cancel = () => this.forget(round, reader);
    });
    if (this.inFlight === undefined) this.startNext();
    return { promise, cancel };
  }

  private openRound(): Round {
    const round = { readers: new Set<Reader>(), cancel: () => undefined };
    this.next = round;
    if (this.inFlight !== undefined)
      this.cancelOverlapTimer = this.clock.schedule(OVERLAP_AFTER_MS, () => this.startNext());
    return round;
  }

  private startNext(): void {
    const round = this.next;
    this.cancelOverlapTimer();
    this.inFlight = round;
    this.next = undefined;
    if (round === undefined) return;
    const fail = (error: Error): void => this.end(round, (reader) => reader.reject(error));
    try {
      const { promise, cancel } = this.ask();
      round.cancel = cancel;
      promise.then((index) => this.end(round, (reader) => reader.resolve(index)), fail);
    } catch (error) {
      fail(error as Error);
    }
  }

  private end(round: Round, settle: (reader: Reader) => void): void {
    for (const reader of round.readers) settle(reader);
    round.readers.clear();
    if (this.inFlight === round) this.startNext();
  }

  /** Removes a reader, and cancels the call if it has no readers left. */
  private forget(round: Round, reader: Reader): void {
    if (!round.readers.delete(reader) || round.readers.size > 0) return;
    round.cancel();
    if (this.next === round) {
      this.next = undefined;
      this.cancelOverlapTimer();
    } else if (this.inFlight === round) this.startNext();
  }
}
