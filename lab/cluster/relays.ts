import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { freePorts } from './ports.js';
import { ProxyMesh } from './proxyMesh.js';

/** A follower calls this method to probe whether its leader is alive, after the leader's connection has closed. */
const PROBE_METHOD = 'surfstore.isCrashed';
/** The number of requests that a relay records. */
const RECENT_REQUESTS_MAX = 40;
/** Bytes written to a socket have been read at the other end after this long, even on a busy machine. */
const ARRIVAL_MS = 5;

/** `request` is what the server that connected sends, `answer` what comes back. */
type Direction = 'request' | 'answer';

/** A request, or a piece of a large one, that came to a relay. */
interface RelayedRequest {
  /** In milliseconds of the wall clock. */
  readonly at: number;
  readonly isTruncated: boolean;
}

/** One connection through a relay. Data, RST and FIN are each forwarded to the other end. */
class RelayedConnection {
  /** Whether a follower uses this connection to probe its leader. */
  isProbe = false;
  private last: Direction | null = null;
  private upstream: Socket | undefined;
  private isEnding = false;

  constructor(
    private readonly client: Socket,
    private readonly relay: Relay,
  ) {}

  /** Whether the connection is idle after a complete answer, as far as a relay can know. */
  get isBetweenMessages(): boolean {
    return this.last === 'answer' && !this.isEnding && !this.isProbe;
  }

  open(target: number): void {
    const upstream = connect({ port: target, host: '127.0.0.1', allowHalfOpen: true, noDelay: true });
    this.upstream = upstream;
    this.pump(this.client, upstream, 'request');
    this.pump(upstream, this.client, 'answer');
  }

  hold(): void {
    this.client.pause();
    this.upstream?.pause();
  }

  release(): void {
    this.client.resume();
    this.upstream?.resume();
  }

  /** RST to both ends. */
  reset(): void {
    this.isEnding = true;
    this.client.resetAndDestroy();
    this.upstream?.resetAndDestroy();
  }

  /** FIN to both ends. */
  finish(): void {
    this.isEnding = true;
    this.client.end();
    this.upstream?.end();
  }

  private pump(source: Socket, target: Socket, direction: Direction): void {
    source.on('data', (bytes: Buffer) => this.forward(bytes, source, target, direction));
    source.on('end', () => this.relay.afterHold(() => target.end()));
    source.on('error', () => undefined);
    source.once('close', (hadError) =>
      this.relay.afterHold(() => {
        this.relay.forget(this);
        if (hadError) target.resetAndDestroy();
        else target.end();
      }),
    );
  }

  private forward(bytes: Buffer, source: Socket, target: Socket, direction: Direction): void {
    if (this.isEnding) return;
    if (this.last === null && bytes.includes(PROBE_METHOD)) {
      this.isProbe = true;
      if (this.relay.countProbe()) {
        this.reset();
        return;
      }
    }
    this.last = direction;
    const isTruncated = !this.isProbe && bytes.length > 1 && this.relay.shouldTruncate(direction);
    if (direction === 'request') this.relay.note({ at: Date.now(), isTruncated });
    if (isTruncated) {
      this.isEnding = true;
      target.write(bytes.subarray(0, bytes.length >> 1));
      setTimeout(() => this.reset(), ARRIVAL_MS);
      return;
    }
    if (target.write(bytes)) return;
    source.pause();
    target.once('drain', () => this.relay.afterHold(() => source.resume()));
  }
}

/**
 * A fault-injecting proxy on the path from one server to another. `TcpProxy` cannot do this job: it closes both ends of
 * a connection in the same way whatever happened, whereas these faults depend on the difference between RST, FIN and a
 * refused connection.
 */
export class Relay {
  /** The number of probes with which the connecting server checked whether its leader is alive. */
  probes = 0;
  /** The last requests, the newest last. */
  readonly recentRequests: RelayedRequest[] = [];
  private readonly connections = new Set<RelayedConnection>();
  private readonly held: (() => void)[] = [];
  private server: Server | undefined;
  private isHeld = false;
  private truncated: Direction | null = null;
  private resetsNextProbe = false;

  private constructor(
    readonly port: number,
    /** The port to which new connections are forwarded. */
    public target: number,
  ) {}

  static async start(target: number): Promise<Relay> {
    // An ephemeral port could be taken by another socket while the relay refuses connections.
    const [port = 0] = await freePorts(1);
    const relay = new Relay(port, target);
    await relay.listen();
    return relay;
  }

  /** Stops forwarding on all connections, including new ones, without notifying either end. */
  hold(): void {
    this.isHeld = true;
    for (const connection of this.connections) connection.hold();
  }

  /** Forwards everything that was held, in order. */
  release(): void {
    this.isHeld = false;
    for (const connection of this.connections) connection.release();
    for (const action of this.held.splice(0)) action();
  }

  /** New connections are refused by the system (ECONNREFUSED). */
  refuse(): void {
    this.server?.close();
    this.server = undefined;
  }

  /** Starts accepting connections. */
  async listen(): Promise<void> {
    if (this.server !== undefined) return;
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true }, (client) => {
      const connection = new RelayedConnection(client, this);
      this.connections.add(connection);
      this.afterHold(() => {
        connection.open(this.target);
        connection.release();
      });
    });
    this.server = server;
    server.listen(this.port, '127.0.0.1');
    await once(server, 'listening');
  }

  /** How many connections can be closed between two messages. */
  get quiet(): number {
    return this.betweenMessages().length;
  }

  /** Ends all connections that are between two messages, and returns their number. */
  endBetweenMessages(way: 'reset' | 'finish'): number {
    const quiet = this.betweenMessages();
    for (const connection of quiet) connection[way]();
    return quiet.length;
  }

  /** The next message of this direction arrives only in part, then its connection is reset. */
  truncateNext(direction: Direction | null): void {
    this.truncated = direction;
  }

  get isTruncationPending(): boolean {
    return this.truncated !== null;
  }

  /** Sets whether the next probe's connection is reset before the probe reaches the leader. */
  resetNextProbe(isReset: boolean): void {
    this.resetsNextProbe = isReset;
  }

  close(): void {
    this.refuse();
    for (const connection of this.connections) connection.reset();
  }

  /** Runs the action now or, while the relay is held, when it is released. */
  afterHold(action: () => void): void {
    if (this.isHeld) this.held.push(action);
    else action();
  }

  forget(connection: RelayedConnection): void {
    this.connections.delete(connection);
  }

  /** Whether this message is the one to be truncated. */
  shouldTruncate(direction: Direction): boolean {
    if (this.truncated !== direction) return false;
    this.truncated = null;
    return true;
  }

  note(request: RelayedRequest): void {
    this.recentRequests.push(request);
    if (this.recentRequests.length > RECENT_REQUESTS_MAX) this.recentRequests.shift();
  }

  /** Counts a probe, and returns whether its connection is to be reset. */
  countProbe(): boolean {
    this.probes += 1;
    const isReset = this.resetsNextProbe;
    this.resetsNextProbe = false;
    return isReset;
  }

  private betweenMessages(): RelayedConnection[] {
    return [...this.connections].filter((connection) => connection.isBetweenMessages);
  }
}

export type Relays = ProxyMesh<Relay>;

/** Starts a relay in each direction between every two servers. @param ports where the servers listen, by id */
export function startRelays(ports: readonly number[]): Promise<Relays> {
  return ProxyMesh.start(ports, (target) => Relay.start(target));
}
