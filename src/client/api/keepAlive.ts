import { clearTimeout, performance, setTimeout } from '../../util/realTime.js';

/** A holder gives up after this share of the time to live, which leaves it the rest to stop its work. */
export const USABLE_SHARE = 4 / 5;
/** A holder renews after this share of the time to live. */
export const RENEWAL_SHARE = 1 / 6;
/** A renewal that has failed is repeated after at most this share. */
const RETRY_SHARE = 1 / 10;
/** The least time between overlapping renewals. */
const OVERLAP_SHARE_MIN = 1 / 100;

/** The locks and leases that a client ends when it is closed. */
export type Held = Set<Pick<KeepAlive, 'end'>>;

/** A lock or a lease. */
interface Renewable {
  /** The subject of the signal's reason, such as `the lease 7`. */
  readonly name: string;
  readonly ttlMs: number;
  /** Returns why the lock or lease is lost, or undefined if it was renewed. */
  readonly renew: () => Promise<string | undefined>;
  readonly onRenewal?: ((leftMs: number) => void) | undefined;
}

/** Renews a lock or a lease, and aborts a signal before the servers can let it expire. */
export class KeepAlive {
  private readonly controller = new AbortController();
  private renewal: NodeJS.Timeout | undefined;
  private expiry: NodeJS.Timeout | undefined;
  /** Why the last renewal has failed, if it has. */
  private failure: unknown;
  private expiresAt = 0;

  /** @param sentAt when the grant was first sent */
  constructor(
    private readonly target: Renewable,
    private readonly held: Held,
    sentAt: number,
  ) {
    this.countFrom(sentAt);
    held.add(this);
  }

  get signal(): AbortSignal {
    return this.controller.signal;
  }

  /** The time before which the servers cannot let the lock or lease expire. */
  get leftMs(): number {
    return this.expiresAt - performance.now();
  }

  /** Stops the renewals and aborts the signal. @param what completes a sentence such as "the lock ..." */
  end(what: string, cause?: unknown): void {
    clearTimeout(this.renewal);
    clearTimeout(this.expiry);
    this.held.delete(this);
    this.controller.abort(new Error(`${this.target.name} ${what}`, { cause }));
  }

  /** The servers count from the moment at which they apply a grant or a renewal, which is never earlier. */
  private countFrom(sentAt: number): void {
    const { ttlMs, onRenewal } = this.target;
    this.expiresAt = sentAt + ttlMs;
    // In a task of its own, an exception or a release by the callback cannot leave the timers half set.
    void Promise.resolve().then(() => onRenewal?.(this.leftMs));
    const elapsedMs = performance.now() - sentAt;
    clearTimeout(this.expiry);
    this.failure = undefined;
    this.expiry = setTimeout(
      () => {
        const reason = this.failure instanceof Error ? ` (${this.failure.message})` : '';
        this.end(`is lost: it could not be renewed within ${ttlMs} ms${reason}`, this.failure);
      },
      Math.max(0, ttlMs * USABLE_SHARE - elapsedMs),
    );
    this.renewAfter(ttlMs * RENEWAL_SHARE - elapsedMs);
  }

  /**
   * A renewal that has no answer after half of the remaining time is joined by another, so that one follows an outage that
   * ends just in time. The earlier ones continue, because a slow cluster will answer them sooner.
   */
  private get overlapMs(): number {
    const { ttlMs } = this.target;
    return Math.max((this.leftMs - ttlMs * (1 - USABLE_SHARE)) / 2, ttlMs * OVERLAP_SHARE_MIN);
  }

  private renewAfter(delayMs: number): void {
    clearTimeout(this.renewal);
    this.renewal = setTimeout(() => void this.renew(), Math.max(0, delayMs));
  }

  private async renew(): Promise<void> {
    const { target, signal } = this;
    const sentAt = performance.now();
    this.renewAfter(this.overlapMs);
    try {
      const loss = await target.renew();
      if (loss !== undefined) this.end(`is lost: ${loss}`);
      else if (!signal.aborted && sentAt + target.ttlMs > this.expiresAt) this.countFrom(sentAt);
    } catch (error) {
      // The time to live has not ended yet, and a refusal may be temporary, as while tokens are rotated.
      this.failure = error;
      if (!signal.aborted) this.renewAfter(Math.min(target.ttlMs * RETRY_SHARE, this.overlapMs));
    }
  }
}
