// A fair lock queues by etcd's protocol: each contender writes the key NAME/LEASE, and the oldest key wins. The winner
// then also takes the key NAME, as a plain lock does. Both keys share one lease, so they expire together.
import { listRecords } from '../../protocol/pagedReads.js';
import type { KeyRecord, KeyStep } from '../../protocol/records.js';
import { performance } from '../../util/realTime.js';
import { disposable, finishIfAborted } from './cancellation.js';
import { withLimits } from './collection.js';
import { ClientError, isLeaseNotFound, stillHeld } from '../cluster/errors.js';
import { LIMITS, warnOfOptions } from '../cluster/ignoredArguments.js';
import { KeepAlive, USABLE_SHARE } from './keepAlive.js';
import {
  type FairLock,
  type Lock,
  type LockOptions,
  LockWait,
  queueKeyOf,
  requireTimeToLive,
  tooSlow,
  waitBriefly,
  warnIfPermanent,
} from './lock.js';
import { acquireInTurn, type Turn } from './lockQueue.js';
import type { RecordCalls } from './recordCalls.js';
import type { OperationOptions } from '../cluster/operation.js';

const KEY_LOST = 'its key has expired, or was changed';

/** Waits until the lock is acquired. A waiter that loses its lease, as in an outage, queues again. @throws ClientError */
export async function acquireFairLock(
  client: RecordCalls,
  name: string,
  options: LockOptions,
): Promise<FairLock> {
  const ttlMs = requireTimeToLive(options.ttlMs);
  const wait = new LockWait(options.deadlineMs);
  const { value = null, signal, onWait = warnIfPermanent } = options;
  return acquireInTurn(
    client.connection.held,
    name,
    { value, signal, onWait, wait, isFair: true },
    async (turn) => {
      for (let attempts = 1; ; attempts += 1) {
        const sentAt = performance.now();
        const { id } = await client.grantLease(ttlMs, wait.limits(signal));
        const lock = await new Contender(client, name, id, options, wait, turn, sentAt).acquire();
        if (lock !== undefined) return lock;
        // The first attempt may have been delayed by an election.
        if (attempts > 1 && wait.leftMs <= 0) throw tooSlow(ttlMs);
      }
    },
  );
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
    const { client, name, lease, turn } = this;
    const { value = null } = this.options;
    const key = queueKeyOf(name, lease);
    // A plain lock recognizes etcd's own contenders by their empty value.
    const step = { key, ifRevision: 0, value: value === '' ? null : value, lease };
    const queued = await client.transact([step], this.limits);
    if (!queued.applied) return undefined;
    this.fence = [{ key, ifRevision: queued.revision }];
    turn.setQueued(true);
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
      const outcome = await client.transact([...this.fence, { ...step, key: name, value }], this.limits);
      if (outcome.applied) return outcome.revision;
      if (outcome.failed === 0) return undefined;
      await this.untilFree(name, (holder) => {
        turn.onWait(holder);
        return true;
      });
    }
  }

  /** The keys of the queue that were created before a revision, oldest first. */
  private async keysBefore(revision: number): Promise<KeyRecord[]> {
    const { client, name, limits } = this;
    const query = { of: 'keys', prefix: `${name}/`, at: undefined } as const;
    const { records } = await listRecords(withLimits(client, limits), query);
    const createdOf = (key: KeyRecord): number => key.created ?? key.revision;
    const ahead = [...records.values()]
      .filter((key) => 'value' in key)
      .filter((key) => createdOf(key) < revision);
    const foreign = ahead.find(({ lease }) => lease === undefined);
    if (foreign === undefined) return ahead.sort((a, b) => createdOf(a) - createdOf(b));
    throw new ClientError(
      'refused',
      `the lock ${JSON.stringify(name)} would wait for the key ${JSON.stringify(foreign.name)}, which has no lease; choose a name that has no other keys below it`,
      'notDone',
    );
  }

  private async untilFree(key: string, blocks: (record: KeyRecord) => boolean): Promise<void> {
    const { client, wait, keepAlive } = this;
    const pages = wait.follow(
      (query, limits) => client.getChanges({ of: 'keys', name: key, binaryNames: true, ...query }, limits),
      keepAlive.signal,
    );
    if (!(await wait.untilFree(pages, key, blocks))) throw stillHeld(this.name);
  }

  private hold(revision: number): FairLock {
    const { client, name, keepAlive, options } = this;
    const { signal } = keepAlive;
    const fence = (this.fence = [{ key: name, ifRevision: revision }, ...this.fence]);
    options.onRenewal?.(keepAlive.leftMs);
    this.isHolder = true;
    const release: Lock['release'] = async (limits) => {
      warnOfOptions('Lock.release', limits, LIMITS);
      keepAlive.end('was released');
      const deletions = fence.map((step): KeyStep => ({ ...step, delete: true }));
      const { applied } = await finishIfAborted(client.transact(deletions, limits), limits, (options) =>
        client.revokeLease(this.lease, options),
      );
      await waitBriefly(this.revoke());
      return applied;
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
    const { client, fence, keepAlive } = this;
    const limits = { deadlineMs: this.options.ttlMs * USABLE_SHARE, signal: keepAlive.signal };
    this.isReadingKeys = true;
    // The next renewal repeats a read that has failed.
    const records = await client
      .getRecords({ keys: fence.map(({ key }) => key) }, limits)
      .catch(() => undefined);
    this.isReadingKeys = false;
    if (records?.keys.some(({ revision }, at) => revision !== fence[at]?.ifRevision) === true)
      keepAlive.end(`is lost: ${KEY_LOST}`);
  }

  /** Also removes a key whose write is still in flight, because that write then fails. */
  private revoke(): Promise<void> {
    const members = `"id":${JSON.stringify(this.lease)}`;
    return (this.revocation ??= this.client.connection.records.cleanUp({ path: '/leases/revoke', members }));
  }
}
