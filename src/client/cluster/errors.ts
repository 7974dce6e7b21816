import { shareAcrossBuilds } from '../../util/errors.js';
import { type FailureOutcome, errorTable, leaderIn, type ErrorKind } from '../../protocol/errors.js';
import { addressOf, type Endpoint } from '../../wire/net/connections.js';
import type { ServerInfo } from './leaderFinder.js';

/**
 * Why an operation failed:
 *
 * - `noLeader`: no leader accepted the call within the deadline, or no server was found. The call had no effect.
 * - `deadline`: a server received the call, but did not answer within the deadline.
 * - `refused`: the service refuses this call, and would refuse it again. The message says why.
 * - `denied`: the servers do not accept the client's token, or the client does not trust their certificates.
 * - `unreachable`: the one server that the method addresses does not answer.
 * - `aborted`: the operation's `signal` was aborted, or the client was closed.
 */
export type ClientErrorCode = 'noLeader' | 'deadline' | 'refused' | 'denied' | 'unreachable' | 'aborted';

/**
 * The error of an operation that failed, after all its retries. `cause` is the last underlying error.
 *
 * @example
 * ```ts
 * import { ClientError, KeyValueClient } from 'surfstore';
 *
 * const client = new KeyValueClient('localhost:9001');
 * await client.put('shade', 'red');
 * try {
 *   await client.append('shade', 'blue'); // the value is not an array
 * } catch (error) {
 *   if (!(error instanceof ClientError)) throw error;
 *   console.log(error.code, error.outcome); // -> refused notDone
 * }
 * client.close();
 * ```
 */
export class ClientError extends Error {
  override readonly name = 'ClientError';

  /** @hidden */
  constructor(
    /** Why the operation failed. */
    readonly code: ClientErrorCode,
    message: string,
    /**
     * `notDone`: the operation had no effect, and never will. `unknown`: it may have taken effect, or may still do so, at
     * most once; read the state to find out.
     */
    readonly outcome: FailureOutcome,
    cause?: unknown,
  ) {
    super(message, { cause });
  }
}
shareAcrossBuilds(ClientError, 'ClientError');

/**
 * Returns whether a call of a {@link MetadataClient}, or a call about the members, failed because the cluster must
 * be [upgraded](../../../docs/reference/upgrading.md) first.
 */
export function isUnsupported(error: unknown): boolean {
  return isRefusedWith(error, 'levelTooLow');
}

/**
 * Returns whether {@link MetadataClient.getChanges} failed because its cursor is too old, or is from another cluster or
 * from before a restore. Discard your copy of the records, and call again without a cursor.
 */
export function isCursorRefused(error: unknown): boolean {
  return isRefusedWith(error, 'cursorRefused');
}

/**
 * Returns whether a call failed because it needs history that has been compacted, or because the cluster keeps no
 * history. The message names the oldest revision available.
 */
export function isCompacted(error: unknown): boolean {
  return isRefusedWith(error, 'compacted');
}

/** Returns whether a call failed because its lease has expired, was revoked, or never existed. */
export function isLeaseNotFound(error: unknown): boolean {
  return isRefusedWith(error, 'leaseNotFound');
}

const CONFLICT = 'conflict: ';

/**
 * Returns whether a write failed because of its `ifRevision` or its `lock`, or a call of `lock` because the lock was
 * still held at its deadline.
 */
export function isConflict(error: unknown): boolean {
  return error instanceof ClientError && error.message.startsWith(CONFLICT);
}

const NOT_FOUND = 'notFound: ';

/** Returns whether {@link Files.createReadStream} or {@link Files.move} failed because the file does not exist. */
export function isNotFound(error: unknown): boolean {
  return error instanceof ClientError && error.message.startsWith(NOT_FOUND);
}

export function fileNotFound(name: string): ClientError {
  return new ClientError('refused', `${NOT_FOUND}there is no file ${JSON.stringify(name)}`, 'notDone');
}

export function isEpochMoved(error: unknown): boolean {
  return isRefusedWith(error, 'epochMoved');
}

export function abortError(signal: AbortSignal, outcome: FailureOutcome): ClientError {
  return new ClientError('aborted', 'the caller gave up, or the client was closed', outcome, signal.reason);
}

export function conflict(code: ClientErrorCode, reason: string): ClientError {
  return new ClientError(code, CONFLICT + reason, 'notDone');
}

/** The reason for a conflict when a name does not have the revision that a write requires. */
export function revisionMismatch(key: string, ifRevision: number | undefined, noun = 'key'): string {
  const problem = ifRevision === 0 ? 'exists' : `does not have revision ${ifRevision ?? ''}`;
  return `the ${noun} ${JSON.stringify(key)} ${problem}; nothing was changed`;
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
    case 'compacted':
    case 'leaseNotFound':
    case 'blockUnavailable':
    case 'notHandedOver':
    case 'notChanged':
    case 'notAllowed':
      return 'none';
  }
}
