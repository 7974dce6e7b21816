import { isUtf8 } from 'node:buffer';
import type { OutgoingHttpHeaders } from 'node:http';
import { requestIdFromHeader, checkTimeout } from '../../../protocol/argumentChecks.js';
import { InputError, TooLargeError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { mediaTypeOf } from '../../../wire/http/message.js';
import type { ReplyBody } from '../../../wire/http/slicedWrite.js';
import { textOfUtf8 } from '../../../wire/http/utf8.js';
import { type RequestId, TIMEOUT_MS } from '../../../protocol/command.js';
import { RevokedTokenError, ServiceError, type ErrorKind, errorTable } from '../../../protocol/errors.js';
import { parseJson } from '../../../util/slices/parseJson.js';
import type { Sliced } from '../../../util/slices/sliced.js';
import { isShort } from '../../../util/slices/values.js';
import { jsonPieces } from '../../../util/slices/writeJson.js';
import { BlockTooLargeError } from '../../blocks/blockStore.js';
import { blockErrorOf } from '../../blocks/clusterBlocks.js';
import { exposeRounding, notJson } from '../../../protocol/valueInput.js';
import { PermissionError } from '../../service/permissions.js';
import { refuse } from '../access.js';

const JSON_TYPE = 'application/json';
const BYTE_ORDER_MARK = '\ufeff';

/**
 * Reads a JSON body and passes its text to `done`. Sends an error response instead if the body is too large, has an
 * unknown content encoding or another content type, or is not UTF-8.
 */
export function readJson(call: HttpCall, bytesMax: number, done: (text: string) => void, advice = ''): void {
  const type = mediaTypeOf(call.request.headers);
  if (type !== undefined && type !== JSON_TYPE) {
    const reason = `The body must be of Content-Type ${JSON_TYPE}, not ${type}.${advice}`;
    call.refuse({ status: 415, reason });
    return;
  }
  call.readBody({ bytesMax, format: 'json' }, (body) => {
    if (body === 'not inflatable') {
      call.text(400, 'The body is not compressed as its Content-Encoding says.');
      return;
    }
    if (!isUtf8(body)) {
      call.text(400, 'The body is not UTF-8.');
      return;
    }
    const take = (text: string): void => done(text.startsWith(BYTE_ORDER_MARK) ? text.slice(1) : text);
    const text = call.ticket.run(textOfUtf8(body));
    if (text instanceof Promise) text.then(take, (error: unknown) => answerFailure(call, error));
    else take(text);
  });
}

/**
 * Parses a body that must be a JSON object.
 * @param example a valid body, for the error message
 * @throws InputError
 */
export function* jsonObjectOf(text: string, example: string): Sliced<Readonly<Record<string, unknown>>> {
  let body: unknown;
  try {
    body = yield* parseJson(text, exposeRounding);
  } catch (error) {
    throw new InputError(notJson('the body', text, error));
  }
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw new InputError(`the body must be an object such as ${example}`);
  return body as Readonly<Record<string, unknown>>;
}

/** The errors for which the same request would fail again. All others are 503, which means that a retry may help. */
const STATUSES: Partial<Record<ErrorKind, number>> = {
  staleRequest: 409,
  sessionExpired: 409,
  epochMoved: 409,
  cursorRefused: 410,
  compacted: 410,
  leaseNotFound: 410,
  requestReused: 422,
};

/** Answers a failed call on keys or records with its status and one line of text. */
export function answerFailure(call: HttpCall, error: unknown): void {
  if (error instanceof PermissionError || error instanceof RevokedTokenError) refuse(call, error);
  else if (error instanceof TooLargeError) call.text(413, error.message);
  else if (error instanceof InputError) call.text(400, error.message);
  else if (error instanceof ServiceError) call.text(STATUSES[error.kind] ?? 503, error.message);
  else {
    call.internalError(error);
    call.text(500, 'internal error: the server could not answer this request');
  }
}

/** Answers with JSON. */
export function sendJson(call: HttpCall, status: number, value: unknown): void {
  sendJsonPieces(call, status, [JSON.stringify(value), '\n']);
}

/** Answers with stored data of any size, or with `overloaded`. The value must not change afterwards. */
export function sendLongJson(call: HttpCall, value: unknown): void {
  sendJsonPieces(call, 200, jsonLine(value));
}

/** The JSON of a value, and a line feed. The pieces of a long value are produced on demand. */
export function jsonLine(value: unknown): ReplyBody {
  return isShort(value) ? [`${JSON.stringify(value)}\n`] : () => linePieces(value);
}

function* linePieces(value: unknown): Generator<Buffer, void, undefined> {
  for (const piece of jsonPieces(value)) yield Buffer.from(piece);
  yield Buffer.from('\n');
}

/** Answers with JSON that is encoded already or on demand, and perhaps shared with other replies. */
export function sendJsonPieces(
  call: HttpCall,
  status: number,
  pieces: ReplyBody,
  headers?: OutgoingHttpHeaders,
): void {
  if (isShortText(pieces)) call.send(status, JSON_TYPE, pieces.join(''), headers);
  else
    call.sendPieces(status, JSON_TYPE, pieces, headers).catch((error: unknown) => answerFailure(call, error));
}

/** Text up to this length is sent as a single string. */
const SENT_CHARS = 4 * 1024;

function isShortText(pieces: ReplyBody): pieces is string[] {
  let chars = 0;
  return (
    Array.isArray(pieces) &&
    pieces.every((piece) => typeof piece === 'string' && (chars += piece.length) <= SENT_CHARS)
  );
}

/** The request id in the header Idempotency-Key, if it is there. @throws InputError */
export function requestIdOf({ request }: HttpCall): RequestId | undefined {
  const header = request.headers['idempotency-key'];
  return header === undefined ? undefined : requestIdFromHeader(String(header));
}

/** Sends the HTTP error response for a block store error or a service error. */
export function answerError(call: HttpCall, error: unknown): void {
  const kind = error instanceof ServiceError ? error.kind : blockErrorOf(error);
  if (error instanceof PermissionError || error instanceof RevokedTokenError) refuse(call, error);
  else if (error instanceof InputError) call.text(400, error.message);
  else if (error instanceof BlockTooLargeError) call.text(413, error.message);
  else if (kind !== undefined) {
    const { message } = error as Error;
    const status = kind === 'blockNotFound' ? 404 : kind === 'blockStoreFull' ? 507 : 503;
    call.text(status, error instanceof ServiceError ? message : `${errorTable[kind].word}: ${message}`);
  } else {
    call.internalError(error);
    call.text(500, 'internal error: the server could not answer this request');
  }
}

/** @throws InputError */
export function jsonObjectIn(text: string): Readonly<Record<string, unknown>> {
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch (error) {
    throw new InputError(notJson('the body', text, error));
  }
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw new InputError('the body must be a JSON object');
  return body as Readonly<Record<string, unknown>>;
}

export function queryOf({ request: { url = '' } }: HttpCall): URLSearchParams {
  return new URLSearchParams(url.split('?').slice(1).join('?'));
}
/** @throws InputError */
export function timeoutIn(query: URLSearchParams, byDefault = TIMEOUT_MS): number {
  const text = query.get('timeout_ms');
  return text === null ? byDefault : checkTimeout(/^\d+$/.test(text) ? Number(text) : NaN);
}

/** @throws InputError */
export function decoded(text: string, what: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new InputError(`${what} is not URL-encoded UTF-8`);
  }
}
