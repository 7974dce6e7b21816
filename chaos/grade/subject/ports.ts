import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { MachineError } from '../../prerequisites.js';

export const CONNECT_MS = 500;
/** The addresses of `localhost`. A listener on all addresses is reached through one of them too. */
const LOOPBACK = ['127.0.0.1', '::1'];
/** The children of a killed server may hold its port a little longer. Polls are counted, because a stall takes time too. */
const RELEASE_POLLS = 40;
const POLL_MS = 50;

/**
 * Whatever listens on a server's port before the server starts would be graded in its place. The test connects instead
 * of binding, because the closed connections of an earlier server can make a bind fail.
 *
 * @throws MachineError
 */
export async function requireNoListener(port: number): Promise<void> {
  for (let polls = 0; polls < RELEASE_POLLS; polls += 1) {
    const accepted = await Promise.all(LOOPBACK.map((host) => accepts(port, host)));
    if (!accepted.includes(true)) return;
    await sleep(POLL_MS);
  }
  throw new MachineError(
    `port ${port} is in use by another process, perhaps a server that was left running: stop it, and grade again`,
  );
}

/** Whether a server can listen at this address. Linux has all of 127.0.0.0/8, but macOS only 127.0.0.1. */
export async function hasAddress(host: string): Promise<boolean> {
  const server = createServer().listen(0, host);
  const [listening] = await Promise.allSettled([once(server, 'listening')]);
  server.close();
  return listening.status === 'fulfilled';
}

/** Whether something accepts connections at this address. */
export async function accepts(port: number, host = '127.0.0.1'): Promise<boolean> {
  const socket = connect({ port, host, timeout: CONNECT_MS });
  try {
    await Promise.race([
      once(socket, 'connect'),
      once(socket, 'timeout').then(() => Promise.reject(new Error('no answer'))),
    ]);
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
