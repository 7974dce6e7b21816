import { ServiceError } from '../../../protocol/errors.js';
import { type LeaseInfo, isLeaseId } from '../../../protocol/history.js';
import { InputError } from '../../../protocol/inputError.js';
import { type RequestContext, detached } from '../../service/context.js';
import { pushAll } from '../../../util/arrays.js';
import { etcdError } from './errors.js';
import { leaseIn } from './kvRequests.js';
import {
  type Int64,
  type EtcdParts,
  type EtcdMethod,
  keyField,
  LongList,
  type Outlet,
  type Inlet,
} from './method.js';

interface LeaseRequest {
  readonly ID: Int64;
}

/** etcd's limits for a time to live, in seconds. A shorter time is raised to the minimum. */
const TTL_MIN = 2;
const TTL_MAX = 9_000_000_000;
/** The renewals that one stream may have in flight. They share their log entries. */
const RENEWALS_MAX = 1_000;
const PAGE_LEASES = 10_000;
const BATCH_KEYS = 100;

export function leaseMethods(parts: EtcdParts): EtcdMethod[] {
  const { leases, ranges, header } = parts;
  return [
    {
      name: 'Lease/LeaseGrant',
      paths: ['lease/grant'],
      needs: 'prefix write',
      run: async ({ ID, TTL }: LeaseRequest & { readonly TTL: Int64 }, context) => {
        const chosen = leaseIn(ID);
        const seconds = Math.max(TTL_MIN, TTL.toNumber());
        if (seconds > TTL_MAX) throw etcdError('ttlTooLarge');
        if (chosen !== undefined && !isLeaseId(chosen))
          throw new InputError('the ID of a lease must not be negative');
        if (chosen !== undefined && !(await leases.grantAs(chosen, seconds * 1000, context)))
          throw etcdError('leaseExists');
        const id = chosen ?? (await leases.grant(seconds * 1000, context)).id;
        return { header: header(), ID: id, TTL: seconds };
      },
    },
    {
      name: 'Lease/LeaseRevoke',
      paths: ['lease/revoke', 'kv/lease/revoke'],
      needs: 'prefix write',
      run: async ({ ID }: LeaseRequest, context) => {
        if (!isLeaseId(ID.toString())) throw etcdError('noLease');
        await leases.revoke(ID.toString(), context);
        await ranges.catchUp(context);
        return { header: header() };
      },
    },
    {
      name: 'Lease/LeaseKeepAlive',
      paths: ['lease/keepalive'],
      needs: 'prefix write',
      open: (outlet, context) => keepAlive(parts, outlet, detached(context)),
    },
    {
      name: 'Lease/LeaseTimeToLive',
      paths: ['lease/timetolive', 'kv/lease/timetolive'],
      needs: 'prefix read',
      run: async ({ ID, keys: wantsKeys }: LeaseRequest & { readonly keys: boolean }, context) => {
        try {
          const id = ID.toString();
          const lease: Omit<LeaseInfo, 'id' | 'key_count'> = await (wantsKeys
            ? leases.get(id, context)
            : leases.timesOf(id, context));
          return {
            header: header(),
            ID,
            TTL: secondsOf(lease.left_ms),
            grantedTTL: secondsOf(lease.ttl_ms),
            keys: keyListOf(lease.keys ?? []),
          };
        } catch (error) {
          if (!(error instanceof ServiceError) || error.kind !== 'leaseNotFound') throw error;
          return { header: header(), ID, TTL: -1 };
        }
      },
    },
    {
      name: 'Lease/LeaseLeases',
      paths: ['lease/leases', 'kv/lease/leases'],
      needs: 'prefix read',
      run: async (_request, context) => {
        const found: { readonly ID: string }[] = [];
        for (;;) {
          const page = await leases.list(found.at(-1)?.ID, PAGE_LEASES, context);
          pushAll(
            found,
            page.leases.map(({ id }) => ({ ID: id })),
          );
          if (!page.more) return { header: header(), leases: found };
        }
      },
    },
  ];
}

/** Converts many keys only as they are encoded: a buffer for each, in many answers at once, would delay heartbeats. */
function keyListOf(names: readonly string[]): Buffer[] | LongList {
  if (names.length <= BATCH_KEYS) return names.map(keyField);
  const batchAt = (from: number) => (): Buffer[] => names.slice(from, from + BATCH_KEYS).map(keyField);
  const length = Math.ceil(names.length / BATCH_KEYS);
  return new LongList(Array.from({ length }, (_, at) => batchAt(at * BATCH_KEYS)));
}

/** Renews concurrently, and answers in the order of the requests. A lease that has ended is answered with TTL 0. */
function keepAlive(
  { leases, header }: EtcdParts,
  outlet: Outlet,
  context: RequestContext,
): Inlet<LeaseRequest> {
  let answered = Promise.resolve();
  let inFlight = 0;
  return {
    receive: ({ ID }) => {
      inFlight += 1;
      answered = Promise.all([leases.renewAll([ID.toString()], context), answered])
        .then(([[ttlMs = 0]]) => {
          inFlight -= 1;
          outlet.send({ header: header(), ID, TTL: secondsOf(ttlMs) });
        })
        .catch((error: unknown) => outlet.end(error));
      return inFlight < RENEWALS_MAX ? undefined : answered;
    },
    end: () => void answered.then(() => outlet.end()),
  };
}

function secondsOf(ms: number): number {
  return Math.floor(ms / 1000);
}
