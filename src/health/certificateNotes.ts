// What `health` and the servers' logs say about a certificate near its end.
const DAY_MS = 24 * 60 * 60 * 1000;
/** Replacing an authority involves every client, so the warnings begin early. */
const NOTICE_MS = 60 * DAY_MS;

export function expiresSoon(endsAtMs: number, nowMs: number): boolean {
  return endsAtMs - nowMs <= NOTICE_MS;
}

/** Such as `expires within 3 days`. */
export function expiryText(endsAtMs: number, nowMs: number): string {
  const days = Math.ceil((endsAtMs - nowMs) / DAY_MS);
  return days <= 0 ? 'has expired' : `expires within ${days === 1 ? 'a day' : `${days} days`}`;
}

/** No certificate outlasts its authority, so a renewal does not help when that ends too. */
export function renewalAdvice(authorityEndsAtMs: number | undefined, nowMs: number): string {
  return expiresSoon(authorityEndsAtMs ?? Infinity, nowMs)
    ? 'its authority ends too, so replace that, beginning with: surfstore certs --new-ca'
    : 'renew it, and copy the files to every server: surfstore certs --renew';
}
