// Not the global timers, which Jest may have replaced.
import timers from 'node:timers';

/** The throughput of one of 16 connections on a 1 Mbit/s link. */
const SLOWEST_BYTES_PER_MS = 8;
/** Idle time is counted in ticks, so that a stall of this process does not count against the remote side. */
const TICKS = 10;
const TICKS_PER_PING = 3;

/** The time that these bytes may take to transfer over a slow link. */
export function transferMsOf(bytes: number): number {
  return bytes / SLOWEST_BYTES_PER_MS;
}

/** An idle timeout: how long a request waits for a sign of life from the remote side. */
export interface SilenceLimit {
  readonly silenceMs: number;
  /**
   * The remote side may legitimately be silent for the first `forMs`: it is busy, or the request is still in transit,
   * which the sender cannot observe once the data is in socket buffers. During that time, a response to a ping on
   * another connection counts as a sign of life.
   */
  readonly busy?: {
    readonly forMs: number;
    /** Whether the other side has answered; never rejects. */
    readonly ping: () => Promise<boolean>;
  };
}

/** Limits the idle time of a request, not its total duration: over a slow link a block takes minutes. */
export class SilenceWatch {
  private readonly timer: NodeJS.Timeout;
  private silentTicks = 0;

  constructor({ silenceMs, busy }: SilenceLimit, onSilent: () => void) {
    let ticks = 0;
    const tickMs = silenceMs / TICKS;
    this.timer = timers.setInterval(() => {
      ticks += 1;
      this.silentTicks += 1;
      if (this.silentTicks > TICKS) {
        this.end();
        onSilent();
      } else if (busy !== undefined && this.silentTicks % TICKS_PER_PING === 0 && ticks * tickMs < busy.forMs)
        void busy.ping().then((isAlive) => isAlive && this.heard());
    }, tickMs);
  }

  readonly heard = (): void => {
    this.silentTicks = 0;
  };

  end(): void {
    timers.clearInterval(this.timer);
  }
}

/** A ping shared by many requests: those that ask while it is in flight get the same answer. */
export function sharedPing(ping: () => Promise<boolean>): () => Promise<boolean> {
  let inFlight: Promise<boolean> | undefined;
  return () => (inFlight ??= ping().finally(() => (inFlight = undefined)));
}

/** Lets a request outlast its time limits. */
export interface TimeExtension {
  /** Bytes of the response have arrived, and more are to come. */
  received(bytes: number): void;
  /** Asked when `headMs` or `timeoutMs` has passed, and again after the time that it returns. */
  remainingMs(limit: 'head' | 'total'): number;
}
