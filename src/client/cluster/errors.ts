import { shareAcrossBuilds } from '../../util/errors.js';
import type { ErrorKind, FailureOutcome } from '../../protocol/errors.js';
import { addressOf, type Endpoint } from '../../wire/net/connections.js';
import {
  classifyMessage,
  type ClientErrorKind,
  CONFLICT,
  NOT_FOUND,
  NOTHING_LISTENING,
} from './errorText.js';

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

/** @internal The kind is not stored in the error, because the error may come from another release of this library. */
export function kindOf(error: unknown): ClientErrorKind | undefined {
  return error instanceof ClientError ? classifyMessage(error.message) : undefined;
}

/**
 * Returns whether a call of a {@link MetadataClient}, or a call about the members, failed because the cluster's
 * [feature level](../../../docs/reference/upgrading.md#releases-and-feature-levels) is too low.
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

/**
 * Returns whether a write failed because of its `ifRevision` or its `lock`, or a call of `lock` because the lock was
 * still held at its deadline.
 */
export function isConflict(error: unknown): boolean {
  return kindOf(error) === 'conflict';
}

/** Returns whether {@link Files.createReadStream} or {@link Files.move} failed because the file does not exist. */
export function isNotFound(error: unknown): boolean {
  return kindOf(error) === 'notFound';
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

export function stillHeld(key: string): ClientError {
  return conflict('deadline', `the lock ${JSON.stringify(key)} has another holder`);
}

export function isTimeout(error: unknown): boolean {
  return error instanceof ClientError && (error.code === 'deadline' || error.code === 'noLeader');
}

/** The reason for a conflict when a name does not have the revision that a write requires. */
export function revisionMismatch(key: string, ifRevision: number | undefined, noun = 'key'): string {
  const problem = ifRevision === 0 ? 'exists' : `does not have revision ${ifRevision ?? ''}`;
  return `the ${noun} ${JSON.stringify(key)} ${problem}; nothing was changed`;
}

/** The reason for a failure when every server has refused the connection. */
export function nothingListeningAt(servers: readonly Endpoint[]): string {
  return `${NOTHING_LISTENING}${servers.map(addressOf).join(', ')}`;
}

/** Whether an operation failed because no server is running at any of the client's addresses. */
export function isNothingListening(error: unknown): boolean {
  return kindOf(error) === 'nothingListening';
}

function isRefusedWith(error: unknown, kind: ErrorKind): boolean {
  return error instanceof ClientError && error.code === 'refused' && kindOf(error) === kind;
}
