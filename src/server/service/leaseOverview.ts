// The leases and locks that the dashboard shows. A lock is not a stored kind of record, but a convention about keys.
import type { Principal } from '../../config/tokensFile.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { Contender, LeaseEntry, LeaseOverview, LockEntry } from './browseTypes.js';
import { permits, permitsAll } from './permissions.js';

const ROWS_MAX = 100;
const KEYS_SHOWN = 10;
const KEYS_PER_SLICE = 1_000;

interface OverviewParts {
  readonly state: ServiceState;
  readonly leftMsOf: (lease: string) => number | undefined;
  readonly contenderOf: (key: string) => Contender;
}

/** @param filter a lease id, or a prefix of keys. As in `getleases`, a limited token must cover all keys of a lease. */
export function* leaseOverview(
  { state, leftMsOf, contenderOf }: OverviewParts,
  filter: string,
  principal: Principal,
): Sliced<LeaseOverview> {
  const leases: LeaseEntry[] = [];
  const queues = new Map<string, { key: string; created: number }[]>();
  const seesAll = permits(principal, 'read', 'keys', '');
  let work = 0;
  let more = false;
  for (const id of state.leases.expiring.keys()) {
    const ttlMs = state.leases.expiring.get(id)?.ttlMs ?? 0;
    const all = [...state.keys.leasedTo(id)];
    if ((work += 1) % KEYS_PER_SLICE === 0 || all.length > KEYS_SHOWN) yield;
    if (!seesAll && (all.length === 0 || !permitsAll(principal, 'read', all))) continue;
    // In etcd's protocol each contender writes the key NAME/LEASE, and the oldest key holds the lock.
    const suffix = `/${BigInt(id).toString(16)}`;
    for (const key of all.filter((each) => each.endsWith(suffix))) {
      const name = key.slice(0, -suffix.length);
      const stored = state.keys.recordOf(key);
      const queue = queues.get(name) ?? [];
      if (stored !== undefined) queue.push({ key, created: stored.created ?? state.revisions.of(stored) });
      queues.set(name, queue);
    }
    const keys = id === filter ? all : all.filter((key) => key.startsWith(filter));
    if (keys.length === 0 && filter !== '' && id !== filter) continue;
    more ||= leases.length === ROWS_MAX;
    if (!more)
      leases.push({
        id,
        ttlMs,
        expiresInMs: leftMsOf(id) ?? ttlMs,
        keyCount: all.length,
        keys: keys.slice(0, KEYS_SHOWN),
      });
  }
  const locks: LockEntry[] = [];
  for (const [name, queue] of queues) {
    if ((work += 1) % KEYS_PER_SLICE === 0) yield;
    if (!name.startsWith(filter) && !queue.some(({ key }) => state.keys.leasedTo(filter).has(key))) continue;
    if (locks.length === ROWS_MAX) return { leases, locks, more: true };
    const first = queue.sort((a, b) => a.created - b.created).slice(0, KEYS_SHOWN);
    locks.push({ name, contenders: first.map(({ key }) => contenderOf(key)), queued: queue.length });
  }
  for (const name of state.keys.expiring.keys()) {
    if ((work += 1) % KEYS_PER_SLICE === 0) yield;
    if (!name.startsWith(filter) || !permits(principal, 'read', 'keys', name)) continue;
    if (locks.length === ROWS_MAX) return { leases, locks, more: true };
    locks.push({ name, contenders: [contenderOf(name)] });
  }
  return { leases, locks, more };
}
