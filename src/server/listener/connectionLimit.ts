import type { Socket } from 'node:net';
import type { ServerRequest } from '../../wire/http/message.js';
import type { Access } from '../api/access.js';

/** How many connections may be open at the same time. */
export interface ConnectionLimits {
  readonly clientsMax: number;
  /** Spare connections in addition to `clientsMax`: for peers, monitors, and connections not yet identified. */
  readonly sparesMax: number;
  /** The header, in lower case, that marks a request as coming from a peer. */
  readonly peerHeader: string;
}

export const NO_CONNECTION_LIMITS: ConnectionLimits = {
  clientsMax: Infinity,
  sparesMax: Infinity,
  peerHeader: '',
};

/** The connections of clients, for metrics. */
export interface ConnectionCounts {
  readonly open: number;
  readonly max: number;
  /** Connections rejected since startup, with an error response or by closing them. */
  readonly refused: number;
}

export const TOO_MANY_CONNECTIONS =
  'overloaded: this server has reached its connection limit; try again later';

/** A connection beyond the limit must identify itself as a peer's or a monitor's within this time. */
const SHOW_MS = 2_000;
/** Limit on dashboard streams among the spare connections. Streams are long-lived, so they may take only a few. */
const STREAMS_MAX = 4;

/** What a spare connection is used for. A probe is a single monitoring request; a stream is an endless one. */
type Spare = 'refused' | 'unknown' | 'probe' | 'stream' | 'peer';

/** The order in which spare connections are evicted for a new one. Peers are never evicted. */
const EVICTION_ORDER: readonly Spare[] = ['refused', 'unknown', 'stream', 'probe'];

/**
 * Limits client connections, so that waiting clients can never use up the file descriptors that peers, monitors and
 * files need. Beyond the limit, a connection is served only if its first request comes from a peer or a monitor. Others
 * are rejected as `overloaded`.
 */
export class ConnectionLimit {
  private clients = 0;
  private refused = 0;
  /** The connections beyond the limit, oldest first. */
  private readonly spares = new Map<Socket, Spare>();

  /** @param closeIdle closes connections that have no call in flight */
  constructor(
    private readonly limits: ConnectionLimits,
    private readonly closeIdle: () => void,
    private readonly access?: Access,
  ) {}

  get counts(): ConnectionCounts {
    return { open: this.clients, max: this.limits.clientsMax, refused: this.refused };
  }

  enter(socket: Socket): void {
    if (this.clients < this.limits.clientsMax) {
      this.countClient(socket);
      return;
    }
    this.closeIdle();
    this.holdSpare(socket);
  }

  /** Call when the TLS handshake is complete. From then on the connection is tracked by its TLS socket. */
  secured(plain: Socket, secure: Socket): void {
    if (this.spares.delete(plain)) this.holdSpare(secure);
  }

  private holdSpare(socket: Socket): void {
    this.spares.set(socket, 'unknown');
    const giveUp = setTimeout(() => {
      const spare = this.spares.get(socket);
      if (spare === 'refused' || (spare === 'unknown' && !this.admits(socket))) this.cut(socket);
    }, SHOW_MS);
    socket.once('close', () => {
      clearTimeout(giveUp);
      this.spares.delete(socket);
    });
    if (this.spares.size > this.limits.sparesMax) this.makeRoomFor(socket);
  }

  /** Whether this request is served without the restrictions that apply beyond the limit. */
  admitsRequest({ socket, headers }: ServerRequest): boolean {
    const claimsPeer = this.spares.has(socket) && headers[this.limits.peerHeader] !== undefined;
    if (claimsPeer && this.access?.allows(headers, 'peer') !== false) this.spares.set(socket, 'peer');
    return this.admits(socket);
  }

  /** Whether this connection is a peer's, or fits within the client limit. */
  admits(socket: Socket): boolean {
    const spare = this.spares.get(socket);
    if (spare === undefined || spare === 'peer') return true;
    if (this.clients >= this.limits.clientsMax) return false;
    this.spares.delete(socket);
    this.countClient(socket);
    return true;
  }

  /** Keeps a spare connection open for one monitoring response. False if there are too many streams. */
  admitsMonitor(socket: Socket, use: 'probe' | 'stream'): boolean {
    if (use === 'stream' && this.sparesOf('stream').length >= STREAMS_MAX) return false;
    if (this.spares.has(socket)) this.spares.set(socket, use);
    return true;
  }

  /** Records that a spare connection was rejected. */
  refuse(socket: Socket): void {
    if (this.spares.get(socket) !== 'unknown') return;
    this.spares.set(socket, 'refused');
    this.refused += 1;
  }

  /** Evicts the oldest spare connection. Otherwise a few silent connections could lock out every peer and probe. */
  private makeRoomFor(newcomer: Socket): void {
    // Their descriptors are free, though they have not emitted `close` yet.
    for (const socket of this.spares.keys()) if (socket.destroyed) this.spares.delete(socket);
    if (this.spares.size <= this.limits.sparesMax) return;
    const others = EVICTION_ORDER.flatMap((use) => this.sparesOf(use));
    this.cut(others.find((socket) => socket !== newcomer) ?? newcomer);
  }

  private sparesOf(use: Spare): Socket[] {
    return [...this.spares.keys()].filter((socket) => this.spares.get(socket) === use);
  }

  private cut(socket: Socket): void {
    this.refuse(socket);
    this.spares.delete(socket);
    socket.destroy();
  }

  private countClient(socket: Socket): void {
    this.clients += 1;
    socket.once('close', () => (this.clients -= 1));
  }
}
