import { ServiceError } from '../../../../protocol/errors.js';
import { GRPC, GrpcError } from '../../../../wire/grpc/status.js';
import { sliceQueue } from '../../../../util/slices/sliceQueue.js';
import { etcdError } from '../errors.js';
import { EtcdCall } from './call.js';
import type { PieceStream } from './pieces.js';

/** Otherwise a client without a token could hold calls open for ever. */
const REQUEST_MS_MAX = 300_000;

/** A call with one request and one response. Its caller never hangs up after the response. */
export class UnaryCall extends EtcdCall {
  private hasRequest = false;
  /** A long response is encoded only as fast as the client reads it. */
  private unsent: Buffer[] | Iterator<Buffer | undefined> | undefined;

  readable(): void {
    const { method } = this.endpoint;
    if (this.hasRequest || this.isSettled || !('run' in method)) return;
    try {
      const request = this.nextRequest();
      if (request === undefined) {
        if (this.exchange.isComplete && !this.isAwaitingMemory)
          throw new GrpcError(GRPC.internal, 'the call has no request');
        return;
      }
      this.hasRequest = true;
      Promise.resolve(method.run(request as never, this)).then(
        (response) => this.answer(response),
        (error: unknown) => this.fail(error),
      );
    } catch (error) {
      this.fail(error);
    }
  }

  drained(): void {
    this.unreadSince = undefined;
    sliceQueue.add(() => this.writePiece());
  }

  cancel(status: GrpcError): void {
    if (this.isSettled) return;
    this.sendError(status);
    this.hangUp();
  }

  override checkTime(now: number): void {
    super.checkTime(now);
    if (!this.hasRequest && now - this.exchange.arrivedAtMs > REQUEST_MS_MAX)
      this.cancel(new GrpcError(GRPC.deadlineExceeded, 'the request has not arrived in time'));
  }

  override closed(): void {
    this.unsent = undefined;
    super.closed();
  }

  private answer(response: object): void {
    if (this.isSettled) return;
    const { encode, response: type, budgets } = this.endpoint;
    try {
      const produce = (): Buffer[] | PieceStream =>
        encode(type, response, budgets.eventBatches, (bytes) => this.ticket.reply.tryCache(bytes));
      const encoding = produce();
      if (Array.isArray(encoding)) this.send(encoding);
      else
        this.ticket.reply.begin(produce).then(
          (pieces) => this.send(pieces),
          // "Too many requests" tells a client that nothing was done, which is certain only for a read.
          (error: unknown) =>
            this.fail(
              error instanceof ServiceError && this.method !== 'KV/Range' ? etcdError('timedOut') : error,
            ),
        );
    } catch (error) {
      this.fail(error);
    }
  }

  private send(pieces: Buffer[] | Iterable<Buffer | undefined>): void {
    if (this.isSettled) return;
    this.settle();
    this.dropListeners();
    this.unsent = Array.isArray(pieces) ? pieces : pieces[Symbol.iterator]();
    if (this.writePiece()) sliceQueue.begin(() => this.writePiece());
  }

  /** @returns whether another piece can be written now */
  private writePiece(): boolean {
    const { unsent, exchange } = this;
    if (unsent === undefined) return false;
    const next = Array.isArray(unsent) ? { value: unsent.shift(), done: unsent.length === 0 } : unsent.next();
    const piece = next.value as Buffer | undefined;
    if (next.done !== true) return piece === undefined || exchange.write(piece);
    this.unsent = undefined;
    exchange.end(piece);
    return false;
  }

  private fail(error: unknown): void {
    if (this.isSettled) return;
    this.sendError(error);
    this.dropListeners();
  }

  private sendError(error: unknown): void {
    const status = this.statusOf(error);
    this.ticket.release();
    this.settle(status);
    this.exchange.fail(status);
  }
}
