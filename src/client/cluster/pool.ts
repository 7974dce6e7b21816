import { errorKindOf, errorTable } from '../../protocol/errors.js';
import { codeOf } from '../../util/errors.js';
import { performance } from '../../util/realTime.js';
import { HttpClient, type HttpClientOptions, HttpError, type HttpRequest } from '../../wire/http/client.js';
import {
  type IdleTimeout,
  isAnswered,
  questionTo,
  requestWithIdleTimeout,
} from '../../wire/http/idleTimeoutRequest.js';
import { CLIENT_HEADER, type HttpResponse } from '../../wire/http/message.js';
import { addressOf, endpointOf, type Endpoint } from '../../wire/net/connections.js';
import {
  FAULT_CODES,
  PrebuiltXml,
  XmlRpcClient,
  XmlRpcFault,
  XmlRpcTransportError,
  type ParsedValue,
  type XmlRpcValue,
} from '../../wire/xmlrpc/index.js';
import { credentialsOf } from './credentials.js';
import { denialOf } from './denials.js';
import { beginsWithWord } from './errorText.js';
import {
  errorPage,
  lostCall,
  refusal,
  serviceFailure,
  tooLarge,
  type Attempt,
  type AttemptLimits,
  type Failure,
} from './failures.js';
import type { ServerInfo } from './leaderFinder.js';
import { timerMs } from './operation.js';
import { PADDING_BYTES, type Transfer } from './transfer.js';

/** A call of an XML-RPC method. */
export interface RpcCall {
  readonly methodName: string;
  readonly params: readonly XmlRpcValue[];
}

/** A complete response. */
export interface Page {
  readonly status: number;
  readonly text: string;
}

/** The size limit of a response in JSON. */
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024;

/** On a saturated link, the question whether a server is ready waits behind the uploads. */
const READY_SILENCE_MS = 15_000;

/** HTTP connections to any servers. Each method sends one request to one server, and never retries. */
export class ConnectionPool {
  private readonly http: HttpClient;
  /** Keyed by object identity: a server whose address has changed is a new object, and gets a new client. */
  private readonly clients = new WeakMap<ServerInfo, XmlRpcClient>();
  /** The readiness checks in flight, by address and size. */
  private readonly readiness = new Map<string, Promise<number | undefined>>();

  /** @throws ConfigError if the credentials come from the environment, as they do by default, and are unusable */
  constructor({ credentials = credentialsOf(), ...options }: HttpClientOptions = {}) {
    this.http = new HttpClient({ credentials, ...options });
  }

  /** Calls an XML-RPC method. */
  async attempt(
    server: ServerInfo,
    { methodName, params }: RpcCall,
    limits: AttemptLimits,
  ): Promise<Attempt<ParsedValue>> {
    const chars = charsOf(params);
    const { timeoutMs, headMs, signal, transfer } = extendLimits(chars, limits);
    const client = this.clients.get(server) ?? this.connect(server);
    this.beginTransfer(transfer, server, chars);
    try {
      const timed = {
        extension: transfer,
        ...(Number.isFinite(timeoutMs) ? { timeoutMs: timerMs(timeoutMs) } : {}),
        ...(Number.isFinite(headMs) ? { headMs: timerMs(headMs) } : {}),
      };
      const value = await client.call(
        methodName,
        params,
        signal === undefined ? timed : { ...timed, signal },
      );
      return { value };
    } catch (error) {
      return { failure: failureOf(error instanceof Error ? error : new Error(String(error))) };
    } finally {
      transfer?.endUpload();
    }
  }

  /** Returns the response, whatever its status, or an error if there is none. */
  postJson(
    server: Endpoint,
    path: string,
    text: string,
    { timeoutMs, headMs, signal, transfer }: AttemptLimits,
    headers?: HttpRequest['headers'],
  ): Promise<Page | HttpError> {
    const body = Buffer.from(text);
    this.beginTransfer(transfer, server, body.length, text.length);
    return new Promise((resolve) => {
      const onAbort = (): void => exchange.abort('the call was given up');
      const exchange = this.http.request(
        {
          ...server,
          path,
          headers: { 'Content-Type': 'application/json', ...headers, [CLIENT_HEADER]: '1' },
          body: [body],
          bodyBytesMax: () => RESPONSE_BYTES_MAX,
          timeoutMs: Number.isFinite(timeoutMs) ? timerMs(timeoutMs) : undefined,
          headMs: Number.isFinite(headMs) ? timerMs(headMs) : undefined,
          extension: transfer,
        },
        (outcome) => {
          transfer?.endUpload();
          signal?.removeEventListener('abort', onAbort);
          if (outcome instanceof HttpError) resolve(outcome);
          else resolve({ status: outcome.status, text: outcome.body.toString('utf8') });
        },
      );
      if (signal?.aborted === true) onAbort();
      else signal?.addEventListener('abort', onAbort);
    });
  }

  /** Sends a request that may take any time, as long as the server shows signs of life. Never rejects. */
  request(request: HttpRequest, idleTimeout: IdleTimeout): Promise<HttpResponse | HttpError> {
    return requestWithIdleTimeout(this.http, withClientHeader(request), idleTimeout);
  }

  /** Whether the server answers the request at all, even with a refusal. */
  isAnswered(request: HttpRequest, idleTimeout: IdleTimeout): Promise<boolean> {
    return isAnswered(this.http, withClientHeader(request), idleTimeout);
  }

  /** Tells a transfer that its request is sent. */
  beginTransfer(transfer: Transfer | undefined, server: Endpoint, bytes: number, chars = bytes): void {
    transfer?.begin(bytes, extraMsOf(chars), (isPadded) => this.ping(server, isPadded));
  }

  /** Makes the next request to this server use another connection. */
  closeLastUsed(server: Endpoint): void {
    this.http.closeLastUsed(server);
  }

  /** Makes the next request to this server use a new connection, unless a busy one is freed first. */
  closeIdle(server: Endpoint): void {
    this.http.closeIdle(server);
  }

  close(): void {
    this.http.close();
  }

  /** How long the server has taken to say that it is ready; undefined if it is not. Concurrent callers share one request. */
  private ping(server: Endpoint, isPadded: boolean): Promise<number | undefined> {
    const key = `${addressOf(server)} ${isPadded}`;
    const headers: HttpRequest['headers'] = isPadded
      ? { 'Surfstore-Padding': 'x'.repeat(PADDING_BYTES) }
      : {};
    const sentAt = performance.now();
    const check =
      this.readiness.get(key) ??
      this.request({ ...questionTo(server, '/readyz'), headers }, { silenceMs: READY_SILENCE_MS }).then(
        (answer) => {
          this.readiness.delete(key);
          return answer instanceof HttpError || answer.status !== 200
            ? undefined
            : performance.now() - sentAt;
        },
      );
    this.readiness.set(key, check);
    return check;
  }

  private connect(server: ServerInfo): XmlRpcClient {
    const client = new XmlRpcClient({ ...endpointOf(server), http: this.http });
    this.clients.set(server, client);
    return client;
  }
}

function withClientHeader(request: HttpRequest): HttpRequest {
  const headers = Object.assign({ [CLIENT_HEADER]: '1' }, request.headers);
  return Object.assign({}, request, { headers });
}

/** A call up to this length gets the usual time; a longer one gets a millisecond more per `CHARS_PER_MS`. */
const USUAL_CHARS = 64 * 1024;
const CHARS_PER_MS = 256;

/**
 * Extends the timeout of a large call. Resending it while a busy leader is still processing it would double the work,
 * and the call would never succeed.
 */
export function extendLimits(chars: number, limits: AttemptLimits): AttemptLimits {
  if (chars <= USUAL_CHARS) return limits;
  return { ...limits, headMs: Math.min(limits.timeoutMs, limits.headMs + extraMsOf(chars)) };
}

function extraMsOf(chars: number): number {
  return chars <= USUAL_CHARS ? 0 : chars / CHARS_PER_MS;
}

/** The approximate total length of the strings in a value. */
function charsOf(value: XmlRpcValue): number {
  if (typeof value === 'string') return value.length;
  if (value instanceof PrebuiltXml) return value.bytes;
  return Array.isArray(value) ? value.reduce<number>((sum, item: XmlRpcValue) => sum + charsOf(item), 0) : 0;
}

function failureOf(error: Error): Failure {
  if (error instanceof XmlRpcFault)
    return denialOf(new Error(error.faultString, { cause: error }), 200) ?? failureOfFault(error);
  if (codeOf(error) === 'EMSGSIZE') return tooLarge(error, 'delete files, or store them in larger blocks');
  const status = error instanceof XmlRpcTransportError ? error.status : undefined;
  return denialOf(error, status) ?? (status === undefined ? lostCall(error) : errorPage(error, status));
}

function failureOfFault(fault: XmlRpcFault): Failure {
  const kind = errorKindOf(fault.faultCode);
  // Other implementations use small codes for all sorts of errors.
  if (kind !== undefined && beginsWithWord(fault.faultString, kind))
    return serviceFailure(kind, fault, errorTable[kind].outcome);
  // An internal error may occur at any stage of a call; the other faults outside the table refuse the call itself.
  return refusal(fault, fault.faultCode === FAULT_CODES.INTERNAL_ERROR ? 'unknown' : 'notDone');
}

/** The call of a method of SurfStore, whose name has no prefix here. */
export function rpcCall(name: string, ...params: readonly XmlRpcValue[]): RpcCall {
  return { methodName: `surfstore.${name}`, params };
}
