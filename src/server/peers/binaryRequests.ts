// A request that carries attachments travels as `base64`: its JSON in UTF-8, a line feed, and then each command or chunk
// that has attachments, and each command with escapes. The JSON has their lengths in their place.
import type { Message, RequestMessage } from '../../raft/types.js';
import { hasAttachments } from '../../util/bytes/attachments.js';
import { type ByteString, encodeUtf8, toByteString } from '../../util/bytes/byteStrings.js';
import { PrebuiltXml } from '../../wire/xmlrpc/index.js';
import { isEscapedAscii } from '../stateMachine/entry/head.js';
import { sentEntry } from '../upgrade/entryKinds.js';
import { MessageError, parseFields, requestOf } from './messageCodec.js';

/** Its length is a multiple of three, and its Base64 is short enough for V8's young generation. */
const block = Buffer.allocUnsafeSlow(48 * 1024);

/** Undefined for a message that has nothing to send beside its JSON. */
export function encodeBinaryRequest(message: Message): PrebuiltXml | undefined {
  if (message.type === 'installSnapshot' && hasAttachments(message.data))
    return joinRequest({ ...message, data: message.data.length }, [message.data]);
  if (message.type !== 'appendEntries') return undefined;
  const beside = message.entries.map(
    (entry) => hasAttachments(entry.command) || (entry.kind === 'command' && isEscapedAscii(entry.command)),
  );
  if (!beside.includes(true)) return undefined;
  const commands: ByteString[] = [];
  const entries = message.entries.map((entry, at) => {
    const { term, index, kind, command } = entry;
    if (beside[at] !== true) return sentEntry(entry);
    commands.push(command);
    return { term, index, kind, command: command.length };
  });
  return joinRequest({ ...message, entries }, commands);
}

function joinRequest(fields: object, parts: readonly ByteString[]): PrebuiltXml {
  return base64OfParts([encodeUtf8(JSON.stringify(fields)), '\n', ...parts]);
}

/** One `<base64>` value for the concatenation of these parts. */
export function base64OfParts(parts: readonly ByteString[]): PrebuiltXml {
  const base64 = Buffer.allocUnsafe(4 * Math.ceil(parts.reduce((sum, { length }) => sum + length, 0) / 3));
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
  return new PrebuiltXml(() => ['<value><base64>', base64, '</base64></value>'], base64.length);
}

/** @throws MessageError */
export function decodeBinaryRequest(bytes: Buffer): RequestMessage {
  let at = bytes.indexOf('\n') + 1;
  const fields = parseFields(bytes.toString('utf8', 0, at));
  const fill = (holder: unknown, name: string): void => {
    const members = Object(holder) as Record<string, unknown>;
    const length = members[name];
    if (typeof length === 'number' && Number.isInteger(length) && length > 0)
      members[name] = toByteString(bytes.subarray(at, (at += length)));
  };
  fill(fields, 'data');
  if (Array.isArray(fields['entries'])) for (const entry of fields['entries']) fill(entry, 'command');
  if (at !== bytes.length) throw new MessageError('the attachments do not have the stated lengths');
  return requestOf(fields);
}
