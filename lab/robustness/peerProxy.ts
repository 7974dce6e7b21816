import { freePorts } from '../cluster/ports.js';
import { ProxyMesh } from '../cluster/proxyMesh.js';
import { TcpProxy, type ProxyConnection } from '../kit/processes/tcpProxy.js';

/** A follower calls this method to probe whether its leader is alive, after the leader's connection has closed. */
const PROBE_METHOD = 'surfstore.isCrashed';
const RECENT_REQUESTS_MAX = 40;
/** Bytes written to a socket have been read at the other end after this long, even on a busy machine. */
const ARRIVAL_MS = 5;

/** The proxy from one server to another in the noise test: it recognizes probes, and truncates messages. */
export class NoiseProxy extends TcpProxy {
  /** The number of probes with which the connecting server checked whether its leader is alive. */
  probes = 0;
  /** Whether the next probe's connection is reset before the probe reaches the leader. */
  resetsNextProbe = false;
  /** The next message in this direction arrives only in part, and then its connection is reset. */
  truncatesNext: 'request' | 'answer' | null = null;
  /** The last requests or pieces of them, the newest last, in milliseconds of the wall clock. */
  readonly recentRequests: { readonly at: number; readonly isTruncated: boolean }[] = [];
  private readonly states = new WeakMap<ProxyConnection, 'probe' | 'ending'>();

  /** @param ports where the servers listen, by id */
  static startMesh(ports: readonly number[]): Promise<ProxyMesh<NoiseProxy>> {
    return ProxyMesh.start(ports, async (target) => {
      const [port = 0] = await freePorts(1);
      const proxy = new NoiseProxy([target], { port });
      await proxy.listen();
      return proxy;
    });
  }

  /** The connections that are between two messages, as far as a proxy can know. */
  get idle(): ProxyConnection[] {
    return [...this.connections].filter((each) => each.last === 'answer' && !this.states.has(each));
  }

  /** Ends the idle connections, and returns their number. */
  endBetweenMessages(way: 'reset' | 'finish'): number {
    const { idle } = this;
    for (const connection of idle) {
      this.states.set(connection, 'ending');
      connection[way]();
    }
    return idle.length;
  }

  protected override filter(chunk: Buffer, isRequest: boolean, connection: ProxyConnection): Buffer {
    if (this.states.get(connection) === 'ending') return Buffer.alloc(0);
    if (connection.last === undefined && chunk.includes(PROBE_METHOD)) {
      this.states.set(connection, 'probe');
      this.probes += 1;
      if (this.resetsNextProbe) connection.reset();
      this.resetsNextProbe = false;
    }
    const direction = isRequest ? 'request' : 'answer';
    const isTruncated = this.truncatesNext === direction && chunk.length > 1 && !this.states.has(connection);
    if (isRequest) this.recentRequests.push({ at: Date.now(), isTruncated });
    if (this.recentRequests.length > RECENT_REQUESTS_MAX) this.recentRequests.shift();
    if (!isTruncated) return chunk;
    this.truncatesNext = null;
    this.states.set(connection, 'ending');
    setTimeout(() => connection.reset(), ARRIVAL_MS);
    return chunk.subarray(0, chunk.length >> 1);
  }
}
