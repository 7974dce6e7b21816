// The steps of one XML-RPC call: read it, dispatch it, and answer with its value or a fault.
import type { IncomingHttpHeaders } from 'node:http';
import type { ClientCall } from '../http/clientCall.js';
import type { HttpCall } from '../http/httpCall.js';
import { readCall } from './envelopes.js';
import { sendLongResponse } from './longResponse.js';
import type { MethodCall } from './parser.js';
import { FAULT_CODES, XmlRpcFault, XmlRpcParseError, type ParsedValue, type XmlRpcValue } from './types.js';
import { serializeFault, shortMethodResponse } from './writer.js';

const BODY_BYTES_MAX = 8 * 1024 * 1024;
const CONTENT_TYPE = 'text/xml; charset=utf-8';

const NOT_INFLATABLE = 'the body is not compressed as its Content-Encoding says';
const NOT_READ = 'internal error while reading the request';
const NOT_ANSWERED = 'internal error: the server could not answer this call';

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
    if (fault === undefined) return false;
    // The rest of the body is not read.
    call.send(200, CONTENT_TYPE, serializeFault(fault.faultCode, fault.faultString), { Connection: 'close' });
    return true;
  };
  call.readBody({ bytesMax, format: 'json', answersRefusal }, (body) => {
    if (body === 'not inflatable') sendFault(call, FAULT_CODES.NOT_WELL_FORMED, NOT_INFLATABLE);
    else read(call, body, options);
  });
}

function read(call: HttpCall, body: Buffer, options: XmlRpcServerOptions): void {
  const refuse = (error: unknown): void => {
    const fault = error instanceof XmlRpcParseError ? error : options.waitFault?.(error, call);
    sendFault(call, fault?.faultCode ?? FAULT_CODES.INTERNAL_ERROR, fault?.message ?? NOT_READ);
  };
  let methodCall: MethodCall | Promise<MethodCall>;
  try {
    methodCall = call.ticket.run(readCall(body, call.request.headers['content-type']));
  } catch (error) {
    refuse(error);
    return;
  }
  if (methodCall instanceof Promise) methodCall.then((long) => answer(call, long, options), refuse);
  else answer(call, methodCall, options);
}

function answer(call: HttpCall, { methodName, params }: MethodCall, options: XmlRpcServerOptions): void {
  let result: XmlRpcValue | Promise<XmlRpcValue>;
  try {
    result = options.dispatch(methodName, params, call);
  } catch (error) {
    fail(call, error);
    return;
  }
  if (result instanceof Promise)
    result.then(
      (value) => succeed(call, value, options),
      (error: unknown) => fail(call, error),
    );
  else succeed(call, result, options);
}

function succeed(call: HttpCall, value: XmlRpcValue, options: XmlRpcServerOptions): void {
  call.answered('ok');
  const short = shortMethodResponse(value);
  if (short !== null) send(call, short);
  else
    sendLongResponse(call, CONTENT_TYPE, value).catch((error: unknown) => {
      if (!call.isGone) fail(call, options.waitFault?.(error, call) ?? error);
    });
}

function fail(call: HttpCall, error: unknown): void {
  call.failed(error);
  if (error instanceof XmlRpcFault) sendFault(call, error.faultCode, error.faultString);
  else {
    call.internalError(error);
    sendFault(call, FAULT_CODES.INTERNAL_ERROR, NOT_ANSWERED);
  }
}

function sendFault(call: HttpCall, faultCode: number, faultString: string): void {
  send(call, serializeFault(faultCode, faultString));
}

function send(call: HttpCall, xml: string): void {
  if (!call.isGone) call.send(200, CONTENT_TYPE, xml);
}
