import { checkRevisions, type RevisionOperation } from '../../kit/linearizability/index.js';
import type { CommandResult } from '../../../src/protocol/command.js';
import type { Entry } from '../../../src/raft/types.js';
import { decodeCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { errorOf } from '../../../src/util/errors.js';
import { catchUpMs, transferMs } from '../conditions.js';
import type { HistoryPlan, Plan, RevisionsPlan } from '../plan.js';
import { Prng } from '../../kit/prng.js';
import { REVISION_PREFIX } from '../requests.js';
import { SafetyViolation } from '../safety.js';
import type { ClusterCopy, SimCluster } from '../simCluster.js';
import type { VirtualTime } from '../simHost.js';
import type { Trace } from '../trace.js';
import { ExpiryCheck } from './expiryCheck.js';
import { HISTORY_PREFIX, holdLeases, manageHistory, writeVersions } from './historyWriters.js';
import { readThePast } from './pastReader.js';
import { watchRanges } from './rangeWatcher.js';
import { RevisionClient, type RevisionEvent, type RevisionWorld } from './revisionClient.js';
import { SimWatcher, type Position } from './simWatcher.js';
import { StoreHistory } from './storeHistory.js';
import { sendTxns, writeLargeRevision } from './txnWriter.js';
import { holdLocks, LEASE_MS, leaseAndPurge, runTransactions } from './writers.js';

export type RevisionCounts = Map<RevisionEvent, number>;

/** What a run hands to the run that continues from copies of all its disks. */
export interface Rollback {
  readonly copy: ClusterCopy;
  /** The positions of the watchers shortly before and after the copies were taken. */
  readonly positions: readonly Position[];
  readonly history: StoreHistory;
  readonly counts: RevisionCounts;
}

const POLL_MS = 250;
const SETTLED_WITHIN_MS = 15_000;
const CLIENTS_FORK = 2000;
/** The shares of a watcher's calls that resume an earlier position: normally, and around a rollback. */
const RESUME_SHARE = 0.1;
const RESUME_NEAR_ROLLBACK_SHARE = 0.7;
/** How many positions before and after the copies of the disks are resumed after the rollback. */
const POSITIONS_AROUND_COPY = 16;
/** Far above any log index, as after `surfstore recover`. */
const RECOVERED_REVISION = 1e15;

/** The clients and the checks of the conditions `revisions`, `history` and `etcd`. */
export class RevisionWorkload implements RevisionWorld {
  readonly history = new StoreHistory();
  readonly counts: RevisionCounts;
  isHealed = false;
  private readonly expiry: ExpiryCheck;
  private readonly operations: RevisionOperation[] = [];
  private readonly positions: Position[] = [];
  private readonly watchers: SimWatcher[] = [];
  private copied: { readonly copy: ClusterCopy; readonly positions: number } | undefined;
  private clients = 0;
  private writing = 0;
  private cancelPoll = (): void => undefined;

  /** @param restored given if this run continues after a rollback of all disks */
  constructor(
    private readonly runPlan: Plan,
    readonly plan: RevisionsPlan,
    readonly cluster: SimCluster,
    readonly time: VirtualTime,
    readonly trace: Trace,
    private readonly restored?: Rollback,
  ) {
    this.counts = restored?.counts ?? new Map<RevisionEvent, number>();
    this.expiry = new ExpiryCheck(runPlan, cluster, this.history);
    cluster.effects.onFirstApplied = (entry, result) => this.applied(entry, result);
    if (restored !== undefined) cluster.restore(restored.copy);
  }

  /** Undefined if the plan has no rollback, or if there was no moment at which all servers were voters. */
  get rollback(): Rollback | undefined {
    if (this.copied === undefined) return undefined;
    const { copy, positions: at } = this.copied;
    const positions = this.positions.slice(
      Math.max(0, at - POSITIONS_AROUND_COPY),
      at + POSITIONS_AROUND_COPY,
    );
    return { copy, positions, history: this.history, counts: this.counts };
  }

  /**
   * Whether entries are still being committed, and no member lags by more than slow disks and links explain. After
   * healing, these clients finish their work and their keys expire, so on slow disks the logs may not be equal at any moment.
   */
  get isKeepingUp(): boolean {
    const { history, cluster, time } = this;
    const sinceMs = time.nowMs - transferMs(this.runPlan);
    return cluster.members.every(
      ({ process }) =>
        process !== undefined &&
        (history.atIndex(process.state.lastApplied + 1) ?? history.latest).atMs > sinceMs,
    );
  }

  start(): void {
    const { writers, holders, watchers, recoverAtMs } = this.plan;
    // The checker needs names that are absent at first.
    const prefix = `${REVISION_PREFIX}${this.restored === undefined ? 1 : 2}/`;
    for (let left = writers; left > 0; left -= 1)
      this.write(runTransactions(this.client(), prefix, this.operations));
    for (let left = holders; left > 0; left -= 1) this.write(holdLocks(this.client()));
    if (holders > 0) this.write(leaseAndPurge(this.client()));
    for (let left = watchers; left > 0; left -= 1) this.watch(this.client(), prefix);
    if (this.plan.history !== undefined) this.startHistory(this.plan.history, prefix);
    if (recoverAtMs !== undefined) this.cluster.after(recoverAtMs, () => this.write(this.recover()));
    this.poll();
  }

  /** The faults have ended. */
  heal(): void {
    this.isHealed = true;
    for (const watcher of this.watchers) watcher.reconnect();
  }

  /**
   * Waits until all transactions are settled, all keys with a time to live are gone and all watchers have seen that,
   * and then checks the history of the transactions.
   *
   * @throws SafetyViolation
   */
  async finish(
    until: (withinMs: number, rule: string, holds: () => boolean) => Promise<void>,
  ): Promise<void> {
    const withinMs = SETTLED_WITHIN_MS + catchUpMs(this.runPlan);
    await until(withinMs, 'transactions are answered after healing', () => this.writing === 0);
    await until(
      withinMs + LEASE_MS,
      'keys expire after healing',
      () => this.history.latest.expiries.size === 0,
    );
    await until(
      withinMs + LEASE_MS,
      'leases expire after healing',
      () => this.history.latest.leases.size === 0,
    );
    await until(withinMs, 'watchers catch up after healing', () =>
      this.watchers.every((each) => each.isCurrent),
    );
    for (const watcher of this.watchers) watcher.stop();
    this.cancelPoll();
    const verdict = checkRevisions(this.operations);
    if (verdict.ok === true) return;
    const shown = verdict.ok === false ? verdict.operations.map((each) => JSON.stringify(each)) : [];
    throw new SafetyViolation('transactions are linearizable', [verdict.reason, ...shown].join('\n  '));
  }

  count(event: RevisionEvent, times = 1): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + times);
  }

  fail(error: unknown): void {
    this.cluster.violation ??= errorOf(error);
  }

  private startHistory({ bytes, readers, holders, etcd }: HistoryPlan, transactions: string): void {
    const prefixes = [REVISION_PREFIX, transactions, HISTORY_PREFIX, `${HISTORY_PREFIX}a`];
    this.write(manageHistory(this.client(), bytes));
    this.write(writeVersions(this.client()));
    for (let left = holders; left > 0; left -= 1) this.write(holdLeases(this.client()));
    for (let left = readers; left > 0; left -= 1) this.write(readThePast(this.client(), prefixes));
    if (etcd === undefined) return;
    for (let left = etcd.writers; left > 0; left -= 1) this.write(sendTxns(this.client()));
    for (let left = etcd.watchers; left > 0; left -= 1) this.write(watchRanges(this.client()));
    if (etcd.hasLargeRevision) this.write(writeLargeRevision(this.client()));
  }

  private client(): RevisionClient {
    this.clients += 1;
    const name = `${this.restored === undefined ? 'r' : 's'}${this.clients}`;
    return new RevisionClient(name, this, new Prng(this.runPlan.seed).fork(CLIENTS_FORK + this.clients));
  }

  private write(work: Promise<unknown>): void {
    this.writing += 1;
    work.then(
      () => (this.writing -= 1),
      (error: unknown) => this.fail(error),
    );
  }

  private watch(client: RevisionClient, transactions: string): void {
    const { random } = client;
    const own = [REVISION_PREFIX, transactions, `${transactions}a`, `${REVISION_PREFIX}l`];
    // The other clients' large values would take long to compare.
    const prefixes = this.runPlan.itemChars === 0 ? ['', ...own] : own;
    const watcher = new SimWatcher(client, prefixes, this.positions, () => this.earlierPosition(random));
    this.watchers.push(watcher);
    watcher.run().catch((error: unknown) => this.fail(error));
  }

  /**
   * Sometimes returns a position for a watcher to resume. Just after the disks were copied, watchers often step back, so
   * that some cursors have seen the history that will be lost, but have not reached it in the feed.
   */
  private earlierPosition(random: Prng): Position | undefined {
    const { positions, copied, restored } = this;
    const isAfterCopy = copied !== undefined && positions.length < copied.positions + POSITIONS_AROUND_COPY;
    const nearRollback = restored?.positions ?? (isAfterCopy ? this.rollback?.positions : undefined);
    const earlier = nearRollback ?? positions;
    const share = nearRollback === undefined ? RESUME_SHARE : RESUME_NEAR_ROLLBACK_SHARE;
    return earlier.length > 0 && random.chance(share) ? random.pick(earlier) : undefined;
  }

  /** Commits the entry that `surfstore recover` writes, which raises the revisions and drops all timelines. */
  private recover(): Promise<unknown> {
    const client = this.client();
    return client.propose({ type: 'beginTimeline', id: client.name, atLeast: RECOVERED_REVISION });
  }

  private applied(entry: Entry, result: CommandResult): void {
    const { history, cluster, restored } = this;
    const before = history.latest;
    const isReplayed = entry.index <= (restored?.copy.committed.length ?? 0);
    // A replayed write keeps its time, because the copies may hold an uncommitted entry that expires it.
    const atMs = (isReplayed ? restored?.history.atIndex(entry.index)?.atMs : undefined) ?? this.time.nowMs;
    history.add(entry, /^(applied|txn)/.test(result), cluster.effects.reference, atMs);
    const type = !isReplayed && result === 'applied' ? decodeCommand(entry.command)?.type : undefined;
    if (type === 'expireKeys') this.count('keys expired', this.expiry.checkExpired(before));
    if (type === 'expireLeases')
      for (const hadElection of this.expiry.checkExpiredLeases(before))
        this.count(hadElection ? 'expired after an election' : 'expired');
  }

  private poll(): void {
    const { cluster, time } = this;
    this.cancelPoll = time.after(POLL_MS, () => this.poll());
    this.expiry.poll(time.nowMs);
    this.checkNumbering();
    if (this.plan.history !== undefined) this.checkLeasedKeys();
    if (this.copied !== undefined || this.isHealed || time.nowMs < (this.plan.rollback?.copyAtMs ?? Infinity))
      return;
    const copy = cluster.copy();
    this.copied = copy && { copy, positions: this.positions.length };
  }

  private checkLeasedKeys(): void {
    for (const { id, process } of this.cluster.places) {
      if (process === undefined) continue;
      const { keys, leases } = process.state;
      for (const key of keys.names()) {
        const lease = keys.recordOf(key)?.lease;
        if (lease !== undefined && !leases.has(lease))
          throw new SafetyViolation(
            'the keys of a lease vanish together',
            `${key} outlives lease ${lease} on server ${id}`,
          );
      }
    }
  }

  /** Every server has the revision and the horizons that the reference had after the same entry. */
  private checkNumbering(): void {
    for (const { id, process } of this.cluster.places) {
      if (process === undefined || process.state.isDropped) continue;
      const { lastApplied, revisions, changes } = process.state;
      const wanted = this.history.atIndex(lastApplied);
      const held = [revisions.current, changes.files.horizon, changes.keys.horizon].join();
      const expected = wanted && [wanted.revision, wanted.horizons.files, wanted.horizons.keys].join();
      if (expected !== undefined && held !== expected)
        throw new SafetyViolation(
          'revisions and horizons are equal on all servers',
          `server ${id} has ${held} instead of ${expected} after entry ${lastApplied}`,
        );
    }
  }
}
