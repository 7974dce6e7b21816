import { setTimeout as sleep } from 'node:timers/promises';
import { portOf, TcpProxy } from '../../chaos/cluster/tcpProxy.js';

/**
 * A link in one direction: a fixed number of bytes per second for all connections that use it together, one chunk after
 * another in the order in which they come.
 */
class DirectedLink {
  private freeAt = 0;

  constructor(private readonly bytesPerSecond: number) {}

  async pass(bytes: number): Promise<void> {
    const now = performance.now();
    this.freeAt = Math.max(now, this.freeAt) + (bytes / this.bytesPerSecond) * 1_000;
    await sleep(this.freeAt - now);
  }
}

/** A slow link in either direction between every two of some servers, on loopback. */
export class ThrottledLinks {
  private readonly links = new Map<string, DirectedLink>();
  private readonly proxies = new Map<string, TcpProxy>();

  private constructor(private readonly bytesPerSecond: number) {}

  /** @param ports where the servers listen, by their ids */
  static async start(ports: readonly number[], bytesPerSecond: number): Promise<ThrottledLinks> {
    const throttled = new ThrottledLinks(bytesPerSecond);
    for (const [to, port] of ports.entries())
      for (const from of ports.keys()) if (from !== to) await throttled.listen(from, to, port);
    return throttled;
  }

  /** The port under which the server `from` reaches the server `to`. */
  route(from: number, to: number): number {
    return portOf(this.proxies.get(nameOf(from, to)));
  }

  close(): void {
    for (const proxy of this.proxies.values()) proxy.close();
  }

  private async listen(from: number, to: number, port: number): Promise<void> {
    const throttle = (bytes: number, isRequest: boolean): Promise<void> =>
      (isRequest ? this.link(from, to) : this.link(to, from)).pass(bytes);
    this.proxies.set(nameOf(from, to), await TcpProxy.start(port, { throttle }));
  }

  private link(from: number, to: number): DirectedLink {
    const name = nameOf(from, to);
    const link = this.links.get(name) ?? new DirectedLink(this.bytesPerSecond);
    this.links.set(name, link);
    return link;
  }
}

function nameOf(from: number, to: number): string {
  return `${from}-${to}`;
}
