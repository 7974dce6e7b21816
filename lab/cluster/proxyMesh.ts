import { atEnd, type PeerRoute } from './cluster.js';

interface PeerProxy {
  readonly port: number;
  close(): void;
}

/** One proxy for each ordered pair of servers, on loopback. `stopEverything` closes the proxies. */
export class ProxyMesh<T extends PeerProxy> {
  readonly route: PeerRoute = (from, to) => this.between(from, to).port;
  private readonly proxies = new Map<string, T>();

  /** @param ports where the servers listen, by id */
  static async start<T extends PeerProxy>(
    ports: readonly number[],
    startProxy: (target: number, from: number, to: number) => Promise<T>,
  ): Promise<ProxyMesh<T>> {
    const mesh = new ProxyMesh<T>();
    atEnd(() => mesh.all.forEach((proxy) => proxy.close()));
    for (const [to, port] of ports.entries())
      for (const from of ports.keys())
        if (from !== to) mesh.proxies.set(`${from}-${to}`, await startProxy(port, from, to));
    return mesh;
  }

  get all(): T[] {
    return [...this.proxies.values()];
  }

  /** The proxy through which the server `from` connects to the server `to`. */
  between(from: number, to: number): T {
    const proxy = this.proxies.get(`${from}-${to}`);
    if (proxy === undefined) throw new Error(`there is no proxy from ${from} to ${to}`);
    return proxy;
  }

  /** The proxies of both directions between two servers. */
  link(a: number, b: number): readonly T[] {
    return [this.between(a, b), this.between(b, a)];
  }
}
