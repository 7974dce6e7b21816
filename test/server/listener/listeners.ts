import { connect, type Socket, type SocketConstructorOpts } from 'node:net';
import { HttpListener, ListenError } from '../../../src/server/listener/listener.js';
import type { ClientCall } from '../../../src/wire/http/clientCall.js';
import type { LineApi, Apis } from '../../../src/server/api/apis.js';
import type { SwitchTimeouts } from '../../../src/server/listener/protocolSwitch.js';
import { freePorts } from '../../../lab/cluster/ports.js';
import { connectRaw, type RawConnection } from '../../support/xmlrpcServer.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';

const listeners: HttpListener[] = [];
const sockets: Socket[] = [];

/** A listener that {@link closeListeners} closes. */
export function listenerOf(apis: Partial<Apis> = {}, timeouts?: Partial<SwitchTimeouts>): HttpListener {
  const listener = new HttpListener(
    { budgets: createBudgets(), xmlrpc: { dispatch: () => true }, ...apis },
    timeouts,
  );
  listeners.push(listener);
  return listener;
}

/** A JSON lines API that answers with the text that this function gives. */
export function linesOf(
  answer: (line: string, call: ClientCall) => Promise<string>,
  more: Partial<LineApi> = {},
): LineApi {
  return {
    lineBytesMax: 1_000,
    answer: (line, call) => answer(line, call).then((text) => [Buffer.from(`${text}\n`)]),
    ...more,
  };
}

/** A port that was free a moment ago. */
export async function freePort(): Promise<number> {
  const [port = 0] = await freePorts(1);
  return port;
}

/** Listens where it can, and returns the port. */
export async function listen(listener: HttpListener, host = 'localhost', bind?: string): Promise<number> {
  for (;;) {
    const port = await freePort();
    try {
      await listener.listen(host, port, bind);
      return port;
    } catch (error) {
      // Another process may have taken the port in between.
      if (!(error instanceof ListenError && error.message.includes('in use'))) throw error;
    }
  }
}

/** A connection that {@link closeListeners} ends, and which says nothing of its errors. */
export function socketTo(port: number, host = '127.0.0.1', options: SocketConstructorOpts = {}): Socket {
  const socket = connect({ port, host, noDelay: true, ...options });
  socket.on('error', () => undefined);
  sockets.push(socket);
  return socket;
}

/** Like {@link connectRaw}, and {@link closeListeners} ends it. */
export function rawTo(port: number, bytes: string | Buffer = ''): RawConnection {
  const connection = connectRaw(port, bytes);
  connection.socket.setNoDelay(true);
  sockets.push(connection.socket);
  return connection;
}

/** Writes one byte after another, each in a packet of its own as far as the system allows. */
export async function writeByBytes(socket: Socket, bytes: string | Buffer): Promise<void> {
  for (const byte of Buffer.from(bytes)) {
    socket.write(Buffer.of(byte));
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Resolves when the connection is over, by an error or not. */
export function closeOf(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.once('close', () => resolve()));
}

/** Ends the test's connections and listeners. */
export async function closeListeners(): Promise<void> {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(listeners.splice(0).map((listener) => listener.close()));
}

/** Closes a listener, and never resolves if that needs a longer timer. Returns the seconds that it took. */
export async function closeWithin(listener: HttpListener, timerMsMax: number): Promise<number> {
  const { setTimeout } = globalThis;
  const limited = (fire: () => void, ms: number) => setTimeout(() => ms <= timerMsMax && fire(), ms);
  Object.assign(globalThis, { setTimeout: limited });
  const before = performance.now();
  const closed = listener.close();
  Object.assign(globalThis, { setTimeout });
  await closed;
  return (performance.now() - before) / 1000;
}
