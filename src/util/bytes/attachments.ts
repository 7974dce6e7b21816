// A JSON text, the head, with bytes attached to it. Logs and snapshots hold this byte string, so it must never change:
//
//   {"type":"TYPE","attached":"  CRC-32 in 8 hex digits  [[position,length],...] LF  head in UTF-8 LF  bytes...  "}
//
// The text is not JSON, but it begins and ends like a command, for the code that looks only at the type or the author.
// The checksum covers the attached bytes, then the type, the table and the head.
import { type ByteString, computeChecksum, decodeUtf8, encodeUtf8, isByteString } from './byteStrings.js';

const OPENING = /^\{"type":"(\w+)","attached":"([\da-f]{8})/;
const CLOSING = '"}';
const CHECKSUM_DIGITS = 8;

export interface Attachment {
  /** The place in the head to which the bytes belong. */
  readonly position: number;
  readonly bytes: ByteString;
}

interface Detached {
  readonly head: string;
  /** Their bytes are slices of the text. */
  readonly attachments: readonly Attachment[];
  /** As {@link sumAttachments} gives it. */
  readonly checksum: number;
}

/** Whether the text has this form, and is therefore stored and sent as Latin-1. Takes constant time if so. */
export function hasAttachments(text: string): boolean {
  return OPENING.test(text) && isByteString(text);
}

export function attach(type: string, head: string, attachments: readonly Attachment[]): ByteString {
  const lines = `${writeTable(attachments)}\n${encodeUtf8(head)}\n`;
  const checksum = computeChecksum(type + lines, sumAttachments(attachments));
  const opening = `{"type":"${type}","attached":"${checksum.toString(16).padStart(CHECKSUM_DIGITS, '0')}`;
  return [opening, lines, ...attachments.map(({ bytes }) => bytes), CLOSING].join('');
}

/**
 * @param body a text of {@link attach} without its last brace, before which an author may have been inserted
 * @throws SyntaxError if the text is cut or corrupt
 */
export function detach(body: ByteString): Detached {
  const [opening = '', type = '', digits = ''] = OPENING.exec(body) ?? [];
  const headAt = body.indexOf('\n') + 1;
  const bytesAt = body.indexOf('\n', headAt) + 1;
  const table: unknown = JSON.parse(body.slice(opening.length, headAt));
  if (!Array.isArray(table) || !table.every(isRow)) throw new SyntaxError('the attachments have no table');
  let at = bytesAt;
  const attachments = table.map(([position, length]) => ({
    position,
    bytes: body.slice(at, (at += length)),
  }));
  const checksum = computeChecksum(body.slice(bytesAt, at));
  const lines = body.slice(opening.length, bytesAt);
  if (body.slice(at) !== '"' || computeChecksum(type + lines, checksum) !== Number.parseInt(digits, 16))
    throw new SyntaxError('the attachments are cut or corrupt');
  return { head: peekHead(body), attachments, checksum };
}

/** The head of a text that has attachments, unverified. */
export function peekHead(text: ByteString): string {
  const from = text.indexOf('\n') + 1;
  return decodeUtf8(text.slice(from, text.indexOf('\n', from)));
}

export function writeTable(attachments: readonly Attachment[]): string {
  return JSON.stringify(attachments.map(({ position, bytes }) => [position, bytes.length]));
}

export function sumAttachments(attachments: readonly Attachment[]): number {
  return attachments.reduce((before, { bytes }) => computeChecksum(bytes, before), 0);
}

function isRow(row: unknown): row is readonly [position: number, length: number] {
  return Array.isArray(row) && row.length === 2 && row.every((each) => Number.isInteger(each) && each >= 0);
}
