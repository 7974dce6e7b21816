import { type IncomingHttpHeaders, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import type { Type } from 'protobufjs';
import { NOTE_HEADER } from '../../../../protocol/authors.js';
import type { Share } from '../../../../util/budget.js';
import type { Exchange, ExchangeListener } from '../../../../wire/grpc/exchange.js';
import { messageTooLarge } from '../../../../wire/grpc/frames.js';
import { GRPC, type GrpcError } from '../../../../wire/grpc/status.js';
import type { HttpCall } from '../../../../wire/http/httpCall.js';
import type { Ticket } from '../../../../wire/ticket.js';
import { requestsIn } from './jsonRequests.js';

const JSON_TYPE = 'application/json';

const HTTP_STATUS: Readonly<Record<number, number>> = {
  [GRPC.canceled]: 408,
  [GRPC.invalidArgument]: 400,
  [GRPC.deadlineExceeded]: 504,
  [GRPC.notFound]: 404,
  [GRPC.permissionDenied]: 403,
  [GRPC.resourceExhausted]: 429,
  [GRPC.failedPrecondition]: 412,
  [GRPC.outOfRange]: 400,
  [GRPC.unimplemented]: 501,
  [GRPC.unavailable]: 503,
  [GRPC.unauthenticated]: 401,
};

/** One call of the JSON gateway. Its requests are read once the whole body has arrived. */
export class GatewayExchange implements Exchange {
  readonly metadata: IncomingHttpHeaders;
  readonly connection: Socket;
  readonly ticket: Ticket;
  readonly arrivedAtMs = performance.now();
  isComplete = false;
  private requests: Iterator<Buffer, undefined> | undefined;
  private readonly share: Share;
  private hasHead = false;

  constructor(
    private readonly call: HttpCall,
    private readonly isStream: boolean,
  ) {
    const { headers } = call.request;
    this.connection = call.connection;
    this.ticket = call.ticket;
    this.share = call.budgets.arriving.open({ evict: () => this.abort() });
    this.metadata = {
      authorization: headers.authorization,
      token: headers['grpc-metadata-token'],
      hasleader: headers['grpc-metadata-hasleader'],
      [NOTE_HEADER]: headers[`grpc-metadata-${NOTE_HEADER}`] ?? headers[NOTE_HEADER],
      'grpc-timeout': headers['grpc-timeout'],
    };
  }

  start(listener: ExchangeListener, type: Type, bytesMax: number): void {
    const { call } = this;
    const { headers } = call.request;
    call.reply.on('drain', () => listener.drained());
    call.reply.once('close', () => {
      this.dropBody();
      listener.closed();
    });
    const take = (body: Buffer | 'not inflatable'): void => {
      if (!this.isOpen || this.hasHead) return;
      if (body === 'not inflatable') {
        call.text(400, 'The body is not valid in its Content-Encoding.');
        return;
      }
      this.requests = requestsIn(body.toString().trim() || (this.isStream ? '' : '{}'), type);
      this.isComplete = true;
      // A stream reads its requests one by one, for as long as it lasts.
      if (this.isStream) this.share.hold(2 * body.length);
      listener.readable();
    };
    if ((headers['content-length'] ?? headers['transfer-encoding']) === undefined) take(Buffer.alloc(0));
    else call.readBody({ bytesMax, format: this.isStream ? 'value' : 'json' }, take);
  }

  read(bytesMax: number): Buffer | undefined {
    const message = this.requests?.next().value;
    if (message === undefined || !this.isStream) this.dropBody();
    if (message !== undefined && message.length > bytesMax) throw messageTooLarge(message.length, bytesMax);
    return message;
  }

  write(piece: Buffer): boolean {
    const { call } = this;
    if (!this.hasHead) {
      const framing = call.request.httpVersion === '1.0' ? {} : { 'Transfer-Encoding': 'chunked' };
      call.answered('200');
      call.beginReply(200, { 'Content-Type': JSON_TYPE, ...framing });
      this.hasHead = true;
    }
    return call.reply.write(piece);
  }

  end(lastPiece: Buffer | string = '', status = 200): void {
    if (!this.isOpen) return;
    if (this.hasHead) this.call.reply.end(lastPiece);
    else this.call.send(status, JSON_TYPE, lastPiece, this.isComplete ? undefined : { Connection: 'close' });
  }

  fail({ code, message }: GrpcError): void {
    const status = HTTP_STATUS[code] ?? 500;
    const body = this.isStream
      ? { error: { grpc_code: code, http_code: status, message, http_status: STATUS_CODES[status] } }
      : { error: message, message, code };
    this.end(JSON.stringify(body), status);
  }

  abort(): void {
    this.connection.destroy();
  }

  /** `readBody` sends its own refusals. */
  private get isOpen(): boolean {
    return !this.call.isGone && (this.hasHead || !this.call.reply.headersSent);
  }

  private dropBody(): void {
    this.requests = undefined;
    this.share.release();
  }
}
