import type { IncomingHttpHeaders } from 'node:http';
import { cleanNote, NOTE_HEADER } from '../../protocol/authors.js';
import { HttpCall } from '../../wire/http/httpCall.js';

/** The note of a call. A connection of JSON lines has no headers, and so no note. */
export function noteOf(call: object): string | undefined {
  return call instanceof HttpCall ? noteIn(call.request.headers) : undefined;
}

/** Also accepts raw UTF-8, and a percent sign that begins no escape, because people type this header into `curl`. */
export function noteIn(headers: IncomingHttpHeaders): string | undefined {
  const header = headers[NOTE_HEADER];
  if (header === undefined) return undefined;
  const text = Buffer.from(String(header), 'latin1').toString();
  try {
    return cleanNote(decodeURIComponent(text)) || undefined;
  } catch {
    return cleanNote(text) || undefined;
  }
}
