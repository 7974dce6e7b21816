import { catchUpMs } from '../conditions.js';
import type { Plan } from '../plan.js';
import { SafetyViolation } from '../safety.js';
import type { SimCluster } from '../simCluster.js';
import type { SimProcess } from '../simServer.js';
import type { StoreHistory, StoreState } from './storeHistory.js';

/** How long a key may outlive its time to live under a steady leader. */
const LATE_MS_MAX = 5_000;
const GRACE_MS = 3_000;
const ROUNDING_MS = 0.001;
const GOOD_LATENCY_MS = 25;

/** Checks in true time that no key or lease expires early, and that no key stays for long under a steady leader. */
export class ExpiryCheck {
  /** When each process was first seen to have applied a write or a renewal, by its revision. */
  private readonly appliedAt = new WeakMap<SimProcess, Map<number, number>>();
  private steady:
    { readonly leader: SimProcess; readonly term: number; readonly sinceMs: number } | undefined;

  constructor(
    private readonly plan: Plan,
    private readonly cluster: SimCluster,
    private readonly history: StoreHistory,
  ) {}

  /**
   * Checks the keys that the latest entry, an `expireKeys`, has removed. Their time counts from when the first server
   * applied the write or the renewal, which is later than when the client sent it.
   *
   * @returns the number of those keys
   * @throws SafetyViolation
   */
  checkExpired(before: StoreState): number {
    const expired = [...before.expiries].filter(([key]) => !this.history.latest.expiries.has(key));
    for (const [key, { ttlMs, renewedAt }] of expired) this.checkAge('a key never expires early', key, ttlMs, renewedAt);
    return expired.length;
  }

  /**
   * The same for an `expireLeases`.
   * @returns for each lease, whether there was an election since its last renewal
   */
  checkExpiredLeases(before: StoreState): boolean[] {
    const { leases, term } = this.history.latest;
    const expired = [...before.leases].filter(([id]) => !leases.has(id));
    return expired.map(([id, { ttlMs, renewedAt }]) => {
      const hadElection = this.history.atRevision(renewedAt)?.term !== term;
      this.checkAge('a lease never expires early', `lease ${id}`, ttlMs, renewedAt);
      if (hadElection) this.checkAge('an election extends a lease', `lease ${id}`, GRACE_MS, renewedAt);
      return hadElection;
    });
  }

  /**
   * To be called at short intervals. The upper bound counts from when the leader's process applied the write or the
   * renewal, even if it was a follower then.
   *
   * @throws SafetyViolation
   */
  poll(nowMs: number): void {
    for (const { process } of this.cluster.places)
      if (process !== undefined) this.noteApplied(process, nowMs);
    this.noteLeader(nowMs);
    if (this.steady === undefined) return;
    const { leader, sinceMs } = this.steady;
    for (const [key, { ttlMs, renewedAt }] of this.history.latest.expiries) {
      const dueMs = (this.appliedAt.get(leader)?.get(renewedAt) ?? nowMs) + ttlMs / (1 - this.plan.clockSkew);
      if (nowMs > Math.max(dueMs, sinceMs) + LATE_MS_MAX + catchUpMs(this.plan))
        throw new SafetyViolation(
          'a key expires in time under a steady leader',
          `${key} was due at ${dueMs.toFixed(0)} ms, and the leader has been steady since ${sinceMs.toFixed(0)} ms`,
        );
    }
  }

  private checkAge(rule: string, name: string, ttlMs: number, renewedAt: number): void {
    const { atMs } = this.history.latest;
    const livedMs = atMs - (this.history.atRevision(renewedAt)?.atMs ?? atMs);
    if (livedMs * (1 + this.plan.clockSkew) + ROUNDING_MS < ttlMs)
      throw new SafetyViolation(
        rule,
        `${name} has ${ttlMs} ms to live, and expired ${livedMs.toFixed(0)} ms after revision ${renewedAt}`,
      );
  }

  private noteApplied(process: SimProcess, nowMs: number): void {
    const times = this.appliedAt.get(process) ?? new Map<number, number>();
    this.appliedAt.set(process, times);
    for (const { renewedAt } of this.history.atIndex(process.state.lastApplied)?.expiries.values() ?? [])
      if (!times.has(renewedAt)) times.set(renewedAt, nowMs);
  }

  /** A leader is steady while it keeps its term and a majority of voters, without faults and on a good network. */
  private noteLeader(nowMs: number): void {
    const { cluster, steady } = this;
    const { latencyMaxMs, loss, tail } = cluster.network.present;
    const isCalm =
      !cluster.hasFaults &&
      latencyMaxMs <= GOOD_LATENCY_MS &&
      loss + tail === 0 &&
      cluster.configurations.haveQuorum(
        (server) => server.isMember && !cluster.configurations.isDisplaced(server),
      );
    const leader = isCalm ? cluster.currentLeader()?.process : undefined;
    const term = leader?.node.status.core.term ?? 0;
    if (leader !== steady?.leader || term !== steady?.term)
      this.steady = leader && { leader, term, sinceMs: nowMs };
  }
}
