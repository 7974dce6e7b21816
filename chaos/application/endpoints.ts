import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { ignore } from '../../src/wire/net/connections.js';
import { freePorts } from '../../src/wire/net/freePorts.js';
import type { Call } from './calls.js';
import type { Connection, OpenCall } from './forwarding/connection.js';
import { forwardGrpc } from './forwarding/grpc.js';
import { forwardHttp } from './forwarding/http.js';
import { forwardLines } from './forwarding/lines.js';

/** The port in `HOST:PORT`, and in the redirect of a JSON message. All ports of `freePorts` have five digits. */
const PORT = /(?<=127\.0\.0\.1(?::|","port":))\d{5}/g;

/**
 * The addresses at which an application reaches the servers. Each is a `TcpProxy`, followed by a forwarder that
 * understands the calls. Member lists and leader hints are rewritten, so a client never learns another address.
 */
export class Endpoints {
  /** By server. */
  readonly proxies: TcpProxy[] = [];
  private readonly listeners: Server[] = [];
  private readonly callers = new Set<Socket>();
  private readonly proxyPorts = new Map<number, number>();

  constructor(private readonly begin: (call: Call, caller: Socket) => OpenCall) {}

  get addresses(): string[] {
    return this.proxies.map(({ port }) => `127.0.0.1:${port}`);
  }

  /** @param servers for each server, the port on which it listens, and then any others by which its peers know it */
  async open(servers: readonly (readonly number[])[]): Promise<void> {
    for (const known of servers) {
      const listener = createServer({ allowHalfOpen: true, noDelay: true }, (caller) =>
        this.accept(caller, known[0] ?? 0),
      );
      this.listeners.push(listener);
      await once(listener.listen(0, '127.0.0.1'), 'listening');
      const [port = 0] = await freePorts(1);
      this.proxies.push(await TcpProxy.start((listener.address() as AddressInfo).port, { port }));
      for (const each of known) this.proxyPorts.set(each, port);
    }
  }

  close(): void {
    for (const each of [...this.proxies, ...this.listeners]) each.close();
    for (const caller of this.callers) caller.destroy();
  }

  private accept(caller: Socket, serverPort: number): void {
    this.callers.add(caller);
    caller.on('error', ignore).once('close', () => this.callers.delete(caller));
    let first = Buffer.alloc(0);
    const onEnd = (): void => void caller.destroy();
    const onData = (chunk: Buffer): void => {
      first = Buffer.concat([first, chunk]);
      const forward = forwarderFor(first.toString().trimStart());
      if (forward === undefined) return;
      caller.off('data', onData).off('end', onEnd).pause().unshift(first);
      const { withProxyAddresses } = this;
      forward({ caller, serverPort, begin: (call) => this.begin(call, caller), withProxyAddresses });
    };
    caller.on('data', onData).on('end', onEnd);
  }

  private readonly withProxyAddresses = (answer: Buffer): Buffer => {
    const text = answer
      .toString('latin1')
      .replace(PORT, (port) => String(this.proxyPorts.get(Number(port)) ?? port));
    return Buffer.from(text, 'latin1');
  };
}

/** Undefined while the beginning of a connection is too short to tell its protocol. */
function forwarderFor(beginning: string): ((connection: Connection) => void) | undefined {
  if (beginning.startsWith('PRI')) return forwardGrpc;
  if ('PRI'.startsWith(beginning)) return undefined;
  return /^[{["]/.test(beginning) ? forwardLines : forwardHttp;
}
