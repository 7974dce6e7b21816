// gRPC over HTTP/2 (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
import type { Socket } from 'node:net';
import type { Budget } from '../../util/budget.js';
import { Http2Connection } from '../http2/connection.js';
import type { Headers } from '../http2/fields.js';
import { ConnectionError, ERROR } from '../http2/frames.js';
import { encodeFields } from '../http2/hpack.js';
import type { Http2Stream, StreamListener } from '../http2/stream.js';
import type { Backlog, Exchange, ExchangeListener } from './exchange.js';
import { FrameReader } from './frames.js';
import { GRPC, GrpcError } from './status.js';

/** The concurrent calls of all connections. Beyond it, calls without credentials end, and then the busiest connection. */
const STREAMS_MAX = 20_000;
const TOO_MANY_CALLS = `this server has more than ${STREAMS_MAX} open calls; use another server`;
const GIVES_WAY =
  'this server is overloaded, and ends calls without a token first; log in, or try again later';

/** As opposed to `application/grpc-web`, which has another framing. */
const GRPC_TYPE = /^application\/grpc(?:$|[+;])/;

const TYPE = { 'content-type': 'application/grpc' };
const HEAD = encodeFields({ ':status': '200', ...TYPE });
const OK = encodeFields({ 'grpc-status': '0' });

/** Begins a call, or fails it and returns undefined. @param path such as `/package.Service/Method` */
type Serve = (path: string, exchange: Exchange) => ExchangeListener | undefined;

/** What was ended to make room: calls without credentials, or a connection with all its calls. */
export interface Eviction {
  readonly kind: 'anonymous' | 'busiest';
  readonly calls: number;
  readonly address: string | undefined;
}

/** What the exchanges of a server share. */
interface Calls {
  readonly serve: Serve;
  readonly arriving: Budget;
  readonly overloaded: () => GrpcError;
  open: number;
}

/** A connection, and its calls that have shown no credentials. Calls that were refused are among them. */
interface Client {
  readonly connection: Http2Connection;
  readonly socket: Socket;
  readonly anonymous: Set<GrpcExchange>;
}

/** Serves gRPC on connections that were accepted elsewhere. */
export class GrpcServer {
  private readonly clients = new Set<Client>();
  private readonly calls: Calls;
  private isClosed = false;

  /** @param overloaded the status of a call whose request does not fit into `arriving` */
  constructor(
    serve: Serve,
    private readonly onEvicted: (eviction: Eviction) => void,
    arriving: Budget,
    overloaded: () => GrpcError,
  ) {
    this.calls = { serve, arriving, overloaded, open: 0 };
  }

  /** False once {@link close} has taken effect on every connection. */
  get acceptsCalls(): boolean {
    return !this.isClosed || [...this.clients].some(({ connection }) => connection.acceptsStreams);
  }

  /**
   * @param first the bytes that have been read from the socket
   * @param prefaceMs the time in which the client must complete its preface
   */
  accept(socket: Socket, first: Buffer, prefaceMs: number): void {
    if (this.isClosed) {
      // Our settings would invite a call, and a client resends a refused call only once.
      socket.destroy();
      return;
    }
    const anonymous = new Set<GrpcExchange>();
    const connection = new Http2Connection(
      socket,
      (stream, headers) => new GrpcExchange(stream, headers, socket, this.calls, anonymous),
    );
    const client = { connection, socket, anonymous };
    const giveUp = setTimeout(() => connection.hasPreface || connection.destroy(), prefaceMs);
    this.clients.add(client);
    socket.on('data', () => this.limitCalls());
    socket.once('close', () => {
      clearTimeout(giveUp);
      this.clients.delete(client);
    });
    connection.receive(first);
    this.limitCalls();
  }

  /** Frees connections for new clients: the idle ones, or else the oldest that has only calls without credentials. */
  makeRoom(): void {
    const clients = [...this.clients];
    if (clients.filter(({ connection }) => connection.closeIfIdle()).length > 0) return;
    const client = clients.find(
      ({ connection, anonymous }) => anonymous.size > 0 && anonymous.size === connection.openStreams,
    );
    if (client === undefined) return;
    this.evictAnonymous(client);
    client.connection.fail(new ConnectionError(ERROR.enhanceYourCalm, GIVES_WAY));
    // The newcomer is refused unless the descriptor is free at once.
    client.connection.destroy();
  }

  /** Begins a graceful shutdown, and refuses new connections. Each connection closes after its last call. */
  close(): void {
    this.isClosed = true;
    for (const { connection } of this.clients) connection.close();
  }

  cut(): void {
    for (const { connection } of this.clients) connection.destroy();
  }

  private limitCalls(): void {
    while (this.calls.open > STREAMS_MAX) {
      const mostAnonymous = this.clientWithMost(({ anonymous }) => anonymous.size);
      if (mostAnonymous.anonymous.size > 0) this.evictAnonymous(mostAnonymous);
      else {
        this.evictBusiest();
        return;
      }
    }
  }

  /** Keeps the connection, which may have other calls with a token. */
  private evictAnonymous({ anonymous, socket }: Client): void {
    this.onEvicted({ kind: 'anonymous', calls: anonymous.size, address: socket.remoteAddress });
    for (const exchange of anonymous) exchange.evict();
  }

  private evictBusiest(): void {
    const { connection, socket } = this.clientWithMost((client) => client.connection.openStreams);
    this.onEvicted({ kind: 'busiest', calls: connection.openStreams, address: socket.remoteAddress });
    connection.fail(new ConnectionError(ERROR.enhanceYourCalm, TOO_MANY_CALLS));
  }

  private clientWithMost(count: (client: Client) => number): Client {
    return [...this.clients].reduce((one, other) => (count(other) > count(one) ? other : one));
  }
}

class GrpcExchange implements Exchange, StreamListener {
  readonly arrivedAtMs = performance.now();
  private listener: ExchangeListener | undefined;
  private readonly frames: FrameReader;
  private state: 'new' | 'started' | 'responding' | 'ended' = 'new';
  private hasOverflowed = false;
  private isCounted = true;

  constructor(
    private readonly stream: Http2Stream,
    readonly metadata: Headers,
    readonly connection: Socket,
    private readonly calls: Calls,
    private readonly anonymous: Set<GrpcExchange>,
  ) {
    this.frames = new FrameReader(this, calls.arriving);
    calls.open += 1;
  }

  get progress(): number {
    return this.stream.progress;
  }

  get ownProgress(): number {
    return this.stream.ownProgress;
  }

  get backlog(): Backlog {
    return this.stream.backlog;
  }

  get isComplete(): boolean {
    return this.stream.isComplete;
  }

  data(chunk: Buffer): void {
    if (this.isOpen && !this.hasOverflowed) this.frames.add(chunk);
  }

  received(): void {
    if (this.state === 'new') this.start();
    if (this.isOpen) this.listener?.readable();
    this.frames.retain(this.listener?.backlogBytesMax);
  }

  drained(): void {
    this.listener?.drained();
  }

  closed(): void {
    this.stopCounting();
    this.frames.clear();
    this.listener?.closed();
  }

  read(bytesMax: number): Buffer | undefined {
    if (this.hasOverflowed) throw this.calls.overloaded();
    const message = this.frames.read(bytesMax, this.metadata['grpc-encoding']);
    if (message === undefined && this.isComplete && this.frames.length > 0)
      throw new GrpcError(GRPC.internal, 'unexpected EOF');
    return message;
  }

  write(piece: Buffer): boolean {
    if (!this.isOpen) return false;
    this.respond();
    return this.stream.write(piece);
  }

  end(lastPiece?: Buffer): void {
    if (!this.isOpen) return;
    this.respond();
    this.state = 'ended';
    if (lastPiece !== undefined) this.stream.write(lastPiece);
    this.stream.end(OK);
  }

  fail({ code, message }: GrpcError, httpStatus = 200): void {
    if (!this.isOpen) return;
    this.frames.clear();
    const head = this.state !== 'responding' && { ':status': String(httpStatus), ...TYPE };
    const text = message.toWellFormed().replace(/[^ -$&-~]+|^ | $/g, encodeURIComponent);
    this.state = 'ended';
    this.stream.end(encodeFields({ ...head, 'grpc-status': String(code), 'grpc-message': text }));
  }

  abort(): void {
    this.stream.close(ERROR.internal);
  }

  evict(): void {
    this.fail(new GrpcError(GRPC.unavailable, GIVES_WAY));
    this.abort();
    // The stream reports its end only in the next turn.
    this.stopCounting();
  }

  overflowed(): void {
    this.hasOverflowed = true;
    this.listener?.readable();
  }

  private get isOpen(): boolean {
    return this.state !== 'ended' && !this.stream.isClosed;
  }

  private start(): void {
    const { ':method': method, ':path': path = '', 'content-type': type = '' } = this.metadata;
    this.state = 'started';
    if (method === 'POST' && GRPC_TYPE.test(type)) this.listener = this.calls.serve(path, this);
    else this.fail(new GrpcError(GRPC.invalidArgument, 'HTTP/2 is only for gRPC here; use HTTP/1.1'), 415);
    if (this.listener?.isAnonymous !== false) this.anonymous.add(this);
  }

  private stopCounting(): void {
    if (this.isCounted) this.calls.open -= 1;
    this.isCounted = false;
    this.anonymous.delete(this);
  }

  private respond(): void {
    if (this.state !== 'responding') this.stream.respond(HEAD);
    this.state = 'responding';
  }
}
