// A key may be any bytes. Its name is the UTF-8 decoding of these bytes, in which each invalid byte becomes a lone
// surrogate from U+DC80 to U+DCFF, as with Python's `surrogateescape`. Browsers import this module too.
/* eslint-disable @typescript-eslint/no-deprecated -- `escape` and `unescape` are the fastest portable way between bytes and UTF-8 */
import type { KeyStep } from './records.js';

/** Bytes as a string of Latin-1 characters. Such strings compare in the order of their bytes. */
export type ByteString = string;

const FIRST_BEYOND_ASCII = 0x80;
const FIRST_ESCAPE = 0xdc80;
const BEYOND_ASCII = /[^\0-\x7f]/;
const CHARACTERS = /[^\0-\x7f\p{Cs}]+/gu;
/** A function call takes only a limited number of arguments. */
const UNITS_PER_CALL = 8_192;
/** The well-formed sequences of the Unicode Standard, table 3-7. */
const UTF8 =
  /((?:(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|(?:[\xe1-\xec\xee\xef]|\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf])+)/;

export function isBinaryName(name: string): boolean {
  return !name.isWellFormed() && bytesOfName(name).isWellFormed();
}

/**
 * A stored key may hold any lone surrogate. A name that {@link nameOfBytes} cannot have made from bytes keeps
 * its surrogates, so that it collides with no other name.
 */
export function bytesOfName(name: string): ByteString {
  if (!BEYOND_ASCII.test(name)) return name;
  const encoded = name.replace(CHARACTERS, (characters) => unescape(encodeURIComponent(characters)));
  if (encoded.isWellFormed()) return encoded;
  const bytes = shifted(encoded, FIRST_ESCAPE, FIRST_BEYOND_ASCII);
  return nameOfBytes(bytes) === name ? bytes : encoded;
}

/** A copy that takes one byte of memory per character. The result of a conversion takes two, like its name. */
export function narrowed(bytes: ByteString): ByteString {
  return unescape(escape(bytes));
}

export function nameOfBytes(bytes: ByteString): string {
  if (!BEYOND_ASCII.test(bytes)) return bytes;
  return bytes
    .split(UTF8)
    .map((part, at) =>
      at % 2 === 1 ? decodeURIComponent(escape(part)) : shifted(part, FIRST_BEYOND_ASCII, FIRST_ESCAPE),
    )
    .join('');
}

/** Replaces the 128 code units that begin at `from` with those that begin at `to`. */
function shifted(text: string, from: number, to: number): string {
  let result = '';
  for (let start = 0; start < text.length; start += UNITS_PER_CALL) {
    const units = new Array<number>(Math.min(UNITS_PER_CALL, text.length - start));
    for (let at = 0; at < units.length; at += 1) {
      const unit = text.charCodeAt(start + at);
      units[at] = unit >= from && unit < from + 128 ? unit - from + to : unit;
    }
    result += String.fromCharCode(...units);
  }
  return result;
}

/** For display: a binary name with `\xNN` for each invalid byte and control character. Other names are unchanged. */
export function escapedName(name: string): string {
  if (!isBinaryName(name)) return name;
  return name.replace(/[\p{Cs}\p{Cc}\\]/gu, (unit) =>
    escape(bytesOfName(unit)).toLowerCase().replaceAll('%', '\\x'),
  );
}

/** The members of a step that name this key. */
export function stepOnKey(key: string): KeyStep {
  return isBinaryName(key) ? { key, binary_name: true } : { key };
}

/** The query of a URL. `URLSearchParams` would replace the invalid bytes of a binary name. */
export function writeQuery(parameters: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(parameters)
    .flatMap(([name, value]) =>
      value === undefined ? [] : `${name}=${escape(bytesOfName(value)).replaceAll('+', '%2B')}`,
    )
    .join('&');
}

/** Reads {@link writeQuery}, and the queries of `URLSearchParams`. */
export function readQuery(query: string): Map<string, string> {
  const pairs = query.split('&').map((pair) => pair.replaceAll('+', ' ').split('='));
  return new Map(
    pairs.map(([name = '', ...value]) => [name, nameOfBytes(unescape(bytesOfName(value.join('='))))]),
  );
}
