// Bodies that are too large to be held in memory.
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { PassThrough } from 'node:stream';
import { ignore } from '../net/connections.js';
import type { HttpCall } from './httpCall.js';
import { splitForWriting } from './slicedWrite.js';

/** The body as it arrives, no faster than it is consumed. The iteration throws if the connection ends first. */
export function bodyStream(call: HttpCall): AsyncIterable<Buffer> {
  const { request } = call;
  const body = new PassThrough().on('error', ignore);
  if (request.wholeBody !== undefined) return body.end(request.wholeBody);
  call.onHangUp(() => body.destroy(new Error('the client has disconnected')));
  return (request as unknown as IncomingMessage).pipe(body);
}

/**
 * Answers 200 with these pieces, no faster than the client reads them. An error before the first piece rejects with
 * nothing sent. A later error also cuts the connection, which an HTTP/1.1 client detects by the missing last chunk.
 */
export async function sendStream(
  call: HttpCall,
  headers: OutgoingHttpHeaders,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<void> {
  const { reply } = call;
  const framing = call.request.httpVersion === '1.0' ? {} : { 'Transfer-Encoding': 'chunked' };
  let resume = ignore;
  let hasBegun = false;
  const begin = (): void => {
    if (!hasBegun) call.beginReply(200, { ...headers, ...framing });
    hasBegun = true;
  };
  call.onHangUp(() => resume());
  try {
    for await (const piece of pieces) {
      for (const part of splitForWriting(piece)) {
        if (call.isGone) return;
        begin();
        if (!reply.write(part)) await new Promise<void>((resolve) => reply.once('drain', (resume = resolve)));
      }
    }
  } catch (error) {
    if (reply.headersSent) call.connection.destroy();
    throw error;
  }
  begin();
  call.answered('200');
  reply.end();
}
