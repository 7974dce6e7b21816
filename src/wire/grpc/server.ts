// gRPC over HTTP/2 (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
import type { Socket } from 'node:net';
import { Http2Connection } from '../http2/connection.js';
import type { Headers } from '../http2/fields.js';
import { ERROR } from '../http2/frames.js';
import { encodeFields } from '../http2/hpack.js';
import type { Http2Stream, StreamListener } from '../http2/stream.js';
import type { Exchange, ExchangeListener } from './exchange.js';
import { FrameReader } from './frames.js';
import { GRPC, GrpcError } from './status.js';

/** The concurrent calls of all connections. Beyond it, the connection with the most calls is closed. */
const STREAMS_MAX = 20_000;

/** As opposed to `application/grpc-web`, which has another framing. */
const GRPC_TYPE = /^application\/grpc(?:$|[+;])/;

const TYPE = { 'content-type': 'application/grpc' };
const HEAD = encodeFields({ ':status': '200', ...TYPE });
const OK = encodeFields({ 'grpc-status': '0' });

/** Begins a call, or fails it and returns undefined. @param path such as `/package.Service/Method` */
type Serve = (path: string, exchange: Exchange) => ExchangeListener | undefined;

/** What the exchanges of a server share. */
interface Calls {
  readonly serve: Serve;
  open: number;
}

/** Serves gRPC on connections that were accepted elsewhere. */
export class GrpcServer {
  private readonly connections = new Set<Http2Connection>();
  private readonly calls: Calls;
  private isClosed = false;

  constructor(serve: Serve) {
    this.calls = { serve, open: 0 };
  }

  /** @param first the bytes that have been read from the socket */
  accept(socket: Socket, first: Buffer): void {
    if (this.isClosed) {
      // Our settings would invite a call, and a client resends a refused call only once.
      socket.destroy();
      return;
    }
    const connection = new Http2Connection(
      socket,
      (stream, headers) => new GrpcExchange(stream, headers, socket, this.calls),
    );
    this.connections.add(connection);
    socket.on('data', () => this.limitCalls()).once('close', () => this.connections.delete(connection));
    connection.receive(first);
    this.limitCalls();
  }

  closeIdle(): void {
    for (const connection of this.connections) connection.closeIfIdle();
  }

  /** Sends GOAWAY, and refuses new connections. Each connection closes after its last call. */
  close(): void {
    this.isClosed = true;
    for (const connection of this.connections) connection.close();
  }

  cut(): void {
    for (const connection of this.connections) connection.destroy();
  }

  private limitCalls(): void {
    if (this.calls.open <= STREAMS_MAX) return;
    [...this.connections]
      .reduce((one, other) => (other.openStreams > one.openStreams ? other : one))
      .destroy();
  }
}

class GrpcExchange implements Exchange, StreamListener {
  readonly arrivedAtMs = performance.now();
  private listener: ExchangeListener | undefined;
  private readonly frames = new FrameReader(this);
  private state: 'new' | 'started' | 'responding' | 'ended' = 'new';
  private hasOverflowed = false;

  constructor(
    private readonly stream: Http2Stream,
    readonly metadata: Headers,
    readonly connection: Socket,
    private readonly calls: Calls,
  ) {
    calls.open += 1;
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
    this.frames.retain();
  }

  drained(): void {
    this.listener?.drained();
  }

  closed(): void {
    this.calls.open -= 1;
    this.frames.clear();
    this.listener?.closed();
  }

  read(bytesMax: number): Buffer | undefined {
    if (this.hasOverflowed)
      throw new GrpcError(GRPC.resourceExhausted, 'too many bytes of requests are waiting; try again later');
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
  }

  private respond(): void {
    if (this.state !== 'responding') this.stream.respond(HEAD);
    this.state = 'responding';
  }
}
