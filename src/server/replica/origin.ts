// The origin of a log in memory is its first revision. It comes from the clock, so that a cluster that starts anew repeats
// none of the revisions that clients hold as ETags, conditions and fencing tokens.
import { randomInt } from 'node:crypto';
import type { Entry } from '../../raft/types.js';
import { firstRevisionIn } from '../stateMachine/entry/head.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

/** Lua prints numbers from 10^14 on with an exponent, and its etcd clients send that text. This lasts until 2057. */
const EPOCH_MS = Date.UTC(2026, 0);
/** No cluster commits this many entries per millisecond, so its revisions never overtake the clock. */
const REVISIONS_PER_MS = 100;

export function generateOrigin(): number {
  return Math.max(1, Date.now() - EPOCH_MS) * REVISIONS_PER_MS + randomInt(REVISIONS_PER_MS);
}

/** See `RaftConfig.originOf`. */
export function readOrigin({ revisions }: ServiceState, first: Entry | undefined): number | undefined {
  if (first !== undefined) return firstRevisionIn(first.command);
  return revisions.restoredAt === 0 ? undefined : revisions.restoredAt;
}
