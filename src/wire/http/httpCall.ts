import { STATUS_CODES, type OutgoingHttpHeaders } from 'node:http';
import { ignore } from '../net/connections.js';
import { sliceQueue } from '../../util/slices/sliceQueue.js';
import { bytesOf, codingOf, readRequestBody, gzipped } from './body.js';
import { type AnswerMemory, UnfinishedReply } from './limits.js';
import {
  lengthMissing,
  NO_EMBEDDING,
  NO_HEADERS,
  noRoom,
  tooLarge,
  unknownCoding,
  type Refusal,
  type ServerReply,
  type ServerRequest,
} from './message.js';
import { failedPrecondition } from './preconditions.js';
import { heapTooSmall, type RequestFormat } from './requestMemory.js';
import type { Socket } from 'node:net';
import type { Budgets } from './budgets.js';

/** The client's side of a call, as services see it. */
export interface Caller {
  /**
   * The listener is called once if the client disconnects before the response, or immediately if it already has. It is
   * never called after the response.
   */
  onHangUp(listener: () => void): void;
  /** Counts the objects that the answer will be built from towards the limit on unread replies. */
  readonly answerMemory?: AnswerMemory | undefined;
}

export type CountedCall = Pick<ClientCall, 'surface' | 'method' | 'startedAt'>;

/**
 * Receives the events of all client and peer calls, on every API; must not throw. Each counted call starts once and
 * ends once, as `answered`, `failed` or `abandoned`.
 */
export interface CallEvents {
  started(call: CountedCall): void;
  /** @param outcome a label from a bounded set, such as `ok` or `503` */
  answered(call: CountedCall, outcome: string): void;
  /** The client received a fault or an error reply, built from this error. */
  failed(call: CountedCall, error: unknown): void;
  /** The client disconnected before the response. */
  abandoned(call: CountedCall): void;
  /** A bug: an error that is not meant for a client. */
  internalError(call: CountedCall, error: unknown): void;
}

/** Ignores all events; the default when nothing observes the calls. */
export const noCallEvents: CallEvents = {
  started: () => undefined,
  answered: () => undefined,
  failed: () => undefined,
  abandoned: () => undefined,
  internalError: () => undefined,
};

/**
 * One client call on any API, from arrival to response. It is answered once, detects a client disconnect, and publishes
 * its outcome.
 */
export class ClientCall implements Caller {
  /** The API, such as `xmlrpc`, and the method called; both from bounded sets. Empty until `begin`. */
  surface = '';
  method = '';
  /** For the event listener: when the call began, by the listener's clock. */
  startedAt = 0;
  private state: 'waiting' | 'answered' | 'hung up' = 'waiting';
  private listeners: (() => void)[] = NO_LISTENERS;
  /** The open calls on its connection. */
  private readonly openCalls: ClientCall[];
  private releaseRequest: (() => void) | null = null;

  constructor(
    readonly connection: Socket,
    private readonly events: CallEvents,
    readonly budgets: Budgets,
  ) {
    if (connection.destroyed) this.state = 'hung up';
    this.openCalls = openCallsOf(connection);
    this.openCalls.push(this);
  }

  /** Whether the call has been answered, or its client has disconnected. */
  get isOver(): boolean {
    return this.state !== 'waiting';
  }

  /** Starts counting the call. */
  begin(surface: string, method: string): void {
    this.surface = surface;
    this.method = method;
    this.events.started(this);
    if (this.state === 'hung up') this.events.abandoned(this);
  }

  onHangUp(listener: () => void): void {
    if (this.state === 'hung up') this.notify(listener);
    else if (this.state === 'waiting') this.listeners = [...this.listeners, listener];
  }

  /** Reserves the heap that this request needs until the call is over. Returns false if there is no room. */
  admit(request: Buffer | string, format: RequestFormat): boolean {
    const release = (this.releaseRequest = this.budgets.requests.reserve(request, format));
    if (this.state !== 'waiting') release?.();
    return release !== null;
  }

  /** The answer is being sent. Has no effect once the call is over. */
  answered(outcome: string): void {
    if (this.settle()) this.events.answered(this, outcome);
  }

  /** An error is being sent as the answer. Has no effect once the call is over. */
  failed(error: unknown): void {
    if (this.settle()) this.events.failed(this, error);
  }

  /** Reports an error that its client must not see. Never throws. */
  internalError(error: unknown): void {
    try {
      this.events.internalError(this, error);
    } catch {
      // A listener that throws cannot be reported; the call is answered anyway.
    }
  }

  private settle(): boolean {
    const isFirst = this.state === 'waiting';
    if (isFirst) this.state = 'answered';
    this.releaseRequest?.();
    this.listeners = NO_LISTENERS;
    const position = this.openCalls.indexOf(this);
    if (position >= 0) this.openCalls.splice(position, 1);
    return isFirst && this.surface !== '';
  }

  /** The connection has closed. */
  hangUp(): void {
    if (this.state !== 'waiting') return;
    const { listeners } = this;
    this.state = 'hung up';
    this.releaseRequest?.();
    this.listeners = NO_LISTENERS;
    if (this.surface !== '') this.events.abandoned(this);
    for (const listener of listeners) this.notify(listener);
  }

  private notify(listener: () => void): void {
    try {
      listener();
    } catch (error) {
      this.internalError(error);
    }
  }
}

const NO_LISTENERS: (() => void)[] = [];

/** One listener for each connection, because a client may have many calls on one. */
const openCalls = new WeakMap<Socket, ClientCall[]>();

function openCallsOf(connection: Socket): ClientCall[] {
  const known = openCalls.get(connection);
  if (known !== undefined) return known;
  const calls: ClientCall[] = [];
  openCalls.set(connection, calls);
  connection.once('close', () => {
    for (const call of calls.splice(0)) call.hangUp();
  });
  return calls;
}

const TEXT = 'text/plain; charset=utf-8';
const READ_HEADERS = { 'Cache-Control': 'no-store', ...NO_EMBEDDING };

/** Pieces up to this total size are copied into one buffer, which costs less than several writes. */
const COPIED_BYTES_MAX = 16 * 1024;
/** Long bodies are written in slices of about this size. */
const SLICE_BYTES = 64 * 1024;

type Piece = string | Uint8Array;

/** The limits of a body. */
interface BodyLimits {
  readonly bytesMax: number;
  /** How the body is decoded. If this is given, the body is refused while the heap has no room for the result. */
  readonly format?: RequestFormat | undefined;
}

/** One HTTP request and its response, for every API that is served over HTTP. */
export class HttpCall extends ClientCall {
  /** What {@link answerMemory} has returned, if it was used. */
  reserved: UnfinishedReply | undefined;
  /** The path as it was sent, without the query; its percent signs are not decoded. */
  readonly path: string;
  /** Whether the request only reads: GET or HEAD. */
  readonly isRead: boolean;

  constructor(
    readonly request: ServerRequest,
    readonly reply: ServerReply,
    events: CallEvents,
    budgets: Budgets,
  ) {
    super(request.socket, events, budgets);
    const { method, url = '/' } = request;
    const queryAt = url.indexOf('?');
    this.path = queryAt === -1 ? url : url.slice(0, queryAt);
    this.isRead = method === 'GET' || method === 'HEAD';
    if (request.wholeBody !== undefined) return;
    // A connection that breaks is noticed by its closing.
    request.on('error', ignore);
    reply.on('error', ignore);
  }

  get answerMemory(): UnfinishedReply | undefined {
    // Memory that is reserved after the reply has closed would never be released.
    if (this.isGone || this.reply.headersSent) return undefined;
    if (this.reserved === undefined) {
      const reserved = (this.reserved = new UnfinishedReply(this.budgets.replies));
      this.reply.once('close', () => reserved.release());
    }
    return this.reserved;
  }

  /** Whether the client has disconnected, so that a response would be lost. */
  get isGone(): boolean {
    return this.connection.destroyed;
  }

  /**
   * Reads the body and passes it to `done`. A body that is too large, of unknown length or in an unknown content coding
   * is refused here. Nothing is called if the client disconnects first.
   */
  readBody({ bytesMax, format }: BodyLimits, done: (body: Buffer | 'not inflatable') => void): void {
    const { method, headers } = this.request;
    const length = headers['content-length'];
    if (length === undefined && method === 'POST' && headers['transfer-encoding'] === undefined)
      this.refuse(lengthMissing);
    else if (codingOf(this.request) === undefined) this.refuse(unknownCoding(headers['content-encoding']));
    else if (Number(length ?? 0) > bytesMax) this.refuse(tooLarge(bytesMax));
    else
      readRequestBody(this.request, this.reply, bytesMax, this.budgets, (body) => {
        if (body === 'too large') this.refuse(tooLarge(bytesMax));
        else if (body === 'no room') this.refuse(noRoom);
        else if (typeof body === 'string' || format === undefined || this.admit(body, format)) done(body);
        else this.refuse({ status: 503, reason: `overloaded: ${heapTooSmall}` });
      });
  }

  /** Answers with one line of plain text. */
  text(status: number, line: string, headers = NO_HEADERS): void {
    this.send(status, TEXT, `${line}\n`, headers);
  }

  /** Answers without a body: 204 for success, or 304 when the client already has it. */
  nothing(headers = NO_HEADERS, status: 204 | 304 = 204): void {
    this.answered(String(status));
    this.beginReply(status, headers);
    this.reply.end();
  }

  /**
   * Answers 304 or 412 if a condition of this GET or HEAD is false. Every method here that sends a body checks this.
   * @param headers those of the successful response, with its `ETag` if it has one
   */
  answersPrecondition(headers: OutgoingHttpHeaders): boolean {
    const status = this.isRead ? failedPrecondition(this.request.headers, headers['ETag']) : undefined;
    if (status === 304) this.nothing(headers, 304);
    else if (status === 412) this.text(412, 'If-Match does not name the current ETag.');
    return status !== undefined;
  }

  /** Writes the head of a response, whose body the caller writes to {@link reply}. */
  beginReply(status: number, headers: OutgoingHttpHeaders): void {
    // A body that was not read must not be mistaken for the next request.
    this.request.resume();
    this.reply.writeHead(status, this.isRead ? Object.assign({}, READ_HEADERS, headers) : headers);
  }

  /** Answers with this body, in one write. */
  send(status: number, contentType: string, body: string | Uint8Array, headers = NO_HEADERS): void {
    if (status < 300 && this.answersPrecondition(headers)) return;
    this.writeHead(status, contentType, Buffer.byteLength(body), headers);
    this.reply.end(body);
  }

  /**
   * Responds with the concatenated pieces, respecting backpressure and yielding to other work.
   * @param pieces must not change from now on. Text that is sent only once is best left as text: V8 runs a full garbage
   *   collection for every 64 MiB of new buffers
   * @param shared whether other replies hold the same pieces: then it is worth compressing them for clients that accept
   *   gzip
   * @returns false if the limit on unread responses is reached; nothing is sent then
   */
  sendPieces(
    status: number,
    contentType: string,
    pieces: readonly Piece[],
    shared = false,
    headers = NO_HEADERS,
  ): boolean {
    if (lengthOf(pieces) <= COPIED_BYTES_MAX) {
      this.send(
        status,
        contentType,
        pieces.length === 1 ? (pieces[0] ?? '') : Buffer.concat(pieces.map(bytesOf)),
        headers,
      );
      return true;
    }
    // The reply has already closed, so its pieces would never be released.
    if (this.isGone) return true;
    if (status < 300 && this.answersPrecondition(headers)) return true;
    const release = this.budgets.replies.open(
      pieces.map((piece) => (typeof piece === 'string' ? { length: Buffer.byteLength(piece) } : piece)),
    );
    if (release === null) return false;
    this.reply.once('close', release);
    if (shared && this.acceptsGzip()) {
      gzipped(pieces.map(bytesOf)).then(
        (stream) => this.writePieces(status, contentType, stream, { 'Content-Encoding': 'gzip' }),
        () => this.writePieces(status, contentType, pieces),
      );
    } else this.writePieces(status, contentType, pieces, headers);
    return true;
  }

  /** Answers with the reason as plain text and closes the connection, however much of the body has arrived. */
  refuse({ status, reason }: Refusal, headers = NO_HEADERS): void {
    // For a refusal, clients such as Python's `xmlrpc.client` show only the status line.
    this.reply.statusMessage = `${STATUS_CODES[status] ?? ''}: ${reason.replace(/[^\x20-\x7e]/g, '?')}`;
    this.text(status, reason, { Connection: 'close', ...headers });
  }

  /** Whether the client has said that it accepts gzip (RFC 9110, section 12.5.3). */
  acceptsGzip(): boolean {
    const accepted = this.request.headers['accept-encoding'] ?? [];
    return [accepted]
      .flat()
      .flatMap((codings) => codings.toLowerCase().split(','))
      .some((coding) => /^\s*gzip\s*(;\s*q=(1(\.0*)?|0\.\d*[1-9]\d*)\s*)?$/.test(coding));
  }

  private writePieces(
    status: number,
    contentType: string,
    pieces: readonly Piece[],
    headers = NO_HEADERS,
  ): void {
    if (this.isGone) return;
    this.writeHead(status, contentType, lengthOf(pieces), headers);
    writeInSlices(this.reply, pieces, () => this.reply.end());
  }

  private writeHead(status: number, contentType: string, length: number, headers = NO_HEADERS): void {
    this.answered(String(status));
    const own = { 'Content-Type': contentType, 'Content-Length': length };
    this.beginReply(status, headers === NO_HEADERS ? own : { ...headers, ...own });
  }
}

/** The part of a reply, or of a socket, that {@link writeInSlices} uses. */
type Output = Pick<ServerReply, 'destroyed' | 'write' | 'cork' | 'uncork' | 'on' | 'off'>;

/**
 * Writes the pieces as fast as the client reads them. A slice is one system call, which copies it, and on a loopback
 * connection also delivers it.
 *
 * @param finish called after the last piece, unless the client is gone by then
 */
export function writeInSlices(output: Output, pieces: readonly Piece[], finish: () => void): void {
  let next = 0;
  const slice = (): boolean => {
    if (output.destroyed) return false;
    let bytes = 0;
    let hasRoom = true;
    output.cork();
    for (; next < pieces.length && bytes < SLICE_BYTES; next += 1) {
      const piece = pieces[next] ?? Buffer.alloc(0);
      bytes += piece.length;
      hasRoom = output.write(piece);
    }
    if (next === pieces.length) finish();
    output.uncork();
    if (next === pieces.length) return false;
    if (hasRoom) return true;
    awaitDrain(output, () => sliceQueue.add(slice));
    return false;
  };
  // Producing the pieces may have used up the time budget of this event-loop iteration.
  if (lengthOf(pieces) <= SLICE_BYTES) slice();
  else sliceQueue.add(slice);
}

function awaitDrain(output: Output, resume: () => void): void {
  const settle = (): void => {
    output.off('drain', drained);
    output.off('close', settle);
  };
  const drained = (): void => {
    settle();
    resume();
  };
  output.on('drain', drained);
  output.on('close', settle);
}

function lengthOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, piece) => sum + Buffer.byteLength(piece), 0);
}
