// The first revision of a log in memory comes from the clock, so that a cluster that starts anew repeats none of the
// revisions that clients hold as ETags, conditions and fencing tokens.
import { randomInt } from 'node:crypto';

/** Lua prints numbers from 10^14 on with an exponent, and its etcd clients send that text. This lasts until 2057. */
const EPOCH_MS = Date.UTC(2026, 0);
/** No cluster commits this many entries per millisecond, so its revisions never overtake the clock. */
const REVISIONS_PER_MS = 100;

export function generateFirstRevision(): number {
  return Math.max(1, Date.now() - EPOCH_MS) * REVISIONS_PER_MS + randomInt(REVISIONS_PER_MS);
}
