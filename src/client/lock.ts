// A lock is a key with a time to live, which its holder renews. The key's revision is the fencing token.
import { clearTimeout, performance, setTimeout } from '../util/realTime.js';
import type { JsonValue } from '../protocol/command.js';
import { TTL_MS_MAX, TTL_MS_MIN, type KeyStep, type TransactionOutcome } from '../protocol/records.js';
import type { FollowedPage, RecordOf } from './feed.js';
import type { OperationOptions } from './operation.js';
import { described } from './values.js';

/** The options of {@link MetadataClient.lock}. */
export interface LockOptions {
  /** How long the lock lasts after its last renewal, from 1,000 to 86,400,000. */
  readonly ttlMs: number;
  /** The key's value while the lock is held, such as the holder's name. @default null */
  readonly value?: JsonValue | undefined;
  /** Ends the wait for the lock. It has no effect on a lock that has been acquired. */
  readonly signal?: AbortSignal | undefined;
}

/** An acquired lock. It is renewed, and keeps the process alive, until it is released or lost. */
export interface Lock {
  /**
   * The fencing token. Add the step `{ key, ifRevision: lock.revision }` to each transaction under the lock, and make
   * other systems refuse lower tokens: a paused holder learns too late that it has lost the lock.
   */
  readonly revision: number;
  /** Aborted when the lock is lost or released, or the client is closed. Its `reason` is an Error that says which. */
  readonly signal: AbortSignal;
  /**
   * Stops the renewals, and deletes the key if it still has this revision. If the call fails, the key expires by itself.
   *
   * @returns false if the key had already expired or changed
   */
  release(options?: OperationOptions): Promise<boolean>;
}

/** What a lock needs from its client. */
interface LockClient {
  transact(steps: readonly KeyStep[], options: OperationOptions): Promise<TransactionOutcome>;
  /** The pages of the keys that begin with the lock's key. */
  readonly pages: AsyncIterable<FollowedPage<RecordOf<'keys'>>>;
  /** The locks that the client ends when it is closed. */
  readonly held: Set<HeldLock>;
}

/** Waits until the lock is acquired, through outages too. @throws ClientError */
export async function acquireLock(client: LockClient, key: string, options: LockOptions): Promise<Lock> {
  const { ttlMs, value = null, signal } = options;
  if (!Number.isInteger(ttlMs) || ttlMs < TTL_MS_MIN || ttlMs > TTL_MS_MAX)
    throw new TypeError(
      `ttlMs must be a whole number from ${TTL_MS_MIN} to ${TTL_MS_MAX}, not ${described(ttlMs)}`,
    );
  const limits = { deadlineMs: Number.POSITIVE_INFINITY, ...(signal === undefined ? {} : { signal }) };
  const pages = client.pages[Symbol.asyncIterator]();
  for (;;) {
    const sentAt = performance.now();
    const outcome = await client.transact([{ key, ifRevision: 0, value, ttl_ms: ttlMs }], limits);
    if (!outcome.applied) await untilRemoved(pages, key);
    else if (performance.now() < sentAt + ttlMs)
      return new HeldLock(client, key, outcome.revision, ttlMs, sentAt);
    // The answer is too late to prove that the key exists. If the key does exist, nobody should wait for it to expire.
    else await client.transact([{ key, ifRevision: outcome.revision, delete: true }], limits);
  }
}

/** Every page counts: writers of other keys with the same prefix may keep the reader from ever reaching the end. */
async function untilRemoved(
  pages: AsyncIterator<FollowedPage<RecordOf<'keys'>>>,
  key: string,
): Promise<void> {
  for (let next = await pages.next(); next.done !== true; next = await pages.next()) {
    const { records, isReset } = next.value;
    const record = records.findLast(({ name }) => name === key);
    // A listing begins with the key itself, if the key exists.
    if (record === undefined ? isReset : 'removed' in record) return;
  }
}

export class HeldLock implements Lock {
  private readonly controller = new AbortController();
  private renewal: NodeJS.Timeout | undefined;
  private expiry: NodeJS.Timeout | undefined;
  /** Why the last renewal has failed, if it has. */
  private failure: unknown;

  /** @param sentAt when the write of the key was first sent */
  constructor(
    private readonly client: LockClient,
    private readonly key: string,
    readonly revision: number,
    private readonly ttlMs: number,
    sentAt: number,
  ) {
    client.held.add(this);
    this.countFrom(sentAt);
  }

  get signal(): AbortSignal {
    return this.controller.signal;
  }

  readonly release = async (options: OperationOptions = {}): Promise<boolean> => {
    this.end('was released');
    const step = { key: this.key, ifRevision: this.revision, delete: true } as const;
    return (await this.client.transact([step], options)).applied;
  };

  /** Stops the renewals and aborts the signal. @param what completes the sentence "the lock ..." */
  end(what: string, cause?: unknown): void {
    clearTimeout(this.renewal);
    clearTimeout(this.expiry);
    this.client.held.delete(this);
    this.controller.abort(new Error(`the lock ${JSON.stringify(this.key)} ${what}`, { cause }));
  }

  /** The servers count from the moment at which they apply a write or a renewal, which is never earlier. */
  private countFrom(sentAt: number): void {
    const elapsedMs = performance.now() - sentAt;
    clearTimeout(this.expiry);
    this.failure = undefined;
    this.expiry = setTimeout(
      () => this.end(`is lost: it could not be renewed within ${this.ttlMs} ms`, this.failure),
      Math.max(0, this.ttlMs - elapsedMs),
    );
    this.renewAfter(this.ttlMs / 3 - elapsedMs);
  }

  private renewAfter(delayMs: number): void {
    this.renewal = setTimeout(() => void this.renew(), Math.max(0, delayMs));
  }

  private async renew(): Promise<void> {
    const { key, revision, signal } = this;
    const sentAt = performance.now();
    try {
      const limits = { deadlineMs: Number.POSITIVE_INFINITY, signal };
      const { applied } = await this.client.transact([{ key, ifRevision: revision, renew: true }], limits);
      if (!applied) this.end('is lost: its key has expired, or was changed');
      else if (!signal.aborted) this.countFrom(sentAt);
    } catch (error) {
      // The lock is valid until its time is up, and a refusal may be temporary, as while tokens are rotated.
      this.failure = error;
      if (!signal.aborted) this.renewAfter(this.ttlMs / 10);
    }
  }
}
