// Renewals are admitted even at the limit of waiting calls. Otherwise a client's own burst of writes could cost it its
// locks.

/** The renewals of plain locks are not batched, so they could pile up, and displace those of leases. */
const EXTRA_LOCK_RENEWALS_MAX = 4_096;

/** A step keeps the order of members that its client has chosen. A key is matched as a whole, so it cannot fake one. */
const MEMBER = String.raw`(?:"key":"(?:[^"\\]|\\.)*"|"ifRevision":\d+|"binary_name":true)`;
const LOCK_RENEWAL = new RegExp(
  String.raw`^\{"type":"transact","steps":\[\{(?:${MEMBER},)*"renew":true(?:,${MEMBER})*\}\]`,
);

/** A command without ids renews nothing, and any reader can cause one. */
export function renewsLeases(command: string): boolean {
  return command.startsWith('{"type":"renewLeases","ids":["');
}

/** Whether a command renews leases, or is a transaction that only renews one key. */
export function isUrgent(command: string): boolean {
  return extraCallsFor(command) > 0;
}

/**
 * By how many calls a command may exceed the limit of waiting calls. Renewals of leases need no bound, because each
 * server has only one batch of them in flight.
 */
export function extraCallsFor(command: string): number {
  if (renewsLeases(command)) return Infinity;
  return LOCK_RENEWAL.test(command) ? EXTRA_LOCK_RENEWALS_MAX : 0;
}
