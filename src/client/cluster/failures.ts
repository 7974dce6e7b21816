// How one attempt at one server can fail, and whether another attempt may do better.
import type { ErrorKind, FailureOutcome } from '../../protocol/errors.js';
import { readServiceError } from './errorText.js';
import type { Transfer } from './transfer.js';

/**
 * The remedy for a failure. `retry`: the same call again, here or elsewhere. `newSession`: the same call in another
 * session, if it was certainly not applied in this one. `none`: give up.
 */
type Remedy = 'retry' | 'newSession' | 'none';

/** How one attempt at one server ended without an answer. */
export interface Failure {
  readonly error: Error;
  /** Whether this one attempt may have had an effect. */
  readonly outcome: FailureOutcome;
  readonly remedy: Remedy;
  /** Whether the call was still waiting when its time was up. */
  readonly timedOut: boolean;
  /** Id of the leader, when the failure names it. */
  readonly leader: number | undefined;
  /** The kind of the service's refusal; absent when something else ended the attempt. */
  readonly kind?: ErrorKind;
  /** The address of the server that the service's refusal names. */
  readonly namedAddress?: string | undefined;
  /** `full`: the store is full until somebody makes room. `unconfirmed`: the leader reaches no majority. */
  readonly detail?: 'full' | 'unconfirmed' | undefined;
  /** Whether the server rejected the client's token, or the client rejected the server's TLS setup. */
  readonly isDenial?: boolean;
}

export type Attempt<Answer> = { readonly value: Answer } | { readonly failure: Failure };

/** The time limits of an attempt. */
export interface AttemptLimits {
  /** Until the answer is complete. */
  readonly timeoutMs: number;
  /** Until the answer begins: a long answer may take longer to complete. */
  readonly headMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Extends both limits while bytes move. */
  readonly transfer?: Transfer | undefined;
}

/** The failure for an error of the service. */
export function serviceFailure(kind: ErrorKind, error: Error, outcome: FailureOutcome): Failure {
  const remedy = remedyFor(kind);
  return {
    error,
    // An attempt whose request id was refused had no effect, whatever the result of earlier attempts.
    outcome: remedy === 'newSession' ? 'notDone' : outcome,
    remedy,
    timedOut: false,
    kind,
    ...readServiceError(kind, error.message),
  };
}

/** The service received the call and refused it. */
export function refusal(error: Error, outcome: FailureOutcome): Failure {
  return { error, outcome, remedy: 'none', timedOut: false, leader: undefined };
}

/** Every server would give the same answer, so another attempt would only download it again. */
export function tooLarge(error: Error, advice: string): Failure {
  const message = `${error.message}, which is the limit of this client: ${advice}`;
  return refusal(new Error(message, { cause: error }), 'unknown');
}

/** No answer arrived. `sent: false` on the error means that no part of the call can have reached the server. */
export function lostCall(error: Error): Failure {
  const sent = !('sent' in error) || error.sent !== false;
  const code = 'code' in error ? error.code : undefined;
  return {
    error,
    outcome: sent ? 'unknown' : 'notDone',
    remedy: 'retry',
    timedOut: code === 'ETIMEDOUT' && sent,
    leader: undefined,
  };
}

/** An HTTP error page instead of an answer. */
export function errorPage(error: Error, status: number): Failure {
  return classifyStatus(status) === 'refused' ? refusal(error, 'notDone') : lostCall(error);
}

/**
 * What an HTTP status from a server or its proxy means for the request:
 *
 * - `refused`: the request was not executed, and would be refused again.
 * - `busy` and `unavailable`: a temporary failure, which says nothing about what the server supports.
 * - `failed`: any other error of the server.
 */
export function classifyStatus(status: number): 'refused' | 'busy' | 'unavailable' | 'failed' | 'other' {
  if (status === 408 || status === 429) return 'busy';
  if (status >= 502 && status <= 504) return 'unavailable';
  if (status >= 500) return 'failed';
  return status >= 400 ? 'refused' : 'other';
}

export function isTransientStatus(status: number): boolean {
  return ['busy', 'unavailable'].includes(classifyStatus(status));
}

export function isServerErrorStatus(status: number): boolean {
  return ['unavailable', 'failed'].includes(classifyStatus(status));
}

function remedyFor(kind: ErrorKind): Remedy {
  switch (kind) {
    case 'notLeader':
    case 'crashed':
    case 'crashedWhileWaiting':
    case 'steppedDown':
    case 'superseded':
    case 'overloaded':
    case 'failed':
    case 'failedWhileWaiting':
    case 'stopped':
    case 'stoppedWhileWaiting':
    case 'noLeader':
    case 'timedOut':
      return 'retry';
    case 'sessionExpired':
    case 'staleRequest':
    case 'requestReused':
      return 'newSession';
    case 'blockNotFound':
    case 'blockStoreFull':
    case 'epochMoved':
    case 'levelTooLow':
    case 'cursorRefused':
    case 'compacted':
    case 'leaseNotFound':
    case 'blockUnavailable':
    case 'notHandedOver':
    case 'notChanged':
    case 'notAllowed':
      return 'none';
  }
}
