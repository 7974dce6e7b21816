import { isUtf8 } from 'node:buffer';
import { bytesOf } from '../../wire/http/body.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { inSlices, whenReady } from '../../wire/http/inSlices.js';
import { mediaTypeOf, tooMuchUnread } from '../../wire/http/message.js';
import { textOfUtf8 } from '../../wire/http/utf8.js';
import type { RequestId } from '../../protocol/command.js';
import { requestIdFromHeader } from './commands.js';

const JSON_TYPE = 'application/json';
const BYTE_ORDER_MARK = '\ufeff';

/**
 * Reads a JSON body and passes its text to `done`. Sends an error response instead if the body is too large, has an
 * unknown content encoding or another content type, or is not UTF-8.
 */
export function readJson(call: HttpCall, bytesMax: number, done: (text: string) => void): void {
  const type = mediaTypeOf(call.request.headers);
  if (type !== undefined && type !== JSON_TYPE) {
    const reason = `The body must be of Content-Type ${JSON_TYPE}, not ${type}.`;
    call.refuse({ status: 415, reason });
    return;
  }
  call.readBody({ bytesMax }, (body) => {
    if (body === 'not inflatable') {
      call.text(400, 'The body is not compressed as its Content-Encoding says.');
      return;
    }
    if (!isUtf8(body)) call.text(400, 'The body is not UTF-8.');
    else
      void whenReady(inSlices(textOfUtf8(body)), (text) =>
        done(text.startsWith(BYTE_ORDER_MARK) ? text.slice(1) : text),
      );
  });
}

/** Answers with JSON. */
export function sendJson(call: HttpCall, status: number, value: unknown): void {
  call.send(status, JSON_TYPE, `${JSON.stringify(value)}\n`);
}

/** Answers with JSON that is already encoded, and perhaps shared with other replies. */
export function sendJsonPieces(
  call: HttpCall,
  status: number,
  pieces: readonly (string | Uint8Array)[],
): void {
  if (isShortText(pieces)) call.send(status, JSON_TYPE, pieces.join(''));
  else if (!call.sendPieces(status, JSON_TYPE, pieces.map(bytesOf)))
    call.text(503, `overloaded: ${tooMuchUnread}`);
}

/** Text up to this length is sent as a single string. */
const SENT_CHARS = 4 * 1024;

function isShortText(pieces: readonly (string | Uint8Array)[]): boolean {
  let chars = 0;
  return pieces.every((piece) => typeof piece === 'string' && (chars += piece.length) <= SENT_CHARS);
}

/** The request id in the header Idempotency-Key, if it is there. @throws InputError */
export function requestIdOf({ request }: HttpCall): RequestId | undefined {
  const header = request.headers['idempotency-key'];
  return header === undefined ? undefined : requestIdFromHeader(String(header));
}
