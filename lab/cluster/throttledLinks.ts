import { setTimeout as sleep } from 'node:timers/promises';
import { TcpProxy } from '../kit/processes/tcpProxy.js';
import type { PeerRoute } from './cluster.js';
import { ProxyMesh } from './proxyMesh.js';

/**
 * Limits the bandwidth between every two servers. Each direction of a link carries this many bytes per second for all
 * its connections together, and sends chunks in the order of their arrival.
 *
 * @param ports where the servers listen, by id
 */
export async function throttledLinks(ports: readonly number[], bytesPerSecond: number): Promise<PeerRoute> {
  const busyUntil = new Map<string, number>();
  const transmit = (direction: string, bytes: number): Promise<void> => {
    const now = performance.now();
    const sentAt = Math.max(now, busyUntil.get(direction) ?? 0) + (bytes / bytesPerSecond) * 1_000;
    busyUntil.set(direction, sentAt);
    return sleep(sentAt - now);
  };
  const mesh = await ProxyMesh.start(ports, (target, from, to) =>
    TcpProxy.start(target, {
      throttle: (bytes, isRequest) => transmit(isRequest ? `${from}-${to}` : `${to}-${from}`, bytes),
    }),
  );
  return mesh.route;
}
