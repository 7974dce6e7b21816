// The types of a lock, and the deadline of the wait for it. `fairLock.ts` has the protocol.
import { performance } from '../../util/realTime.js';
import type { JsonValue } from '../../protocol/command.js';
import {
  TTL_MS_MAX,
  TTL_MS_MIN,
  type ChangePage,
  type KeyRecord,
  type KeyStep,
  type RecordOf,
} from '../../protocol/records.js';
import type { WithMembers } from './withMembers.js';
import { isTimeout } from '../cluster/errors.js';
import { followPages, POLL_MS } from './feed.js';
import type { OperationOptions } from '../cluster/operation.js';
import { described } from '../cluster/values.js';

/** A long poll takes this share of the time until the deadline, so that the server has the rest to confirm its read. */
const POLL_SHARE = 1 / 2;

/** Reads a page of one key's change feed. */
type KeyFeed = (
  query: { readonly cursor: string | undefined; readonly waitMs: number },
  options: OperationOptions,
) => Promise<ChangePage<RecordOf<'keys'>>>;

/** The options of a lock. */
export interface LockOptions {
  /** How long the lock lasts after its last renewal, from 1,000 to 86,400,000. */
  readonly ttlMs: number;
  /** The key's value while the lock is held, such as the holder's name. @default null */
  readonly value?: JsonValue | undefined;
  /** Ends the wait for the lock. It has no effect on a lock that has been acquired. */
  readonly signal?: AbortSignal | undefined;
  /**
   * How long to wait for the lock. With 0, exactly one attempt is made, which may take the client's `deadlineMs`.
   *
   * @default no limit
   */
  readonly deadlineMs?: number | undefined;
  /**
   * Called with the key's record for each holder that the call waits for. If 32 calls of this client already wait for the
   * lock, further calls are queued inside the client, and report only one holder while they are queued.
   *
   * @default a process warning if the key has no time to live or lease, and so never expires
   */
  readonly onWait?: ((holder: KeyRecord) => void) | undefined;
  /**
   * Called when the lock is acquired and after each renewal, with the minimum time, in milliseconds, until the key can
   * expire.
   */
  readonly onRenewal?: ((leftMs: number) => void) | undefined;
}

/**
 * An acquired lock. It is renewed, and keeps the process alive, until it is released or lost. `await using`
 * releases it. TypeScript accepts `await using` for the result of {@link Client.lock}, whose type declares this
 * support.
 */
export interface Lock {
  /**
   * The fencing token. Add the step `{ key, ifRevision: lock.revision }` to each transaction under the lock, and make
   * other systems refuse lower tokens, because a holder that was paused may continue to write before it learns that it
   * has lost the lock.
   */
  readonly revision: number;
  /**
   * Aborted when the lock is lost or released, or the client is closed. Its `reason` is an Error that says which. If
   * renewals fail, it is aborted a fifth of `ttlMs` before the key can expire; stop the work within that time.
   * After the event loop was blocked, `aborted` stays false until the next timer has run, even if the lock has expired.
   * So protect writes with {@link FairLock.fence} or {@link Lock.revision}, and not with a check of this signal.
   */
  readonly signal: AbortSignal;
  /**
   * Stops the renewals, and deletes the key unless it was replaced. If the call fails or is aborted, the client
   * keeps trying in the background for 30 s, or for 3 s once it is closed.
   *
   * @returns false if the key had already expired or changed
   */
  release(options?: OperationOptions): Promise<boolean>;
}

/** The result of {@link Client.lock}. Pass it as the option `lock` of each write that it protects. */
export interface FairLock<Extra extends object = object> extends Lock, WithMembers<Extra> {
  /** The conditions that the option `lock` adds to a write. They are true for as long as the lock is held. */
  readonly fence: readonly KeyStep[];
}

/** @throws TypeError */
export function requireTimeToLive(ttlMs: number): number {
  if (Number.isInteger(ttlMs) && ttlMs >= TTL_MS_MIN && ttlMs <= TTL_MS_MAX) return ttlMs;
  throw new TypeError(
    `ttlMs must be a whole number from ${TTL_MS_MIN} to ${TTL_MS_MAX}, not ${described(ttlMs)}`,
  );
}

/** The deadline of the wait for a lock. */
export class LockWait {
  private readonly endsAt: number;
  private readonly isOneAttempt: boolean;

  constructor(given: number | undefined) {
    const deadlineMs: unknown = given ?? Infinity;
    if (typeof deadlineMs !== 'number' || Number.isNaN(deadlineMs))
      throw new TypeError(`deadlineMs must be a number of milliseconds, not ${described(deadlineMs)}`);
    this.endsAt = performance.now() + deadlineMs;
    this.isOneAttempt = deadlineMs <= 0;
  }

  get leftMs(): number {
    return this.endsAt - performance.now();
  }

  /** The options of a call. The deadline of a long poll is extended by its wait. */
  limits(signal: AbortSignal | undefined, waitMs = 0): OperationOptions {
    return {
      ...(!this.isOneAttempt && { deadlineMs: this.leftMs - waitMs }),
      ...(signal !== undefined && { signal }),
    };
  }

  /**
   * Waits until the key is removed, or no longer blocks the lock.
   *
   * @returns false at the deadline
   */
  async untilFree(
    feed: KeyFeed,
    signal: AbortSignal,
    blocks: (holder: KeyRecord) => boolean,
  ): Promise<boolean> {
    const pages = followPages((cursor, mayWait) => {
      const waitMs = mayWait ? Math.max(0, Math.floor(Math.min(POLL_MS, this.leftMs * POLL_SHARE))) : 0;
      return feed({ cursor, waitMs }, this.limits(signal, waitMs));
    }, undefined);
    try {
      while (this.leftMs > 0) {
        const { records, isReset } = (await pages.next()).value;
        const record = records.at(-1);
        if (record === undefined ? isReset : 'removed' in record || !blocks(record)) return true;
      }
    } catch (error) {
      if (!isTimeout(error)) throw error;
    }
    return false;
  }
}
