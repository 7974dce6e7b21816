import { isAscii, isUtf8 } from 'node:buffer';
import { textOfUtf8 } from '../http/utf8.js';
import { completed, type Sliced } from '../../util/slices/sliced.js';
import type { MethodCall } from './parser.js';
import { expandReferences, indexOfForbidden } from '../xml/text.js';
import { FAULT_CODES, XmlRpcParseError } from './types.js';

type Encoding = 'utf-8' | 'us-ascii' | 'iso-8859-1';

const ENCODINGS: ReadonlyMap<string, Encoding> = new Map([
  ['utf-8', 'utf-8'],
  ['utf8', 'utf-8'],
  ['us-ascii', 'us-ascii'],
  ['ascii', 'us-ascii'],
  ['iso-8859-1', 'iso-8859-1'],
  ['iso8859-1', 'iso-8859-1'],
  ['iso_8859-1', 'iso-8859-1'],
  ['latin1', 'iso-8859-1'],
  ['latin-1', 'iso-8859-1'],
]);

const DECLARATION_BYTES_MAX = 256;
const DECLARED_ENCODING = /^<\?xml\s[^>]*?\sencoding\s*=\s*["']([^"']*)["']/;
const CHARSET = /;\s*charset\s*=\s*"?([^\s";]+)/i;

/**
 * The text of an XML document. The encoding is that of a byte order mark, else of the `charset` of the Content-Type
 * header, else of the XML declaration, else UTF-8 (RFC 7303, section 3.2). A byte order mark is not part of the text.
 *
 * @throws XmlRpcParseError -32701 when the encoding is none of UTF-8, US-ASCII and ISO-8859-1, -32700 when the bytes
 * are not valid in it.
 */
export function decodeBody(bytes: Buffer, contentTypeHeader?: string): string {
  return completed(decodeLongBody(bytes, contentTypeHeader));
}

/** {@link decodeBody} in slices. */
export function* decodeLongBody(bytes: Buffer, contentTypeHeader?: string): Sliced<string> {
  refuseWideEncodings(bytes);
  if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf)
    return yield* decodeUtf8(bytes.subarray(3));
  const encoding = supported(charsetOf(contentTypeHeader) ?? declaredEncoding(bytes) ?? 'utf-8');
  switch (encoding) {
    case 'utf-8':
      return yield* decodeUtf8(bytes);
    case 'us-ascii':
      return decodeAscii(bytes);
    case 'iso-8859-1':
      return bytes.toString('latin1');
  }
}

/** UTF-16 and UTF-32 are recognized by a byte order mark or by the zero bytes around the first `<`. */
function refuseWideEncodings(bytes: Buffer): void {
  const first = bytes[0];
  const second = bytes[1];
  const marked = (first === 0xfe && second === 0xff) || (first === 0xff && second === 0xfe);
  const unmarked = (first === 0x3c && second === 0) || (first === 0 && (second === 0x3c || second === 0));
  if (marked || unmarked) throw unsupported('UTF-16 or UTF-32');
}

function charsetOf(contentTypeHeader: string | undefined): string | undefined {
  return contentTypeHeader === undefined ? undefined : CHARSET.exec(contentTypeHeader)?.[1];
}

function declaredEncoding(bytes: Buffer): string | undefined {
  if (bytes[0] !== 0x3c || bytes[1] !== 0x3f) return undefined;
  return DECLARED_ENCODING.exec(bytes.toString('latin1', 0, DECLARATION_BYTES_MAX))?.[1];
}

function supported(name: string): Encoding {
  const encoding = ENCODINGS.get(name.toLowerCase());
  if (encoding === undefined) throw unsupported(name);
  return encoding;
}

function unsupported(name: string): XmlRpcParseError {
  return new XmlRpcParseError(
    FAULT_CODES.UNSUPPORTED_ENCODING,
    `the encoding ${name.slice(0, 40)} is not supported: use UTF-8, US-ASCII or ISO-8859-1`,
  );
}

function* decodeUtf8(bytes: Buffer): Sliced<string> {
  if (!isUtf8(bytes)) {
    throw new XmlRpcParseError(FAULT_CODES.NOT_WELL_FORMED, 'the document is not valid UTF-8');
  }
  return yield* textOfUtf8(bytes);
}

function decodeAscii(bytes: Buffer): string {
  if (!isAscii(bytes)) {
    throw new XmlRpcParseError(
      FAULT_CODES.NOT_WELL_FORMED,
      'the document says that it is US-ASCII but holds other bytes',
    );
  }
  return bytes.toString('latin1');
}

/*
 * A fast path for the calls and responses that servers exchange by the thousand, which consist of a single string. The
 * serializer always writes the same bytes around that string, so such a document is recognized by its prefix and
 * suffix, without parsing. A document that differs in any byte, or whose string has a character that XML forbids, goes
 * to the parser.
 */

const CALL_OPENING = '<?xml version="1.0"?><methodCall><methodName>';
const CALL_MIDDLE = '</methodName><params><param><value><string>';
const CALL_CLOSING = '</string></value></param></params></methodCall>';
const RESPONSE_OPENING = '<?xml version="1.0"?><methodResponse><params><param><value><string>';
const RESPONSE_CLOSING = '</string></value></param></params></methodResponse>';
/** The content types that our own client and server write. */
const CALL_TYPE = 'text/xml';
const RESPONSE_TYPE = 'text/xml; charset=utf-8';
/** The longest method name that the shortcut recognizes. */
const NAME_LENGTH_MAX = 100;

/** The end of the string, a line end that the parser normalizes, or a character that may stand for invalid UTF-8. */
const UNUSUAL = /[<\r\ufffd]|\]\]>/;
const NAME = /^[A-Za-z0-9_.:/]+$/;

/** The call of a method with one string; null when it may be anything else. */
export function readStringCall(body: Buffer, contentType: string | undefined): MethodCall | null {
  if (contentType !== CALL_TYPE || !body.subarray(0, CALL_OPENING.length).equals(opening)) return null;
  const head = body.toString(
    'latin1',
    CALL_OPENING.length,
    CALL_OPENING.length + NAME_LENGTH_MAX + CALL_MIDDLE.length,
  );
  const nameLength = head.indexOf(CALL_MIDDLE);
  const methodName = head.slice(0, Math.max(nameLength, 0));
  if (!NAME.test(methodName)) return null;
  const from = CALL_OPENING.length + nameLength + CALL_MIDDLE.length;
  const text = textBetween(body, from, callClosing);
  return text === null ? null : { methodName, params: [text] };
}

/** The string that a method returned; null when the response may be anything else. */
export function readStringResponse(body: Buffer, contentType: string | undefined): string | null {
  if (contentType !== RESPONSE_TYPE) return null;
  if (!body.subarray(0, RESPONSE_OPENING.length).equals(responseOpening)) return null;
  return textBetween(body, RESPONSE_OPENING.length, responseClosing);
}

const opening = Buffer.from(CALL_OPENING);
const callClosing = Buffer.from(CALL_CLOSING);
const responseOpening = Buffer.from(RESPONSE_OPENING);
const responseClosing = Buffer.from(RESPONSE_CLOSING);

function textBetween(body: Buffer, from: number, closing: Buffer): string | null {
  const to = body.length - closing.length;
  if (to < from || !body.subarray(to).equals(closing)) return null;
  const text = body.toString('utf8', from, to);
  if (UNUSUAL.test(text) || indexOfForbidden(text) !== -1) return null;
  const plain = expandReferences(text, 0, text.length);
  return typeof plain === 'string' ? plain : null;
}
