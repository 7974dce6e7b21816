import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { END_PORT, FIRST_PORT, RANGE } from '../../src/wire/net/freePorts.js';

/** The unused ports of the ranges that this process has claimed. Tests that run at once never share a port. */
const claimed: number[] = [];

/**
 * Free ports for tests. The product's `freePorts` is not enough for a test run, which starts many clusters in parallel
 * processes and restarts servers on their ports. This function returns each port only once, keeps to the ranges of this
 * process, and also checks the IPv6 loopback address.
 */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = claimed.shift();
    if (port === undefined) await claimRange();
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
}

async function claimRange(): Promise<void> {
  const ranges = (END_PORT - FIRST_PORT) / RANGE;
  const start = randomInt(ranges);
  for (let tried = 0; tried < ranges; tried += 1) {
    const first = FIRST_PORT + RANGE * ((start + tried) % ranges);
    if ((await occupyPort(first).catch(() => undefined)) === undefined) continue;
    for (let port = first + 1; port < first + RANGE; port += 1) claimed.push(port);
    return;
  }
  throw new Error(`no range of ports between ${FIRST_PORT} and ${END_PORT} is free`);
}

async function isFree(port: number): Promise<boolean> {
  const listening: Server[] = [];
  try {
    for (const host of ['127.0.0.1', '::1']) {
      const server = createServer();
      listening.push(server);
      server.listen({ port, host, exclusive: true });
      await once(server, 'listening');
    }
    return true;
  } catch (error) {
    // A machine without IPv6 has no port to be taken there.
    const { code } = error as NodeJS.ErrnoException;
    return code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT';
  } finally {
    await Promise.all(listening.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

/** Listens on a port of 127.0.0.1, or on a free one. */
export async function occupyPort(port = 0): Promise<{ port: number; close: () => void }> {
  const server = createServer();
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  server.unref();
  return { port: (server.address() as AddressInfo).port, close: () => server.close() };
}
