import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../cluster/ports.js';
import { ProxyMesh } from '../cluster/proxyMesh.js';
import { linkRoundTripMs, type UnequalServers } from '../cluster/unequalServers.js';
import { TcpProxy, type ProxyConnection } from '../kit/processes/tcpProxy.js';

/** A follower calls this method to probe whether its leader is alive, after the leader's connection has closed. */
const PROBE_METHOD = 'surfstore.isCrashed';
/** Bytes written to a socket have been read at the other end after this long, even on a busy machine. */
const ARRIVAL_MS = 5;

/** The proxy from one server to another. It can limit the bandwidth, recognizes probes, and truncates messages. */
export class PeerProxy extends TcpProxy {
  /** The number of probes with which the connecting server checked whether its leader is alive. */
  probes = 0;
  /** Whether the next probe's connection is reset before the probe reaches the leader. */
  resetsNextProbe = false;
  /** The next message in this direction arrives only in part, and then its connection is reset. */
  truncatesNext: 'request' | 'answer' | null = null;
  private readonly states = new WeakMap<ProxyConnection, 'probe' | 'ending'>();

  /**
   * @param ports where the servers listen, by id
   * @param mbit unless 0, the bandwidth of each direction of a link, for all its connections together
   */
  static startMesh(
    ports: readonly number[],
    mbit: number,
    links: UnequalServers = {},
  ): Promise<ProxyMesh<PeerProxy>> {
    const busyUntil = new Map<string, number>();
    const transmit = (direction: string, bytes: number): Promise<void> => {
      const now = performance.now();
      const sentAt = Math.max(now, busyUntil.get(direction) ?? 0) + (8 * bytes) / (1_000 * mbit);
      busyUntil.set(direction, sentAt);
      return sleep(sentAt - now);
    };
    return ProxyMesh.start(ports, async (target, from, to) => {
      const throttle = (bytes: number, isRequest: boolean): Promise<void> =>
        transmit(isRequest ? `${from}-${to}` : `${to}-${from}`, bytes);
      const [port = 0] = await freePorts(1);
      const delayMs = linkRoundTripMs(links, from, to) / 2;
      const proxy = new PeerProxy([target], { port, delayMs, ...(mbit > 0 && { throttle }) });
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
    if (!isTruncated) return super.filter(chunk, isRequest, connection);
    this.truncatesNext = null;
    this.states.set(connection, 'ending');
    setTimeout(() => connection.reset(), ARRIVAL_MS);
    return chunk.subarray(0, chunk.length >> 1);
  }
}
