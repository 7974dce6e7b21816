import type { ChangeResult } from '../../protocol/command.js';
import { isLeaseId } from '../../protocol/history.js';
import type { KeyValue } from './keyValue.js';
import { type Revisions, isWholeNumber } from './revisions.js';
import { bytesOfRecord, SizedMap } from './sizes.js';
import { SortedKeys } from './sortedKeys.js';
import { type StatePart, recordsFrom, type PartLoader, SnapshotError } from './stateMachine.js';
import type { Expiry } from './storedValue.js';

/** The snapshot record of a lease. Its keys name it in their own records. */
export interface LeaseRecord {
  readonly leaseId: string;
  readonly ttl: number;
  readonly at: number;
}

export function bytesOfLease(id: string): number {
  return bytesOfRecord(id, 0);
}

/** The leases by their ids. As for keys that expire, the state holds no time, but the revision of the last renewal. */
export class Leases implements StatePart<LeaseRecord> {
  /** Called for each lease that was granted, renewed or removed, or without an id if any may have changed. */
  onExpiryChanged: ((id?: string) => void) | undefined;
  private leases = new SizedMap<Expiry>(bytesOfLease);
  private ids = new SortedKeys();

  constructor(
    private readonly keys: KeyValue,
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
    this.ids.add(id);
    this.start(id, ttlMs);
    return 'applied';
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
    const [leases, ids] = [new SizedMap<Expiry>(bytesOfLease), new SortedKeys()];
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
        [this.leases, this.ids] = [leases, ids];
        this.onExpiryChanged?.();
      },
    };
  }

  private start(id: string, ttlMs: number): void {
    this.leases.set(id, { ttlMs, renewedAt: this.revisions.current });
    this.onExpiryChanged?.(id);
  }
}
