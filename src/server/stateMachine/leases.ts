import type { ChangeResult } from '../../protocol/command.js';
import { isLeaseId } from '../../protocol/history.js';
import type { ReplicatedKeys } from './keyValue.js';
import { type Revisions, isWholeNumber } from './revisions.js';
import { bytesOfRecord } from '../../protocol/sizes.js';
import { SizedMap } from './sizedMap.js';
import { SortedKeys } from './sortedKeys.js';
import { type StatePart, recordsFrom, type PartLoader, SnapshotError } from './statePart.js';
import type { Expiry } from './storedValue.js';

/** The snapshot record of a lease. Its keys name it in their own records. */
export interface LeaseRecord {
  readonly leaseId: string;
  readonly ttl: number;
  readonly at: number;
}

/** The number of ended leases whose time to live a server remembers. */
const ENDED_MAX = 4_096;

export function bytesOfLease(id: string): number {
  return bytesOfRecord(id, 0);
}

/** The leases by their ids. As for keys that expire, the state holds no time, but the revision of the last renewal. */
export class Leases implements StatePart<LeaseRecord> {
  /** Called for each lease that was granted, renewed or removed, or without an id if any may have changed. */
  onExpiryChanged: ((id?: string) => void) | undefined;
  private leases = new SizedMap<Expiry>(bytesOfLease);
  private ids = new SortedKeys();
  /** For a continuous backup, which reads the keys of a short lease after its end. This is not replicated state. */
  private ended = { older: new Map<string, number>(), newer: new Map<string, number>() };

  constructor(
    private readonly keys: ReplicatedKeys,
    private readonly revisions: Pick<Revisions, 'current'>,
  ) {}

  get expiring(): Pick<SizedMap<Expiry>, 'get' | 'keys' | 'size'> {
    return this.leases;
  }

  get bytes(): number {
    return this.leases.bytes;
  }

  has(id: string): boolean {
    return this.leases.get(id) !== undefined;
  }

  /** In the order of their text. */
  idsAfter(id: string | undefined): Iterable<string> {
    return this.ids.after('', id);
  }

  grant(id: string, ttlMs: number): ChangeResult {
    if (this.has(id)) return 'refused';
    this.put(id, ttlMs);
    return 'applied';
  }

  /** Like {@link grant}, but replaces a lease with that id. */
  put(id: string, ttlMs: number): void {
    if (!this.has(id)) this.ids.add(id);
    this.start(id, ttlMs);
  }

  /** The time to live of a lease that exists, or has recently ended. No command may use this. */
  lastTtlOf(id: string): number | undefined {
    return this.leases.get(id)?.ttlMs ?? this.ended.newer.get(id) ?? this.ended.older.get(id);
  }

  /** False if there is no such lease. */
  renew(id: string): boolean {
    const lease = this.leases.get(id);
    if (lease !== undefined) this.start(id, lease.ttlMs);
    return lease !== undefined;
  }

  /** Removes a lease with all its keys, and returns their number. */
  revoke(id: string): number {
    const count = this.keys.deleteLeased(id);
    const { newer } = this.ended;
    const lease = this.leases.get(id);
    if (lease !== undefined && newer.set(id, lease.ttlMs).size === ENDED_MAX)
      this.ended = { older: newer, newer: new Map() };
    this.leases.delete(id);
    this.ids.delete(id);
    this.onExpiryChanged?.(id);
    return count;
  }

  /** By how much {@link revoke} would shrink the state. */
  bytesWithKeys(id: string): number {
    return [...this.keys.leasedTo(id)].reduce(
      (sum, key) => sum + this.keys.bytesAt(key),
      this.leases.bytesAt(id),
    );
  }

  records(): Iterator<unknown> {
    return recordsFrom(this.leases.freeze(), (leaseId, { ttlMs, renewedAt }): LeaseRecord[] => [
      { leaseId, ttl: ttlMs, at: renewedAt },
    ]);
  }

  load(): PartLoader<LeaseRecord> {
    const leases = new SizedMap<Expiry>(bytesOfLease);
    const ids = new SortedKeys();
    return {
      add: ({ leaseId, ttl, at }) => {
        if (
          !isLeaseId(leaseId) ||
          !isWholeNumber(ttl) ||
          !isWholeNumber(at) ||
          leases.get(leaseId) !== undefined
        )
          throw new SnapshotError('a record of the snapshot is not a valid lease, or is a duplicate');
        leases.set(leaseId, { ttlMs: ttl, renewedAt: at });
        ids.add(leaseId);
      },
      install: () => {
        this.leases = leases;
        this.ids = ids;
      },
    };
  }

  private start(id: string, ttlMs: number): void {
    this.leases.set(id, { ttlMs, renewedAt: this.revisions.current });
    this.onExpiryChanged?.(id);
  }
}
