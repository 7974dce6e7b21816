// gRPC over node:http2 (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
import {
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { Socket } from 'node:net';
import { ignore } from '../net/connections.js';
import type { Exchange, ExchangeListener } from './exchange.js';
import { repairFirstRequest } from './firstRequest.js';
import { FrameReader } from './frames.js';
import { StartGate } from './startGate.js';
import { GRPC, GrpcError } from './status.js';

/** The concurrent calls of one connection. Clients queue further calls. */
const CONNECTION_STREAMS_MAX = 4_096;
/** The concurrent calls of all connections. Beyond it, the connection with the most calls is closed. */
const STREAMS_MAX = 20_000;
const WINDOW_BYTES = 4 * 1024 * 1024;
/**
 * A client resets a stream whenever it cancels a call, which must not cost its connection. A reset ends the work on its
 * call. Node.js has these options from version 22.10 on.
 */
const UNLIMITED_RESETS = { streamResetBurst: 2 ** 31 - 1, streamResetRate: 2 ** 31 - 1 };

/** As opposed to `application/grpc-web`, which has another framing. */
const GRPC_TYPE = /^application\/grpc(?:$|[+;])/;

const HEAD = { ':status': 200, 'content-type': 'application/grpc' };
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false };
const OK = { 'grpc-status': '0' };

/** Begins a call, or fails it and returns undefined. @param path such as `/package.Service/Method` */
type Serve = (path: string, exchange: Exchange) => ExchangeListener | undefined;

interface Connection {
  readonly socket: Socket;
  readonly session: ServerHttp2Session;
  readonly gate: StartGate;
  streams: number;
}

/** Serves gRPC on connections that were accepted elsewhere. nghttp2 limits the rates of pings and settings. */
export class GrpcServer {
  private readonly connections = new Set<Connection>();
  /** The connections that wait for their first request. */
  private readonly unused = new Set<Socket>();
  private streams = 0;
  private readonly http2 = createServer({
    settings: {
      maxConcurrentStreams: CONNECTION_STREAMS_MAX,
      initialWindowSize: WINDOW_BYTES,
      maxHeaderListSize: 8192,
    },
    // Node counts a shared event once for each watcher, and would refuse new calls. We limit unread bytes ourselves.
    maxSessionMemory: 2 ** 31 - 1,
    ...UNLIMITED_RESETS,
  });

  constructor(private readonly serve: Serve) {}

  /** @param first the bytes that have been read from the socket */
  accept(socket: Socket, first: Buffer): void {
    this.unused.add(socket);
    socket.once('end', () => socket.destroy()).once('close', () => this.unused.delete(socket));
    repairFirstRequest(socket, first, (bytes) => this.startSession(socket, bytes));
  }

  private startSession(socket: Socket, first: Buffer): void {
    this.unused.delete(socket);
    socket.pause().unshift(first);
    // node:http2 expects the state in which a `tls.Server` leaves its sockets.
    if ('encrypted' in socket) Object.assign(socket, { secureConnecting: false, alpnProtocol: 'h2' });
    this.http2.once('session', (session) =>
      this.open({ socket, session, gate: new StartGate(session), streams: 0 }),
    );
    this.http2.emit('connection', socket);
  }

  closeIdle(): void {
    for (const socket of this.unused) socket.destroy();
    for (const { session, streams } of this.connections) if (streams === 0) session.destroy();
  }

  /** Sends GOAWAY. Each connection closes after its last call. */
  close(): void {
    for (const socket of this.unused) socket.destroy();
    for (const { session } of this.connections) session.close();
  }

  cut(): void {
    for (const { socket } of this.connections) socket.destroy();
  }

  private open(connection: Connection): void {
    const { socket, session } = connection;
    this.connections.add(connection);
    socket.once('close', () => this.forget(connection)).once('finish', () => socket.destroy());
    session.setLocalWindowSize(WINDOW_BYTES);
    session.on('stream', (stream, headers) => this.begin(connection, stream, headers));
  }

  private begin(connection: Connection, stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    stream.on('error', ignore);
    if (stream.closed || stream.destroyed || connection.socket.destroyed) return;
    const exchange = new GrpcExchange(stream, headers, connection.socket);
    this.count(connection, 1);
    stream.on('close', () => {
      this.count(connection, -1);
      exchange.closed();
      // The stream lives until a full garbage collection, and must not keep its call alive that long.
      stream.removeAllListeners().on('error', ignore);
    });
    if (headers[':method'] === 'POST' && GRPC_TYPE.test(headers['content-type'] ?? ''))
      connection.gate.pass(() => exchange.start(this.serve));
    else
      exchange.fail(new GrpcError(GRPC.invalidArgument, 'HTTP/2 is only for gRPC here; use HTTP/1.1'), 415);
    if (this.streams > STREAMS_MAX) this.cutBusiest();
  }

  private count(connection: Connection, change: number): void {
    connection.streams += change;
    if (this.connections.has(connection)) this.streams += change;
  }

  private forget(connection: Connection): void {
    if (this.connections.delete(connection)) this.streams -= connection.streams;
  }

  private cutBusiest(): void {
    const busiest = [...this.connections].reduce((one, other) => (other.streams > one.streams ? other : one));
    this.forget(busiest);
    busiest.socket.destroy();
  }
}

class GrpcExchange implements Exchange {
  readonly arrivedAtMs = performance.now();
  isComplete = false;
  private listener: ExchangeListener | undefined;
  private readonly frames = new FrameReader(this);
  private trailers: Readonly<Record<string, string>> | undefined;
  private hasOverflowed = false;

  constructor(
    private readonly stream: ServerHttp2Stream,
    readonly metadata: IncomingHttpHeaders,
    readonly connection: Socket,
  ) {
    stream.on('data', (chunk: Buffer) => {
      if (this.trailers !== undefined || this.hasOverflowed) return;
      this.frames.add(chunk);
      this.listener?.readable();
      this.frames.retain();
    });
    stream.on('end', () => {
      this.isComplete = true;
      if (this.isOpen) this.listener?.readable();
    });
  }

  start(serve: Serve): void {
    if (!this.isOpen) return;
    this.listener = serve(String(this.metadata[':path']), this);
    if (this.isComplete || this.hasOverflowed || this.frames.length > 0) this.listener?.readable();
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
    if (this.stream.write(piece)) return true;
    this.stream.once('drain', () => this.listener?.drained());
    return false;
  }

  end(lastPiece?: Buffer): void {
    if (!this.isOpen) return;
    this.trailers = OK;
    this.respond();
    if (lastPiece === undefined) this.stream.end();
    else this.stream.end(lastPiece);
  }

  fail({ code, message }: GrpcError, httpStatus = 200): void {
    if (!this.isOpen) return;
    this.frames.clear();
    const text = message.toWellFormed().replace(/[^ -$&-~]+/g, encodeURIComponent);
    this.trailers = { 'grpc-status': String(code), 'grpc-message': text };
    if (this.stream.headersSent) this.stream.end();
    else {
      this.stream.respond({ ...HEAD, ':status': httpStatus, ...this.trailers }, { endStream: true });
      this.refuseRest();
    }
  }

  abort(): void {
    this.stream.destroy(new Error('aborted'));
  }

  overflowed(): void {
    this.hasOverflowed = true;
    this.listener?.readable();
  }

  closed(): void {
    this.frames.clear();
    this.listener?.closed();
  }

  private get isOpen(): boolean {
    return this.trailers === undefined && !this.stream.closed && !this.stream.destroyed;
  }

  private respond(): void {
    const { stream } = this;
    if (stream.headersSent) return;
    stream.respond(HEAD, WITH_TRAILERS);
    stream.on('wantTrailers', () => {
      stream.sendTrailers(this.trailers ?? OK);
      this.refuseRest();
    });
  }

  /** Resets a stream on which the client is still sending, once Node has sent the status (RFC 9113, section 8.1). */
  private refuseRest(): void {
    if (!this.isComplete)
      setImmediate(() => {
        if (!this.isComplete) this.stream.close();
      });
  }
}
