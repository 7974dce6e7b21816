// A fast path for the calls in which servers send each other long values: the first parameter is decoded by native
// calls, and the parser sees only the rest of the document.
import { isAscii } from 'node:buffer';
import { completed } from '../../util/slices/sliced.js';
import { type MethodCall, readMethodCall } from './parser.js';

const OPENING =
  /^<\?xml version="1\.0"\?><methodCall><methodName>[\w.]+<\/methodName><params><param><value><base64>/;
const CLOSING = '</base64>';
/** The longest text before the Base64, and after it. */
const ENVELOPE_BYTES_MAX = 192;
/** A multiple of four, and short enough for V8's young generation. */
const PART_CHARS = 64 * 1024;

/** The call of a method whose first parameter is Base64 without white space; null when it may be anything else. */
export function readBase64Call(body: Buffer, contentType: string | undefined): MethodCall | null {
  if (contentType !== 'text/xml') return null;
  const opening = OPENING.exec(body.toString('latin1', 0, ENVELOPE_BYTES_MAX))?.[0];
  if (opening === undefined) return null;
  const end = body.indexOf('<', opening.length);
  if (end < 0 || body.length - end > ENVELOPE_BYTES_MAX || !isAscii(body)) return null;
  const rest = body.toString('latin1', end);
  const bytes = rest.startsWith(CLOSING) ? decodeStrictly(body.subarray(opening.length, end)) : null;
  if (bytes === null) return null;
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
