import type { Socket } from 'node:net';
import type { ServerRequest } from '../../wire/http/message.js';
import type { Access } from './access.js';

/** How many connections may be open at the same time. */
export interface ConnectionLimits {
  readonly clientsMax: number;
  /** Beside them: connections of peers and of monitors, and those that have yet to show what they are. */
  readonly sparesMax: number;
  /** The header, in lower case, by which a request tells that it comes from another server of the cluster. */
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
  /** Since the start, whether they were told why or only closed. */
  readonly refused: number;
}

export const TOO_MANY_CONNECTIONS =
  'overloaded: this server has as many connections as it may have; try again later';

/** A connection beyond the limit has to show within this time that it comes from a peer or a monitor. */
const SHOW_MS = 2_000;
/** Streams of the dashboard beyond the limit. They stay, so they must leave most spare connections to others. */
const STREAMS_MAX = 4;

/** The use of a connection beyond the limit. A probe is one request of a monitor, a stream one that has no end. */
type Spare = 'refused' | 'unknown' | 'probe' | 'stream' | 'peer';

/** The order in which they give way to a new connection. Peers never do. */
const EVICTION_ORDER: readonly Spare[] = ['refused', 'unknown', 'stream', 'probe'];

/**
 * Counts connections, so that clients that wait can never take the descriptors that peers, monitors and files need.
 * Beyond the limit a connection is served only when its first request is a peer's or a monitor's; others are refused
 * because the server is overloaded.
 */
export class ConnectionLimit {
  private clients = 0;
  private refused = 0;
  /** The connections beyond the limit, oldest first. */
  private readonly spares = new Map<Socket, Spare>();

  /** @param closeIdle closes connections on which no call is under way */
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

  /** The handshake of a connection is done: from now on it is known by its TLS socket. */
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

  /** Whether this request is served whatever it asks. */
  admitsRequest({ socket, headers }: ServerRequest): boolean {
    const claimsPeer = this.spares.has(socket) && headers[this.limits.peerHeader] !== undefined;
    if (claimsPeer && this.access?.allows(headers, 'peer') !== false) this.spares.set(socket, 'peer');
    return this.admits(socket);
  }

  /** Whether this connection is a peer's, or there is room for it among those of clients. */
  admits(socket: Socket): boolean {
    const spare = this.spares.get(socket);
    if (spare === undefined || spare === 'peer') return true;
    if (this.clients >= this.limits.clientsMax) return false;
    this.spares.delete(socket);
    this.countClient(socket);
    return true;
  }

  /** Keeps a connection that was not admitted for one answer to a monitor, unless there are too many streams. */
  admitsMonitor(socket: Socket, use: 'probe' | 'stream'): boolean {
    if (use === 'stream' && this.sparesOf('stream').length >= STREAMS_MAX) return false;
    if (this.spares.has(socket)) this.spares.set(socket, use);
    return true;
  }

  /** Notes that a connection which was not admitted is refused. */
  refuse(socket: Socket): void {
    if (this.spares.get(socket) !== 'unknown') return;
    this.spares.set(socket, 'refused');
    this.refused += 1;
  }

  /** The oldest gives way: otherwise a few silent connections would shut out every peer and probe. */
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
