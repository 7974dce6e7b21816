import { borrowUtf16 } from '../../../util/bytes/byteStrings.js';
import type { Sliced } from '../../../util/slices/sliced.js';

/** A command with attachments has its CRC-32 plus this number as its fingerprint, so a session shows which kind it has. */
export const FIRST_CHECKSUM_PRINT = 2 ** 32;

const OFFSET_BASIS = 0x811c9dc5;
const PRIME = 0x01000193;

/**
 * A 32-bit non-cryptographic hash (FNV-1a over UTF-16 code units).
 * @param before the fingerprint of the preceding part of the text
 */
export function fingerprint(text: string, before = OFFSET_BASIS): number {
  // V8 reads the copy three times as fast as the characters of a string.
  const units = borrowUtf16(text);
  let hash = before | 0;
  for (let at = 0, end = 2 * text.length; at < end; at += 2)
    hash = Math.imul(hash ^ units.getUint16(at, true), PRIME);
  return hash >>> 0;
}

export function* fingerprintInSlices(parts: Iterable<string>): Sliced<number> {
  let print = OFFSET_BASIS;
  for (const part of parts) {
    print = fingerprint(part, print);
    yield;
  }
  return print;
}

export function isChecksumPrint(print: number): boolean {
  return print >= FIRST_CHECKSUM_PRINT;
}
