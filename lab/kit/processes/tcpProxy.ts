import { once } from 'node:events';
import { createServer, Socket, type AddressInfo } from 'node:net';
import { Transform } from 'node:stream';

interface ProxyOptions {
  /** The port to listen on, on 127.0.0.1. @default an ephemeral port */
  readonly port?: number;
  /** The latency in each direction. @default 0 */
  readonly delayMs?: number;
  /** A timer may fire up to a millisecond early. With this option, the process sleeps for the rest of the delay. */
  readonly isNeverEarly?: boolean;
  /** Limits the bandwidth: each chunk is held until the returned promise resolves. */
  readonly throttle?: (bytes: number, isRequest: boolean, connection: ProxyConnection) => Promise<void>;
}

const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

/** Sees each chunk before it is forwarded, and returns the bytes to forward in its place. */
type Filter = (chunk: Buffer, isRequest: boolean, connection: ProxyConnection) => Buffer;

/** One connection through a proxy. Data, FIN and RST are each forwarded to the other end. */
export class ProxyConnection {
  /** The direction of the last chunk that was forwarded. */
  last: 'request' | 'answer' | undefined;
  private readonly callee = new Socket({ allowHalfOpen: true });
  private held: (() => void)[] | undefined;

  constructor(
    private readonly caller: Socket,
    private readonly options: ProxyOptions,
    private readonly filter: Filter,
  ) {
    for (const socket of [caller, this.callee]) socket.setNoDelay(true).on('error', () => undefined);
  }

  /** Whether the caller has sent its FIN, or is gone. */
  get hasCallerClosed(): boolean {
    return this.caller.readableEnded || this.caller.destroyed;
  }

  /** Connects to the target, and resolves when both ends are closed. */
  async run(target: number): Promise<void> {
    const { caller, callee } = this;
    callee.connect(target, '127.0.0.1');
    await Promise.all([this.forward(caller, callee), this.forward(callee, caller)]);
  }

  hold(): void {
    this.held ??= [];
  }

  release(): void {
    const { held = [] } = this;
    this.held = undefined;
    for (const action of held) action();
  }

  /** RST to both ends. */
  reset(): void {
    for (const socket of [this.caller, this.callee]) reset(socket);
  }

  /** FIN to both ends. */
  finish(): void {
    for (const socket of [this.caller, this.callee]) socket.unpipe().end().resume();
  }

  private forward(from: Socket, to: Socket): Promise<void> {
    const isRequest = from === this.caller;
    const { delayMs = 0, isNeverEarly = false, throttle } = this.options;
    const afterHold = (action: () => void): unknown => (this.held ? this.held.push(action) : action());
    const notBefore = (dueAtMs: number, action: () => void): void => {
      if (isNeverEarly) Atomics.wait(NEVER_NOTIFIED, 0, 0, Math.max(0, dueAtMs - performance.now()));
      action();
    };
    const afterDelay = (action: () => void): unknown =>
      delayMs > 0 ? setTimeout(notBefore, delayMs, performance.now() + delayMs, action) : action();
    const link = new Transform({
      transform: (chunk: Buffer, _encoding, next): void => {
        const send = (): void => {
          const bytes = this.filter(chunk, isRequest, this);
          this.last = isRequest ? 'request' : 'answer';
          afterDelay(() => link.push(bytes));
          next();
        };
        if (throttle === undefined) afterHold(send);
        else void throttle(chunk.length, isRequest, this).then(() => afterHold(send));
      },
      flush: (done): unknown => afterHold(() => afterDelay(done)),
    });
    from.pipe(link).pipe(to);
    from.once('error', () => afterHold(() => afterDelay(() => reset(to))));
    // Data for a closed socket must not use up the bandwidth.
    to.once('close', () => link.destroy());
    return new Promise((resolve) => from.once('close', () => resolve()));
  }
}

/** Node cannot reset a socket that is connecting or sending its FIN. */
function reset(socket: Socket): void {
  if (socket.readyState === 'open' || socket.readyState === 'writeOnly') socket.resetAndDestroy();
  else socket.destroy();
}

/** A TCP proxy in front of a server, which counts requests, and can slow down, hold, refuse and reset connections. */
export class TcpProxy {
  /** A request begins with the first bytes on a connection, or with the first bytes after an answer. */
  requests = 0;
  port: number;
  readonly connections = new Set<ProxyConnection>();
  private accepted = 0;
  private isHeld = false;
  private readonly server = createServer({ allowHalfOpen: true }, (caller) => this.accept(caller));

  protected constructor(
    private targets: readonly number[],
    private readonly options: ProxyOptions,
  ) {
    this.port = options.port ?? 0;
  }

  /** @param target with several ports, the proxy is a round-robin load balancer */
  static async start(target: number | readonly number[], options: ProxyOptions = {}): Promise<TcpProxy> {
    const proxy = new TcpProxy([target].flat(), options);
    await proxy.listen();
    return proxy;
  }

  /** Starts one proxy in front of each of these ports. */
  static startAll(targets: readonly number[], delayMs = 0): Promise<TcpProxy[]> {
    return Promise.all(targets.map((target) => TcpProxy.start(target, { delayMs })));
  }

  /** Stops forwarding on all connections, including new ones, without notifying either end. */
  hold(): void {
    this.isHeld = true;
    for (const connection of this.connections) connection.hold();
  }

  /** Forwards everything that was held, in order. @param connections the others stay held */
  release(connections: Iterable<ProxyConnection> = this.connections): void {
    this.isHeld = false;
    for (const connection of connections) connection.release();
  }

  /** Refuses new connections until {@link listen}. Give such a proxy a `port`: an ephemeral one may be taken meanwhile. */
  refuse(): void {
    this.server.close();
  }

  async listen(): Promise<void> {
    if (this.server.listening) return;
    await once(this.server.listen(this.port, '127.0.0.1'), 'listening');
    this.port = (this.server.address() as AddressInfo).port;
  }

  /** Forwards to another port from now on, and resets the existing connections. */
  redirect(target: number): void {
    this.targets = [target];
    for (const connection of this.connections) connection.reset();
  }

  close(): void {
    this.refuse();
    for (const connection of this.connections) connection.reset();
  }

  /** The hook for subclasses: see {@link Filter}. */
  protected filter(chunk: Buffer, isRequest: boolean, { last }: ProxyConnection): Buffer {
    if (isRequest && last !== 'request') this.requests += 1;
    return chunk;
  }

  protected accept(caller: Socket): void {
    const connection = new ProxyConnection(caller, this.options, this.filter.bind(this));
    if (this.isHeld) connection.hold();
    this.connections.add(connection);
    this.accepted += 1;
    const target = this.targets[this.accepted % this.targets.length] ?? 0;
    void connection.run(target).then(() => this.connections.delete(connection));
  }
}

/** @throws Error when there is no such proxy */
export function portOf(proxy: TcpProxy | undefined): number {
  if (proxy === undefined) throw new Error('there is no proxy in front of this server');
  return proxy.port;
}
