import { connect, type LookupFunction, type Socket } from 'node:net';
import { domainToASCII } from 'node:url';
import { clearTimeout, nextTick, performance, setImmediate, setTimeout } from '../../util/realTime.js';
import { addressOf, connectionFailureText, type Endpoint } from '../net/connections.js';
import type { TimeExtension } from '../net/silence.js';
import { SlotMap } from '../../util/slotMap.js';
import { resolverNote, sharedAddresses } from '../net/addressBook.js';
import { canBeToken, type Credentials, exposureOf } from '../net/credentials.js';
import { lookupOptions } from '../net/lookup.js';
import { connectSecurely, handshakeRefusalOf } from '../net/tlsClient.js';
import { ResponseReader, type HttpResponse, type ResponsePart } from './message.js';

/** A text up to this size is joined with its head, which costs less than several writes. */
const ONE_WRITE_BYTES_MAX = 64 * 1024;

/** The idle time after which the operating system starts to send TCP keep-alive probes. */
const PROBE_AFTER_MS = 30_000;

/** An idle connection is not reused this close to the server's keep-alive timeout. */
const BEFORE_CLOSING_MS = 1_000;

/** A handshake that has not completed after this long is not reused, because our servers time it out. */
const HANDSHAKE_MS_MAX = 10_000;

/**
 * A request up to this size fits in one TLS record, which a server reads completely or not at all. Node reports it as
 * written only in the next event-loop iteration, and a fast response can arrive before that.
 */
const RECORD_BYTES_MAX = 16 * 1024;

/**
 * The concurrent TLS handshakes of a pool whose requests may wait. A handshake costs both sides far more than a request,
 * so a burst is served sooner by the connections that exist.
 */
const HANDSHAKES_MAX = 2;

/**
 * If the event loop was busy for more than this share of a handshake, requests wait for the processor rather than for a
 * connection, and further handshakes would delay them even more. The next handshake then waits for {@link BACKOFF_MS}.
 */
const BUSY_UTILIZATION = 0.75;
const BACKOFF_MS = 150;

/** A longer timer would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** A timer may fire this much early, which is no reason to extend a limit. */
const TIMER_SLACK_MS = 5;

export interface HttpClientOptions {
  /** Whether connections are kept for the next request. @default true */
  readonly keepAlive?: boolean;
  /** The maximum number of concurrent connections per server; further requests wait. @default unlimited */
  readonly maxSockets?: number;
  /** Resolves any host other than `localhost`. @default the system's resolver, with a cache */
  readonly lookup?: LookupFunction | undefined;
  /** @default no token and no TLS */
  readonly credentials?: Credentials | undefined;
  /** Returns further headers for each request. */
  readonly headers?: () => HttpRequest['headers'] | undefined;
  /** Sees every response before its caller does. Must not throw. */
  readonly onResponse?: (server: Endpoint, response: HttpResponse) => void;
  /** Whether the process may end while requests are in flight. @default false */
  readonly isBackground?: boolean;
}

/** A request, sent once. */
export interface HttpRequest extends Endpoint {
  /** @default 'POST' */
  readonly method?: 'GET' | 'POST' | 'PUT';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** In pieces, which must not change until the request is done. Text is sent as UTF-8. */
  readonly body: readonly (string | Uint8Array)[];
  /** The size limit of the response body, by status. */
  readonly bodyBytesMax: (status: number) => number;
  /** How long the whole request may take. @default unlimited */
  readonly timeoutMs?: number | undefined;
  /** The timeout for the response headers. @default unlimited */
  readonly headMs?: number | undefined;
  /** @default the limits are fixed */
  readonly extension?: TimeExtension | undefined;
  /**
   * Pipelines this request behind another one to the same server, so that the server gets both in their order. If one of
   * them fails or is aborted, so does the other. Without effect unless the other request is the last one in flight on an
   * established connection.
   */
  readonly after?: HttpExchange | undefined;
  /** Called whenever bytes of the response arrive. */
  readonly onBytes?: () => void;
  /** Streams the body of a 200 response as it arrives; the response holds only the remainder. Must not throw. */
  readonly onBody?: (piece: Buffer) => void;
}

/**
 * The error of a request without a response. `code` is the reason:
 *
 * - `ECONNREFUSED`, `ENOTFOUND`, `ECONNRESET` and the like: the error of the operating system or the resolver;
 *   `ECONNRESET` also stands for a connection that closed before the response was complete
 * - `ETIMEDOUT`: no response within the time that the caller gave
 * - `EABORTED`: the caller gave up, or closed the client
 * - `EMSGSIZE`: a response larger than the limit; `status` is its status
 * - `EPROTO`: a response that is not valid HTTP
 * - `EINVAL`: the caller's arguments do not form a valid request
 * - `ECERT`: the server's certificate is not trusted; `ENOTLS`: the server speaks no TLS; `ETOKEN`: the token cannot be
 *   sent; `ECLEAR`: the token would be sent in plain text
 */
export class HttpError extends Error {
  override readonly name: string = 'HttpError';

  constructor(
    readonly code: string,
    message: string,
    /** Whether any part of the request may have reached the server. False only when it is known that none did. */
    readonly sent: boolean,
    options?: ErrorOptions,
    /** The HTTP status, when it is the reason. */
    readonly status?: number,
  ) {
    super(message, options);
  }
}

/** Called exactly once, never before `request` or `abort` has returned. */
type HttpDone = (outcome: HttpResponse | HttpError) => void;

/** A request in flight. */
export interface HttpExchange {
  /** Ends it with an `EABORTED` error unless it has already ended. */
  abort(reason: string): void;
}

/**
 * An HTTP/1.1 client with keep-alive and, by default, one request per connection at a time. It retries only with {@link Credentials.alternatives}: if a pooled connection
 * turns out to be closed, the request fails, because only the caller knows whether it is safe to resend.
 */
export class HttpClient {
  private readonly pools = new Map<string, Pool>();
  private readonly open = new SlotMap<Exchange>();
  private readonly accepted = new Map<string, string | undefined>();
  private isClosed = false;

  constructor(private readonly options: HttpClientOptions = {}) {}

  request(request: HttpRequest, done: HttpDone): HttpExchange {
    const tokens = this.options.credentials?.alternatives?.();
    if (tokens === undefined || tokens.length < 2)
      return this.send(request, this.options.credentials?.token?.(), done);
    return this.sendWithAny(request, tokens, done);
  }

  /** Begins with the token that this server has accepted last. A request that gets 401 has had no effect. */
  private sendWithAny(request: HttpRequest, tokens: readonly string[], done: HttpDone): HttpExchange {
    const key = poolKeyOf(request);
    const first = Math.max(0, tokens.indexOf(this.accepted.get(key) ?? ''));
    const attempt = (count: number): HttpExchange => {
      const token = tokens[(first + count) % tokens.length];
      return this.send(request, token, (outcome) => {
        const isRefused = outcome.status === 401;
        if (!isRefused && outcome.status !== undefined) this.accepted.set(key, token);
        if (isRefused && !attempts.isAborted && count + 1 < tokens.length)
          attempts.current = attempt(count + 1);
        else done(outcome);
      });
    };
    const attempts = new Attempts(attempt(0));
    return attempts;
  }

  private send(request: HttpRequest, token: string | undefined, done: HttpDone): HttpExchange {
    const key = poolKeyOf(request);
    let pool = this.pools.get(key);
    if (pool === undefined) {
      pool = new Pool(request.host, request.port, request.isTls === true, this.options);
      this.pools.set(key, pool);
    }
    const added = this.options.headers?.();
    const sent = added === undefined ? request : { ...request, headers: { ...request.headers, ...added } };
    const exchange = new Exchange(sent, pool, this.options, (outcome) => {
      this.open.take(number);
      if (!(outcome instanceof HttpError)) this.options.onResponse?.(request, outcome);
      nextTick(done, outcome);
    });
    const number = this.open.add(exchange);
    if (this.isClosed) exchange.abort('the client is closed');
    else exchange.start(token);
    return exchange;
  }

  /** Whether a request to this server would have to wait for a connection. */
  wouldWait(server: Endpoint): boolean {
    return this.pools.get(poolKeyOf(server))?.isExhausted === true;
  }

  /** Closes the connections that have no request in flight, to this server or to all. */
  closeIdle(server?: Endpoint): void {
    if (server !== undefined) this.pools.get(poolKeyOf(server))?.close();
    else for (const pool of this.pools.values()) pool.close();
  }

  /** Closes the most recently used idle connection to this server, so that the next request uses another one. */
  closeLastUsed(server: Endpoint): void {
    this.pools.get(poolKeyOf(server))?.takeIdle()?.release(false);
  }

  /** Aborts all requests and closes the connections. Later requests fail with `EABORTED`. */
  close(): void {
    this.isClosed = true;
    for (const [, exchange] of this.open.all()) exchange.abort('the client was closed');
    for (const pool of this.pools.values()) pool.close();
  }
}

function poolKeyOf(server: Endpoint): string {
  return server.isTls === true ? `https://${addressOf(server)}` : addressOf(server);
}

/** A request that may be repeated with another token. */
class Attempts implements HttpExchange {
  isAborted = false;

  constructor(public current: HttpExchange) {}

  abort(reason: string): void {
    this.isAborted = true;
    this.current.abort(reason);
  }
}

/** One request and its response. */
class Exchange implements HttpExchange {
  private readonly reader: ResponseReader;
  private readonly keepAlive: boolean;
  private connection: Connection | null = null;
  private timer: NodeJS.Timeout | undefined;
  private headTimer: NodeJS.Timeout | undefined;
  private token: string | undefined;
  private isOver = false;

  constructor(
    private readonly request: HttpRequest,
    private readonly pool: Pool,
    private readonly options: HttpClientOptions,
    private readonly done: HttpDone,
  ) {
    this.keepAlive = options.keepAlive ?? true;
    this.reader = new ResponseReader(request.bodyBytesMax);
  }

  start(token: string | undefined): void {
    const { timeoutMs, headMs } = this.request;
    const problem = problemOf(this.request, this.pool.hostHeader);
    if (problem !== null) {
      this.fail('EINVAL', problem);
      return;
    }
    if (token !== undefined && !canBeToken(token)) {
      this.fail('ETOKEN', 'the token has a space or a character outside ASCII');
      return;
    }
    const exposure = token === undefined ? undefined : exposureOf(this.request, this.options.credentials);
    if (exposure !== undefined) {
      this.fail('ECLEAR', exposure);
      return;
    }
    this.token = token;
    this.timer = this.timerFor(timeoutMs, 'total');
    this.headTimer = this.timerFor(headMs, 'head');
    const after = this.request.after instanceof Attempts ? this.request.after.current : this.request.after;
    const shared = after instanceof Exchange ? after.connection : null;
    if (shared?.endsWith(after) === true) this.run(shared);
    else this.pool.use(this);
  }

  /** Sends the request over a connection that is open or still connecting. */
  run(connection: Connection): void {
    this.connection = connection;
    const head = headOf(this.request, this.pool.hostHeader, this.keepAlive);
    const token = this.pool.fallbacks.has(connection) ? undefined : this.token;
    connection.send(
      this,
      token === undefined ? head : `${head}Authorization: Bearer ${token}\r\n`,
      this.request.body,
    );
    if (this.options.isBackground === true) connection.unref();
  }

  abort(reason: string): void {
    this.fail('EABORTED', reason);
  }

  received(bytes: Buffer): void {
    this.request.onBytes?.();
    this.take(this.reader.add(bytes));
    if (this.reader.hasHead) clearTimeout(this.headTimer);
    const { onBody, extension } = this.request;
    if (!this.isOver) extension?.received(bytes.length);
    if (onBody !== undefined && !this.isOver) for (const piece of this.reader.takeBody()) onBody(piece);
  }

  /** The connection has failed, or has ended without an error. */
  lost(error?: NodeJS.ErrnoException): void {
    if (error !== undefined) {
      this.fail(error.code ?? 'ECONNRESET', connectionFailureText(error), error);
      return;
    }
    this.take(this.reader.end());
    this.fail('ECONNRESET', 'the connection closed before the response was complete');
  }

  failedToStart(error: unknown): void {
    this.fail('EINVAL', connectionFailureText(error), error);
  }

  private take(reading: ResponsePart): void {
    switch (reading.type) {
      case 'more':
        break;
      case 'response': {
        const { connection } = this;
        const { rest } = this.reader;
        const next = rest !== undefined && !this.isOver ? connection?.passToNext() : undefined;
        if (next !== undefined) this.connection = null;
        this.settle(reading.response, reading.reusable);
        if (rest !== undefined && rest.length > 0) next?.received(rest);
        break;
      }
      case 'too large':
        this.fail(
          'EMSGSIZE',
          `the response is larger than ${this.request.bodyBytesMax(reading.status)} bytes`,
          undefined,
          reading.status,
        );
        break;
      case 'not HTTP':
        this.fail('EPROTO', `the answer is not HTTP: ${reading.reason}`);
        break;
    }
  }

  private timerFor(
    ms: number | undefined,
    limit: 'head' | 'total',
    earlierMs = 0,
  ): NodeJS.Timeout | undefined {
    if (ms === undefined) return undefined;
    const timer = setTimeout(() => this.expire(limit, earlierMs + ms), ms);
    return this.options.isBackground === true ? timer.unref() : timer;
  }

  private expire(limit: 'head' | 'total', afterMs: number): void {
    const moreMs = Math.ceil(Math.min(TIMER_MS_MAX, this.request.extension?.remainingMs(limit) ?? 0));
    if (moreMs <= TIMER_SLACK_MS) {
      const what = limit === 'head' ? 'response' : 'complete response';
      this.fail('ETIMEDOUT', `no ${what} within ${afterMs} ms${resolverNote(this.request.host)}`);
    } else if (limit === 'head') this.headTimer = this.timerFor(moreMs, limit, afterMs);
    else this.timer = this.timerFor(moreMs, limit, afterMs);
  }

  fail(code: string, reason: string, cause?: unknown, status?: number): void {
    // Every exchange comes here again when its connection ends; return early, since an error costs a stack trace.
    if (this.isOver) return;
    const options = cause === undefined ? undefined : { cause };
    const sent = this.connection?.isOpen ?? false;
    this.settle(new HttpError(code, `${addressOf(this.request)}: ${reason}`, sent, options, status), false);
  }

  private settle(outcome: HttpResponse | HttpError, reusable: boolean): void {
    if (this.isOver) return;
    this.isOver = true;
    clearTimeout(this.timer);
    clearTimeout(this.headTimer);
    const { connection } = this;
    if (connection === null) this.pool.forget(this);
    else if (connection.isHandshaking && this.keepAlive) connection.keepForNextRequest();
    else if (connection.carries(this)) connection.release(reusable && this.keepAlive, idleMsOf(outcome));
    else connection.destroy();
    this.done(outcome);
  }
}

/** The connections to one server. */
class Pool {
  /** The connections that are plain because the server has no TLS. It may be an impostor, so they carry no token. */
  readonly fallbacks = new WeakSet<Connection>();
  /** Empty if the host name cannot be written in a Host header. */
  readonly hostHeader: string;
  private readonly idle: Connection[] = [];
  private readonly waiting: Exchange[] = [];
  private readonly handshaking = new Set<Connection>();
  private readonly maxSockets: number;
  private size = 0;

  constructor(
    private readonly host: string,
    private readonly port: number,
    private readonly isTls: boolean,
    private readonly options: HttpClientOptions,
  ) {
    // Headers are ASCII, so other characters are Punycode-encoded, as for the DNS lookup (RFC 5890).
    const name = /^[\x21-\x7e]+$/.test(host) ? host : domainToASCII(host);
    this.hostHeader = name === '' ? '' : addressOf({ host: name, port });
    this.maxSockets = options.maxSockets ?? Infinity;
  }

  use(exchange: Exchange): void {
    const kept = this.takeIdle();
    if (kept !== undefined) exchange.run(kept);
    else if (this.mayOpen) this.open(exchange);
    else this.waiting.push(exchange);
  }

  /** An exchange that waits for a connection no longer needs one. */
  forget(exchange: Exchange): void {
    const position = this.waiting.indexOf(exchange);
    if (position >= 0) this.waiting.splice(position, 1);
  }

  /** Returns a connection to the pool. Established connections are reused before those still in a handshake. */
  keep(connection: Connection): void {
    const next = (connection.isOpen ? this.takeFromHandshake() : undefined) ?? this.waiting.shift();
    if (next !== undefined) next.run(connection);
    else if (connection.isOpen) this.idle.push(connection);
    else this.idle.unshift(connection);
  }

  /** A handshake with a busy server takes several times as long as a request, so no request waits for it needlessly. */
  private takeFromHandshake(): Exchange | undefined {
    for (const connection of this.handshaking) {
      const exchange = connection.takeUnsent();
      if (exchange !== undefined) return exchange;
    }
    return undefined;
  }

  /** A connection has closed. */
  closed(connection: Connection): void {
    this.size -= 1;
    const position = this.idle.indexOf(connection);
    if (position >= 0) this.idle.splice(position, 1);
    this.openForWaiting();
  }

  /**
   * Falls back to plain HTTP, if that is allowed, after a server turned out not to support TLS. The fallback is not
   * remembered, so TLS is used as soon as the server offers it.
   */
  fallsBack(exchange: Exchange): boolean {
    const onPlain = this.options.credentials?.onPlain;
    if (onPlain === undefined || this.isTls) return false;
    onPlain(this.hostHeader);
    this.size -= 1;
    this.open(exchange, true);
    return true;
  }

  close(): void {
    for (const connection of [...this.idle]) connection.release(false);
  }

  /** The most recently used idle connection, so that superfluous ones stay idle until they close. */
  takeIdle(): Connection | undefined {
    for (let kept = this.idle.pop(); kept !== undefined; kept = this.idle.pop()) {
      if (kept.isFresh()) return kept;
      kept.release(false);
    }
    return undefined;
  }

  get isExhausted(): boolean {
    return this.idle.length === 0 && !this.mayOpen;
  }

  private get mayOpen(): boolean {
    return this.size < this.maxSockets && this.handshaking.size < HANDSHAKES_MAX;
  }

  private openForWaiting(): void {
    while (this.mayOpen) {
      const next = this.waiting.shift();
      if (next === undefined) return;
      this.open(next);
    }
  }

  private open(exchange: Exchange, isPlain = false): void {
    const { host, port } = this;
    const ca = isPlain ? undefined : this.options.credentials?.ca;
    const target = {
      host,
      port,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: PROBE_AFTER_MS,
      ...lookupOptions(host, this.options.lookup ?? sharedAddresses.lookup),
    };
    let socket: Socket;
    try {
      socket = ca === undefined && !this.isTls ? connect(target) : connectSecurely(target, ca?.());
    } catch (error) {
      exchange.failedToStart(error);
      return;
    }
    this.size += 1;
    const connection = new Connection(socket, this);
    if (isPlain) this.fallbacks.add(connection);
    exchange.run(connection);
    if ('encrypted' in socket && this.maxSockets !== Infinity) this.countHandshake(connection, socket);
  }

  /** Counts a handshake towards {@link HANDSHAKES_MAX} until it and the backoff after it have ended. */
  private countHandshake(connection: Connection, socket: Socket): void {
    const before = performance.eventLoopUtilization();
    this.handshaking.add(connection);
    const ended = (): void => {
      if (this.handshaking.delete(connection)) this.openForWaiting();
    };
    socket.once('close', ended).once('secureConnect', () => {
      const { utilization } = performance.eventLoopUtilization(before);
      if (utilization > BUSY_UTILIZATION) setTimeout(ended, BACKOFF_MS).unref();
      else ended();
    });
  }
}

/** A connection, and the exchange that it carries. */
class Connection {
  /** Whether it was ever established: only then may written bytes have reached the server. */
  isOpen = false;
  private exchange: Exchange | null = null;
  /** The exchanges whose requests follow that of `exchange`. */
  private readonly pipelined: Exchange[] = [];
  /** The time until which a pooled connection may be reused. */
  private freshUntil = performance.now() + HANDSHAKE_MS_MAX;
  /** Writes the request of the exchange, once the handshake is done. */
  private write: (() => void) | undefined;

  constructor(
    private readonly socket: Socket,
    private readonly pool: Pool,
  ) {
    let failure: NodeJS.ErrnoException | undefined;
    socket.on('encrypted' in socket ? 'secureConnect' : 'connect', () => {
      this.isOpen = true;
      this.freshUntil = Infinity;
      this.write?.();
      this.write = undefined;
    });
    socket.on('data', (bytes) => {
      // Bytes without a request belong to no exchange.
      if (this.exchange === null) socket.destroy();
      else this.exchange.received(bytes);
    });
    socket.on('error', (error) => (failure = error));
    socket.on('end', () => {
      if (this.exchange === null) socket.destroy();
      else this.exchange.lost();
    });
    socket.on('close', () => {
      const { exchange } = this;
      const refusal = failure === undefined || this.isOpen ? undefined : handshakeRefusalOf(socket, failure);
      if (exchange !== null && refusal?.code === 'ENOTLS' && pool.fallsBack(exchange)) return;
      pool.closed(this);
      if (refusal === undefined) exchange?.lost(failure);
      else exchange?.fail(refusal.code, refusal.reason, failure);
      for (const next of this.pipelined.splice(0)) next.lost(failure);
    });
  }

  /** Whether the TCP connection is established but the TLS handshake has not completed. */
  get isHandshaking(): boolean {
    const { socket } = this;
    return !this.isOpen && !socket.connecting && socket.readable && this.isFresh();
  }

  /** Whether this is the last exchange in flight here, and another request can follow it. */
  endsWith(exchange: HttpExchange | undefined): boolean {
    return this.isOpen && this.socket.writable && exchange === (this.pipelined.at(-1) ?? this.exchange);
  }

  /** The current exchange has its response. Returns the next one, if there is one, which gets the further bytes. */
  passToNext(): Exchange | undefined {
    const next = this.pipelined.shift();
    if (next !== undefined) this.exchange = next;
    return next;
  }

  send(exchange: Exchange, head: string, body: HttpRequest['body']): void {
    if (this.exchange === null) this.exchange = exchange;
    else this.pipelined.push(exchange);
    this.socket.ref();
    if (this.isOpen || !('encrypted' in this.socket)) this.writeRequest(head, body);
    else this.write = () => this.writeRequest(head, body);
  }

  carries(exchange: Exchange): boolean {
    return this.exchange === exchange;
  }

  /** Fails all exchanges in flight. */
  destroy(): void {
    this.socket.destroy();
  }

  unref(): void {
    this.socket.unref();
  }

  /**
   * The exchange ended before anything was sent, so the handshake continues for the next request. Otherwise every
   * client of a server with a handshake backlog would time out and rejoin the queue, and none would ever be served.
   */
  keepForNextRequest(): void {
    this.exchange = null;
    this.write = undefined;
    this.socket.unref();
    this.pool.keep(this);
  }

  /** Gives up the exchange if it is waiting for the handshake, which continues for the next request. */
  takeUnsent(): Exchange | undefined {
    const { exchange } = this;
    if (exchange === null || !this.isHandshaking) return undefined;
    this.keepForNextRequest();
    return exchange;
  }

  private writeRequest(head: string, body: HttpRequest['body']): void {
    const { socket } = this;
    let length = 0;
    for (const piece of body) length += Buffer.byteLength(piece);
    const wholeHead = `${head}Content-Length: ${length}\r\n\r\n`;
    const [first = ''] = body;
    if (body.length <= 1 && typeof first === 'string' && length <= ONE_WRITE_BYTES_MAX) {
      // As many bytes as characters: it is ASCII, which costs less to write as Latin-1.
      socket.write(wholeHead + first, length === first.length ? 'latin1' : 'utf8');
      return;
    }
    socket.cork();
    socket.write(wholeHead);
    // Progress is counted in bytes, and a socket counts the characters of a text.
    for (const piece of body) socket.write(typeof piece === 'string' ? Buffer.from(piece) : piece);
    socket.uncork();
  }

  isFresh(): boolean {
    return !this.socket.destroyed && performance.now() < this.freshUntil;
  }

  /** The exchange has ended: the connection is kept for `idleMs` for the next one, or closed. */
  release(isReusable: boolean, idleMs = Infinity): void {
    const { socket } = this;
    this.exchange = null;
    this.write = undefined;
    if (!isReusable || socket.destroyed) socket.destroy();
    else if (socket.writableLength <= ('encrypted' in socket ? RECORD_BYTES_MAX : 0)) this.keepIdle(idleMs);
    // A server that answered before it had the whole request might read the rest as the next request. Node may also just
    // not have reported the end of the write yet.
    else
      setImmediate(() =>
        socket.destroyed || socket.writableLength > 0 ? socket.destroy() : this.keepIdle(idleMs),
      );
  }

  private keepIdle(idleMs: number): void {
    const { socket } = this;
    this.freshUntil = performance.now() + idleMs;
    // An idle connection does not keep the process alive.
    socket.unref();
    this.pool.keep(this);
  }
}

/** How long the server keeps the connection, less a safety margin. */
function idleMsOf(outcome: HttpResponse | HttpError): number {
  if (outcome instanceof HttpError) return 0;
  const seconds = /\btimeout=(\d{1,9})/.exec(outcome.headers['keep-alive'] ?? '')?.[1];
  return seconds === undefined ? Infinity : Number(seconds) * 1000 - BEFORE_CLOSING_MS;
}

/** The request line and all headers except Content-Length. */
function headOf(
  { method = 'POST', path, headers }: HttpRequest,
  hostHeader: string,
  keepAlive: boolean,
): string {
  let text = `${method} ${path} HTTP/1.1\r\nHost: ${hostHeader}\r\n`;
  for (const name in headers) text += `${name}: ${headers[name] ?? ''}\r\n`;
  return keepAlive ? text : `${text}Connection: close\r\n`;
}

/** Why these arguments do not form a valid request, or null. */
function problemOf({ host, path, headers }: HttpRequest, hostHeader: string): string | null {
  if (hostHeader === '') return `${JSON.stringify(host)} is not a valid host name`;
  if (!/^\/[\x21-\x7e]*$/.test(path)) return `the path ${JSON.stringify(path)} is not a valid URL path`;
  for (const name in headers)
    if (!/^[\w-]+$/.test(name) || !/^[\x20-\x7e]*$/.test(headers[name] ?? ''))
      return `the header ${JSON.stringify(name)} is not a valid HTTP header`;
  return null;
}
