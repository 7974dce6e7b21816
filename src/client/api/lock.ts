// A lock is a key with a time to live, which its holder renews. The key's revision is the fencing token.
import { performance, setTimeout } from '../../util/realTime.js';
import type { JsonValue } from '../../protocol/command.js';
import {
  TTL_MS_MAX,
  TTL_MS_MIN,
  type ChangePage,
  type KeyRecord,
  type KeyStep,
  type TransactionOutcome,
  type RecordOf,
} from '../../protocol/records.js';
import { disposable, finishIfAborted } from './cancellation.js';
import type { WithMembers } from './withMembers.js';
import { ClientError, isTimeout, stillHeld } from '../cluster/errors.js';
import { followPages, POLL_MS, type FollowedPage } from './feed.js';
import { LIMITS, warnOfArguments, warnOnce } from '../cluster/ignoredArguments.js';
import { type Held, KeepAlive, USABLE_SHARE } from './keepAlive.js';
import { acquireInTurn, type Turn } from './lockQueue.js';
import type { OperationOptions } from '../cluster/operation.js';
import { described } from '../cluster/values.js';

/** A long poll takes this share of the time until the deadline, so that the server has the rest to confirm its read. */
const POLL_SHARE = 1 / 2;
const UNDO_WAIT_MS = 250;

type KeyPages = AsyncIterator<FollowedPage<RecordOf<'keys'>>, never>;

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
   * Stops the renewals, and deletes the key if it still has this revision. If the call fails, the key expires by itself.
   * If its `signal` is aborted, the call rejects, and the key is deleted in the background.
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

/** What a lock needs from its client. */
export interface LockClient {
  transact(steps: readonly KeyStep[], options: OperationOptions): Promise<TransactionOutcome>;
  /** Runs a step that writes or deletes the key. If the call fails, the key is removed all the same. */
  transactOrUndo(step: KeyStep, options: OperationOptions): Promise<TransactionOutcome>;
  /** A page of the key's change feed. */
  getChanges(
    query: { readonly cursor: string | undefined; readonly waitMs: number },
    options: OperationOptions,
  ): Promise<ChangePage<RecordOf<'keys'>>>;
  readonly held: Held;
}

/** @throws TypeError */
export function requireTimeToLive(ttlMs: number): number {
  if (Number.isInteger(ttlMs) && ttlMs >= TTL_MS_MIN && ttlMs <= TTL_MS_MAX) return ttlMs;
  throw new TypeError(
    `ttlMs must be a whole number from ${TTL_MS_MIN} to ${TTL_MS_MAX}, not ${described(ttlMs)}`,
  );
}

/** The key of a contender in etcd's protocol. */
export function queueKeyOf(name: string, lease: string): string {
  return `${name}/${BigInt(lease).toString(16)}`;
}

/** A failed lock waits for the removal of its key, because the program may exit as soon as the call rejects. */
export function waitBriefly(removal: Promise<unknown>): Promise<unknown> {
  return Promise.race([removal, new Promise((resolve) => setTimeout(resolve, UNDO_WAIT_MS).unref())]);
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

  follow(getChanges: LockClient['getChanges'], signal: AbortSignal | undefined): KeyPages {
    return followPages((cursor, mayWait) => {
      const waitMs = mayWait ? Math.max(0, Math.floor(Math.min(POLL_MS, this.leftMs * POLL_SHARE))) : 0;
      return getChanges({ cursor, waitMs }, this.limits(signal, waitMs));
    }, undefined);
  }

  /**
   * Waits until the key is removed, or no longer blocks the lock. Every page counts: on a server of release 0.4, writers
   * of other keys with the same prefix may keep the reader from ever reaching the end.
   *
   * @returns false at the deadline
   */
  async untilFree(pages: KeyPages, key: string, blocks: (holder: KeyRecord) => boolean): Promise<boolean> {
    try {
      while (this.leftMs > 0) {
        const { records, isReset } = (await pages.next()).value;
        const record = records.findLast(({ name }) => name === key);
        // A listing begins with the key itself, if the key exists.
        if (record === undefined ? isReset : 'removed' in record || !blocks(record)) return true;
      }
    } catch (error) {
      if (!isTimeout(error)) throw error;
    }
    return false;
  }
}

export function tooSlow(ttlMs: number): ClientError {
  return new ClientError('deadline', `the cluster answers too slowly for a lock of ${ttlMs} ms`, 'notDone');
}

/** Waits until the lock is acquired, through outages too. @throws ClientError */
export async function acquireLock(client: LockClient, key: string, options: LockOptions): Promise<Lock> {
  const { value = null, signal, onWait = warnIfPermanent } = options;
  requireTimeToLive(options.ttlMs);
  const wait = new LockWait(options.deadlineMs);
  return acquireInTurn(client.held, key, { value, signal, onWait, wait, isFair: false }, (turn) =>
    contend(client, key, options, wait, turn),
  );
}

async function contend(
  client: LockClient,
  key: string,
  options: LockOptions,
  wait: LockWait,
  turn: Turn,
): Promise<Lock> {
  const { value = null, signal, ttlMs } = options;
  const limits = (): OperationOptions => wait.limits(signal);
  const pages = wait.follow((...query) => client.getChanges(...query), signal);
  const blocks = (holder: KeyRecord): boolean => {
    turn.onWait(holder);
    return true;
  };
  for (let lateAnswers = 0; ;) {
    const sentAt = performance.now();
    const outcome = await client.transactOrUndo({ key, ifRevision: 0, value, ttl_ms: ttlMs }, limits());
    turn.setQueued(true);
    if (!outcome.applied) {
      if (await wait.untilFree(pages, key, blocks)) continue;
      throw stillHeld(key);
    }
    if (performance.now() < sentAt + ttlMs * USABLE_SHARE) {
      const lock = heldLock(client, key, outcome.revision, options, sentAt);
      // Nothing waits for a cluster that has just failed to renew the lock.
      return disposable(lock, async () => lock.signal.aborted || lock.release());
    }
    // The answer is too late to prove that the key exists. If the key does exist, nobody should wait for it to expire.
    await client.transactOrUndo({ key, ifRevision: outcome.revision, delete: true }, limits());
    // The first answer may have been delayed by an election, which must not make a single attempt fail.
    if ((lateAnswers += 1) > 1 && wait.leftMs <= 0) throw tooSlow(ttlMs);
  }
}

export function warnIfPermanent({ name, ttl_ms: ttlMs, lease }: KeyRecord): void {
  if ((ttlMs ?? lease) === undefined)
    warnOnce(
      `the lock waits until the key ${JSON.stringify(name)} is deleted: it is an ordinary key that never expires`,
    );
}

function heldLock(
  client: LockClient,
  key: string,
  revision: number,
  { ttlMs, onRenewal }: LockOptions,
  sentAt: number,
): Lock {
  const renew = async (limits: OperationOptions): Promise<string | undefined> => {
    const { applied } = await client.transact([{ key, ifRevision: revision, renew: true }], limits);
    return applied ? undefined : 'its key has expired, or was changed';
  };
  const name = `the lock ${JSON.stringify(key)}`;
  const keepAlive = new KeepAlive({ name, ttlMs, renew, onRenewal }, client.held, sentAt);
  const release: Lock['release'] = async (...args) => {
    warnOfArguments('Lock.release', args, [1, LIMITS]);
    const [options = {}] = args;
    keepAlive.end('was released');
    const remove = (limits: OperationOptions): Promise<TransactionOutcome> =>
      client.transact([{ key, ifRevision: revision, delete: true }], limits);
    return (await finishIfAborted(remove(options), options, remove)).applied;
  };
  return { revision, signal: keepAlive.signal, release };
}
