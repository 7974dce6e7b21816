// The commands on leases.
import type { RequestResult } from '../../protocol/command.js';
import { isLeaseId } from '../../protocol/history.js';
import { LEVEL_OF } from './features.js';
import {
  type Deduplicated,
  type Definition,
  nothingToValidate,
  neverUrgent,
  onlyNamedKeys,
} from './definition.js';
import { bytesOfLease, type Leases } from './leases.js';
import { isWholeNumber } from './revisions.js';

/** Refused if the id is in use. */
interface GrantLease extends Deduplicated {
  readonly type: 'grantLease';
  readonly id: string;
  readonly ttlMs: number;
}

const grantLease: Definition<GrantLease> = {
  type: 'grantLease',
  needsLevel: LEVEL_OF.leases,
  write: ({ type, id, ttlMs }) => ({ type, id, ttlMs }),
  isValid: ({ id, ttlMs }) => isLeaseId(id) && isWholeNumber(ttlMs) && ttlMs > 0,
  label: () => 'lease',
  apply: ({ leases }, { id, ttlMs }) => leases.grant(id, ttlMs),
  growth: ({ leases }, { id }) => (leases.has(id) ? 0 : bytesOfLease(id)),
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: onlyNamedKeys,
};

/** Renews those of the leases that exist. The result is `missing` unless all of them do. */
interface RenewLeases {
  readonly type: 'renewLeases';
  readonly ids: readonly string[];
  readonly request?: never;
}

const renewLeases: Definition<RenewLeases> = {
  type: 'renewLeases',
  needsLevel: LEVEL_OF.leases,
  write: ({ type, ids }) => ({ type, ids }),
  isValid: ({ request, ids }) => request === undefined && Array.isArray(ids) && ids.every(isLeaseId),
  label: ({ ids }) => `renew ${ids.length}`,
  apply: ({ leases }, { ids }) => (ids.map((id) => leases.renew(id)).includes(false) ? 'missing' : 'applied'),
  growth: () => 0,
  freesSpace: () => true,
  forwarded: nothingToValidate,
  // A command without ids renews nothing, and any reader can cause one.
  urgency: ({ ids }) => (ids.length > 0 ? 'batched' : 'none'),
  isBatch: true,
  keysTouched: onlyNamedKeys,
};

/** Removes a lease and its keys. The result has the number of those keys. */
interface RevokeLease extends Deduplicated {
  readonly type: 'revokeLease';
  readonly id: string;
}

const revokeLease: Definition<RevokeLease, RequestResult> = {
  type: 'revokeLease',
  needsLevel: LEVEL_OF.leases,
  write: ({ type, id }) => ({ type, id }),
  isValid: ({ id }) => isLeaseId(id),
  label: () => 'revoke',
  apply: ({ leases }, { id }) => (leases.has(id) ? `applied:${leases.revoke(id)}` : 'missing'),
  growth: ({ leases }, { id }) => -leases.bytesWithKeys(id),
  freesSpace: () => true,
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: false,
  keysTouched: (keys, { id }) => keys.leasedTo(id).size,
};

/** Like `expireKeys`: each lease is paired with the `renewedAt` that the leader saw, and stays if it was renewed since. */
interface ExpireLeases {
  readonly type: 'expireLeases';
  readonly leases: readonly (readonly [id: string, renewedAt: number])[];
  readonly request?: never;
}

const expireLeases: Definition<ExpireLeases> = {
  type: 'expireLeases',
  needsLevel: LEVEL_OF.leases,
  write: ({ type, leases }) => ({ type, leases }),
  isValid: ({ request, leases }) =>
    request === undefined &&
    Array.isArray(leases) &&
    leases.every((pair) => Array.isArray(pair) && isLeaseId(pair[0]) && isWholeNumber(pair[1])),
  label: ({ leases }) => `expire ${leases.length} leases`,
  apply: ({ leases }, command) => {
    const expired = expiredLeases(leases, command);
    for (const id of expired) leases.revoke(id);
    return expired.length === 0 ? 'missing' : 'applied';
  },
  growth: ({ leases }, command) =>
    expiredLeases(leases, command).reduce((sum, id) => sum - leases.bytesWithKeys(id), 0),
  freesSpace: () => true,
  urgency: neverUrgent,
  isBatch: true,
  keysTouched: onlyNamedKeys,
};

function expiredLeases({ expiring }: Leases, command: ExpireLeases): string[] {
  const pairs = command.leases.filter(([id, renewedAt]) => expiring.get(id)?.renewedAt === renewedAt);
  return [...new Set(pairs.map(([id]) => id))];
}

export const leaseCommands = [grantLease, renewLeases, revokeLease, expireLeases] as const;
