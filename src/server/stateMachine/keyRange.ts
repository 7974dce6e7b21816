import { bytesOfName, type ByteString } from '../../protocol/binaryNames.js';
import { AFTER_ALL_BYTES, type NameRange } from './sortedKeys.js';

/** One key, or the keys from `key` up to but excluding `end`, in the order of their bytes. Both may be binary names. */
export interface KeyRange {
  readonly key: string;
  readonly end?: string | undefined;
}

/** The `end` of a range without an upper bound. No key sorts before it, so it has no other use. */
const NO_END = '\0';

export function boundsOf({ key, end }: KeyRange): NameRange {
  const from = bytesOfName(key);
  if (end === undefined) return { from, end: `${from}\0` };
  return { from, end: end === NO_END ? AFTER_ALL_BYTES : bytesOfName(end) };
}

export function isWithin({ from, end }: NameRange, bytes: ByteString): boolean {
  return bytes >= from && bytes < end;
}

/** The longest prefix that all names within the bounds share. */
export function sharedPrefix({ from, end }: NameRange): ByteString {
  let length = 0;
  while (length < from.length && from[length] === end[length]) length += 1;
  // The range of the prefix `a/` ends at `a0`.
  const endsAtSuccessor = end.length === length + 1 && end.charCodeAt(length) === from.charCodeAt(length) + 1;
  return from.slice(0, endsAtSuccessor ? length + 1 : length);
}
