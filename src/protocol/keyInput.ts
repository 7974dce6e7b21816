// What a key and its value may be.
import { namesOf } from '../util/slices/values.js';
import { bytesOfName, isBinaryName } from './binaryNames.js';
import type { JsonValue } from './command.js';
import { InputError } from './inputError.js';

/** Longest key, in bytes of UTF-8. */
export const KEY_BYTES_MAX = 4096;

/** The deepest nesting of lists and objects: more than real values need, and far below the limits of JSON libraries. */
const DEPTH_MAX = 100;

/** @throws InputError */
export function checkKey(key: unknown): string {
  if (typeof key !== 'string') throw new InputError('the key must be a string');
  if (key === '') throw new InputError('the key must not be empty');
  if (/\p{Cs}/u.test(key))
    throw new InputError('the key must be whole characters: it holds half a surrogate pair');
  const bytes = Buffer.byteLength(key);
  if (bytes > KEY_BYTES_MAX)
    throw new InputError(`the key is ${bytes} bytes long; at most ${KEY_BYTES_MAX} are allowed`);
  return key;
}

/** Like {@link checkKey}, but also accepts a binary name. @throws InputError */
export function checkAnyKey(key: unknown): string {
  return isBinaryKey(key) ? key : checkKey(key);
}

export function isBinaryKey(key: unknown): key is string {
  return (
    typeof key === 'string' &&
    key.length <= KEY_BYTES_MAX &&
    isBinaryName(key) &&
    bytesOfName(key).length <= KEY_BYTES_MAX
  );
}

/**
 * Validates a value from JSON.parse: it must be present and not nested too deeply.
 * @throws InputError
 */
export function checkValue(value: unknown): JsonValue {
  if (value === undefined) throw new InputError('the value is missing');
  checkParts(value, DEPTH_MAX);
  return value as JsonValue;
}

/** One pass that allocates nothing: a value may have millions of parts. @throws InputError */
function checkParts(value: unknown, levels: number): void {
  // JSON can hold numbers that become infinite when they are read, and `exposeRounding` adds more.
  if (typeof value === 'number' && !Number.isFinite(value))
    throw new InputError(
      'a number in the value is too large, too small or too precise, and would be rounded: put it in quotes, or store the value as text',
    );
  if (typeof value !== 'object' || value === null) return;
  if (levels === 0) throw new InputError(`the value is nested more than ${DEPTH_MAX} lists or objects deep`);
  if (Array.isArray(value)) value.forEach((item) => checkParts(item, levels - 1));
  else for (const name of namesOf(value)) checkParts((value as Record<string, unknown>)[name], levels - 1);
}
