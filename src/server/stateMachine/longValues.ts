// Long text and binary values, which commands and snapshots carry as attachments. DESIGN.md has the reasons.
import type { JsonValue } from '../../protocol/command.js';
import { plainTextOf } from '../../protocol/records.js';
import { BinaryValue } from '../../util/bytes/binaryValue.js';
import {
  type ByteString,
  copyBytes,
  decodeBase64,
  decodeUtf8,
  encodeUtf8,
} from '../../util/bytes/byteStrings.js';
import { partsOfText } from '../../util/slices/sliced.js';
import { jsonPieces } from '../../util/slices/writeJson.js';

/** The length of the text, or of the Base64, from which a value is long. Fingerprints depend on it, so it is fixed. */
export const LONG_VALUE_CHARS = 1_024;

const ESCAPED_VALUE_CHARS = 128;
const ITEMS_PER_STEP = 4_096;

/** A value as a server holds it. Code that reads one uses {@link unwrapValue} or {@link spellBytes}. */
export type HeldValue = JsonValue | BinaryValue;

/** A command, or a part of one, that may store a value under a key. */
export interface ValueHolder {
  value?: unknown;
  readonly encoding?: unknown;
}

/**
 * For a step or a record of the protocol, whose types clients share, so that they know no `BinaryValue`. This is the only
 * cast: the receiver must write the value as JSON, store it, or take it as a {@link HeldValue} again.
 */
export function passAsJson(value: HeldValue): JsonValue {
  return value as JsonValue;
}

/** The value as a server holds it: long Base64 becomes its bytes. */
export function holdValue(value: HeldValue, encoding: unknown): HeldValue {
  const bytes =
    encoding !== undefined && typeof value === 'string' ? toAttachment(value, encoding) : undefined;
  return bytes === undefined ? value : new BinaryValue(bytes);
}

/** The value for code that does more with it than write it as JSON. */
export function unwrapValue(value: HeldValue): JsonValue;
export function unwrapValue(value: HeldValue | undefined): JsonValue | undefined;
export function unwrapValue(value: HeldValue | undefined): JsonValue | undefined {
  return value instanceof BinaryValue ? value.toJSON() : value;
}

/** The bytes that clients read of any value, as the arguments of `Buffer.from` and `Buffer.byteLength`. */
export function spellBytes(value: HeldValue, encoding?: 'base64'): [string, BufferEncoding] {
  return value instanceof BinaryValue ? [value.bytes, 'latin1'] : [plainTextOf(value), encoding ?? 'utf8'];
}

/** The bytes of {@link spellBytes} in parts, of which only one is copied at a time. */
export function* bytePartsOf(value: HeldValue, encoding?: 'base64'): Generator<Buffer, void, undefined> {
  if (value instanceof BinaryValue)
    for (const part of partsOfText(value.bytes)) yield Buffer.from(part, 'latin1');
  else if (encoding !== undefined) yield Buffer.from(...spellBytes(value, encoding));
  else
    for (const part of typeof value === 'string' ? partsOfText(value) : jsonPieces(value))
      yield Buffer.from(part);
}

/** As {@link bytePartsOf}, for the first `length` of these items, which are not copied as a whole. */
export function* bytePartsOfList({
  items,
  length,
}: {
  readonly items: readonly JsonValue[];
  readonly length: number;
}): Generator<Buffer, void, undefined> {
  yield Buffer.from('[');
  for (let at = 0; at < length; at += ITEMS_PER_STEP) {
    // Each step is the JSON of a list, without its brackets.
    let held: string | undefined;
    for (const text of jsonPieces(items.slice(at, Math.min(length, at + ITEMS_PER_STEP)))) {
      if (text === '') continue;
      if (held !== undefined) yield Buffer.from(held);
      held = held === undefined ? (at === 0 ? '' : ',') + text.slice(1) : text;
    }
    yield Buffer.from(held?.slice(0, -1) ?? '');
  }
  yield Buffer.from(']');
}

export function isLongValue(value: unknown): value is string | BinaryValue {
  if (typeof value === 'string') return value.length >= LONG_VALUE_CHARS;
  return value instanceof BinaryValue && value.base64Length >= LONG_VALUE_CHARS;
}

/** Undefined unless the value is long, and {@link fromAttachment} would restore it exactly. */
export function toAttachment(value: unknown, encoding: unknown): ByteString | undefined {
  if (!isLongValue(value)) return undefined;
  if (encoding !== undefined) return typeof value === 'string' ? decodeBase64(value) : value.bytes;
  return typeof value === 'string' && value.isWellFormed() ? encodeUtf8(value) : undefined;
}

/**
 * As {@link toAttachment}, for a snapshot, which has no fingerprint. It also attaches shorter text with quotes, such as a
 * JSON document, because escaping takes several times as long as copying.
 */
export function toSnapshotAttachment(value: unknown, encoding: unknown): ByteString | undefined {
  if (isLongValue(value)) return toAttachment(value, encoding);
  const isEscaped = typeof value === 'string' && value.length >= ESCAPED_VALUE_CHARS && value.includes('"');
  return isEscaped && encoding === undefined && value.isWellFormed() ? encodeUtf8(value) : undefined;
}

/** The value shares no memory with its entry or chunk. */
export function fromAttachment(bytes: ByteString, encoding: unknown): HeldValue {
  return encoding === undefined ? decodeUtf8(bytes) : new BinaryValue(copyBytes(bytes));
}
