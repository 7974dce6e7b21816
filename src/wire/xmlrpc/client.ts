import type { LookupFunction } from 'node:net';
import { HttpClient, HttpError, type HttpClientOptions, type HttpExchange } from '../http/client.js';
import type { TimeExtension } from '../net/silence.js';
import { lineOf } from '../http/idleTimeoutRequest.js';
import type { HttpResponse } from '../http/message.js';
import { addressOf, connectionFailureText, type Endpoint } from '../net/connections.js';
import { SlotMap } from '../../util/slotMap.js';
import type { Credentials } from '../net/credentials.js';
import { decodeBody } from './encoding.js';
import { readStringResponse } from './envelopes.js';
import { parseMethodResponse } from './parser.js';
import { methodCallBody } from './writer.js';
import type { ParsedValue, XmlRpcValue } from './types.js';

/**
 * The error of a call without a usable answer. Its codes, in addition to those of {@link HttpError}:
 *
 * - `EHTTP`: a response with an HTTP status other than 200, which is `status`
 * - `EPROTO` also stands for a response that is not valid XML-RPC
 */
export class XmlRpcTransportError extends HttpError {
  override readonly name = 'XmlRpcTransportError';
}

const XML_HEADERS = { 'Content-Type': 'text/xml', Accept: 'text/xml' };

const RESPONSE_BYTES_MAX = 256 * 1024 * 1024;

/** How much of an error page is read for the message. */
const ERROR_PAGE_BYTES_MAX = 4096;
const ERROR_TEXT_LENGTH = 200;

export interface XmlRpcClientOptions extends Endpoint {
  /** @default '/RPC2' */
  readonly path?: string;
  /** Whether connections are kept for the next call. @default true */
  readonly keepAlive?: boolean;
  /** A shared HTTP client to use. If set, `keepAlive`, `maxSockets`, `lookup` and `credentials` are ignored. */
  readonly http?: HttpClient;
  /** The size limit of a response body. @default 256 MiB */
  readonly bodyBytesMax?: number;
  /** The maximum number of concurrent connections; further calls wait. @default unlimited */
  readonly maxSockets?: number;
  /** Resolves the host. @default the system's resolver, with a cache */
  readonly lookup?: LookupFunction;
  /** @default no token and no TLS */
  readonly credentials?: Credentials | undefined;
  /** See `HttpClientOptions.onResponse`. Ignored with `http`. */
  readonly onResponse?: HttpClientOptions['onResponse'];
  /** Headers of every request, in addition to those that XML-RPC needs. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface RequestOptions {
  /** How long the whole call may take. @default unlimited */
  readonly timeoutMs?: number;
  /** The timeout for the response headers. @default unlimited */
  readonly headMs?: number;
  /** @default the limits are fixed */
  readonly extension?: TimeExtension | undefined;
  /** In addition to the headers of the client. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** See `HttpRequest.after`. */
  readonly after?: PendingRequest | undefined;
}

export interface CallOptions extends RequestOptions {
  /** Cancels the call when it is aborted. */
  readonly signal?: AbortSignal;
}

/** Receives an `XmlRpcFault` or an `XmlRpcTransportError`, or else null and the value. */
export type Done = (error: Error | null, value?: ParsedValue) => void;

/** A call in flight. */
export interface PendingRequest {
  /** Aborts the call: `done` gets an `EABORTED` error unless it has already been called. */
  abort(): void;
  readonly exchange: HttpExchange;
}

/**
 * Calls the methods of one XML-RPC server. A call is sent once: a connection that turns out to be closed fails the
 * call, because only the caller knows whether sending it again is safe.
 */
export class XmlRpcClient {
  private readonly http: HttpClient;
  private readonly pending = new SlotMap<HttpExchange>();
  private closed = false;

  constructor(private readonly options: XmlRpcClientOptions) {
    const { keepAlive = true, maxSockets = Infinity, lookup, credentials, onResponse } = options;
    this.http =
      options.http ??
      new HttpClient({ keepAlive, maxSockets, lookup, credentials, ...(onResponse && { onResponse }) });
  }

  /**
   * Calls a method and returns its value.
   *
   * @throws XmlRpcFault when the server answers with a fault, {@link XmlRpcTransportError} when there is no answer.
   */
  call(
    methodName: string,
    params: readonly XmlRpcValue[] = [],
    options: CallOptions = {},
  ): Promise<ParsedValue> {
    return new Promise((resolve, reject) => {
      const { signal } = options;
      const onAbort = (): void => request.abort();
      const request = this.request(methodName, params, options, (error, value = null) => {
        signal?.removeEventListener('abort', onAbort);
        if (error === null) resolve(value);
        else reject(error);
      });
      if (signal?.aborted === true) onAbort();
      else signal?.addEventListener('abort', onAbort);
    });
  }

  /** The callback form of {@link call}: `done` is called exactly once, never before `request` has returned. */
  request(
    methodName: string,
    params: readonly XmlRpcValue[],
    { timeoutMs, headMs, extension, headers: added, after }: RequestOptions,
    done: Done,
  ): PendingRequest {
    const {
      host,
      port,
      isTls = false,
      isPlain = false,
      path = '/RPC2',
      bodyBytesMax = RESPONSE_BYTES_MAX,
      headers = {},
    } = this.options;
    const exchange = this.http.request(
      {
        host,
        port,
        isTls,
        isPlain,
        path,
        // Several times as fast as a spread that is followed by further members.
        headers: Object.assign({}, headers, added, XML_HEADERS),
        body: methodCallBody(methodName, params),
        bodyBytesMax: (status) => (status === 200 ? bodyBytesMax : ERROR_PAGE_BYTES_MAX),
        timeoutMs,
        headMs,
        extension,
        after: after?.exchange,
      },
      (response) => {
        this.pending.take(number);
        const outcome =
          response instanceof HttpError ? { error: errorOf(response) } : read({ host, port }, response);
        if ('error' in outcome) done(outcome.error);
        else done(null, outcome.value);
      },
    );
    const number = this.pending.add(exchange);
    if (this.closed) exchange.abort('the client is closed');
    return { exchange, abort: () => exchange.abort('the call was given up') };
  }

  /** Whether a call would have to wait for a connection. */
  get wouldWait(): boolean {
    return this.http.wouldWait(this.options);
  }

  /** Closes the connections that have no call in flight. */
  closeIdle(): void {
    this.http.closeIdle();
  }

  /** Aborts all calls and closes the client's own connections. Later calls fail with `EABORTED`. */
  close(): void {
    this.closed = true;
    for (const [, exchange] of this.pending.all()) exchange.abort('the client was closed');
    if (this.options.http === undefined) this.http.close();
  }
}

/** The result of a call. The error is an `XmlRpcFault` or an `XmlRpcTransportError`. */
type Outcome = { readonly value: ParsedValue } | { readonly error: Error };

function read(server: { readonly host: string; readonly port: number }, response: HttpResponse): Outcome {
  const { status, headers, body } = response;
  if (status !== 200) {
    const text = lineOf(reasonOfPage(body.toString('utf8').trim()), ERROR_TEXT_LENGTH);
    return { error: errorPage(addressOf(server), text === '' ? '' : `: ${text}`, status) };
  }
  try {
    const contentType = headers['content-type'];
    const text = readStringResponse(body, contentType);
    if (text !== null) return { value: text };
    const answer = parseMethodResponse(decodeBody(body, contentType));
    return 'fault' in answer ? { error: answer.fault } : answer;
  } catch (error) {
    const reason = `${addressOf(server)}: the response cannot be read: ${connectionFailureText(error)}`;
    return { error: new XmlRpcTransportError('EPROTO', reason, true, { cause: error }) };
  }
}

/** A call without a valid token is refused with status 401 and a fault. */
function reasonOfPage(text: string): string {
  try {
    const answer = parseMethodResponse(text);
    return 'fault' in answer ? answer.fault.faultString : text;
  } catch {
    return text;
  }
}

function errorOf(error: HttpError): XmlRpcTransportError {
  const { code, message, sent, cause, status } = error;
  // An error page that exceeds the limit.
  if (code === 'EMSGSIZE' && status !== undefined && status !== 200)
    return errorPage(message.slice(0, message.indexOf(': ')), '', status);
  return new XmlRpcTransportError(code, message, sent, cause === undefined ? undefined : { cause });
}

function errorPage(address: string, text: string, status: number): XmlRpcTransportError {
  return new XmlRpcTransportError(
    'EHTTP',
    `${address}: HTTP status ${status}${text}`,
    true,
    undefined,
    status,
  );
}
