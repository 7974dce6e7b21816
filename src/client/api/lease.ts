// A lease that renews itself.
import { type GrantedLease, RENEWED_LEASES_MAX } from '../../protocol/history.js';
import { Batches } from '../../util/batches.js';
import { performance } from '../../util/realTime.js';
import { disposable } from './cancellation.js';
import { ClientError, isLeaseNotFound } from '../cluster/errors.js';
import { type Held, KeepAlive, USABLE_SHARE } from './keepAlive.js';
import type { OperationOptions } from '../cluster/operation.js';
import { requireOptions } from './strictOptions.js';
import type { WithMembers } from './withMembers.js';

/**
 * A lease that is renewed, and keeps the process alive, until it is revoked or lost. `await using` revokes it.
 * TypeScript accepts `await using` for the result of {@link Client.lease}, whose type declares this support.
 */
export interface Lease<Extra extends object = object> extends WithMembers<Extra> {
  /** The id of the lease. To attach a key to the lease, use the transaction step `{ key, value, lease: id }`. */
  readonly id: string;
  /**
   * Aborted when the lease is lost or revoked, or the client is closed. Its `reason` is an Error that says which. If
   * renewals fail, it is aborted a fifth of the time to live before the keys can expire.
   */
  readonly signal: AbortSignal;
  /**
   * Stops the renewals, and deletes the lease with its keys. If the call fails, the lease expires by itself.
   *
   * @returns false if the lease had already expired or been revoked
   */
  revoke(options?: OperationOptions): Promise<boolean>;
}

/** What a lease needs from its client. */
export interface LeaseClient {
  grantLease(ttlMs: number, options: OperationOptions): Promise<GrantedLease>;
  revokeLease(id: string, options?: OperationOptions): Promise<unknown>;
}

/** The first answer may have been delayed by an election. */
const GRANTS_MAX = 2;
/** A batch ends after this time, so that leases that are lost do not keep the process alive. */
const BATCH_MS = 10_000;
/** While batches have no answer, another one starts at this interval. So about 100 are in flight at most. */
const OVERTAKE_MS = 100;

/** Takes the id of a lease, and resolves to whether the lease still exists. */
type Renewals = Batches<string, boolean>;

/** With a request for each renewal, thousands of leases would open as many connections during an election. */
export function batchedRenewals(
  send: (ids: readonly string[], options: OperationOptions) => Promise<{ readonly ended: readonly string[] }>,
): Renewals {
  return new Batches(
    {
      atOnce: 2,
      overtakeMs: OVERTAKE_MS,
      itemsMax: RENEWED_LEASES_MAX,
      bytesMax: Infinity,
      bytesOf: () => 0,
    },
    async (ids) => {
      const ended = new Set((await send(ids, { deadlineMs: BATCH_MS })).ended);
      return ids.map((id) => !ended.has(id));
    },
  );
}

/** @throws ClientError */
export async function acquireLease(
  client: LeaseClient,
  renewals: Renewals,
  held: Held,
  ttlMs: number,
  options: OperationOptions,
): Promise<Lease> {
  const endsAt = performance.now() + (options.deadlineMs ?? Infinity);
  for (let grants = 0, limits = options; grants < GRANTS_MAX; grants += 1) {
    const sentAt = performance.now();
    const { id } = await client.grantLease(ttlMs, limits);
    // A later answer does not prove that the lease still exists. Such a lease has no keys, and is left to expire.
    if (performance.now() < sentAt + ttlMs * USABLE_SHARE)
      return heldLease(client, renewals, held, id, ttlMs, sentAt);
    if (Number.isFinite(endsAt)) limits = { ...options, deadlineMs: endsAt - performance.now() };
  }
  throw new ClientError('deadline', `the cluster answers too slowly for a lease of ${ttlMs} ms`, 'notDone');
}

function heldLease(
  client: LeaseClient,
  renewals: Renewals,
  held: Held,
  id: string,
  ttlMs: number,
  sentAt: number,
): Lease {
  const renew = async (): Promise<string | undefined> =>
    (await renewals.add(id)) ? undefined : 'it has expired, or was revoked';
  const keepAlive = new KeepAlive({ name: `the lease ${id}`, ttlMs, renew }, held, sentAt);
  const revoke: Lease['revoke'] = async (options = {}) => {
    const limits = requireOptions(options);
    keepAlive.end('was revoked');
    return findsLease(client.revokeLease(id, limits));
  };
  const { signal } = keepAlive;
  return disposable({ id, signal, revoke }, async () => signal.aborted || revoke());
}

async function findsLease(call: Promise<unknown>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (isLeaseNotFound(error)) return false;
    throw error;
  }
}
