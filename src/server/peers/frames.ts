// A request with entries or a chunk travels as one `base64` value, so that nothing in it is escaped a second time:
//
//   JSON in UTF-8   line feed   the bytes of each command or chunk that consists of Latin-1 characters
//
// The JSON has their lengths in their place. Any other message is a string with its JSON.
import type { RequestMessage } from '../../raft/types.js';
import { pushAll } from '../../util/arrays.js';
import {
  type ByteString,
  encodeBase64,
  encodeUtf8,
  isByteString,
  toByteString,
} from '../../util/bytes/byteStrings.js';
import { inSlices } from '../../util/slices/inSlices.js';
import { SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { jsonPieces } from '../../util/slices/writeJson.js';
import { PrebuiltXml } from '../../wire/xmlrpc/index.js';
import { kindOnTheWire } from '../upgrade/entryKinds.js';
import { encodeMessage, MessageError, parseLongFields, requestOf } from './messageCodec.js';

/** Its length is a multiple of three, and its Base64 is short enough for V8's young generation. */
const block = Buffer.allocUnsafeSlow(48 * 1024);
const LINE_FEED = 10;

/** The parameter that carries a request. A promise if the JSON is so long that it is written in slices. */
export function encodeRequest(request: RequestMessage): string | PrebuiltXml | Promise<PrebuiltXml> {
  const beside: ByteString[] = [];
  let jsonChars = 0;
  const place = (text: string): string | number => {
    if (text === '' || !isByteString(text)) {
      jsonChars += text.length;
      return text;
    }
    beside.push(text);
    return text.length;
  };
  let fields: object;
  if (request.type === 'installSnapshot') fields = { ...request, data: place(request.data) };
  else if (request.type === 'appendEntries' && request.entries.length > 0) {
    const entries = request.entries.map((entry) => ({
      term: entry.term,
      index: entry.index,
      kind: kindOnTheWire(entry),
      command: place(entry.command),
    }));
    fields = Object.assign({}, request, { entries });
  } else return encodeMessage(request);
  if (jsonChars > SLICE_CHARS) return inSlices(encodeLongFrame(fields, beside));
  return base64OfParts([encodeUtf8(JSON.stringify(fields)), '\n', ...beside]);
}

function* encodeLongFrame(fields: object, beside: readonly ByteString[]): Sliced<PrebuiltXml> {
  const parts: ByteString[] = [];
  for (const piece of jsonPieces(fields)) {
    parts.push(encodeUtf8(piece));
    yield;
  }
  parts.push('\n');
  pushAll(parts, beside);
  return base64OfParts(parts);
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
export function* decodeFrame(bytes: Buffer): Sliced<RequestMessage> {
  let at = bytes.indexOf(LINE_FEED) + 1;
  const fields = yield* parseLongFields(bytes.toString('utf8', 0, at));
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
