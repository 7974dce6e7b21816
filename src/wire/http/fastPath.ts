import { EventEmitter } from 'node:events';
import { STATUS_CODES, type IncomingHttpHeaders, type OutgoingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { sliceQueue } from '../../util/slices/sliceQueue.js';
import { NO_HEADERS, type ServerReply, type ServerRequest, readHead, type RequestHead } from './message.js';
import { closeLingering } from './pace.js';
import { finishing } from './slicedWrite.js';
import { UnusualRequests, type UnusualOptions, type UnusualRequest } from './unusualRequest.js';

/** A larger request is left to node:http, which reads it within the limits for bodies. */
const REQUEST_BYTES_MAX = 128 * 1024;

/** A request that is not complete after this long is left to node:http, with its limits for slow ones. */
const PARTIAL_REQUEST_MS = 100;

/** A body up to this size is copied after its head, which costs less than two writes. */
const COPIED_BYTES_MAX = 4 * 1024;

const NO_BYTES = Buffer.alloc(0);
const CARRIAGE_RETURN = 13;
const LINE_FEED = 10;

export interface FastPathOptions extends UnusualOptions {
  /** The linger time: how long to wait, after the last response, for a silent client to close. In milliseconds. */
  readonly discardMs: number;
}

/**
 * The HTTP fast path: serves simple requests directly on the socket, up to twice as fast as node:http. Any other
 * ("unusual") request is passed to node:http, one request at a time.
 *
 * The requests on a connection are served sequentially, and none is served after a response that closes it.
 */
export class FastPath {
  private readonly connections = new Set<FastConnection>();
  private readonly unusual: UnusualRequests;
  private isClosing = false;

  constructor(private readonly options: FastPathOptions) {
    this.unusual = new UnusualRequests(options);
  }

  /**
   * @param socket with `allowHalfOpen` and a listener for `error`
   * @param held the bytes already read from the connection
   */
  accept(socket: Socket, held: Buffer): void {
    const connection = new FastConnection(socket, this.options, this.unusual);
    this.connections.add(connection);
    socket.once('close', () => this.connections.delete(connection));
    if (this.isClosing) connection.close();
    else connection.take(held);
  }

  /** Closes the connections that have no call in flight. */
  closeIdle(): void {
    for (const connection of this.connections) connection.closeIfIdle();
  }

  /** Starts a graceful shutdown: closes idle connections immediately, and the others after their response. */
  close(): void {
    this.isClosing = true;
    for (const connection of this.connections) connection.close();
  }

  /** Destroys all connections. */
  cut(): void {
    for (const connection of this.connections) connection.cut();
  }
}

class FastConnection {
  /** Bytes that have been received but not served yet. */
  private held: Buffer = NO_BYTES;
  private reply: FastReply | null = null;
  private unusual: UnusualRequest | null = null;
  /** The next request is waiting for the socket to drain, or for an event-loop iteration with time to spare. */
  private isNextQueued = false;
  private isClosing = false;
  private isFinished = false;
  private idleSince = performance.now();
  private partialRequestTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly socket: Socket,
    private readonly options: FastPathOptions,
    private readonly unusualRequests: UnusualRequests,
  ) {
    socket.on('data', this.take).on('end', this.onEnd).on('close', this.onClose).on('drain', this.onDrain);
    socket.setTimeout(options.unreadMs);
    socket.on('timeout', this.onTimeout);
  }

  readonly take = (bytes: Buffer): void => {
    this.held = this.held.length === 0 ? bytes : Buffer.concat([this.held, bytes]);
    if (this.unusual !== null) this.held = this.unusual.take(this.held);
    else if (this.reply === null && !this.isNextQueued) this.next();
    // Backpressure for a client that keeps sending without reading its responses.
    if (this.held.length > REQUEST_BYTES_MAX && this.partialRequestTimer === undefined) this.socket.pause();
  };

  closeIfIdle(): void {
    if (this.isWaiting && this.socket.writableLength === 0) this.socket.destroy();
  }

  close(): void {
    this.isClosing = true;
    this.closeIfIdle();
    // The rest of the last answer is sent first.
    if (this.isWaiting) this.finish();
  }

  /** Whether every request that arrived has been answered. */
  private get isWaiting(): boolean {
    return this.reply === null && this.unusual === null && this.held.length === 0;
  }

  cut(): void {
    this.socket.destroy();
  }

  /** Serves the next request if it has arrived. */
  private next(): void {
    // Some clients end a body with a line break that its length does not count (RFC 9112, section 2.2).
    if (isLineBreak(this.held[0])) this.held = withoutLineBreaks(this.held);
    if (this.held.length === 0) return;
    const head = readHead(this.held);
    if (head === 'unusual' || (head?.bodyBytes ?? 0) > REQUEST_BYTES_MAX) {
      this.handOver();
      return;
    }
    if (head === null || this.held.length < head.bodyFrom + head.bodyBytes) {
      this.partialRequestTimer ??= setTimeout(() => this.handOver(), PARTIAL_REQUEST_MS);
      return;
    }
    clearTimeout(this.partialRequestTimer);
    this.partialRequestTimer = undefined;
    this.serve(head);
  }

  private serve(head: RequestHead): void {
    const end = head.bodyFrom + head.bodyBytes;
    const body = this.held.subarray(head.bodyFrom, end);
    this.held = end === this.held.length ? NO_BYTES : this.held.subarray(end);
    const isLast = this.isClosing || head.headers.connection === 'close';
    const reply = new FastReply(this.socket, isLast, this.options.keepAliveMs, this.onAnswered);
    this.reply = reply;
    this.options.serve(new FastRequest(head, body, this.socket), reply);
  }

  private readonly onAnswered = (isLast: boolean): void => {
    this.reply = null;
    this.idleSince = performance.now();
    if (isLast || this.isClosing) this.finish();
    else if (this.socket.writableNeedDrain) {
      this.isNextQueued = true;
      this.socket.once('drain', this.queueNext);
    } else if (this.held.length > 0 || this.socket.readableEnded) this.queueNext();
  };

  /** Defers the next request and spreads the work over event-loop iterations: a client may have pipelined thousands. */
  private readonly queueNext = (): void => {
    this.isNextQueued = true;
    process.nextTick(() => sliceQueue.begin(this.serveNext));
  };

  private readonly serveNext = (): false => {
    this.isNextQueued = false;
    if (!this.socket.writable) return false;
    this.next();
    if (this.held.length <= REQUEST_BYTES_MAX || this.partialRequestTimer !== undefined) this.socket.resume();
    if (this.socket.readableEnded) this.onEnd();
    return false;
  };

  private handOver(): UnusualRequest {
    clearTimeout(this.partialRequestTimer);
    this.partialRequestTimer = undefined;
    const unusual = this.unusualRequests.begin(this.socket, this.onUnusualAnswered);
    this.unusual = unusual;
    this.held = unusual.take(this.held);
    return unusual;
  }

  private readonly onUnusualAnswered = (isLast: boolean): void => {
    this.unusual = null;
    // node:http has set its own timeout, and has paused the connection if the body was not read.
    this.socket.setTimeout(this.options.unreadMs);
    if (this.held.length <= REQUEST_BYTES_MAX) this.socket.resume();
    this.onAnswered(isLast);
  };

  /** Stops serving requests. */
  private finish(): void {
    if (this.isFinished) return;
    this.isFinished = true;
    this.held = NO_BYTES;
    this.socket.off('data', this.take);
    closeLingering(this.socket, this.options.discardMs);
  }

  /**
   * A client that half-closes is treated as disconnected. An incomplete request is passed to node:http, which may find
   * an error in it.
   */
  private readonly onEnd = (): void => {
    // Requests that came before the end are served first.
    if (this.isNextQueued || finishing.has(this.socket)) return;
    if (this.isWaiting || this.reply !== null) this.socket.end();
    else (this.unusual ?? this.handOver()).ended();
  };

  private readonly onClose = (): void => {
    clearTimeout(this.partialRequestTimer);
    this.reply?.closed();
    this.unusual?.closed();
  };

  private readonly onDrain = (): void => {
    this.reply?.drained();
  };

  private readonly onTimeout = (): void => {
    const { socket, options } = this;
    const isIdle = this.isWaiting && performance.now() - this.idleSince >= options.keepAliveMs;
    if (socket.writableLength > 0 || (isIdle && !('encrypted' in socket))) socket.destroy();
    else if (isIdle) this.halfClose();
    else socket.setTimeout(options.unreadMs);
  };

  /**
   * Half-closes an idle TLS connection and lets the client close the socket, because Python 3.10 to 3.12 retries a call
   * after end of stream but not after a failed write. The socket can still be evicted at the connection limit.
   */
  private halfClose(): void {
    this.isFinished = true;
    const cut = (): void => void setTimeout(() => this.cut(), this.options.discardMs).unref();
    this.socket.off('data', this.take).once('data', cut).setTimeout(0).end();
  }
}

function isLineBreak(byte: number | undefined): boolean {
  return byte === CARRIAGE_RETURN || byte === LINE_FEED;
}

function withoutLineBreaks(bytes: Buffer): Buffer {
  const first = bytes.findIndex((byte) => !isLineBreak(byte));
  return first < 0 ? NO_BYTES : bytes.subarray(first);
}

/** A request that has arrived completely. */
class FastRequest implements ServerRequest {
  readonly method: string;
  url: string;
  readonly headers: IncomingHttpHeaders;

  constructor(
    { method, url, headers }: RequestHead,
    readonly wholeBody: Buffer,
    readonly socket: Socket,
  ) {
    this.method = method;
    this.url = url;
    this.headers = headers;
  }

  on(): this {
    return this;
  }

  once(): this {
    return this;
  }

  off(): this {
    return this;
  }

  pause(): this {
    return this;
  }

  resume(): this {
    return this;
  }
}

type Listener = Parameters<EventEmitter['on']>[1];

/** The answer to one request. Its head is sent together with the first part of its body. It never emits an error. */
class FastReply implements ServerReply {
  statusCode = 200;
  statusMessage: string | undefined = undefined;
  headersSent = false;
  private headers = NO_HEADERS;
  private isEnded = false;
  private isClosed = false;
  /** Created for the first listener: most answers have none. */
  private emitter: EventEmitter | null = null;

  constructor(
    private readonly socket: Socket,
    private isLast: boolean,
    private readonly keepAliveMs: number,
    private readonly onAnswered: (isLast: boolean) => void,
  ) {}

  get destroyed(): boolean {
    return this.isClosed || this.socket.destroyed;
  }

  on(event: string, listener: Listener): this {
    this.emitter ??= new EventEmitter();
    this.emitter.on(event, listener);
    return this;
  }

  once(event: string, listener: Listener): this {
    this.emitter ??= new EventEmitter();
    this.emitter.once(event, listener);
    return this;
  }

  off(event: string, listener: Listener): this {
    this.emitter?.off(event, listener);
    return this;
  }

  writeHead(status: number, headers: OutgoingHttpHeaders = NO_HEADERS): this {
    this.statusCode = status;
    this.headers = headers;
    return this;
  }

  write(chunk: string | Uint8Array): boolean {
    if (this.destroyed) return false;
    if (this.isChunked) return this.writeChunk(chunk);
    if (this.headersSent) return this.socket.write(chunk);
    // Without a length the body ends with the connection.
    if (this.headers['Content-Length'] === undefined) this.isLast = true;
    if (chunk.length <= COPIED_BYTES_MAX) return this.socket.write(this.withHead(chunk));
    this.socket.write(this.withHead(''));
    return this.socket.write(chunk);
  }

  end(chunk: string | Uint8Array = ''): this {
    if (this.isEnded) return this;
    this.isEnded = true;
    if (this.destroyed) return this;
    const written = this.emitter === null ? undefined : (): void => this.closed();
    if (this.isChunked) {
      this.writeChunk(chunk);
      this.socket.write('0\r\n\r\n', written);
    } else if (this.headersSent) this.socket.write(chunk, written);
    else this.writeWhole(chunk, written);
    this.onAnswered(this.isLast);
    return this;
  }

  cork(): void {
    this.socket.cork();
  }

  uncork(): void {
    this.socket.uncork();
  }

  /** The client has read enough for more to be written. */
  drained(): void {
    this.emitter?.emit('drain');
  }

  /** The answer has been sent, or the connection is gone. */
  closed(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.emitter?.emit('close');
  }

  private get isChunked(): boolean {
    return this.headers['Transfer-Encoding'] === 'chunked';
  }

  private writeChunk(chunk: string | Uint8Array): boolean {
    const { socket } = this;
    if (!this.headersSent) socket.write(this.withHead(''));
    // An empty chunk would end the body.
    if (chunk.length === 0) return true;
    socket.cork();
    socket.write(`${Buffer.byteLength(chunk).toString(16)}\r\n`);
    socket.write(chunk);
    const hasRoom = socket.write('\r\n');
    socket.uncork();
    return hasRoom;
  }

  private writeWhole(chunk: string | Uint8Array, written: (() => void) | undefined): void {
    if (this.headers['Content-Length'] === undefined && this.statusCode !== 204 && this.statusCode !== 304)
      this.headers = { ...this.headers, 'Content-Length': Buffer.byteLength(chunk) };
    const whole = this.withHead(chunk);
    // As many bytes as characters: it is ASCII, which costs less to write as Latin-1.
    const isAscii = typeof whole === 'string' && (this.headers['Content-Length'] ?? 0) === chunk.length;
    this.socket.write(whole, isAscii ? 'latin1' : 'utf8', written);
  }

  private withHead(chunk: string | Uint8Array): Uint8Array | string {
    this.headersSent = true;
    let head = `HTTP/1.1 ${this.statusCode} ${this.statusMessage ?? STATUS_CODES[this.statusCode] ?? ''}\r\n`;
    for (const name in this.headers) {
      const value = this.headers[name];
      if (name === 'Connection') this.isLast ||= value === 'close';
      else head += `${name}: ${Array.isArray(value) ? value.join(`\r\n${name}: `) : String(value)}\r\n`;
    }
    head += `Date: ${dateText()}\r\n`;
    head += this.isLast
      ? 'Connection: close\r\n\r\n'
      : `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(this.keepAliveMs / 1000)}\r\n\r\n`;
    if (typeof chunk === 'string') return head + chunk;
    const bytes = Buffer.allocUnsafe(head.length + chunk.length);
    bytes.write(head, 0, 'latin1');
    bytes.set(chunk, head.length);
    return bytes;
  }
}

let dateSecond = 0;
let dateNow = '';

/** The time in HTTP's date format, formatted once a second. */
function dateText(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateNow = new Date(second * 1000).toUTCString();
  }
  return dateNow;
}
