import { hash, randomBytes } from 'node:crypto';
import { checkLeaseId, checkPageLimit, optional } from '../../protocol/argumentChecks.js';
import type { RequestId } from '../../protocol/command.js';
import { ServiceError } from '../../protocol/errors.js';
import type { GrantedLease, LeaseInfo, LeasePage } from '../../protocol/history.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { Replica } from '../replica/replica.js';
import { KEY_OBJECT_BYTES, type Reserve } from '../revisions/keyView.js';
import type { LeaseTimer } from '../revisions/leaseTimer.js';
import { buildAnswer } from './answerMemory.js';
import { leaseNotFound, removedCountIn } from './commandResults.js';
import type { RequestContext } from './context.js';
import type { Handlers } from './handlers.js';
import { LeaseRenewals } from './leaseRenewals.js';
import { requireAnyPrefix, requireLease, permits, permitsAll } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';
import { loggedRequest } from './requestScope.js';

/** A page ends after the keys of its leases have reached this number, because each is checked for a limited token. */
const CHECKED_KEYS_MAX = 100_000;

/** Leases, on any server. A limited token reaches a lease if it has the permission for all keys of that lease. */
export class LeaseService {
  private readonly renewals: LeaseRenewals;

  constructor(
    private readonly replica: Pick<Replica, 'state'>,
    private readonly log: ReplicatedLog,
    private readonly timer: Pick<LeaseTimer, 'leftMsOf'>,
  ) {
    this.renewals = new LeaseRenewals(log, replica.state.leases);
  }

  async grant(ttlMs: number, context: RequestContext): Promise<GrantedLease> {
    const id = leaseIdFor(loggedRequest(context));
    if (!(await this.grantAs(id, ttlMs, context)))
      throw new ServiceError('requestReused', 'this request id has already granted a lease');
    return { id, ttl_ms: ttlMs };
  }

  /** Grants a lease with a chosen id. False if that id is in use. */
  async grantAs(id: string, ttlMs: number, context: RequestContext): Promise<boolean> {
    requireAnyPrefix(context, 'write', 'keys');
    return (await this.log.propose({ type: 'grantLease', id, ttlMs }, context)) === 'applied';
  }

  async renew(id: string, context: RequestContext): Promise<GrantedLease> {
    const [ttlMs] = await this.renewAll([id], context);
    if (ttlMs === undefined) throw leaseNotFound(id);
    return { id, ttl_ms: ttlMs };
  }

  /**
   * Returns the time to live of each lease, or undefined for a lease that has ended. Checks no keys, so that no other
   * token can block the owner by attaching a key.
   */
  async renewAll(ids: readonly string[], context: RequestContext): Promise<(number | undefined)[]> {
    requireAnyPrefix(context, 'write', 'keys');
    const { leases } = this.replica.state;
    if (!ids.every((id) => leases.has(id))) await this.log.linearizableRead(context);
    const known = ids.filter((id) => leases.has(id));
    const ttlsMs = known.length === 0 ? [] : await this.renewals.renew(known, context);
    const renewed = new Map(known.map((id, at) => [id, ttlsMs[at]]));
    return ids.map((id) => renewed.get(id));
  }

  /** Removes the lease and its keys, and returns the number of those keys. */
  async revoke(id: string, context: RequestContext): Promise<number> {
    requireAnyPrefix(context, 'write', 'keys');
    if (!permits(context.principal, 'write', 'keys', '')) {
      await this.log.linearizableRead(context);
      requireLease(context, 'write', this.replica.state.keys.leasedTo(id));
    }
    // The lease may be gone because an earlier attempt has revoked it; only the log knows.
    const result = await this.log.propose({ type: 'revokeLease', id }, context);
    if (result === 'missing') throw leaseNotFound(id);
    return removedCountIn(result);
  }

  /** One lease with its keys. */
  async get(id: string, context: RequestContext): Promise<LeaseInfo> {
    requireAnyPrefix(context, 'read', 'keys');
    await this.log.linearizableRead(context);
    return buildAnswer(context.caller, (reserve) => this.withKeys(id, context, reserve));
  }

  /** Sorting the keys takes one step, which must not follow those of other calls without a pause. */
  private *withKeys(id: string, context: RequestContext, reserve: Reserve): Sliced<LeaseInfo> {
    yield;
    const keys = this.replica.state.requireContents().keys.leasedTo(id);
    requireLease(context, 'read', keys);
    const info = this.infoOf(id);
    const fits = reserve([...keys].reduce((sum, { length }) => sum + KEY_OBJECT_BYTES + length, 0));
    return { ...info, keys: fits ? [...keys].sort() : [] };
  }

  /** The times of a lease. Checks no keys, since it names none. */
  async timesOf(id: string, context: RequestContext): Promise<Pick<LeaseInfo, 'ttl_ms' | 'left_ms'>> {
    requireAnyPrefix(context, 'read', 'keys');
    await this.log.linearizableRead(context);
    const { ttl_ms: ttlMs, left_ms: leftMs } = this.infoOf(id);
    return { ttl_ms: ttlMs, left_ms: leftMs };
  }

  /** A limited token sees no lease without keys, because whoever knows the id of such a lease can take it over. */
  async list(after: string | undefined, limit: number, context: RequestContext): Promise<LeasePage> {
    requireAnyPrefix(context, 'read', 'keys');
    await this.log.linearizableRead(context);
    const { state } = this.replica;
    const seesAll = permits(context.principal, 'read', 'keys', '');
    const leases: LeaseInfo[] = [];
    let checked = 0;
    for (const id of state.leases.idsAfter(after)) {
      if (leases.length === limit || checked >= CHECKED_KEYS_MAX) return { leases, more: true };
      const keys = state.keys.leasedTo(id);
      if (!seesAll && (keys.size === 0 || !permitsAll(context.principal, 'read', keys))) continue;
      leases.push(this.infoOf(id));
      if (!seesAll) checked += keys.size;
    }
    return { leases, more: false };
  }

  private infoOf(id: string): LeaseInfo {
    const { leases, keys } = this.replica.state;
    const ttlMs = leases.expiring.get(id)?.ttlMs;
    if (ttlMs === undefined) throw leaseNotFound(id);
    return {
      id,
      ttl_ms: ttlMs,
      left_ms: this.timer.leftMsOf(id) ?? ttlMs,
      key_count: keys.leasedTo(id).size,
    };
  }
}

/** A retry must have the same text in the log as its first attempt, so the id follows from the request id. */
function leaseIdFor(request: RequestId | undefined): string {
  const bytes =
    request === undefined
      ? randomBytes(8)
      : hash('sha256', `${request.sequence} ${request.clientId}`, 'buffer');
  return String((bytes.readBigUInt64BE() >> 1n) | 1n);
}

export function leaseHandlers(service: LeaseService): Handlers<'leases'> {
  return {
    grantLease: ({ ttl_ms: ttlMs }, context) => service.grant(ttlMs, context),
    renewLease: ({ id }, context) => service.renew(id, context),
    renewLeases: async ({ ids }, context) => {
      const times = await service.renewAll(ids, context);
      return { ended: ids.filter((_id, at) => times[at] === undefined) };
    },
    revokeLease: async ({ id }, context) => ({ deleted: await service.revoke(id, context) }),
    getLeases: async ({ id, after, limit }, context) =>
      id === undefined
        ? service.list(optional(after, checkLeaseId), checkPageLimit(limit), context)
        : { leases: [await service.get(id, context)], more: false },
  };
}
