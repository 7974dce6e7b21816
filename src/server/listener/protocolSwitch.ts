import type { Socket } from 'node:net';
import { ignore } from '../../wire/net/connections.js';
import type { FastPath } from '../../wire/http/fastPath.js';
import type { RequestTimeouts } from '../../wire/http/unusualRequest.js';
import type { Access } from '../api/access.js';
import { LineConnection, type LineTimeouts } from './lineConnection.js';
import type { Apis, EtcdApi, LineApi } from '../api/apis.js';
import { TOO_MANY_CONNECTIONS, type ConnectionLimit } from './connectionLimit.js';

export interface SwitchTimeouts extends LineTimeouts, RequestTimeouts {
  /** A connection whose protocol is still unknown after this many milliseconds is closed. */
  readonly firstByteMs: number;
}

const NO_LINES = 'lines over TCP carry no token; send the message by POST to /messages, with a token';

/** More white space than this before the first byte is left to the HTTP parser. */
const WHITE_BYTES_MAX = 1_024;

/**
 * Protocol detection, so that HTTP and JSON lines can share a port. A connection is JSON lines if its first byte, after
 * an optional byte order mark and white space, begins a JSON object, array or string. Any other connection is HTTP, and
 * starts on the fast path, except that HTTP/2 goes to the etcd API.
 */
export class ProtocolSwitch {
  private readonly undecided = new Set<Socket>();
  private readonly lineConnections = new Set<LineConnection>();
  private readonly lineSockets = new Set<Socket>();

  constructor(
    private readonly surface: LineApi | undefined,
    private readonly timeouts: SwitchTimeouts,
    private readonly fastPath: Pick<FastPath, 'accept'>,
    private readonly limit: ConnectionLimit,
    private readonly apis: Pick<Apis, 'budgets' | 'events' | 'etcd' | 'onEtcdClient'>,
    private readonly access?: Access,
  ) {
    access?.onChange(() => this.lineConnections.forEach((connection) => this.checkLines(connection)));
  }

  /** Ends the connections that are idle or undecided at once, and each of the others after its answers. */
  close(): void {
    for (const socket of this.undecided) socket.destroy();
    for (const connection of this.lineConnections) connection.close();
  }

  /** Destroys all JSON lines connections. */
  cut(): void {
    for (const socket of this.lineSockets) socket.destroy();
  }

  /** @param socket new, with `allowHalfOpen` */
  accept(socket: Socket): void {
    let held: Buffer = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
      if (mayBeHttp2(held)) {
        const { etcd, onEtcdClient } = this.apis;
        const isCertain = held.length >= HTTP2.length;
        if (isCertain) onEtcdClient?.();
        if (etcd !== undefined) {
          if (!isCertain) return;
          detach();
          this.serveGrpc(socket, held, etcd);
          return;
        }
      }
      const protocol = this.surface === undefined ? 'http' : protocolOf(held);
      if (protocol === undefined) return;
      detach();
      if (protocol === 'http' || this.surface === undefined) {
        this.fastPath.accept(socket, held);
        return;
      }
      this.serveLines(socket, this.surface);
      // The socket keeps flowing, so its new reader gets these bytes synchronously. Pausing it, unshifting them and
      // resuming it does the same, and makes a new connection cost a fifth more.
      socket.emit('data', held.subarray(markBytesOf(held)));
    };
    const onEnd = (): void => void socket.end();
    const giveUp = setTimeout(() => socket.destroy(), this.timeouts.firstByteMs);
    const detach = (): void => {
      clearTimeout(giveUp);
      this.undecided.delete(socket);
      socket.off('data', onData).off('end', onEnd).off('close', detach);
    };
    this.undecided.add(socket);
    socket.on('error', ignore);
    socket.on('data', onData).on('end', onEnd).on('close', detach);
  }

  private serveGrpc(socket: Socket, first: Buffer, { grpc }: EtcdApi): void {
    if (this.limit.admits(socket)) grpc.accept(socket, first, this.timeouts.firstByteMs);
    else {
      this.limit.refuse(socket);
      socket.destroy();
    }
  }

  private serveLines(socket: Socket, surface: LineApi): void {
    if (!this.limit.admits(socket)) {
      this.limit.refuse(socket);
      socket.end(`${JSON.stringify({ code: 'fail', payload: { message: TOO_MANY_CONNECTIONS } })}\n`);
      return;
    }
    const connection = new LineConnection(
      socket,
      surface,
      this.timeouts,
      this.apis.budgets,
      this.apis.events,
    );
    this.lineConnections.add(connection);
    this.lineSockets.add(socket);
    socket.once('close', () => {
      this.lineConnections.delete(connection);
      this.lineSockets.delete(socket);
    });
    this.access?.count(undefined);
    this.checkLines(connection);
  }

  private checkLines(connection: LineConnection): void {
    if (this.access?.allows(undefined, 'prefix write') === false)
      connection.refuseRest('notAllowed', NO_LINES);
  }
}

/** The beginning of the connection preface (RFC 9113, section 3.4). */
const HTTP2 = Buffer.from('PRI * HTTP/2.0');

function mayBeHttp2(bytes: Buffer): boolean {
  return HTTP2.every((byte, at) => byte === (bytes[at] ?? byte));
}

/** Undefined while the input consists only of a byte order mark and a permitted amount of white space. */
function protocolOf(bytes: Buffer): 'lines' | 'http' | undefined {
  if (bytes.length < MARK.length && bytes.equals(MARK.subarray(0, bytes.length))) return undefined;
  const text = bytes.subarray(markBytesOf(bytes));
  const first = text.findIndex((byte) => !WHITE.has(byte));
  if ((first < 0 ? text.length : first) > WHITE_BYTES_MAX) return 'http';
  if (first < 0) return undefined;
  return OPENING.has(text[first] ?? 0) ? 'lines' : 'http';
}

/** The length of the byte order mark that the bytes begin with, 0 without one. */
function markBytesOf(bytes: Buffer): number {
  return bytes.subarray(0, MARK.length).equals(MARK) ? MARK.length : 0;
}

/** Some tools write the byte order mark of UTF-8 before the first line. */
const MARK = Buffer.of(0xef, 0xbb, 0xbf);
const WHITE: ReadonlySet<number> = new Set(Buffer.from(' \t\r\n'));
const OPENING: ReadonlySet<number> = new Set(Buffer.from('{["'));
