// The checks of the arguments that all transports share.
import { isUtf8 } from 'node:buffer';
import { type RequestId, SINGLE, TIMEOUT_MS_MAX } from '../../protocol/command.js';
import type { KeyQuery } from '../stateMachine/sortedKeys.js';
import { KEY_BYTES_MAX } from '../../protocol/keyInput.js';
import { InputError } from '../../protocol/inputError.js';

/** Longest name of a client or of a single request, in UTF-16 units. */
const CLIENT_ID_CHARS_MAX = 256;

/** The default and the maximum for the number of keys in a page. */
const PAGE_KEYS = 1_000;
const PAGE_KEYS_MAX = 10_000;

/**
 * Validates the parameters of a listing; null counts as omitted. Unknown parameters are rejected, because a client that
 * misspells `prefix` would get all keys, and might delete them.
 * @throws InputError
 */
export function checkKeyQuery({
  prefix,
  after,
  limit,
  ...others
}: Readonly<Record<string, unknown>>): KeyQuery {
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
