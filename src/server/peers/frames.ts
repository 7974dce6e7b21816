// A request with entries or a chunk travels as one `base64` value, so that nothing in it is escaped a second time:
//
//   JSON in UTF-8   line feed   the bytes of each command or chunk that consists of Latin-1 characters
//
// The JSON has their lengths in their place. Any other message is a string with its JSON, and so is one whose JSON
// would be long even in a frame.
import { BODY_BYTES_LIMIT } from '../../config/flags.js';
import type { AppendEntries, InstallSnapshot, RequestMessage } from '../../raft/types.js';
import {
  type ByteString,
  encodeBase64,
  encodeUtf8,
  isByteString,
  toByteString,
} from '../../util/bytes/byteStrings.js';
import { inSlices, whenReady } from '../../util/slices/inSlices.js';
import { SLICE_CHARS } from '../../util/slices/sliced.js';
import { jsonPieces } from '../../util/slices/writeJson.js';
import { jsonAsXml, PrebuiltXml, stringOfParts } from '../../wire/xmlrpc/index.js';
import { kindOnTheWire } from '../upgrade/entryKinds.js';
import { encodeMessage, MessageError, parseFields, requestOf } from './messageCodec.js';

/** Its length is a multiple of three, and its Base64 is short enough for V8's young generation. */
const block = Buffer.allocUnsafeSlow(48 * 1024);
const LINE_FEED = 10;
/** The Base64 of a longer text would exceed what a peer accepts. No text with attachments is longer. */
const BESIDE_CHARS_MAX = (BODY_BYTES_LIMIT / 4) * 3 - 2048;

/** The parameter that carries a request. A promise if its JSON is so long that it is written in slices. */
export function encodeRequest(request: RequestMessage): string | PrebuiltXml | Promise<PrebuiltXml> {
  if (!hasPayload(request)) return encodeMessage(request);
  const beside: ByteString[] = [];
  let jsonChars = 0;
  const fields = mapPayload(request, (text) => {
    const isBeside = text !== '' && text.length <= BESIDE_CHARS_MAX && isByteString(text);
    if (isBeside) beside.push(text);
    else jsonChars += text.length;
    return isBeside ? text.length : text;
  });
  if (jsonChars <= SLICE_CHARS) return base64OfParts([encodeUtf8(JSON.stringify(fields)), '\n', ...beside]);
  return whenReady(inSlices(jsonAsXml(jsonPieces(mapPayload(request, (text) => text)))), stringOfParts);
}

function hasPayload(request: RequestMessage): request is AppendEntries | InstallSnapshot {
  return request.type === 'appendEntries' ? request.entries.length > 0 : request.type === 'installSnapshot';
}

/** The members of a request on the wire. */
function mapPayload(
  request: AppendEntries | InstallSnapshot,
  place: (text: string) => string | number,
): object {
  if (request.type === 'installSnapshot') return { ...request, data: place(request.data) };
  const entries = request.entries.map((entry) => ({
    term: entry.term,
    index: entry.index,
    kind: kindOnTheWire(entry),
    command: place(entry.command),
  }));
  return Object.assign({}, request, { entries });
}

/** One `<base64>` value for the concatenation of these parts. */
export function base64OfParts(parts: readonly ByteString[]): PrebuiltXml {
  const bytes = parts.reduce((sum, { length }) => sum + length, 0);
  const base64 = bytes <= block.length ? encodeBase64(parts.join('')) : encodeLongBase64(parts, bytes);
  return new PrebuiltXml(() => ['<value><base64>', base64, '</base64></value>'], base64.length);
}

/** The result stays outside the heap. */
function encodeLongBase64(parts: readonly ByteString[], bytes: number): Buffer {
  const base64 = Buffer.allocUnsafe(4 * Math.ceil(bytes / 3));
  let written = 0;
  let filled = 0;
  const flush = (): void => {
    written += base64.write(block.toString('base64', 0, filled), written, 'latin1');
    filled = 0;
  };
  for (const part of parts)
    for (let at = 0; at < part.length;) {
      const count = block.write(part.slice(at), filled, 'latin1');
      at += count;
      filled += count;
      if (filled === block.length) flush();
    }
  flush();
  return base64;
}

/** @throws MessageError */
export function decodeFrame(bytes: Buffer): RequestMessage {
  let at = bytes.indexOf(LINE_FEED) + 1;
  const fields = parseFields(bytes.toString('utf8', 0, at));
  const fill = (holder: unknown, name: string): void => {
    const members = Object(holder) as Record<string, unknown>;
    const length = members[name];
    if (typeof length === 'number' && Number.isInteger(length) && length > 0)
      members[name] = toByteString(bytes, at, (at += length));
  };
  fill(fields, 'data');
  if (Array.isArray(fields['entries'])) for (const entry of fields['entries']) fill(entry, 'command');
  if (at !== bytes.length) throw new MessageError('the commands do not have the stated lengths');
  return requestOf(fields);
}
