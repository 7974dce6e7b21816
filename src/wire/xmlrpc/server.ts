import type { IncomingHttpHeaders } from 'node:http';
import { bytesOf } from '../http/body.js';
import type { ClientCall } from '../http/clientCall.js';
import type { HttpCall } from '../http/httpCall.js';
import { WHOLE_REPLIES_SHARE } from '../replyMemory.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { decodeLongBody } from './encoding.js';
import { readBase64Call, readStringCall } from './envelopes.js';
import {
  FAULT_CODES,
  PrebuiltXml,
  XmlRpcFault,
  XmlRpcParseError,
  type ParsedValue,
  type XmlRpcValue,
} from './types.js';
import { readMethodCall, type MethodCall } from './parser.js';
import { methodResponsePieces, serializeFault, shortMethodResponse } from './writer.js';

const BODY_BYTES_MAX = 8 * 1024 * 1024;
const NOT_INFLATABLE = 'the body is not compressed as its Content-Encoding says';
const CONTENT_TYPE = 'text/xml; charset=utf-8';

/** The context of a call, for dispatch functions. */
export type CallContext = Pick<ClientCall, 'onHangUp' | 'begin' | 'ticket'> & {
  /** The connection of the call, which may carry other calls, too. */
  readonly connection: Connection;
};

/** The part of a connection that a call may observe. */
export interface Connection {
  readonly remoteAddress?: string | undefined;
  once(event: 'close', listener: () => void): unknown;
}

/**
 * Answers a call with a value or a promise of one. An {@link XmlRpcFault} that it throws, or that the promise is
 * rejected with, becomes that fault; any other error becomes fault -32603 with a generic message.
 */
export type Dispatch = (
  methodName: string,
  params: ParsedValue[],
  call: CallContext,
) => XmlRpcValue | Promise<XmlRpcValue>;

export interface XmlRpcServerOptions {
  readonly dispatch: Dispatch;
  /** The size limit of the body for a request with these headers; a larger one gets HTTP 413. @default 8 MiB */
  readonly bodyBytesMax?: (headers: IncomingHttpHeaders) => number;
  /** The fault for the error with which a request was not admitted. Without a fault, the answer is HTTP 503. */
  readonly requestFault?: (error: unknown) => XmlRpcFault | undefined;
  /** The same for an error with which a later wait of the call has ended. Without a fault, the answer is -32603. */
  readonly waitFault?: (error: unknown, call: CallContext) => XmlRpcFault | undefined;
}

/**
 * Serves one XML-RPC call. Any request whose body is read gets HTTP 200 with a value or a fault. A request that is
 * refused before that gets 405, 413, 415 or 503 with a plain-text reason. Never throws, whatever the client sends and
 * whenever it disconnects.
 */
export function handleXmlRpc(call: HttpCall, options: XmlRpcServerOptions): void {
  if (call.request.method !== 'POST') {
    call.refuse({ status: 405, reason: 'XML-RPC calls are made with POST.' }, { Allow: 'POST' });
    return;
  }
  const bytesMax = options.bodyBytesMax?.(call.request.headers) ?? BODY_BYTES_MAX;
  const answersRefusal = (error: unknown): boolean => {
    const fault = options.requestFault?.(error);
    // The rest of the body is not read.
    if (fault !== undefined)
      call.send(200, CONTENT_TYPE, serializeFault(fault.faultCode, fault.faultString), {
        Connection: 'close',
      });
    return fault !== undefined;
  };
  call.readBody({ bytesMax, format: 'json', answersRefusal }, (body) => {
    if (body === 'not inflatable') replyFault(call, FAULT_CODES.NOT_WELL_FORMED, NOT_INFLATABLE);
    else read(call, body, options);
  });
}

function read(call: HttpCall, body: Buffer, options: XmlRpcServerOptions): void {
  const refuse = (error: unknown): void => {
    const fault = options.waitFault?.(error, call);
    if (error instanceof XmlRpcParseError) replyFault(call, error.faultCode, error.message);
    else if (fault !== undefined) replyFault(call, fault.faultCode, fault.faultString);
    else replyFault(call, FAULT_CODES.INTERNAL_ERROR, 'internal error while reading the request');
  };
  let methodCall: MethodCall | Promise<MethodCall>;
  try {
    const contentType = call.request.headers['content-type'];
    const known = readBase64Call(body, contentType) ?? readStringCall(body, contentType);
    methodCall = known ?? call.ticket.run(callIn(body, contentType));
  } catch (error) {
    refuse(error);
    return;
  }
  if (methodCall instanceof Promise) methodCall.then((long) => answer(call, long, options), refuse);
  else answer(call, methodCall, options);
}

function* callIn(body: Buffer, contentType?: string): Sliced<MethodCall> {
  return yield* readMethodCall(yield* decodeLongBody(body, contentType));
}

function answer(call: HttpCall, methodCall: MethodCall, options: XmlRpcServerOptions): void {
  const fail = (error: unknown): void => {
    call.failed(error);
    if (!(error instanceof XmlRpcFault)) call.internalError(error);
    const fault = error instanceof XmlRpcFault ? error : internalError();
    replyFault(call, fault.faultCode, fault.faultString);
  };
  const succeed = (value: XmlRpcValue): void => {
    call.answered('ok');
    const short = shortMethodResponse(value);
    if (short !== null) replyXml(call, short);
    else
      replyInPieces(call, value).catch((error: unknown) => {
        if (!call.isGone) fail(options.waitFault?.(error, call) ?? error);
      });
  };
  let result: XmlRpcValue | Promise<XmlRpcValue>;
  try {
    result = options.dispatch(methodCall.methodName, methodCall.params, call);
  } catch (error) {
    fail(error);
    return;
  }
  if (result instanceof Promise) result.then(succeed, fail);
  else succeed(result);
}

function replyInPieces(call: HttpCall, value: XmlRpcValue): Promise<void> {
  // The pieces of a file map are cached, so holding them all costs little, unless the map is too large for that.
  const sharedBytesMax = WHOLE_REPLIES_SHARE * call.budgets.replies.capacity;
  const cachedBytes = cachedBytesOf(value);
  const isCached = cachedBytes > 0 && cachedBytes <= sharedBytesMax;
  let isShared = false;
  function* pieces(): Generator<Uint8Array, void, undefined> {
    for (const piece of methodResponsePieces(value)) {
      // Only the bytes that many replies share come as bytes.
      isShared ||= typeof piece !== 'string';
      yield bytesOf(piece);
    }
  }
  return call.sendPieces(200, CONTENT_TYPE, pieces, undefined, {
    wholeBytesMax: isCached ? sharedBytesMax : undefined,
    isShared: () => isShared,
  });
}

/** Includes the results of a multicall, each of which is in an array of its own. */
function cachedBytesOf(value: XmlRpcValue, depth = 0): number {
  if (value instanceof PrebuiltXml) return value.bytes;
  if (depth === 2 || !Array.isArray(value)) return 0;
  return (value as XmlRpcValue[]).reduce<number>((sum, item) => sum + cachedBytesOf(item, depth + 1), 0);
}

function replyFault(call: HttpCall, faultCode: number, faultString: string): void {
  replyXml(call, serializeFault(faultCode, faultString));
}

function replyXml(call: HttpCall, xml: string): void {
  if (!call.isGone) call.send(200, CONTENT_TYPE, xml);
}

function internalError(): XmlRpcFault {
  return new XmlRpcFault(FAULT_CODES.INTERNAL_ERROR, 'internal error: the server could not answer this call');
}
