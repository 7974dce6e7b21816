// Conversions of byte strings, each a native call. Browsers get lab/playground/byteStrings.ts in place of this module.
import { isAscii } from 'node:buffer';
import { crc32 } from 'node:zlib';

/** Bytes as a string of Latin-1 characters, which V8 stores in one byte each. */
export type ByteString = string;

/** Node.js puts a string of about 1 MB or more outside the heap, where the memory account would miss it. */
const PART_BYTES = 768 * 1024;

/** Reused, because V8 runs a full garbage collection for every 64 MiB of new buffers. */
let scratch: Buffer | undefined;
let scratchView: DataView | undefined;

/** The result is valid until the next call. */
function borrow(text: string, encoding: BufferEncoding = 'latin1', bytesMax = text.length): Buffer {
  if (bytesMax > PART_BYTES) return Buffer.from(text, encoding);
  scratch ??= Buffer.allocUnsafeSlow(PART_BYTES);
  return scratch.subarray(0, scratch.write(text, encoding));
}

/** Takes constant time for a string that V8 stores in one byte per character. */
export function isByteString(text: string): boolean {
  return !/[^\0-\xff]/.test(text);
}

export function toByteString(buffer: Buffer, from = 0, to = buffer.length): ByteString {
  const end = Math.min(to, buffer.length);
  if (end - from <= PART_BYTES) return buffer.toString('latin1', from, end);
  const parts: string[] = [];
  for (let at = from; at < end; at += PART_BYTES)
    parts.push(buffer.toString('latin1', at, Math.min(end, at + PART_BYTES)));
  return parts.join('');
}

/** A slice of a string keeps the whole string in memory, and its copy does not. */
export function copyBytes(bytes: ByteString): ByteString {
  return toByteString(borrow(bytes));
}

/** @param text without lone surrogates */
export function encodeUtf8(text: string): ByteString {
  const length = Buffer.byteLength(text);
  return length === text.length ? text : toByteString(borrow(text, 'utf8', length));
}

/** The result shares no memory with the argument. */
export function decodeUtf8(bytes: ByteString): string {
  const buffer = borrow(bytes);
  return isAscii(buffer) ? toByteString(buffer) : buffer.toString();
}

/** A view that begins with the code units of the text, in little-endian order. It is valid until the next call. */
export function borrowUtf16(text: string): DataView {
  const { buffer, byteOffset } = borrow(text, 'utf16le', 2 * text.length);
  return buffer === scratch?.buffer
    ? (scratchView ??= new DataView(buffer))
    : new DataView(buffer, byteOffset);
}

export function encodeBase64(bytes: ByteString): string {
  return borrow(bytes).toString('base64');
}

/** Undefined unless {@link encodeBase64} gives exactly this text. */
export function decodeBase64(text: string): ByteString | undefined {
  const buffer = borrow(text, 'base64');
  return buffer.toString('base64') === text ? toByteString(buffer) : undefined;
}

/** CRC-32. @param before the checksum of the preceding bytes */
export function computeChecksum(bytes: ByteString, before = 0): number {
  return crc32(borrow(bytes), before);
}
