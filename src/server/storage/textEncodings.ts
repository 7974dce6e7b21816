import { hasAttachments } from '../../util/bytes/attachments.js';
import { toByteString } from '../../util/bytes/byteStrings.js';

/** The encodings of commands and chunks, by their number in the files. Latin-1 occurs from data format 9 on. */
export const TEXT_ENCODINGS = ['utf8', 'utf16le', 'latin1'] as const;

/** UTF-8 can hold any string except one with a lone surrogate. */
export function chooseEncoding(text: string): (typeof TEXT_ENCODINGS)[number] {
  if (hasAttachments(text)) return 'latin1';
  return text.isWellFormed() ? 'utf8' : 'utf16le';
}

export function decodeStoredText(bytes: Buffer, number: number, from: number, to: number): string {
  const encoding = TEXT_ENCODINGS[number];
  return encoding === 'latin1' ? toByteString(bytes.subarray(from, to)) : bytes.toString(encoding, from, to);
}
