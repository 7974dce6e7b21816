import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

// Below the ephemeral port range: the system could use a port in that range between the moment it is found free and the
// moment a server listens on it.
export const FIRST_PORT = 12_000;
export const END_PORT = 32_000;
/** A process that restarts servers on their ports can claim a range of this size, by listening on its first port. */
export const RANGE = 50;

/** Distinct free ports on 127.0.0.1, outside the claimed ranges. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(FIRST_PORT, END_PORT);
    if ((await isFree(port - (port % RANGE))) && (await isFree(port))) ports.add(port);
  }
  return [...ports];
}

/** Whether this port on 127.0.0.1 is free. */
export async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  try {
    server.listen({ port, host: '127.0.0.1', exclusive: true });
    await once(server, 'listening');
    return true;
  } catch {
    return false;
  } finally {
    await new Promise((resolve) => server.close(resolve));
  }
}
