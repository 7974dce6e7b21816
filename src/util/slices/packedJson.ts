// JSON takes six characters for a control character or a lone surrogate, and two for a quote or a backslash. Packed JSON
// is the UTF-8 of the same text without escapes, in base64. Logs and snapshots hold it, so it must never change:
//
//   a control character   its own byte
//   \" and \\             C0 and C1
//   a lone surrogate      F8 + its upper three bits, then its lower eight, counted from U+D800
//
// UTF-8 uses none of these first bytes. Nothing is compressed, so the length of a text still bounds that of its value.
import { LongJson } from './parseJson.js';
import { SLICE_CHARS, type Sliced } from './sliced.js';
import { isShort } from './values.js';
import { jsonPieces, writesOwnPieces } from './writeJson.js';

const SPACE = 0x20;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SMALL_U = 0x75;
const PACKED_QUOTE = 0xc0;
const PACKED_BACKSLASH = 0xc1;
const PACKED_SURROGATE = 0xf8;
const FIRST_SURROGATE = 0xd800;
const ESCAPE_CHARS = 6;
/** After an escape, this many characters are read before the next one is searched for. */
const NEAR_CHARS = 24;
const HEX_DIGITS = '0123456789abcdef';

/** The packed byte of each escape of two characters, by its second character. */
const SHORT_ESCAPES: ReadonlyMap<number, number> = new Map(
  Object.entries({ b: 8, t: 9, n: 10, f: 12, r: 13, '"': PACKED_QUOTE, '\\': PACKED_BACKSLASH }).map(
    ([letter, byte]) => [letter.charCodeAt(0), byte],
  ),
);

/** Escapes must take this many characters more than base64 would add, so that short texts stay readable. */
const GAIN_CHARS_MIN = 64;

/**
 * Like `writeJson`, but gives up as soon as the text so far would be shorter if it were packed.
 * @returns undefined if the value should be packed
 */
export function* writeUnlessEscaped(value: unknown): Sliced<string | undefined> {
  if (isShort(value)) {
    const json = JSON.stringify(value);
    return gainsFromPacking(json.length, countEscapeChars(json)) ? undefined : json;
  }
  let text = '';
  let escapeChars = 0;
  for (const piece of jsonPieces(value)) {
    text += piece;
    escapeChars += countEscapeChars(piece);
    if (gainsFromPacking(text.length, escapeChars)) return undefined;
    yield;
  }
  return text;
}

function gainsFromPacking(chars: number, escapeChars: number): boolean {
  return ((chars - escapeChars) * 4) / 3 + GAIN_CHARS_MIN < chars;
}

/** The characters that escapes add to a JSON text. */
function countEscapeChars(json: string): number {
  let chars = 0;
  for (let at = json.indexOf('\\'); at >= 0;) {
    const length = json.charCodeAt(at + 1) === SMALL_U ? ESCAPE_CHARS : 2;
    chars += length - 1;
    at += length;
    // A search costs as much as reading many characters, and escapes come in runs.
    const near = Math.min(json.length, at + NEAR_CHARS);
    while (at < near && json.charCodeAt(at) !== BACKSLASH) at += 1;
    if (at >= near) at = json.indexOf('\\', at);
  }
  return chars;
}

/** The packed JSON of a value that contains only JSON types. Its plain JSON is never in memory as a whole. */
export function* packJson(value: unknown): Sliced<string> {
  if (isShort(value)) return packPiece(withFewEscapes(value)).toString('base64');
  const parts: Buffer[] = [];
  for (const piece of jsonPieces(value)) {
    parts.push(packPiece(piece));
    yield;
  }
  return Buffer.concat(parts).toString('base64');
}

/** `JSON.stringify`, except that a string stays as it is if packing would restore all its characters anyway. */
function withFewEscapes(value: unknown): string {
  if (typeof value === 'string' && !/["\\]/.test(value) && value.isWellFormed()) return `"${value}"`;
  if (typeof value !== 'object' || value === null || writesOwnPieces(value))
    return JSON.stringify(value ?? null);
  const parts: string[] = [];
  if (Array.isArray(value)) {
    for (const item of value) parts.push(withFewEscapes(item));
    return `[${parts.join(',')}]`;
  }
  for (const [name, member] of Object.entries(value))
    if (member !== undefined) parts.push(`${withFewEscapes(name)}:${withFewEscapes(member)}`);
  return `{${parts.join(',')}}`;
}

function packPiece(json: string): Buffer {
  const bytes = Buffer.from(json);
  let length = bytes.indexOf(BACKSLASH);
  if (length < 0) return bytes;
  for (let at = length; at < bytes.length; at += 1) {
    const byte = bytes[at] ?? 0;
    if (byte !== BACKSLASH) bytes[length++] = byte;
    else if (bytes[(at += 1)] !== SMALL_U) bytes[length++] = SHORT_ESCAPES.get(bytes[at] ?? 0) ?? 0;
    else {
      let unit = 0;
      for (const last = at + 4; at < last;) unit = unit * 16 + readHexDigit(bytes[(at += 1)] ?? 0);
      if (unit >= FIRST_SURROGATE) bytes[length++] = PACKED_SURROGATE + ((unit - FIRST_SURROGATE) >> 8);
      bytes[length++] = unit & 0xff;
    }
  }
  // A copy, because a view would retain the longer buffer.
  return Buffer.from(bytes.subarray(0, length));
}

function readHexDigit(code: number): number {
  return (code & 0xf) + (code >> 6) * 9;
}

/** The value of {@link packJson}. @throws SyntaxError */
export function* unpackJson(packed: string): Sliced<unknown> {
  const bytes = Buffer.from(packed, 'base64').toString('latin1');
  if (bytes.length > SLICE_CHARS) {
    try {
      return yield* new LongPackedJson(bytes).read();
    } catch {
      // The value may only be nested too deeply for slices.
      yield;
    }
  }
  return JSON.parse(unpackPiece(bytes)) as unknown;
}

/** @param packed bytes as Latin-1 characters */
function unpackPiece(packed: string): string {
  const json = Buffer.allocUnsafe(packed.length * ESCAPE_CHARS);
  let length = 0;
  for (let at = 0; at < packed.length; at += 1) {
    const byte = packed.charCodeAt(at);
    if (byte === PACKED_QUOTE || byte === PACKED_BACKSLASH) {
      json[length++] = BACKSLASH;
      json[length++] = byte === PACKED_QUOTE ? QUOTE : BACKSLASH;
    } else if (byte >= SPACE && byte < PACKED_SURROGATE) json[length++] = byte;
    else {
      const unit =
        byte < SPACE
          ? byte
          : FIRST_SURROGATE + ((byte - PACKED_SURROGATE) << 8) + packed.charCodeAt((at += 1));
      json[length++] = BACKSLASH;
      json[length++] = SMALL_U;
      for (let shift = 12; shift >= 0; shift -= 4)
        json[length++] = HEX_DIGITS.charCodeAt((unit >> shift) & 0xf);
    }
  }
  return json.toString('utf8', 0, length);
}

/** Splits packed bytes, which are given as Latin-1 characters, and unpacks only one part at a time. */
class LongPackedJson extends LongJson {
  protected override parse(part: string): unknown {
    return JSON.parse(unpackPiece(part));
  }

  protected override endOfCharacters(from: number, limit: number): number {
    const { text } = this;
    let at = from;
    while (at < limit) {
      const byte = text.charCodeAt(at);
      if (byte === QUOTE) break;
      at += countCharacterBytes(byte);
    }
    return at;
  }
}

function countCharacterBytes(first: number): number {
  if (first <= PACKED_BACKSLASH) return 1;
  if (first < 0xe0 || first >= PACKED_SURROGATE) return 2;
  return first < 0xf0 ? 3 : 4;
}
