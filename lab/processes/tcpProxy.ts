import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { Transform } from 'node:stream';

interface ProxyOptions {
  /** The port to listen on, on 127.0.0.1. @default a free port */
  readonly port?: number;
  /** The latency in each direction. @default 0 */
  readonly delayMs?: number;
  /** Limits the bandwidth: each chunk is held until the returned promise resolves. */
  readonly throttle?: (bytes: number, isRequest: boolean) => Promise<void>;
}

/**
 * A TCP proxy in front of a server, which counts requests and can slow them down. A connection carries one request at a
 * time, so a request begins with the first bytes on the connection or with the first bytes after a response.
 */
export class TcpProxy {
  requests = 0;
  private connections = 0;
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer((caller) => this.accept(caller));

  private constructor(
    private targets: readonly number[],
    private readonly options: ProxyOptions,
  ) {}

  /** @param target with several ports, the proxy is a round-robin load balancer */
  static async start(target: number | readonly number[], options: ProxyOptions = {}): Promise<TcpProxy> {
    const proxy = new TcpProxy([target].flat(), options);
    await once(proxy.server.listen({ port: options.port ?? 0, host: '127.0.0.1' }), 'listening');
    return proxy;
  }

  /** Starts one proxy in front of each of these ports. */
  static startAll(targets: readonly number[], delayMs = 0): Promise<TcpProxy[]> {
    return Promise.all(targets.map((target) => TcpProxy.start(target, { delayMs })));
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  /** Forwards to another port from now on, and closes the existing connections. */
  redirect(target: number): void {
    this.targets = [target];
    for (const socket of this.sockets) socket.destroy();
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private accept(caller: Socket): void {
    this.connections += 1;
    const callee = connect(this.targets[this.connections % this.targets.length] ?? 0, '127.0.0.1');
    let isAnswered = true;
    caller.on('data', () => {
      if (isAnswered) this.requests += 1;
      isAnswered = false;
    });
    callee.on('data', () => (isAnswered = true));
    this.forward(caller, callee, true);
    this.forward(callee, caller, false);
  }

  private forward(from: Socket, to: Socket, isRequest: boolean): void {
    const { delayMs = 0, throttle } = this.options;
    const afterDelay = (action: () => void): void => {
      if (delayMs === 0) action();
      else setTimeout(action, delayMs);
    };
    const link = new Transform({
      transform(chunk: Buffer, _encoding, next): void {
        const send = (): void => {
          afterDelay(() => this.push(chunk));
          next();
        };
        if (throttle === undefined) send();
        else void throttle(chunk.length, isRequest).then(send);
      },
      flush: (done): void => afterDelay(done),
    });
    this.sockets.add(from.setNoDelay(true));
    (delayMs === 0 && throttle === undefined ? from : from.pipe(link)).pipe(to);
    from.on('error', () => undefined);
    from.on('close', () => {
      this.sockets.delete(from);
      afterDelay(() => {
        link.destroy();
        to.destroy();
      });
    });
  }
}

/** @throws Error when there is no such proxy */
export function portOf(proxy: TcpProxy | undefined): number {
  if (proxy === undefined) throw new Error('there is no proxy in front of this server');
  return proxy.port;
}
