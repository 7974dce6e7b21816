import { STATUS_CODES, type OutgoingHttpHeaders } from 'node:http';
import { messageOf } from '../../util/errors.js';
import type { Budgets, WaitPolicy } from '../budgets.js';
import { ignore } from '../net/connections.js';
import type { RequestFormat } from '../requestSize.js';
import { FREE_REPLY_BYTES, type MeasuredReply } from '../replyMemory.js';
import { bytesOf, codingOf, gzipped } from './body.js';
import { type CallEvents, ClientCall } from './clientCall.js';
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
import { inflateBody, receiveBody } from './requestBody.js';
import { finishing, lengthOf, type Piece, type ReplyBody, writeInSlices } from './slicedWrite.js';

const HALF_CLOSED_MS_MAX = 1_000;
const TEXT = 'text/plain; charset=utf-8';
const READ_HEADERS = { 'Cache-Control': 'no-store', ...NO_EMBEDDING };

interface BodyOptions {
  readonly bytesMax: number;
  readonly format: RequestFormat;
  /** May answer a call that was not admitted, and then returns true. The default answer is 503. */
  readonly answersRefusal?: (error: unknown) => boolean;
}

/** One HTTP request and its response, for every API that is served over HTTP. */
export class HttpCall extends ClientCall {
  /** The first part of the body, once that has arrived. */
  bodyStart: Buffer | undefined;
  /** Set while {@link readBody} waits for the client. */
  evictBody: (() => void) | undefined;
  /** The path as it was sent, without the query; its percent signs are not decoded. */
  readonly path: string;
  /** Whether the request only reads: GET or HEAD. */
  readonly isRead: boolean;
  private knownPolicy:
    { readonly bodyStart: Buffer | undefined; readonly waitPolicy: WaitPolicy } | undefined;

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
    this.bodyStart = request.wholeBody;
    if (request.wholeBody !== undefined) return;
    // A connection that breaks is noticed by its closing.
    request.on('error', ignore);
    reply.on('error', ignore);
  }

  override waitPolicy(): WaitPolicy {
    const { url = '/', headers } = this.request;
    const { bodyStart } = this;
    if (this.knownPolicy === undefined || this.knownPolicy.bodyStart !== bodyStart)
      this.knownPolicy = { bodyStart, waitPolicy: this.budgets.waitPolicyOf({ url, headers, bodyStart }) };
    return this.knownPolicy.waitPolicy;
  }

  override progress(of: 'body' | 'reply'): number | undefined {
    if (of === 'reply') return super.progress(of);
    const isAwaited = this.request.complete === false && !this.connection.isPaused();
    return isAwaited ? this.connection.bytesRead : undefined;
  }

  /** A client that half-closes counts as gone. */
  override hasLeft(): boolean {
    return this.isGone || this.connection.readableEnded;
  }

  override evict(of?: 'body' | 'reply'): void {
    if (of === 'body' && this.evictBody !== undefined) this.evictBody();
    else super.evict();
  }

  watchReply(): void {
    if (this.isGone || (this.isOver && this.reply.headersSent)) this.ticket.release();
    else this.reply.once('close', () => this.ticket.release());
  }

  /** Whether the client has disconnected, so that a response would be lost. */
  get isGone(): boolean {
    return this.connection.destroyed;
  }

  /**
   * Reads the body and passes it to `done` once the call is admitted. A body that is too large, of unknown length or in an
   * unknown content coding is refused here. The limit applies to the body both as sent and as inflated. Nothing is called
   * if the client disconnects first.
   */
  readBody(options: BodyOptions, done: (body: Buffer | 'not inflatable') => void): void {
    const { bytesMax, format, answersRefusal } = options;
    const { method, headers, wholeBody } = this.request;
    const length = headers['content-length'];
    const coding = codingOf(this.request);
    const refused = (error: unknown): void => {
      if (this.isGone || answersRefusal?.(error) === true) return;
      this.refuse({ status: 503, reason: messageOf(error) });
    };
    const admit = (body: Buffer | 'too large' | 'no room' | 'not inflatable'): void => {
      if (body === 'too large') this.refuse(tooLarge(bytesMax));
      else if (body === 'no room') this.refuse(noRoom);
      else if (body === 'not inflatable') done(body);
      else {
        if (coding === 'zipped') this.bodyStart = body;
        const wait = this.ticket.admit(body, format);
        if (wait === undefined) done(body);
        else wait.then(() => done(body), refused);
      }
    };
    if (length === undefined && method === 'POST' && headers['transfer-encoding'] === undefined)
      this.refuse(lengthMissing);
    else if (coding === undefined) this.refuse(unknownCoding(headers['content-encoding']));
    else if (Number(length ?? 0) > bytesMax) this.refuse(tooLarge(bytesMax));
    else if (wholeBody !== undefined) admit(wholeBody);
    else
      receiveBody(this, bytesMax)
        .then(async (body) =>
          typeof body === 'string' || coding === 'identity' ? body : inflateBody(this, body, bytesMax),
        )
        .then(admit, refused);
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
   * Responds with the concatenated pieces, no faster than the client reads them.
   * @param body text that is sent only once is best left as text: V8 runs a full garbage collection for every 64 MiB of
   *   new buffers
   * @param sharing for a body whose pieces other replies may hold too: then it is worth holding and compressing them
   * @returns rejects with the refusal of the call or with the error of `body`; nothing has been sent then
   */
  async sendPieces(
    status: number,
    contentType: string,
    body: ReplyBody,
    headers = NO_HEADERS,
    sharing?: { readonly wholeBytesMax: number | undefined; isShared(): boolean },
  ): Promise<void> {
    if (status < 300 && this.answersPrecondition(headers)) return;
    const isShort = typeof body !== 'function' && lengthOf(body) <= FREE_REPLY_BYTES;
    const { pieces, length } = isShort
      ? { pieces: body, length: lengthOf(body) }
      : await this.measure(body, sharing?.wholeBytesMax);
    if (this.isGone) return;
    const whole = Array.isArray(pieces) ? (pieces as readonly Piece[]) : undefined;
    const write = (): void => this.writePieces(status, contentType, pieces, length, headers);
    // One copy costs less than several writes.
    if (whole !== undefined && length <= FREE_REPLY_BYTES)
      this.send(
        status,
        contentType,
        whole.length === 1 ? (whole[0] ?? '') : Buffer.concat(whole.map(bytesOf)),
        headers,
      );
    else if (whole !== undefined && sharing?.isShared() === true && this.acceptsGzip())
      gzipped(whole.map(bytesOf)).then(
        (stream) =>
          this.writePieces(status, contentType, stream, lengthOf(stream), { 'Content-Encoding': 'gzip' }),
        write,
      );
    else write();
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

  private async measure(body: ReplyBody, wholeBytesMax: number | undefined): Promise<MeasuredReply<Piece>> {
    const { connection } = this;
    // A client that closes its side during a wait for memory, or a long first pass, has most likely given up.
    if (this.budgets.replies.waiting === 0) finishing.add(connection);
    const timer = setTimeout(() => {
      if (finishing.delete(connection) && connection.readableEnded) connection.end();
    }, HALF_CLOSED_MS_MAX).unref();
    try {
      if (typeof body === 'function') return await this.ticket.reply.measure(body, wholeBytesMax);
      await this.ticket.reply.keep(body);
      return { pieces: body, length: lengthOf(body) };
    } finally {
      clearTimeout(timer);
      finishing.delete(connection);
    }
  }

  private writePieces(
    status: number,
    contentType: string,
    pieces: Iterable<Piece>,
    length: number,
    headers: OutgoingHttpHeaders,
  ): void {
    if (this.isGone) return;
    this.writeHead(status, contentType, length, headers);
    const { connection, reply } = this;
    finishing.add(connection);
    writeInSlices(reply, this.request.method === 'HEAD' ? [] : pieces, () => {
      finishing.delete(connection);
      reply.end();
    });
  }

  private writeHead(status: number, contentType: string, length: number, headers = NO_HEADERS): void {
    this.answered(String(status));
    const contentHeaders = { 'Content-Type': contentType, 'Content-Length': length };
    this.beginReply(status, headers === NO_HEADERS ? contentHeaders : { ...headers, ...contentHeaders });
  }
}
