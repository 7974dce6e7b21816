// A fair lock queues by etcd's protocol: each contender writes the key NAME/LEASE, and the oldest key wins. The winner
// then also takes the key NAME, whose revision is the fencing token. Both keys share one lease. A contender that finds
// the queue empty writes both at once, and gives NAME back if another contender turns out to have queued first.
import { type Listing, listRecords, type RecordReader } from '../../protocol/pagedReads.js';
import type { KeyRecord, KeyStep, RecordOf } from '../../protocol/records.js';
import { performance, setTimeout } from '../../util/realTime.js';
import { disposable } from './cancellation.js';
import { ClientError, isLeaseNotFound, stillHeld } from '../cluster/errors.js';
import { warnOnce } from '../cluster/warnings.js';
import { KeepAlive, USABLE_SHARE } from './keepAlive.js';
import { type FairLock, type Lock, type LockOptions, LockWait, requireTimeToLive } from './lock.js';
import { acquireInTurn, type Turn } from './lockQueue.js';
import type { RecordCalls } from './recordCalls.js';
import { requireOptions } from './strictOptions.js';
import type { OperationOptions } from '../cluster/operation.js';

const KEY_LOST = 'its key has expired, or was changed';
/** A failed lock waits this long for the removal of its key, because the program may exit as soon as the call rejects. */
const REMOVAL_WAIT_MS = 250;
/** Enough for the waiters that one client has at the server, and their holder. */
const FIRST_PAGE_KEYS = 40;

/** The calls with which a lock reads and writes its keys. */
export interface LockKeys extends Pick<RecordCalls, 'transact' | 'getChanges'> {
  getRecords(
    names: { readonly keys: readonly string[] },
    options: OperationOptions,
  ): Promise<{ readonly keys: readonly { readonly revision: number }[] }>;
}

/** Waits until the lock is acquired. A waiter that loses its lease, as in an outage, queues again. @throws ClientError */
export async function acquireFairLock(
  client: RecordCalls,
  name: string,
  options: LockOptions,
  keys: LockKeys = client,
): Promise<FairLock> {
  if (typeof name !== 'string' || name === '')
    throw new TypeError("a lock needs a name, such as 'locks/deploy'");
  const ttlMs = requireTimeToLive(options.ttlMs);
  const wait = new LockWait(options.deadlineMs);
  const { value = null, signal, onWait = warnIfPermanent } = options;
  return acquireInTurn(client.connection.held, name, { value, signal, onWait, wait }, async (turn) => {
    for (let attempts = 1; ; attempts += 1) {
      const sentAt = performance.now();
      const { id } = await client.grantLease(ttlMs, wait.limits(signal));
      const lock = await new Contender(client, keys, name, id, options, wait, turn, sentAt).acquire();
      if (lock !== undefined) return lock;
      // The first attempt may have been delayed by an election.
      if (attempts > 1 && wait.leftMs <= 0)
        throw new ClientError(
          'deadline',
          `the cluster answers too slowly for a lock of ${ttlMs} ms`,
          'notDone',
        );
    }
  });
}

function warnIfPermanent({ name, ttl_ms: ttlMs, lease }: KeyRecord): void {
  if ((ttlMs ?? lease) === undefined)
    warnOnce(
      `the lock waits until the key ${JSON.stringify(name)} is deleted: it is an ordinary key that never expires`,
    );
}

/** The key of a contender in etcd's protocol. */
function queueKeyOf(name: string, lease: string): string {
  return `${name}/${BigInt(lease).toString(16)}`;
}

function createdOf(key: KeyRecord): number {
  return key.created ?? key.revision;
}

/** etcd's clients would wait for this key. Each contender gets the same advice, and any token for NAME covers it. */
function blockedBy(name: string, key: KeyRecord): ClientError {
  return new ClientError(
    'refused',
    `the lock ${JSON.stringify(name)} would wait for the key ${JSON.stringify(key.name)}, which ${key.lease === undefined ? 'has no lease' : 'belongs to no lock'}; ` +
      `in every program that takes this lock, use a name that has no other keys below it, such as ${JSON.stringify(`${name}.lock`)}`,
    'notDone',
  );
}

function waitBriefly(removal: Promise<unknown>): Promise<unknown> {
  return Promise.race([removal, new Promise((resolve) => setTimeout(resolve, REMOVAL_WAIT_MS).unref())]);
}

/** One place in the queue. */
class Contender {
  private readonly keepAlive: KeepAlive;
  /** A condition for each key that has been written. */
  private fence: readonly KeyStep[] = [];
  private isHolder = false;
  private isReadingKeys = false;
  private revocation: Promise<void> | undefined;

  constructor(
    private readonly client: RecordCalls,
    private readonly keys: LockKeys,
    private readonly name: string,
    private readonly lease: string,
    private readonly options: LockOptions,
    private readonly wait: LockWait,
    private readonly turn: Turn,
    sentAt: number,
  ) {
    const target = {
      name: `the lock ${JSON.stringify(name)}`,
      ttlMs: options.ttlMs,
      renew: () => this.renew(),
      onRenewal: (leftMs: number) => {
        if (this.isHolder) options.onRenewal?.(leftMs);
      },
    };
    this.keepAlive = new KeepAlive(target, client.connection.held, sentAt);
    // The lease of a holder that has lost the lock is left to expire, which gives the holder time to stop its work.
    this.keepAlive.signal.addEventListener('abort', () => void (this.isHolder || this.revoke()));
  }

  /** Undefined if the place was lost, or the caller has given up. */
  async acquire(): Promise<FairLock | undefined> {
    const { keepAlive } = this;
    const { signal, ttlMs } = this.options;
    const leave = (): void => keepAlive.end('was not acquired');
    signal?.addEventListener('abort', leave);
    if (signal?.aborted === true) leave();
    try {
      const revision = await this.contend();
      // After a pause of the process, an answer may arrive before the timer that ends the lease.
      const isUsable = !keepAlive.signal.aborted && keepAlive.leftMs > ttlMs * (1 - USABLE_SHARE);
      if (revision !== undefined && isUsable) return this.hold(revision);
    } catch (error) {
      if (!keepAlive.signal.aborted && !isLeaseNotFound(error)) throw error;
    } finally {
      signal?.removeEventListener('abort', leave);
      if (!this.isHolder) {
        this.turn.setQueued(false);
        leave();
        await waitBriefly(this.revoke());
      }
    }
    return undefined;
  }

  private get limits(): OperationOptions {
    return this.wait.limits(this.keepAlive.signal);
  }

  /** Returns the revision of the key NAME, or undefined if the queue key is gone. */
  private async contend(): Promise<number | undefined> {
    const { keys, name, lease, turn } = this;
    const { value = null } = this.options;
    const key = queueKeyOf(name, lease);
    // An empty value marks etcd's own contenders.
    const queueStep = { key, ifRevision: 0, value: value === '' ? null : value, lease };
    const nameStep = { key: name, ifRevision: 0, value, lease };
    // A single attempt that had to give NAME back could leave two contenders both without the lock.
    const seen = this.wait.leftMs > 0 ? await this.listQueue() : undefined;
    // A name that has other keys below it is refused before anything is written.
    if (seen !== undefined) this.contendersIn(seen);
    const both =
      seen?.records.size === 0 ? await keys.transact([queueStep, nameStep], this.limits) : undefined;
    const queued = both?.applied === true ? both : await keys.transact([queueStep], this.limits);
    if (!queued.applied) return undefined;
    this.fence = [{ key, ifRevision: queued.revision }];
    turn.setQueued(true);
    if (queued === both) {
      // Only a write between the listing and the transaction can have queued first.
      const isNext = queued.revision - 1 === seen?.revision;
      if (isNext || (await this.keysBefore(queued.revision)).length === 0) return queued.revision;
      await keys.transact([{ key: name, ifRevision: queued.revision, delete: true }], this.limits);
    }
    for (;;) {
      const ahead = await this.keysBefore(queued.revision);
      const first = ahead[0];
      const predecessor = ahead.at(-1);
      if (first === undefined || predecessor === undefined) break;
      turn.onWait(first);
      // Each waiter follows only its predecessor, so a release wakes only the next waiter.
      await this.untilFree(predecessor.name, ({ revision }) => revision === predecessor.revision);
    }
    for (;;) {
      const outcome = await keys.transact([...this.fence, nameStep], this.limits);
      if (outcome.applied) return outcome.revision;
      if (outcome.failed === 0) return undefined;
      await this.untilFree(name, (holder) => {
        turn.onWait(holder);
        return true;
      });
    }
  }

  /**
   * A listing has the values, so it begins with a small page, and ends at the first key that cannot belong to a lock.
   * @param before keys that were created later do not count
   */
  private listQueue(before = Infinity): Promise<Listing<RecordOf<'keys'>>> {
    const { keys, name, limits } = this;
    const getChanges: RecordReader['getChanges'] = async (query) => {
      const limit = query.cursor === undefined ? FIRST_PAGE_KEYS : query.limit;
      const page = await keys.getChanges({ ...query, limit }, limits);
      for (const key of page.records as readonly RecordOf<'keys'>[])
        if ('value' in key && key.lease === undefined && createdOf(key) < before) throw blockedBy(name, key);
      return page;
    };
    return listRecords({ getChanges }, { of: 'keys', prefix: `${name}/`, at: undefined });
  }

  /** The keys of the queue that were created before a revision, oldest first. */
  private async keysBefore(revision: number): Promise<KeyRecord[]> {
    return this.contendersIn(await this.listQueue(revision), revision);
  }

  /** @throws ClientError for a key that belongs to no lock */
  private contendersIn({ records }: Listing<RecordOf<'keys'>>, revision = Infinity): KeyRecord[] {
    const { name } = this;
    // Waiting for a lock with a longer name would block a program that holds that lock and takes this one.
    const isOfOtherLock = ({ name: key, lease }: KeyRecord): boolean => {
      if (lease === undefined || key === queueKeyOf(name, lease)) return false;
      return key.endsWith(queueKeyOf('', lease)) || records.has(queueKeyOf(key, lease));
    };
    const ahead = [...records.values()]
      .filter((key) => 'value' in key)
      .filter((key) => createdOf(key) < revision && !isOfOtherLock(key));
    const foreign = ahead.find((key) => !/^[\da-f-]+$/i.test(key.name.slice(name.length + 1)));
    if (foreign !== undefined) throw blockedBy(name, foreign);
    return ahead.sort((a, b) => createdOf(a) - createdOf(b));
  }

  private async untilFree(key: string, blocks: (record: KeyRecord) => boolean): Promise<void> {
    const isFree = await this.wait.untilFree(
      (query, limits) => this.keys.getChanges({ of: 'keys', name: key, binaryNames: true, ...query }, limits),
      this.keepAlive.signal,
      blocks,
    );
    if (!isFree) throw stillHeld(this.name);
  }

  private hold(revision: number): FairLock {
    const { client, lease, name, keepAlive, options } = this;
    const { signal } = keepAlive;
    const fence = (this.fence = [{ key: name, ifRevision: revision }, ...this.fence]);
    options.onRenewal?.(keepAlive.leftMs);
    this.isHolder = true;
    const release: Lock['release'] = async (given = {}) => {
      const limits = requireOptions(given);
      const wait = new LockWait(limits.deadlineMs ?? 0);
      keepAlive.end('was released');
      try {
        const isIntact = await this.isIntact(limits);
        // A key that was replaced has left the lease, and stays.
        const deleted = await client.revokeLease(lease, { ...limits, ...wait.limits(undefined) });
        return isIntact && deleted >= fence.length;
      } catch (error) {
        if (isLeaseNotFound(error)) return false;
        await waitBriefly(this.revoke());
        throw error;
      }
    };
    return disposable({ revision, fence, signal, release }, async () => signal.aborted || release());
  }

  private async renew(): Promise<string | undefined> {
    if (this.isHolder && !this.isReadingKeys) void this.checkKeys();
    return (await this.client.renewals.add(this.lease)) ? undefined : KEY_LOST;
  }

  /**
   * Ends the lock if one of its keys has changed. A busy server may refuse or delay this read, so the renewal does not wait
   * for it. It is sent as an ordinary call, because the reads of many locks would use up the permits of renewals.
   */
  private async checkKeys(): Promise<void> {
    const { keepAlive } = this;
    const limits = { deadlineMs: this.options.ttlMs * USABLE_SHARE, signal: keepAlive.signal };
    this.isReadingKeys = true;
    // The next renewal repeats a read that has failed.
    const isIntact = await this.isIntact(limits).catch(() => true);
    this.isReadingKeys = false;
    if (!isIntact) keepAlive.end(`is lost: ${KEY_LOST}`);
  }

  private async isIntact(limits: OperationOptions): Promise<boolean> {
    const { keys, fence } = this;
    const records = await keys.getRecords({ keys: fence.map(({ key }) => key) }, limits);
    return records.keys.every(({ revision }, at) => revision === fence[at]?.ifRevision);
  }

  /** Also removes a key whose write is still in flight, because that write then fails. */
  private revoke(): Promise<void> {
    const members = `"id":${JSON.stringify(this.lease)}`;
    return (this.revocation ??= this.client.connection.records.cleanUp({ path: '/leases/revoke', members }));
  }
}
