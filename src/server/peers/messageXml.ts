import { inSlices, whenReady } from '../../util/slices/inSlices.js';
import type { AppendEntries, Entry, Message } from '../../raft/types.js';
import { SLICE_CHARS } from '../../util/slices/sliced.js';
import { jsonPieces } from '../../util/slices/writeJson.js';
import {
  carriedByXml,
  escapeText,
  jsonAsXml,
  stringOfParts,
  type PrebuiltXml,
} from '../../wire/xmlrpc/index.js';
import { sentEntry } from '../upgrade/entryKinds.js';
import { pushAll } from '../../util/arrays.js';
import { encodeBinaryRequest } from './binaryRequests.js';
import { encodeMessage } from './messageCodec.js';

/** Encoded entries are cached for the other peers: for this long, and short ones up to this many UTF-16 code units. */
const KEPT_MS = 2_000;
const KEPT_CHARS_MAX = 256 * 1024;
/** The same for the long entries before the newest. */
const KEPT_LONG_CHARS_MAX = 4 * 1024 * 1024;

/** The cache of recently sent short entries, in encoded form. */
let kept = new Map<Entry, string>();
let keptChars = 0;
let forgetting: NodeJS.Timeout | undefined;

/** Long entries are cached separately, or short ones would evict them before they were sent to the last peer. */
const keptLong = new Map<Entry, Promise<readonly Buffer[]>>();

/**
 * Encodes a message as an XML-RPC parameter. Returns a promise if the message holds a long entry or chunk, which is
 * encoded in slices. Each entry is encoded once for all peers, because quoting and escaping account for most of the
 * time that a leader spends on a message.
 */
export function messageXml(message: Message): string | PrebuiltXml | Promise<PrebuiltXml> {
  const binary = encodeBinaryRequest(message);
  if (binary !== undefined) return binary;
  if (message.type === 'installSnapshot' && message.data.length > SLICE_CHARS)
    return whenReady(inSlices(jsonAsXml(jsonPieces(message))), stringOfParts);
  if (message.type !== 'appendEntries' || message.entries.length === 0) return encodeMessage(message);
  if (message.entries.some(isLong)) return longAppendXml(message);
  return stringOfParts([`${openingOf(message)}${message.entries.map(encodedOf).join(',')}]}`]);
}

async function longAppendXml(message: AppendEntries): Promise<PrebuiltXml> {
  const parts: (string | Buffer)[] = [openingOf(message)];
  for (const entry of message.entries) {
    if (parts.length > 1) parts.push(',');
    pushAll(parts, isLong(entry) ? await longEncodedOf(entry) : [encodedOf(entry)]);
  }
  return stringOfParts([...parts, ']}']);
}

function isLong({ command }: Entry): boolean {
  return command.length > SLICE_CHARS;
}

/** The part of the message that comes before its first entry. */
function openingOf(message: AppendEntries): string {
  const json = JSON.stringify({ ...message, entries: undefined });
  return `${escapeText(carriedByXml(json.slice(0, -1)))},"entries":[`;
}

function encodedOf(entry: Entry): string {
  let encoded = kept.get(entry);
  if (encoded !== undefined) return encoded;
  encoded = escapeText(carriedByXml(JSON.stringify(sentEntry(entry))));
  if (keptChars > KEPT_CHARS_MAX) forget();
  kept.set(entry, encoded);
  keptChars += encoded.length;
  forgetting ??= setTimeout(forget, KEPT_MS).unref();
  return encoded;
}

function forget(): void {
  kept = new Map();
  keptChars = 0;
  clearTimeout(forgetting);
  forgetting = undefined;
}

function longEncodedOf(entry: Entry): Promise<readonly Buffer[]> {
  const known = keptLong.get(entry);
  if (known !== undefined) return known;
  const encoded = Promise.resolve(inSlices(jsonAsXml(jsonPieces(entry))));
  let chars = 0;
  for (const older of [...keptLong.keys()].reverse())
    if ((chars += older.command.length) > KEPT_LONG_CHARS_MAX) keptLong.delete(older);
  keptLong.set(entry, encoded);
  void encoded.then(() => setTimeout(() => keptLong.delete(entry), KEPT_MS).unref());
  return encoded;
}
