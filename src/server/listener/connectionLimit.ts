import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { ignore } from '../../wire/net/connections.js';
import { mediaTypeOf, type Refusal, type ServerReply, type ServerRequest } from '../../wire/http/message.js';
import type { CallEvents, HttpCall } from '../../wire/http/httpCall.js';
import type { FastPath } from '../../wire/http/fastPath.js';
import type { RequestTimeouts } from '../../wire/http/unusualRequest.js';
import type { Access } from './access.js';
import { addHeaders } from './addedHeaders.js';
import { LineConnection, type LineTimeouts } from './lineConnection.js';
import type { LineSurface } from '../api/surfaces.js';

/** How many connections may be open at the same time. */
export interface ConnectionLimits {
  readonly clientsMax: number;
  /** Beside them: connections of peers and of monitors, and those that have yet to show what they are. */
  readonly sparesMax: number;
  /** The header, in lower case, by which a request tells that it comes from another server of the cluster. */
  readonly peerHeader: string;
}

export const NO_CONNECTION_LIMITS: ConnectionLimits = {
  clientsMax: Infinity,
  sparesMax: Infinity,
  peerHeader: '',
};

/** The connections of clients, for metrics. */
export interface ConnectionCounts {
  readonly open: number;
  readonly max: number;
  /** Since the start, whether they were told why or only closed. */
  readonly refused: number;
}

export const TOO_MANY_CONNECTIONS =
  'overloaded: this server has as many connections as it may have; try again later';

/** A connection beyond the limit has to show within this time that it comes from a peer or a monitor. */
const SHOW_MS = 2_000;
/** Streams of the dashboard beyond the limit. They stay, so they must leave most spare connections to others. */
const STREAMS_MAX = 4;

/** The use of a connection beyond the limit. A probe is one request of a monitor, a stream one that has no end. */
type Spare = 'refused' | 'unknown' | 'probe' | 'stream' | 'peer';

/** The order in which they give way to a new connection. Peers never do. */
const EVICTION_ORDER: readonly Spare[] = ['refused', 'unknown', 'stream', 'probe'];

/**
 * Counts connections, so that clients that wait can never take the descriptors that peers, monitors and files need.
 * Beyond the limit a connection is served only when its first request is a peer's or a monitor's; others are refused
 * because the server is overloaded.
 */
export class ConnectionLimit {
  private clients = 0;
  private refused = 0;
  /** The connections beyond the limit, oldest first. */
  private readonly spares = new Map<Socket, Spare>();

  /** @param closeIdle closes connections on which no call is under way */
  constructor(
    private readonly limits: ConnectionLimits,
    private readonly closeIdle: () => void,
    private readonly access?: Access,
  ) {}

  get counts(): ConnectionCounts {
    return { open: this.clients, max: this.limits.clientsMax, refused: this.refused };
  }

  enter(socket: Socket): void {
    if (this.clients < this.limits.clientsMax) {
      this.countClient(socket);
      return;
    }
    this.closeIdle();
    this.holdSpare(socket);
  }

  /** The handshake of a connection is done: from now on it is known by its TLS socket. */
  secured(plain: Socket, secure: Socket): void {
    if (this.spares.delete(plain)) this.holdSpare(secure);
  }

  private holdSpare(socket: Socket): void {
    this.spares.set(socket, 'unknown');
    const giveUp = setTimeout(() => {
      const spare = this.spares.get(socket);
      if (spare === 'refused' || (spare === 'unknown' && !this.admits(socket))) this.cut(socket);
    }, SHOW_MS);
    socket.once('close', () => {
      clearTimeout(giveUp);
      this.spares.delete(socket);
    });
    if (this.spares.size > this.limits.sparesMax) this.makeRoomFor(socket);
  }

  /** Whether this request is served whatever it asks. */
  admitsRequest({ socket, headers }: ServerRequest): boolean {
    const claimsPeer = this.spares.has(socket) && headers[this.limits.peerHeader] !== undefined;
    if (claimsPeer && this.access?.allows(headers, 'peer') !== false) this.spares.set(socket, 'peer');
    return this.admits(socket);
  }

  /** Whether this connection is a peer's, or there is room for it among those of clients. */
  admits(socket: Socket): boolean {
    const spare = this.spares.get(socket);
    if (spare === undefined || spare === 'peer') return true;
    if (this.clients >= this.limits.clientsMax) return false;
    this.spares.delete(socket);
    this.countClient(socket);
    return true;
  }

  /** Keeps a connection that was not admitted for one answer to a monitor, unless there are too many streams. */
  admitsMonitor(socket: Socket, use: 'probe' | 'stream'): boolean {
    if (use === 'stream' && this.sparesOf('stream').length >= STREAMS_MAX) return false;
    if (this.spares.has(socket)) this.spares.set(socket, use);
    return true;
  }

  /** Notes that a connection which was not admitted is refused. */
  refuse(socket: Socket): void {
    if (this.spares.get(socket) !== 'unknown') return;
    this.spares.set(socket, 'refused');
    this.refused += 1;
  }

  /** The oldest gives way: otherwise a few silent connections would shut out every peer and probe. */
  private makeRoomFor(newcomer: Socket): void {
    // Their descriptors are free, though they have not emitted `close` yet.
    for (const socket of this.spares.keys()) if (socket.destroyed) this.spares.delete(socket);
    if (this.spares.size <= this.limits.sparesMax) return;
    const others = EVICTION_ORDER.flatMap((use) => this.sparesOf(use));
    this.cut(others.find((socket) => socket !== newcomer) ?? newcomer);
  }

  private sparesOf(use: Spare): Socket[] {
    return [...this.spares.keys()].filter((socket) => this.spares.get(socket) === use);
  }

  private cut(socket: Socket): void {
    this.refuse(socket);
    this.spares.delete(socket);
    socket.destroy();
  }

  private countClient(socket: Socket): void {
    this.clients += 1;
    socket.once('close', () => (this.clients -= 1));
  }
}

/** Why a request is refused whatever surface it is for: it lacks its Host, or has lost its path. */
export function misdirected(request: ServerRequest, path: string): Refusal | undefined {
  return withoutHost(request) ?? jsonWithoutPath(request, path);
}

const PRECONDITIONS = ['if-match', 'if-none-match', 'if-unmodified-since'];

/**
 * RFC 9110, section 13: a conditional write must not be done unless its condition is known to hold, and this server
 * evaluates no conditions. PUT is exempt, because it only stores a block under its hash and so overwrites nothing.
 */
export function unsupportedPrecondition({ method, headers }: ServerRequest): Refusal | undefined {
  if (method !== 'POST' && method !== 'DELETE') return undefined;
  const header = PRECONDITIONS.find((name) => headers[name] !== undefined);
  if (header === undefined) return undefined;
  const reason =
    `Conditional writes are not supported, so this request with the header ${header} was not executed. ` +
    'Remove the header, or use updatefile, which checks the version of a file.';
  return { status: 400, reason };
}

/** RFC 9112, section 3.2. */
function withoutHost({ headers, httpVersion }: ServerRequest): Refusal | undefined {
  if (httpVersion !== '1.1' || headers.host !== undefined) return undefined;
  return { status: 400, reason: 'A request of HTTP/1.1 needs the header Host.' };
}

/** HTTP clients take dots for steps in the path: `/keys/..` arrives as `/`. */
function jsonWithoutPath({ method, headers }: ServerRequest, path: string): Refusal | undefined {
  if (method !== 'POST' || (path !== '/' && path !== '/RPC2')) return undefined;
  if (mediaTypeOf(headers) !== 'application/json') return undefined;
  const reason =
    'Calls here are XML-RPC. JSON goes to /messages or /keys/KEY; "." and ".." cannot be keys, because HTTP clients ' +
    'take them for steps in the path.';
  return { status: 400, reason };
}

/**
 * Decides which web pages may use this server. A page of any site may send requests from its visitor's browser, and one
 * of them could crash this server. The browser names the page's origin; other programs send no Origin.
 */
export class PageOrigins {
  private readonly allowed: ReadonlySet<string>;

  /** @param allowed origins beside that of this server, such as `http://localhost:3000` */
  constructor(allowed: readonly string[] = []) {
    this.allowed = new Set(allowed.flatMap((origin) => originOf(origin) ?? []));
  }

  /** The refusal of a request from a page that may not use this server. One that may can read the reply. */
  check({ headers }: ServerRequest, reply: ServerReply): Refusal | undefined {
    const { origin, host = '' } = headers;
    if (origin === undefined) return undefined;
    const own = `http://${host}`;
    const from = originOf(origin);
    if (from === undefined || (!isOwnPage(from, headers) && !this.allowed.has(from))) {
      const reason =
        `Requests from web pages of other sites are refused; this one comes from ${origin.slice(0, 100)}. ` +
        'Start the server with --allow-origins to let a page of yours in. A proxy before this server must pass on ' +
        'the host and port that the browser asked for, as Host or X-Forwarded-Host.';
      return { status: 403, reason };
    }
    if (origin !== own) letRead(origin, reply);
    return undefined;
  }
}

/**
 * Whether a page of this origin was loaded from this server, perhaps through a proxy, which has a scheme and a name of
 * its own. A page cannot set Sec-Fetch-Site, nor X-Forwarded-Host without a preflight, which is refused.
 */
function isOwnPage(origin: string, headers: IncomingHttpHeaders): boolean {
  const { host = '', 'sec-fetch-site': site, 'x-forwarded-host': forwarded = '' } = headers;
  if (origin === originOf(`http://${host}`)) return true;
  // Browsers send it over TLS and to the loopback interface only.
  if (site !== undefined) return site === 'same-origin';
  const scheme = origin.startsWith('https:') ? 'https' : 'http';
  // Each further proxy adds to the list.
  const [asked = ''] = String(forwarded).split(',');
  return [host, asked.trim()].some((name) => origin === originOf(`${scheme}://${name}`));
}

/**
 * Answers the preflight request that a browser sends before it lets a page of another origin send a request that no
 * form could send. False for any other request.
 */
export function answersPreflight(call: HttpCall): boolean {
  const { method, headers } = call.request;
  const asked = headers['access-control-request-method'];
  if (method !== 'OPTIONS' || headers.origin === undefined || asked === undefined) return false;
  call.nothing({
    'Access-Control-Allow-Methods': asked,
    'Access-Control-Allow-Headers': headers['access-control-request-headers'] ?? '',
    'Access-Control-Max-Age': PREFLIGHT_SECONDS,
  });
  return true;
}

const PREFLIGHT_SECONDS = 600;

const LOOPBACK_NAMES: ReadonlySet<string> = new Set(['127.0.0.1', '[::1]']);

/** The origin of a URL, the same for all names of the loopback interface; undefined for a text that is not a URL. */
function originOf(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const url = new URL(text);
  if (LOOPBACK_NAMES.has(url.hostname)) url.hostname = 'localhost';
  return url.origin;
}

/** A browser shows a reply to a page of another origin only when the reply allows it. */
function letRead(origin: string, reply: ServerReply): void {
  addHeaders(reply, {
    'Access-Control-Allow-Origin': origin,
    'Access-Control-Expose-Headers': '*',
    Vary: 'Origin',
  });
}

export interface SwitchTimeouts extends LineTimeouts, RequestTimeouts {
  /** A connection that has not shown its protocol by then is closed, in milliseconds. */
  readonly firstByteMs: number;
}

const NO_LINES = 'lines over TCP carry no token; send the message by POST to /messages, with a token';

/** More white space than this before the first byte is left to the HTTP parser. */
const WHITE_BYTES_MAX = 1_024;

/**
 * Lets two protocols share a port. A connection whose first byte after white space begins a JSON
 * object, list or string is one of lines, with a byte order mark before it or not; any other is HTTP, and begins on the
 * fast path.
 */
export class ProtocolSwitch {
  private readonly undecided = new Set<Socket>();
  private readonly lineConnections = new Set<LineConnection>();
  private readonly lineSockets = new Set<Socket>();

  constructor(
    private readonly surface: LineSurface | undefined,
    private readonly timeouts: SwitchTimeouts,
    private readonly fastPath: FastPath,
    private readonly limit: ConnectionLimit,
    private readonly events?: CallEvents,
    private readonly access?: Access,
  ) {
    access?.onChange(() => this.lineConnections.forEach((connection) => this.checkLines(connection)));
  }

  /** Ends the connections that are idle or undecided at once, and each of the others after its answers. */
  close(): void {
    for (const socket of this.undecided) socket.destroy();
    for (const connection of this.lineConnections) connection.close();
  }

  /** Cuts all connections of lines. */
  cut(): void {
    for (const socket of this.lineSockets) socket.destroy();
  }

  /** @param socket new, with `allowHalfOpen` */
  accept(socket: Socket): void {
    let held: Buffer = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
      const protocol = this.surface === undefined ? 'http' : protocolOf(held);
      if (protocol === undefined) return;
      leave();
      if (protocol === 'http' || this.surface === undefined) {
        this.fastPath.accept(socket, held);
        return;
      }
      this.serveLines(socket, this.surface);
      // The socket keeps flowing, so its new reader gets these bytes synchronously. Pausing it, unshifting them and
      // resuming it does the same, and makes a new connection cost a fifth more.
      socket.emit('data', held.subarray(markBytesOf(held)));
    };
    const onEnd = (): void => void socket.end();
    const giveUp = setTimeout(() => socket.destroy(), this.timeouts.firstByteMs);
    const leave = (): void => {
      clearTimeout(giveUp);
      this.undecided.delete(socket);
      socket.off('data', onData).off('end', onEnd).off('close', leave);
    };
    this.undecided.add(socket);
    socket.on('error', ignore);
    socket.on('data', onData).on('end', onEnd).on('close', leave);
  }

  private serveLines(socket: Socket, surface: LineSurface): void {
    if (!this.limit.admits(socket)) {
      this.limit.refuse(socket);
      socket.end(`${JSON.stringify({ code: 'fail', payload: { message: TOO_MANY_CONNECTIONS } })}\n`);
      return;
    }
    const connection = new LineConnection(socket, surface, this.timeouts, this.events);
    this.lineConnections.add(connection);
    this.lineSockets.add(socket);
    socket.once('close', () => {
      this.lineConnections.delete(connection);
      this.lineSockets.delete(socket);
    });
    this.access?.count(undefined);
    this.checkLines(connection);
  }

  private checkLines(connection: LineConnection): void {
    if (this.access?.allows(undefined, 'write') === false) connection.refuseRest('notAllowed', NO_LINES);
  }
}

/** Undefined when a byte order mark and white space are all there is so far, and no more than is allowed. */
function protocolOf(bytes: Buffer): 'lines' | 'http' | undefined {
  if (bytes.length < MARK.length && bytes.equals(MARK.subarray(0, bytes.length))) return undefined;
  const text = bytes.subarray(markBytesOf(bytes));
  const first = text.findIndex((byte) => !WHITE.has(byte));
  if ((first < 0 ? text.length : first) > WHITE_BYTES_MAX) return 'http';
  if (first < 0) return undefined;
  return OPENING.has(text[first] ?? 0) ? 'lines' : 'http';
}

/** The length of the byte order mark that the bytes begin with, 0 without one. */
function markBytesOf(bytes: Buffer): number {
  return bytes.subarray(0, MARK.length).equals(MARK) ? MARK.length : 0;
}

/** Some tools write the byte order mark of UTF-8 before the first line. */
const MARK = Buffer.of(0xef, 0xbb, 0xbf);
const WHITE: ReadonlySet<number> = new Set(Buffer.from(' \t\r\n'));
const OPENING: ReadonlySet<number> = new Set(Buffer.from('{["'));
