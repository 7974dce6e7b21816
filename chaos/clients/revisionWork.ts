// The workloads of `--revisions`: transfers between accounts, watchers of the accounts, and a counter under a lock.
import type { RevisionCall } from '../../lab/kit/linearizability/index.js';
import type { RunMs } from '../../lab/kit/runRecord.js';
import type { Prng } from '../../lab/kit/prng.js';
import type { ServerAddress } from '../../src/config/clusterFile.js';
import { TTL_MS_MIN, type ChangePage, type NamedRecord, type Step } from '../../src/protocol/records.js';
import { numberIn, type RevisionFacts } from '../checks/facts.js';
import { RecordClient } from './recordClient.js';
import type { Worker } from './workload.js';

interface WatcherStyle {
  readonly limit: number;
  /** How many complete copies it reads without a pause, as long as there are changes. */
  readonly copiesPerTurn: number;
}

const ACCOUNTS = 6;
/** Amounts are small, so that an account often reaches 0 and is deleted. */
const AMOUNT_MAX = 2;
/** Longer than a call's deadline, so an empty answer that takes this long has waited. */
const WAIT_MS = 2_000;
/** Timers may fire slightly early. */
const TIMER_SLACK_MS = 5;
/** The share of a watcher's complete copies after which it starts over with a listing. */
const RELIST_SHARE = 0.05;
/** A watcher that falls behind, and reads small pages. */
const LAGGING: WatcherStyle = { limit: 2, copiesPerTurn: 1 };
/** A watcher that is nearly always waiting at a server, and so also when that server is cut off. */
const EAGER: WatcherStyle = { limit: 1_000, copiesPerTurn: 20 };
/** The holder that pauses does so on every third turn. */
const PAUSE_EVERY = 3;
const LAST_READ_MS = 7_000;

/** Creates the clients of the three workloads, and collects what they see. */
export class RevisionWork {
  readonly facts: RevisionFacts = { accounts: [], increments: [], counter: undefined, lastError: undefined };
  readonly prefix: string;
  readonly lock: string;
  readonly counter: string;

  /**
   * @param nameFor maps a name to one that no earlier run has used on these servers
   * @param wasPausedSince whether any server has been paused at or after this time
   */
  constructor(
    private readonly addresses: readonly ServerAddress[],
    private readonly nameFor: (name: string) => string,
    private readonly prng: Prng,
    readonly now: () => RunMs,
    readonly wasPausedSince: (at: RunMs) => boolean,
  ) {
    this.prefix = `${nameFor('accounts')}/`;
    this.lock = nameFor('lock');
    this.counter = nameFor('counter');
  }

  workers(): Worker[] {
    return [
      ...[1, 2, 3].map((number) => new Transfers(this.client(number), this)),
      new Watcher(this.client(4), this, LAGGING),
      ...[5, 6, 7].map((number) => new Watcher(this.client(number), this, EAGER)),
      new LockHolder(this.client(8), this, true),
      new LockHolder(this.client(9), this, false),
      new LockHolder(this.client(10), this, false),
    ];
  }

  /** Reads the final value of the counter, after all workers have ended. */
  async readCounter(): Promise<void> {
    const client = this.client(0);
    const timer = setTimeout(() => client.hangUp(), LAST_READ_MS);
    const records = await client.getRecords([this.counter]);
    clearTimeout(timer);
    client.hangUp();
    this.facts.counter = records && numberIn(records.keys[0]);
  }

  /** Adds a call on the accounts that has just returned. */
  record(invokedAt: RunMs, call: RevisionCall): void {
    const { accounts } = this.facts;
    accounts.push({ id: accounts.length + 1, invokedAt, returnedAt: this.now(), ...call });
  }

  private client(number: number): RecordClient {
    const onError = (message: string): void => void (this.facts.lastError = message);
    return new RecordClient(this.nameFor(`r${number}`), this.addresses, this.prng.fork(number), onError);
  }
}

abstract class RecordWorker implements Worker {
  readonly prng: Prng;

  constructor(
    protected readonly client: RecordClient,
    protected readonly shared: RevisionWork,
  ) {
    this.prng = client.prng;
  }

  abstract work(): Promise<void>;

  hangUp(): void {
    this.client.hangUp();
  }
}

/** Reads all accounts, and moves an amount between two of them. An absent account has 0, so the sum is always 0. */
class Transfers extends RecordWorker {
  async work(): Promise<void> {
    const { client, shared, prng } = this;
    const readAt = shared.now();
    const records = await client.getRecords(
      Array.from({ length: ACCOUNTS }, (_, at) => `${shared.prefix}${at}`),
    );
    if (records === undefined) return;
    shared.record(readAt, { kind: 'getRecords', ...records });
    const amount = prng.between(1, AMOUNT_MAX);
    const steps = prng
      .shuffle(records.keys)
      .slice(0, 2)
      .map((account, position): Step => {
        const value = numberIn(account) + (position === 0 ? -amount : amount);
        return {
          key: account.name,
          ifRevision: account.revision,
          ...(value === 0 ? { delete: true } : { value }),
        };
      });
    const sentAt = shared.now();
    shared.record(sentAt, { kind: 'transact', steps, outcome: (await client.transact(steps)) ?? null });
  }
}

/** Keeps a copy of the accounts, and takes its cursor to another server for every page. */
class Watcher extends RecordWorker {
  private readonly copy = new Map<string, NamedRecord>();
  private cursor: string | undefined;

  constructor(
    client: RecordClient,
    shared: RevisionWork,
    private readonly style: WatcherStyle,
  ) {
    super(client, shared);
  }

  async work(): Promise<void> {
    for (let left = this.style.copiesPerTurn; left > 0;) {
      const page = await this.readPage();
      if (page === undefined || (page.records.length === 0 && !page.more)) return;
      if (!page.more) left -= 1;
    }
  }

  /** Undefined: there was no page. */
  private async readPage(): Promise<ChangePage | undefined> {
    const { shared, copy, cursor } = this;
    const { prefix } = shared;
    const sentAt = shared.now();
    const page = await this.client.getChanges({ prefix, cursor, limit: this.style.limit, waitMs: WAIT_MS });
    if (page === 'cursorRefused') this.startOver();
    if (typeof page !== 'object') return undefined;
    for (const record of page.records)
      if ('removed' in record) copy.delete(record.name);
      else copy.set(record.name, record);
    this.cursor = page.cursor;
    if (page.more) return page;
    // An empty answer after a wait claims that nothing had changed by the end of the wait. A paused server may
    // have answered late without waiting.
    const waitedUntil = sentAt + WAIT_MS - TIMER_SLACK_MS;
    const hasWaited =
      cursor !== undefined &&
      page.records.length === 0 &&
      shared.now() >= waitedUntil &&
      !shared.wasPausedSince(sentAt);
    shared.record(hasWaited ? waitedUntil : sentAt, {
      ...{ kind: 'copy', of: 'keys', prefix },
      ...{ revision: page.revision, records: [...copy.values()] },
    });
    if (this.prng.chance(RELIST_SHARE)) this.startOver();
    return page;
  }

  private startOver(): void {
    this.copy.clear();
    this.cursor = undefined;
  }
}

/** One turn at the lock. */
interface Turn {
  readonly token: number;
  /** When the transaction that took the lock was first sent. */
  readonly requestedAt: RunMs;
  /** The counter as it was read under the lock. */
  readonly value: number;
  readonly isPaused: boolean;
}

/**
 * Takes the lock, reads the counter, and writes it plus 1. The write has no condition on the counter, so only the lock
 * and its fencing token protect it. A paused holder writes only after another holder has changed the counter.
 */
class LockHolder extends RecordWorker {
  private turn: Turn | undefined;
  private turns = 0;

  constructor(
    client: RecordClient,
    shared: RevisionWork,
    private readonly pauses: boolean,
  ) {
    super(client, shared);
  }

  async work(): Promise<void> {
    const { client, shared } = this;
    this.turn ??= await this.acquire();
    if (this.turn === undefined) return;
    const { token, requestedAt, value, isPaused } = this.turn;
    if (isPaused && ((await this.readCounter()) ?? value) === value) return;
    this.turn = undefined;
    const outcome = await client.transact([
      { key: shared.counter, value: value + 1 },
      { key: shared.lock, ifRevision: token, delete: true },
    ]);
    const heldMs = shared.now() - requestedAt;
    shared.facts.increments.push({ token, value: value + 1, heldMs, outcome: outcome ?? null });
  }

  private async acquire(): Promise<Turn | undefined> {
    const { client, shared } = this;
    const requestedAt = shared.now();
    const taken = await client.transact([
      { key: shared.lock, ifRevision: 0, value: 'held', ttl_ms: TTL_MS_MIN },
    ]);
    if (taken?.applied !== true) return undefined;
    const value = await this.readCounter();
    const isPaused = this.pauses && this.turns % PAUSE_EVERY === 0;
    this.turns += 1;
    return value === undefined ? undefined : { token: taken.revision, requestedAt, value, isPaused };
  }

  private async readCounter(): Promise<number | undefined> {
    const records = await this.client.getRecords([this.shared.counter]);
    return records && numberIn(records.keys[0]);
  }
}
