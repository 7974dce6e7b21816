import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { timeLimit } from '../../lab/cluster/waiting.js';
import { FastPath, type FastPathOptions } from '../../src/wire/http/fastPath.js';
import { noCallEvents } from '../../src/wire/http/clientCall.js';
import { HttpCall } from '../../src/wire/http/httpCall.js';
import { handleXmlRpc, type Dispatch, type XmlRpcServerOptions } from '../../src/wire/xmlrpc/index.js';
import { createBudgets } from '../../src/server/admission/budgets.js';

/** An XML-RPC server on a free loopback port, and everything a test wants to know about it. */
export interface TestServer {
  readonly port: number;
  /** The internal errors of its calls. */
  readonly internalErrors: unknown[];
  readonly close: () => Promise<void>;
}

/** The servers that listen, with their connections. */
const open = new Map<Server, Socket[]>();

/** Serves the dispatch function until the server, or all servers, are closed. */
export async function startServer(
  dispatch: Dispatch,
  options: Omit<XmlRpcServerOptions, 'dispatch'> = {},
  budgets = createBudgets(),
): Promise<TestServer> {
  const internalErrors: unknown[] = [];
  const events = {
    ...noCallEvents,
    internalError: (_call: unknown, error: unknown) => void internalErrors.push(error),
  };
  const { server } = fastServer((request, reply) => {
    handleXmlRpc(new HttpCall(request, reply, events, budgets), { ...options, dispatch });
  });
  const port = await listen(server);
  return { port, internalErrors, close: () => closeServer(server) };
}

/** The fast path, with node:http behind it, and no other part of the listener. */
export function fastServer(
  serve: FastPathOptions['serve'],
  timeouts: Partial<FastPathOptions> = {},
): { readonly server: Server; readonly path: FastPath } {
  const times = {
    keepAliveMs: 300_000,
    unreadMs: 60_000,
    headMs: 60_000,
    pauseMs: 60_000,
    discardMs: 60_000,
  };
  const path = new FastPath({ serve, ...times, ...timeouts });
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    socket.on('error', () => undefined);
    path.accept(socket, Buffer.alloc(0));
  });
  return { server, path };
}

/** Listens on a free loopback port, to be closed by {@link closeServers}. */
export async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  open.set(server, sockets);
  server.on('connection', (socket) => sockets.push(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

function closeServer(server: Server): Promise<void> {
  for (const socket of open.get(server) ?? []) socket.destroy();
  open.delete(server);
  return new Promise((resolve) => server.close(() => resolve()));
}

/** Closes every server that a test has left open. */
export async function closeServers(): Promise<void> {
  await Promise.all([...open.keys()].map(closeServer));
}

/** A raw connection: what was received so far, and when it ends. */
export interface RawConnection {
  readonly socket: Socket;
  readonly received: () => string;
  readonly closed: Promise<void>;
}

/** Connects to a port of this machine and sends the text as it is. */
export function connectRaw(port: number, text: string | Buffer): RawConnection {
  const socket = connect(port, '127.0.0.1');
  let received = '';
  socket.setEncoding('latin1');
  socket.on('data', (chunk: string) => (received += chunk));
  socket.on('error', () => undefined);
  socket.write(text);
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()));
  return { socket, received: () => received, closed };
}

/** A POST request with these headers and this body. */
export function post(body: string, headers: readonly string[] = []): string {
  const length = `Content-Length: ${Buffer.byteLength(body)}`;
  return ['POST /RPC2 HTTP/1.1', 'Host: localhost', length, ...headers, '', body].join('\r\n');
}

interface RawResponse {
  readonly status: number;
  /** The lines after the status line, in lower case. */
  readonly headers: string[];
  readonly text: string;
}

/** Sends the text as it is and reads one response, up to the end of the connection. */
export async function exchangeRaw(port: number, text: string | Buffer): Promise<RawResponse> {
  const connection = connectRaw(port, text);
  await connection.closed;
  const [head = '', ...rest] = connection.received().split('\r\n\r\n');
  const [statusLine = '', ...headers] = head.split('\r\n');
  return {
    status: Number(statusLine.split(' ')[1]),
    headers: headers.map((header) => header.toLowerCase()),
    text: Buffer.from(rest.join('\r\n\r\n'), 'latin1').toString('utf8'),
  };
}

/** Resolves once the condition holds, checked in each of the next event-loop iterations, and then every millisecond. */
export async function until(condition: () => boolean): Promise<void> {
  const withinMs = timeLimit(50_000);
  const endsAt = performance.now() + withinMs;
  for (let checks = 1; !condition(); checks += 1) {
    if (performance.now() > endsAt) throw new Error(`not so within ${withinMs} ms: ${condition.toString()}`);
    await (checks < 20 ? nextTurn() : sleep(1));
  }
}
