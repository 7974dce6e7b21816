// A lease that renews itself.
import type { GrantedLease } from '../protocol/history.js';
import { performance } from '../util/realTime.js';
import { disposable } from './cancellation.js';
import { ClientError, isLeaseNotFound } from './errors.js';
import { LIMITS, warnOfArguments } from './ignoredArguments.js';
import { KeepAlive, USABLE_SHARE } from './keepAlive.js';
import type { OperationOptions } from './operation.js';

/**
 * A lease that is renewed, and keeps the process alive, until it is revoked or lost. In JavaScript, `await using`
 * revokes it.
 */
export interface Lease {
  /** The step `{ key, value, lease: id }` attaches a key. */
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
interface LeaseClient {
  grantLease(ttlMs: number, options: OperationOptions): Promise<GrantedLease>;
  renewLease(id: string, options: OperationOptions): Promise<unknown>;
  revokeLease(id: string, options?: OperationOptions): Promise<unknown>;
}

/** The first answer may have been delayed by an election. */
const GRANTS_MAX = 2;

/** @throws ClientError */
export async function acquireLease(
  client: LeaseClient,
  held: Set<KeepAlive>,
  ttlMs: number,
  options: OperationOptions,
): Promise<Lease> {
  const endsAt = performance.now() + (options.deadlineMs ?? Infinity);
  for (let grants = 0, limits = options; grants < GRANTS_MAX; grants += 1) {
    const sentAt = performance.now();
    const { id } = await client.grantLease(ttlMs, limits);
    // A later answer does not prove that the lease still exists. Such a lease has no keys, and is left to expire.
    if (performance.now() < sentAt + ttlMs * USABLE_SHARE) return heldLease(client, held, id, ttlMs, sentAt);
    if (Number.isFinite(endsAt)) limits = { ...options, deadlineMs: endsAt - performance.now() };
  }
  throw new ClientError('deadline', `the cluster answers too slowly for a lease of ${ttlMs} ms`, 'notDone');
}

function heldLease(
  client: LeaseClient,
  held: Set<KeepAlive>,
  id: string,
  ttlMs: number,
  sentAt: number,
): Lease {
  const renew = async (limits: OperationOptions): Promise<string | undefined> =>
    (await findsLease(client.renewLease(id, limits))) ? undefined : 'it has expired, or was revoked';
  const keepAlive = new KeepAlive({ name: `the lease ${id}`, ttlMs, renew }, held, sentAt);
  const revoke: Lease['revoke'] = (...args) => {
    warnOfArguments('Lease.revoke', args, [1, LIMITS]);
    keepAlive.end('was revoked');
    return findsLease(client.revokeLease(id, args[0]));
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
