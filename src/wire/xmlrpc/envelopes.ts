// A fast path for the calls and responses that servers exchange by the thousand. The serializer always writes the same
// envelope around their string or Base64, so they are recognized without parsing. Any other document gives null, and goes
// to the parser.
import { isAscii } from 'node:buffer';
import { completed, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { expandReferences, indexOfForbidden } from '../xml/text.js';
import { decodeLongBody } from './encoding.js';
import { type MethodCall, readMethodCall } from './parser.js';

const CALL = String.raw`^<\?xml version="1\.0"\?><methodCall><methodName>([\w.:/]{1,100})</methodName><params><param><value>`;
const RESPONSE = String.raw`^<\?xml version="1\.0"\?><methodResponse><params><param><value>`;
/** Without a line end that the parser normalizes, and without the character that may stand for invalid UTF-8. */
const STRING = String.raw`<string>([^<\r\ufffd]*)</string></value></param></params>`;
const STRING_CALL = new RegExp(`${CALL}${STRING}</methodCall>$`);
const STRING_RESPONSE = new RegExp(`${RESPONSE}${STRING}</methodResponse>$`);
const OPENING = new RegExp(`${CALL}<base64>`);
const CLOSING = '</base64>';
const ONLY_PARAMETER = `${CLOSING}</value></param></params></methodCall>`;
/** The longest text before the Base64, and after it. */
const ENVELOPE_BYTES_MAX = 192;
/** A multiple of four, and short enough for V8's young generation. */
const PART_CHARS = 64 * 1024;

/**
 * Any call, by the fast path if its envelope is known.
 * @throws XmlRpcParseError for anything wrong with the body
 */
export function* readCall(body: Buffer, contentType: string | undefined): Sliced<MethodCall> {
  const known = readBase64Call(body, contentType) ?? readStringCall(body, contentType);
  return known ?? (yield* readMethodCall(yield* decodeLongBody(body, contentType)));
}

/** The call of a method with one short string. */
export function readStringCall(body: Buffer, contentType: string | undefined): MethodCall | null {
  if (contentType !== 'text/xml' || body.length > SLICE_CHARS) return null;
  const [, methodName = '', escaped] = STRING_CALL.exec(body.toString()) ?? [];
  const text = unescaped(escaped);
  return text === null ? null : { methodName, params: [text] };
}

/** The short string that a method has returned. */
export function readStringResponse(body: Buffer, contentType: string | undefined): string | null {
  if (contentType !== 'text/xml; charset=utf-8' || body.length > SLICE_CHARS) return null;
  return unescaped(STRING_RESPONSE.exec(body.toString())?.[1]);
}

function unescaped(text: string | undefined): string | null {
  if (text === undefined || text.includes(']]>') || indexOfForbidden(text) !== -1) return null;
  const plain = expandReferences(text, 0, text.length);
  return typeof plain === 'string' ? plain : null;
}

/** The call of a method whose first parameter is Base64 without white space. The parser sees only the other parameters. */
export function readBase64Call(body: Buffer, contentType: string | undefined): MethodCall | null {
  if (contentType !== 'text/xml') return null;
  const [opening, name = ''] = OPENING.exec(body.toString('latin1', 0, ENVELOPE_BYTES_MAX)) ?? [];
  if (opening === undefined) return null;
  const end = body.indexOf('<', opening.length);
  if (end < 0 || body.length - end > ENVELOPE_BYTES_MAX || !isAscii(body)) return null;
  const rest = body.toString('latin1', end);
  const bytes = rest.startsWith(CLOSING) ? decodeStrictly(body.subarray(opening.length, end)) : null;
  if (bytes === null) return null;
  if (rest === ONLY_PARAMETER) return { methodName: name, params: [bytes] };
  try {
    const { methodName, params } = completed(readMethodCall(opening + rest));
    return { methodName, params: [bytes, ...params.slice(1)] };
  } catch {
    // The parser reports the error at its place in the whole document.
    return null;
  }
}

/** Node.js accepts the alphabet for URLs, and skips other characters, which makes the result shorter. */
function decodeStrictly(base64: Buffer): Buffer | null {
  if (base64.length % 4 !== 0 || base64.includes('-') || base64.includes('_')) return null;
  const paddingAt = base64.indexOf('=');
  const padding = paddingAt < 0 ? '' : base64.toString('latin1', paddingAt, paddingAt + 3);
  if (!'=='.startsWith(padding)) return null;
  const bytes = Buffer.allocUnsafe((base64.length / 4) * 3 - padding.length);
  let length = 0;
  for (let at = 0; at < base64.length; at += PART_CHARS)
    length += bytes.write(base64.toString('latin1', at, at + PART_CHARS), length, 'base64');
  return length === bytes.length ? bytes : null;
}
