import { type FailureOutcome, errorTable, leaderIn, type ErrorKind } from '../protocol/errors.js';
import { addressOf, type Endpoint } from '../wire/net/connections.js';
import type { ServerInfo } from './leaderFinder.js';

/**
 * Why an operation of the client ended without a result:
 * - `noLeader`: no leader that accepts the call was found within the deadline; nothing was done
 * - `deadline`: a server had the call, but no answer came within the deadline; it may have taken effect, or may still
 *   do so
 * - `refused`: the service refuses this particular call, and would refuse it again
 * - `denied`: the servers do not accept the client's token, or the client does not trust their certificates
 * - `unreachable`: the server that was addressed does not answer
 * - `aborted`: the caller gave up, or the client was closed
 */
export type ClientErrorCode = 'noLeader' | 'deadline' | 'refused' | 'denied' | 'unreachable' | 'aborted';

/**
 * An operation ended without a result. `outcome` covers all its attempts: `notDone` means that it had no effect and
 * never will; `unknown` means that it may have taken effect or may still do so, at most once. `cause` is the last
 * failure.
 */
export class ClientError extends Error {
  override readonly name = 'ClientError';

  constructor(
    readonly code: ClientErrorCode,
    message: string,
    readonly outcome: FailureOutcome,
    cause?: unknown,
  ) {
    super(message, { cause });
  }
}

/**
 * Whether a call of a `MetadataClient` failed because the cluster does not offer it: some server runs an earlier
 * release, or the cluster has not reached feature level 2 yet.
 */
export function isUnsupported(error: unknown): boolean {
  return isRefusedWith(error, 'levelTooLow');
}

/** Whether a cursor was refused because it is too old or from another history. Drop the copy, and list again. */
export function isCursorRefused(error: unknown): boolean {
  return isRefusedWith(error, 'cursorRefused');
}

const NOTHING_LISTENING = 'nothing is listening at ';

/** The reason for a failure when every server has refused the connection. */
export function nothingListeningAt(servers: readonly Endpoint[]): string {
  return `${NOTHING_LISTENING}${servers.map(addressOf).join(', ')}`;
}

/** Whether an operation failed because no server is running at any of the client's addresses. */
export function isNothingListening(error: unknown): boolean {
  return error instanceof ClientError && error.message.includes(`; ${NOTHING_LISTENING}`);
}

function isRefusedWith(error: unknown, kind: ErrorKind): boolean {
  return (
    error instanceof ClientError &&
    error.code === 'refused' &&
    error.message.startsWith(`${errorTable[kind].word}: `)
  );
}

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
}

/** The transport for calls to a cluster's servers. Each attempt ends in an answer or in a classified failure. */
export interface Carrier<Call, Answer> {
  /** @throws TypeError when the server's answer does not belong to this service */
  attempt(server: ServerInfo, call: Call, limits: AttemptLimits): Promise<Attempt<Answer>>;
  close(): void;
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
    leader: leaderIn(error.message)?.id,
    kind,
  };
}

/** The service received the call and refused it. */
export function refusal(error: Error, outcome: FailureOutcome): Failure {
  return { error, outcome, remedy: 'none', timedOut: false, leader: undefined };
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

/** An HTTP error page instead of an answer. A status from 400 to 499 means that the request was not executed. */
export function errorPage(error: Error, status: number): Failure {
  const isRefusal = status >= 400 && status < 500 && !TRANSIENT_STATUSES.includes(status);
  return isRefusal ? refusal(error, 'notDone') : lostCall(error);
}

/** Temporary statuses: request timeout, too many requests. */
const TRANSIENT_STATUSES: readonly number[] = [408, 429];

/** The kind of error that a message's first word stands for. If several match, the first: they share a remedy. */
export function kindOfWord(word: string): ErrorKind | undefined {
  const kinds = Object.keys(errorTable) as ErrorKind[];
  return kinds.find((kind) => errorTable[kind].word === word);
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
    case 'blockUnavailable':
    case 'notHandedOver':
    case 'notAllowed':
      return 'none';
  }
}
