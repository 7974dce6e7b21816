import { createServer, STATUS_CODES, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { ignore } from '../net/connections.js';
import { NO_EMBEDDING, type Refusal, type ServerReply, type ServerRequest } from './message.js';
import { BYTES_PER_SECOND_MIN, Pace } from './pace.js';
import { finishing } from './slicedWrite.js';

/** The timeouts for receiving a request, in milliseconds. They do not apply while a call waits for its response. */
export interface RequestTimeouts {
  /** For the whole head. */
  readonly headMs: number;
  /** The grace period of the body's {@link Pace}, and so its longest pause. */
  readonly pauseMs: number;
}

export interface UnusualOptions extends RequestTimeouts {
  /** Answers a request; if it wants the body, it begins to read before it returns. Must not throw. */
  readonly serve: (request: ServerRequest, reply: ServerReply) => void;
  /** An idle connection is kept this long, in milliseconds. */
  readonly keepAliveMs: number;
  /** A client that reads nothing of its answer for this long is cut off, in milliseconds. */
  readonly unreadMs: number;
}

type Parse = (bytes: Buffer) => void;

/**
 * The fallback from the fast path: uses node:http to parse and answer individual requests, on connections that the
 * caller continues to own. Given a whole connection, node:http reads ahead: it serves requests after a response that
 * closes the connection, sends an error about stray bytes in place of the response to the preceding request, and drops
 * whatever follows an `Upgrade`.
 */
export class UnusualRequests {
  // The HTTP listener explains a missing Host header; node:http would send an empty response.
  private readonly server = createServer({ requireHostHeader: false });
  private readonly parsers = new WeakMap<Socket, Parse>();
  private readonly current = new WeakMap<Duplex, UnusualRequest>();

  constructor(private readonly options: UnusualOptions) {
    const { server, current } = this;
    const serve = (request: IncomingMessage, response: ServerResponse): void =>
      current.get(request.socket)?.serve(request, response);
    server.on('request', serve);
    // Any other expectation may be ignored (RFC 9110, section 10.1.1).
    server.on('checkExpectation', serve);
    server.on('clientError', ({ code }: NodeJS.ErrnoException, socket) =>
      current.get(socket)?.giveUp(parserRefusals.get(code) ?? NOT_HTTP),
    );
    server.keepAliveTimeout = options.keepAliveMs;
    // With a listener, node:http leaves a silent connection to its owner.
    server.setTimeout(options.unreadMs, ignore);
    // Otherwise it hides headers beyond a certain count, possibly Content-Length. The size of a head stays limited.
    server.maxHeadersCount = 0;
  }

  /** @param onAnswered called once, in a later tick, when the next request may begin; with `isLast`, none may follow */
  begin(socket: Socket, onAnswered: (isLast: boolean) => void): UnusualRequest {
    const parse = this.parsers.get(socket) ?? this.attach(socket);
    const request = new UnusualRequest(socket, parse, this.options, (isLast) => {
      this.current.delete(socket);
      onAnswered(isLast);
    });
    this.current.set(socket, request);
    return request;
  }

  /** Registers the connection with node:http, then takes back control of reading and closing. */
  private attach(socket: Socket): Parse {
    this.server.emit('connection', socket);
    const parse = removeNewestListener(socket, 'data');
    removeNewestListener(socket, 'end');
    // Its parser bypasses the stream and reads directly from the socket until another listener is added.
    socket.once('data', ignore);
    // node:http calls this to close the connection after a last answer.
    socket.destroySoon = () => this.current.get(socket)?.markAsLast();
    this.parsers.set(socket, parse);
    return parse;
  }
}

function removeNewestListener(socket: Socket, event: 'data' | 'end'): Parse {
  const listener = socket.listeners(event).at(-1) as Parse;
  socket.off(event, listener);
  return listener;
}

/** One request that node:http reads, from its first byte until its answer has been sent. */
export class UnusualRequest {
  /** Null until the head is complete. */
  private call: { readonly request: IncomingMessage; readonly response: ServerResponse } | null = null;
  /** The bytes still missing from a body with a Content-Length. */
  private missingBytes = 0;
  private pace: Pace | undefined;
  private isGivenUp = false;
  private isAnswered = false;
  private isLast = false;
  private isOver = false;

  constructor(
    private readonly socket: Socket,
    private readonly parse: Parse,
    private readonly options: UnusualOptions,
    private readonly onAnswered: (isLast: boolean) => void,
  ) {}

  /** Consumes the bytes that belong to this request, and returns the rest. */
  take(bytes: Buffer): Buffer {
    let rest = bytes;
    while (rest.length > 0 && this.isArriving) {
      const length =
        Math.min(this.missingBytes, rest.length) || bytesToPossibleEnd(rest, bytes.length - rest.length);
      this.missingBytes = Math.max(0, this.missingBytes - length);
      this.parse(rest.subarray(0, length));
      rest = rest.subarray(length);
    }
    if (this.isArriving) this.keepPace(bytes.length);
    else this.settle();
    return rest;
  }

  serve(request: IncomingMessage, response: ServerResponse): void {
    // An older node:http ends a head at bare line feeds, too, and so may have been given more than one request.
    if (this.call !== null) {
      this.markAsLast();
      return;
    }
    this.call = { request, response };
    this.missingBytes = Number(request.headers['content-length'] ?? 0);
    this.pace?.stop();
    this.pace = undefined;
    response.once('close', () => {
      this.isAnswered = true;
      this.settle();
    });
    this.options.serve(request, response);
  }

  markAsLast(): void {
    this.isLast = true;
  }

  /**
   * Aborts reading the request. A refusal tells the client that the request had no effect, so it is sent only if
   * nothing can have been executed yet. A call that does not wait for its body, such as a DELETE, sends its own
   * response.
   */
  giveUp(refusal: Refusal): void {
    if (this.isGivenUp) return;
    this.isGivenUp = this.isLast = true;
    if (!this.hasBegun) {
      this.isAnswered = true;
      if (this.socket.writable) this.socket.write(responseTextOf(refusal));
    }
    this.settle();
  }

  /** The client has half-closed. It is treated as disconnected, unless its response is ready immediately. */
  ended(): void {
    if (this.isArriving) this.giveUp(this.call === null ? NOT_HTTP : ENDED_EARLY);
    setImmediate(() => {
      const isAnswering = this.call?.response.writableEnded === true || finishing.has(this.socket);
      if (!this.isAnswered && !isAnswering) this.socket.end();
    });
  }

  /** The connection is gone. */
  closed(): void {
    this.pace?.stop();
  }

  private get isArriving(): boolean {
    return this.call?.request.complete !== true && !this.isLast && !this.socket.destroyed;
  }

  /** Whether the call is being carried out, or answered. */
  private get hasBegun(): boolean {
    if (this.call === null) return false;
    const { request, response } = this.call;
    return request.complete || response.headersSent || request.listenerCount('data') === 0;
  }

  private keepPace(bytes: number): void {
    const { headMs, pauseMs } = this.options;
    if (this.call === null) this.pace ??= new Pace(headMs, () => this.giveUp(lateHead(headMs)));
    else if (this.pace === undefined) this.pace = new Pace(pauseMs, this.onLateBody);
    // A body that is being discarded does not extend the deadline, because nothing else limits its size.
    else if (!this.hasBegun) this.pace.received(bytes);
  }

  /** The time does not count while the server leaves the body unread. */
  private readonly onLateBody = (): void => {
    const { pauseMs } = this.options;
    if (this.call?.request.isPaused() === true) this.pace = new Pace(pauseMs, this.onLateBody);
    else this.giveUp(lateBody(pauseMs));
  };

  private settle(): void {
    if (this.isArriving || this.isOver) return;
    this.pace?.stop();
    if (!this.isAnswered) return;
    this.isOver = true;
    process.nextTick(this.onAnswered, this.isLast);
  }
}

const EMPTY_LINE = Buffer.from('\r\n\r\n');

/**
 * The number of bytes that certainly belong to this request. Both a head and a chunked body end with an empty line.
 *
 * @param offset the position of the bytes in the received piece; the line may have begun in the previous piece
 */
function bytesToPossibleEnd(bytes: Buffer, offset: number): number {
  if (offset < EMPTY_LINE.length && EMPTY_LINE.includes(bytes[0] ?? 0)) return 1;
  const at = bytes.indexOf(EMPTY_LINE);
  return at < 0 ? bytes.length : at + EMPTY_LINE.length;
}

const NOT_HTTP: Refusal = {
  status: 400,
  reason: 'This is not a request in HTTP/1.1; GET / tells how to call this server.',
};

const ENDED_EARLY: Refusal = {
  status: 400,
  reason:
    'The connection ended before the body was complete; Content-Length must be the number of its bytes.',
};

const parserRefusals: ReadonlyMap<string | undefined, Refusal> = new Map([
  [
    'HPE_HEADER_OVERFLOW',
    { status: 431, reason: 'The head of the request is too large; send fewer or shorter headers.' },
  ],
  [
    'HPE_CHUNK_EXTENSIONS_OVERFLOW',
    { status: 413, reason: 'The chunk extensions of the request are too large; send none.' },
  ],
]);

function lateHead(headMs: number): Refusal {
  const reason = `The request took too long to arrive: its head must end, with an empty line, within ${headMs / 1000} s.`;
  return { status: 408, reason };
}

function lateBody(pauseMs: number): Refusal {
  const reason =
    `The request took too long to arrive: its body paused for ${pauseMs / 1000} s, or came at less than ` +
    `${BYTES_PER_SECOND_MIN} bytes a second; check its Content-Length, and send it again.`;
  return { status: 408, reason };
}

/** A whole response that closes its connection. */
export function responseTextOf({ status, reason }: Refusal): string {
  const body = `${reason}\n`;
  return [
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`,
    'Content-Type: text/plain; charset=utf-8',
    `Content-Length: ${Buffer.byteLength(body)}`,
    ...Object.entries(NO_EMBEDDING).map(([name, value]) => `${name}: ${value}`),
    'Connection: close',
    '',
    body,
  ].join('\r\n');
}
