import { seconds } from '../format.js';

/** The fault code for a token that is missing, wrong, or lacks the permission. */
export const NOT_ALLOWED = 25;

/**
 * Faults after which the call certainly was not carried out: not the leader, crashed when it arrived, superseded,
 * overloaded, failed or stopped before it was accepted. A code alone says nothing, since other servers use the same
 * codes for anything: a Python exception after the write has code 1 too. Code and word together identify this product's
 * faults.
 */
const NOT_DONE_FAULTS: ReadonlyMap<number, string> = new Map([
  [1, 'notLeader'],
  [2, 'isCrashed'],
  [5, 'superseded'],
  [6, 'overloaded'],
  [7, 'failed'],
  [9, 'stopped'],
  [NOT_ALLOWED, 'notAllowed'],
]);

/**
 * Words of the key/value service that mean the same. `isCrashed`, `failed` and `stopped` are not among them: the word
 * alone does not tell whether the call had already been accepted.
 */
const NOT_DONE_WORDS: ReadonlySet<string> = new Set(['noLeader', 'notLeader', 'superseded', 'overloaded']);

/**
 * The request was invalid, or its id was already used for another one: nothing was done, and resending will not help.
 */
const INVALID_REQUEST: ReadonlySet<number> = new Set([400, 404, 405, 413, 415, 422]);
/** The client's session is unknown or has moved on: resending reveals nothing more. */
const CONFLICT = 409;

/** Whether a call that ended in this error certainly had no effect. Every other outcome is unknown. */
export function certainlyNotDone(error: unknown): boolean {
  if (error instanceof RpcFault) {
    const word = NOT_DONE_FAULTS.get(error.code);
    return word !== undefined && /^\w+/.exec(error.text)?.[0] === word;
  }
  if (error instanceof Refusal)
    return INVALID_REQUEST.has(error.status) || (error.status === 503 && NOT_DONE_WORDS.has(error.word));
  return error instanceof NotSentError;
}

/** Whether the key/value service would always give the same answer to this request. */
export function isFinalRefusal(error: unknown): boolean {
  return error instanceof Refusal && (INVALID_REQUEST.has(error.status) || error.status === CONFLICT);
}

/** Whether the server answered, even with a fault or a refusal. */
export function isAnswer(error: unknown): boolean {
  return error instanceof RpcFault || error instanceof Refusal;
}

/** The fault of a server that does not have the method, such as a hook on a server with `--no-chaos-hooks`. */
export function isMethodMissing(error: unknown): boolean {
  return error instanceof RpcFault && error.code === -32601;
}

/**
 * The key/value service answered with something other than success: its status, and a text that begins with a stable
 * word.
 */
export class Refusal extends Error {
  override readonly name = 'Refusal';

  constructor(
    readonly status: number,
    readonly text: string,
  ) {
    super(`${status} ${text}`);
  }

  /** For example `noLeader`. */
  get word(): string {
    return /^\w+/.exec(this.text)?.[0] ?? '';
  }
}

/** The server answered, and the answer is a fault. */
export class RpcFault extends Error {
  override readonly name = 'RpcFault';

  constructor(
    readonly code: number,
    readonly text: string,
  ) {
    super(text);
  }
}

/** The call was never sent: nothing listens at that address. */
export class NotSentError extends Error {
  override readonly name = 'NotSentError';
}

/**
 * The call may have arrived, but no answer came: the connection broke, the time ran out, or the answer was malformed.
 */
export class NoAnswerError extends Error {
  override readonly name = 'NoAnswerError';
}

/** The client has hung up, because its own time limit had passed. */
export class GaveUpError extends NoAnswerError {
  constructor(readonly afterMs: number) {
    super(`no answer within ${seconds(afterMs)}`);
  }
}

/** Errors that occur before a connection is established. */
const NOT_SENT_CODES: readonly string[] = ['ECONNREFUSED', 'ENOTFOUND', 'EHOSTUNREACH', 'ENETUNREACH'];

/** The error for a request or an answer that did not get through. */
export function errorOfExchange(error: unknown): NotSentError | NoAnswerError {
  if (!(error instanceof Error)) return new NoAnswerError(String(error));
  const code = 'code' in error ? String(error.code) : '';
  const message = error.message === '' ? code : error.message;
  return NOT_SENT_CODES.includes(code) ? new NotSentError(message) : new NoAnswerError(message);
}
