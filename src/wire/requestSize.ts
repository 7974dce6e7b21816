import { isAscii } from 'node:buffer';

/** A value is on the heap as a request, a command, a decoded command, and a message to each follower. */
const COPIES = 6;
/** Other text may take two bytes per character, and binary values become Base64. */
const COPIES_BEYOND_ASCII = 10;
/** An attachment is on the heap as the client's value, in its entry, and as the stored value, and briefly once more. */
const ATTACHMENT_COPIES = 4;
/** The two values may take two bytes per character, and the text is encoded again. */
const ATTACHMENT_COPIES_BEYOND_ASCII = 7;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** What a request and its command take for each of these characters outside the strings of JSON, in bytes. */
const STRUCTURE_BYTES = new Uint8Array(256);
for (const [character, bytes] of Object.entries({ '{': 112, '[': 96, ':': 48, ',': 24 }))
  STRUCTURE_BYTES[character.charCodeAt(0)] = bytes;
/** A search for the end of a string costs as much as reading many bytes, so searches are at least this far apart. */
const BYTES_BETWEEN_SEARCHES = 256;

/**
 * `json` also stands for other formats that can contain JSON. An `attachment` is a single value, in a cluster that does
 * not escape values. A `block` stays outside the heap.
 */
export type RequestFormat = 'json' | 'value' | 'attachment' | 'block';

/** The heap that a request, and all that is made from it, takes while it is served. */
export function estimateHeapBytes(request: Buffer, format: RequestFormat): number {
  if (format === 'attachment')
    return request.length * (isAscii(request) ? ATTACHMENT_COPIES : ATTACHMENT_COPIES_BEYOND_ASCII);
  const bytes = request.length * (isAscii(request) ? COPIES : COPIES_BEYOND_ASCII);
  return format === 'json' ? bytes + estimateStructure(request) : bytes;
}

/** `{}` takes three characters in a list, and twenty times as many bytes on the heap. */
function estimateStructure(body: Buffer): number {
  if (!body.includes('{') && !body.includes('[')) return 0;
  let bytes = 0;
  let isInString = false;
  let nextSearch = 0;
  for (let at = 0; at < body.length; at += 1) {
    const byte = body[at] ?? 0;
    if (byte === QUOTE) isInString = !isInString;
    else if (!isInString) bytes += STRUCTURE_BYTES[byte] ?? 0;
    else if (byte === BACKSLASH) at += 1;
    else if (at >= nextSearch) {
      const quote = body.indexOf(QUOTE, at);
      if (quote === -1) break;
      nextSearch = quote + BYTES_BETWEEN_SEARCHES;
      // The backslashes before the quote decide whether it ends the string, so they are not skipped.
      at = quote - 1;
      while (body[at] === BACKSLASH) at -= 1;
    }
  }
  return bytes;
}
