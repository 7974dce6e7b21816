// Bodies that are too large to be held in memory.
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { PassThrough } from 'node:stream';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { ignore } from '../net/connections.js';
import type { HttpCall } from './httpCall.js';
import { type Piece, splitForWriting, writeInSlices } from './slicedWrite.js';

/** What a reply of {@link sendInTwoPasses} reserves of the budget for replies, for its source and its unread pieces. */
const TWO_PASS_SHARE = 1 / 16;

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

/**
 * Answers 200 to a client that needs `Content-Length`. The body is produced once to measure it, and again as the client
 * reads it.
 * @param produce must give the same bytes both times
 */
export async function sendInTwoPasses(
  call: HttpCall,
  contentType: string,
  produce: () => Iterable<Piece>,
): Promise<void> {
  function* measure(): Sliced<number> {
    let length = 0;
    for (const piece of produce()) {
      if (call.isGone) break;
      length += Buffer.byteLength(piece);
      yield;
    }
    return length;
  }
  await call.ticket.reserve(Math.floor(TWO_PASS_SHARE * call.budgets.replies.capacity));
  const length = await inSlices(measure());
  if (call.isGone) return;
  call.beginReply(200, { 'Content-Type': contentType, 'Content-Length': length });
  writeInSlices(call.reply, produce(), () => call.reply.end());
}
