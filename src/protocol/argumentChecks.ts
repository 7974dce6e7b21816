// The checks of the arguments that all transports share.
import { isUtf8 } from 'node:buffer';
import { type RequestId, SINGLE, TIMEOUT_MS_MAX } from './command.js';
import { isLeaseId, type Moment } from './history.js';
import { KEY_BYTES_MAX } from './keyInput.js';
import { InputError } from './inputError.js';

export type JsonObject = Readonly<Record<string, unknown>>;

/** Longest name of a client or of a single request, in UTF-16 units. */
const CLIENT_ID_CHARS_MAX = 256;

/** The default and the maximum for the number of keys in a page. */
export const PAGE_KEYS = 1_000;
export const PAGE_KEYS_MAX = 10_000;

/**
 * Validates the parameters of a listing; null counts as omitted. Unknown parameters are rejected, because a client that
 * misspells `prefix` would get all keys, and might delete them.
 * @throws InputError
 */
export function checkKeyQuery({ prefix, after, limit, ...others }: JsonObject): {
  prefix: string;
  after: string;
  limit: number;
} {
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new InputError(
      `keys are listed by prefix, after and limit, not by ${JSON.stringify(unknown.slice(0, 40))}`,
    );
  return {
    prefix: checkBound('prefix', prefix ?? ''),
    after: checkBound('after', after ?? ''),
    limit: checkPageLimit(limit),
  };
}

/** The number of names in a page; null counts as omitted. @throws InputError */
export function checkPageLimit(limit: unknown): number {
  return checkRange('limit', limit ?? PAGE_KEYS, 1, PAGE_KEYS_MAX);
}

/** @throws InputError */
export function checkRange(name: string, value: unknown, least: number, most: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < least || value > most)
    throw new InputError(`${name} must be a whole number from ${least} to ${most}`);
  return value;
}

/** A prefix, or a position in the order of names. @throws InputError */
export function checkBound(name: string, text: unknown): string {
  if (typeof text === 'string' && Buffer.byteLength(text) <= KEY_BYTES_MAX && text.isWellFormed())
    return text;
  throw new InputError(`${name} must be a string of whole characters, of at most ${KEY_BYTES_MAX} bytes`);
}

/**
 * Rejects unknown members, because a misspelled condition or prefix must not be ignored.
 * @throws InputError
 */
export function requireMembers(what: string, given: JsonObject, known: readonly string[]): void {
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new InputError(
      `${what} has no member ${JSON.stringify(unknown.slice(0, 40))}; its members are ${known.join(', ')}`,
    );
}

/** Null counts as omitted. */
export function optional<T>(given: unknown, check: (given: unknown) => T): T | undefined {
  return given === undefined || given === null ? undefined : check(given);
}

/** @throws InputError */
export function checkWord<Word extends string>(name: string, given: unknown, words: readonly Word[]): Word {
  if (words.includes(given as Word)) return given as Word;
  const choice = words.length === 2 ? `"${words.join('" or "')}"` : `one of ${words.join(', ')}`;
  throw new InputError(`${name} must be ${choice}`);
}

/** A revision may be a decimal string, because XML-RPC has no long integers. @throws InputError */
export function checkRevision(given: unknown, problem: string): number {
  const revision = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given;
  if (!Number.isSafeInteger(revision) || Number(revision) < 0) throw new InputError(problem);
  return Number(revision);
}

/** A time needs its zone, because the server does not know that of the client. @throws InputError */
export function checkMoment(at: unknown): Moment {
  const [time = '', day = ''] =
    typeof at === 'string'
      ? (/^(\d{4}-\d\d-\d\d)T\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:\d\d)$/.exec(at) ?? [])
      : [];
  // `Date` reads February 30 as a day in March.
  if (!Number.isNaN(Date.parse(time)) && new Date(day).toISOString().startsWith(day)) return time;
  return checkRevision(at, 'at must be a revision, or a time with its zone such as "2026-12-01T15:00:00Z"');
}

/** @throws InputError */
export function checkLeaseId(id: unknown): string {
  if (!isLeaseId(id))
    throw new InputError('the id of a lease must be the string of digits that its grant has returned');
  return id;
}

/** @throws InputError */
export function checkClientId(clientId: unknown): string {
  const isName =
    typeof clientId === 'string' &&
    clientId !== '' &&
    clientId.length <= CLIENT_ID_CHARS_MAX &&
    !/[\p{Cc}\p{Cs}]/u.test(clientId);
  if (!isName)
    throw new InputError(
      `the name of a client or request must be a string of 1 to ${CLIENT_ID_CHARS_MAX} characters without control characters`,
    );
  return clientId;
}

/** @throws InputError */
function checkSequence(sequence: unknown): number {
  if (!Number.isSafeInteger(sequence) || (sequence as number) < 1)
    throw new InputError('sequence must be a whole number from 1 to 2^53 - 1');
  return sequence as number;
}

/** @throws InputError */
export function checkTimeout(timeoutMs: unknown): number {
  return checkRange('timeout_ms', timeoutMs, 1, TIMEOUT_MS_MAX);
}

/**
 * The request id in an `Idempotency-Key` header, as Node.js gives it: a name for this single request, quoted or not, or the name of a client
 * with its `sequence` as parameter: `"laptop-7"; sequence=12`. Programs send characters beyond ASCII as UTF-8 or as
 * Latin-1; either way the name is the same as in a message.
 *
 * @throws InputError
 */
export function requestIdFromHeader(header: string): RequestId {
  const bytes = Buffer.from(header, 'latin1');
  const text = isUtf8(bytes) ? bytes.toString() : header;
  const found = /^\s*(?:"([^"\\]*)"|([^\s";,]+))\s*(?:;\s*sequence=(\d{1,16})\s*)?$/.exec(text);
  if (found === null)
    throw new InputError(
      'Idempotency-Key must be a name, such as "8e03978e-40d5", or a client with its sequence: "client"; sequence=1',
    );
  const [, quoted, bare, sequence] = found;
  return {
    clientId: checkClientId(quoted ?? bare),
    sequence: sequence === undefined ? SINGLE : checkSequence(Number(sequence)),
  };
}

/**
 * The request id in a JSON message or an XML-RPC parameter: a name for this single request, or `{clientId, sequence}`.
 *
 * @throws InputError
 */
export function requestIdFrom(value: unknown): RequestId {
  if (typeof value === 'string') return { clientId: checkClientId(value), sequence: SINGLE };
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new InputError('request must be a string or {clientId, sequence}');
  const { clientId, sequence } = value as { readonly clientId?: unknown; readonly sequence?: unknown };
  if (clientId === undefined) throw new InputError('request must have a clientId and a sequence');
  return { clientId: checkClientId(clientId), sequence: checkSequence(sequence) };
}
