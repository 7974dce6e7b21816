/** Character handling for XML 1.0: the legal characters (section 2.2), character references, and escaping. */

const TAB = 0x09;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
export const SPACE = 0x20;
export const EXCLAMATION_MARK = 0x21;
export const QUOTATION_MARK = 0x22;
export const APOSTROPHE = 0x27;
export const SLASH = 0x2f;
export const LESS_THAN = 0x3c;
export const EQUALS_SIGN = 0x3d;
export const GREATER_THAN = 0x3e;
export const QUESTION_MARK = 0x3f;
export const BYTE_ORDER_MARK = 0xfeff;

const FORBIDDEN = /[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;
/** Matches the forbidden characters and every surrogate. This pre-check by code units is several times faster. */
const MAYBE_FORBIDDEN = /[^\t\n\r\u0020-\ud7ff\ue000-\ufffd]/;
const NOT_BLANK = /[^\t\n\r ]/;

/**
 * Index of the first character that XML 1.0 cannot carry (control characters, lone surrogates, U+FFFE, U+FFFF), or -1.
 */
export function indexOfForbidden(text: string): number {
  return MAYBE_FORBIDDEN.test(text) ? text.search(FORBIDDEN) : -1;
}

/** Whether XML 1.0 can carry this code point. */
function isAllowed(codePoint: number): boolean {
  if (codePoint < SPACE) return codePoint === TAB || codePoint === LINE_FEED || codePoint === CARRIAGE_RETURN;
  if (codePoint < 0xd800) return true;
  return (codePoint >= 0xe000 && codePoint <= 0xfffd) || (codePoint >= 0x10000 && codePoint <= 0x10ffff);
}

/** Whether this code unit is white space as XML defines it. False for NaN, which is read past the end of a text. */
export function isSpace(code: number): boolean {
  return code === SPACE || code === LINE_FEED || code === TAB || code === CARRIAGE_RETURN;
}

/** Whether the text is empty or nothing but white space. */
export function isBlank(text: string): boolean {
  return !NOT_BLANK.test(text);
}

/** The text without leading and trailing XML white space. */
export function trimSpace(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isSpace(text.charCodeAt(start))) start += 1;
  while (end > start && isSpace(text.charCodeAt(end - 1))) end -= 1;
  return start === 0 && end === text.length ? text : text.slice(start, end);
}

const NAMED: ReadonlyMap<string, string> = new Map([
  ['lt', '<'],
  ['gt', '>'],
  ['amp', '&'],
  ['quot', '"'],
  ['apos', "'"],
]);

const SMALL_A = 0x61;
const SMALL_G = 0x67;
const SMALL_L = 0x6c;

const NUMERIC = /^#(?:x([0-9a-fA-F]+)|([0-9]+))$/;
/** The longest reference accepted, excluding `&` and `;`. No legitimate client sends more leading zeros. */
const REFERENCE_LENGTH_MAX = 16;

/**
 * The character that `&name;` stands for: one of the five that XML defines, or a numeric one that XML 1.0 can carry.
 * Undefined for any other name, because only a document type declaration could define more entities.
 */
function resolveReference(name: string): string | undefined {
  const named = NAMED.get(name);
  if (named !== undefined) return named;
  const match = NUMERIC.exec(name);
  if (match === null) return undefined;
  const codePoint = codePointOf(match);
  return isAllowed(codePoint) ? String.fromCodePoint(codePoint) : undefined;
}

function codePointOf([, hexadecimal, decimal = '']: RegExpExecArray): number {
  return hexadecimal === undefined ? Number.parseInt(decimal, 10) : Number.parseInt(hexadecimal, 16);
}

const SURROGATES = /&#(?:x([0-9a-fA-F]{1,12})|([0-9]{1,12}));/y;

/**
 * Decodes a surrogate pair that is written as two character references at `start`, which is how Apache XML-RPC 2 for
 * Java writes an emoji. Undefined when there is no such pair: a lone surrogate is not a character.
 */
function surrogatePair(
  text: string,
  start: number,
  end: number,
): { readonly character: string; readonly end: number } | undefined {
  SURROGATES.lastIndex = start;
  const high = SURROGATES.exec(text);
  const low = high === null ? null : SURROGATES.exec(text);
  if (high === null || low === null || SURROGATES.lastIndex > end) return undefined;
  const first = codePointOf(high);
  const second = codePointOf(low);
  const isPair = first >= 0xd800 && first <= 0xdbff && second >= 0xdc00 && second <= 0xdfff;
  return isPair ? { character: String.fromCharCode(first, second), end: SURROGATES.lastIndex } : undefined;
}

/**
 * The characters from `start` to `end` with every reference replaced. If a reference is invalid, returns the index of
 * the first such reference instead.
 */
export function expandReferences(text: string, start: number, end: number): string | number {
  let ampersand = text.indexOf('&', start);
  if (ampersand === -1) return text.slice(start, end);
  // Joined at the end: a chain of concatenations stays a tree of small objects until it is read.
  const parts: string[] = [];
  let from = start;
  while (ampersand !== -1 && ampersand < end) {
    let character: string | undefined = frequentReference(text, ampersand + 1);
    let semicolon = character === '&' ? ampersand + 4 : ampersand + 3;
    if (character === '') {
      semicolon = text.indexOf(';', ampersand);
      if (semicolon === -1 || semicolon >= end || semicolon - ampersand > REFERENCE_LENGTH_MAX + 1)
        return ampersand;
      character = resolveReference(text.slice(ampersand + 1, semicolon));
      if (character === undefined) {
        const pair = surrogatePair(text, ampersand, end);
        if (pair === undefined) return ampersand;
        ({ character } = pair);
        semicolon = pair.end - 1;
      }
    }
    if (ampersand > from) parts.push(text.slice(from, ampersand));
    parts.push(character);
    from = semicolon + 1;
    ampersand = text.indexOf('&', from);
  }
  parts.push(text.slice(from, end));
  return parts.join('');
}

/**
 * Decodes the three common references (`lt;`, `gt;` and `amp;`) at this index without allocating a string. Returns ''
 * for anything else.
 */
function frequentReference(text: string, at: number): '<' | '>' | '&' | '' {
  switch (text.charCodeAt(at)) {
    case SMALL_L:
      return text.startsWith('t;', at + 1) ? '<' : '';
    case SMALL_G:
      return text.startsWith('t;', at + 1) ? '>' : '';
    case SMALL_A:
      return text.startsWith('mp;', at + 1) ? '&' : '';
    default:
      return '';
  }
}

/** A fast pre-check by code units for characters that may need escaping. */
const SPECIAL = /[^\t\n\u0020-%'-;=?-\ud7ff\ue000-\ufffd]/;
const UNWRITABLE = /[^\t\n\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/gu;
const REPLACEMENT_CHARACTER = '\ufffd';

/**
 * Escapes text for use between tags. `&`, `<`, `>` and the carriage return, which a reader would otherwise turn into a
 * line feed, become references; whatever XML 1.0 cannot carry (control characters, lone surrogates, U+FFFE, U+FFFF)
 * becomes U+FFFD. A text without any of these is returned as it is.
 */
export function escapeText(text: string): string {
  if (!SPECIAL.test(text)) return text;
  return text
    .replace(/&/g, '&amp;')
    .replace(/</g, '&lt;')
    .replace(/>/g, '&gt;')
    .replace(/\r/g, '&#13;')
    .replace(UNWRITABLE, REPLACEMENT_CHARACTER);
}

/**
 * The characters that JSON may hold as they are and XML 1.0 cannot carry; JSON.stringify already escapes lone
 * surrogates.
 */
const NONCHARACTERS = /[\ufffe\uffff]/g;

/** Escapes U+FFFE and U+FFFF in JSON text, so that it survives XML, which would replace them with U+FFFD. */
export function carriedByXml(json: string): string {
  return json.replace(NONCHARACTERS, (character) => `\\u${character.charCodeAt(0).toString(16)}`);
}

/** Reverses {@link carriedByXml} for the output of `JSON.stringify`, which has no such escapes of its own. */
export function withoutXmlEscapes(json: string): string {
  if (!json.includes('\\ufff')) return json;
  return json.replace(/\\(?:\\|ufff[ef])/g, (escape) =>
    escape.length === 2 ? escape : (JSON.parse(`"${escape}"`) as string),
  );
}

/** {@link bytesOnTheWire} of each ASCII character. */
const ASCII_BYTES = Uint8Array.from(
  { length: 0x80 },
  (_, code) => escapeText(JSON.stringify(String.fromCharCode(code))).length - '""'.length,
);
const ESCAPE_BYTES = '\\uffff'.length;

/**
 * The bytes that a text takes in a request when it is quoted as JSON, then escaped as XML; counted without encoding it.
 */
export function bytesOnTheWire(text: string): number {
  let bytes = '""'.length;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code < 0x80) bytes += ASCII_BYTES[code] ?? 0;
    else if (code < 0x800) bytes += 2;
    else if (code < 0xd800 || (code >= 0xe000 && code <= 0xfffd)) bytes += 3;
    else if ((text.codePointAt(at) ?? 0) <= 0xffff) bytes += ESCAPE_BYTES;
    else {
      bytes += 4;
      at += 1;
    }
  }
  return bytes;
}
