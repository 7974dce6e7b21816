import { GRPC, GrpcError } from '../../../../wire/grpc/status.js';
import { type AnswerMemory, UnfinishedReply } from '../../../../wire/http/limits.js';
import { UNCOUNTED_BYTES } from '../../../../wire/http/longReply.js';
import { alwaysInSlices } from '../../../../util/slices/inSlices.js';
import type { Sliced } from '../../../../util/slices/sliced.js';
import { sliceQueue } from '../../../../util/slices/sliceQueue.js';
import { etcdError } from '../errors.js';
import { EtcdCall } from './call.js';
import { lengthOf, type PieceStream } from './pieces.js';

/** Otherwise a client without a token could hold calls open for ever. */
const REQUEST_MS_MAX = 300_000;

/** A call with one request and one response. Its caller never hangs up after the response. */
export class UnaryCall extends EtcdCall implements AnswerMemory {
  readonly answerMemory: AnswerMemory = this;
  private hasRequest = false;
  private held: UnfinishedReply | undefined;
  private unsent: Buffer[] | undefined;

  readable(): void {
    const { method } = this.endpoint;
    if (this.hasRequest || this.isSettled || !('run' in method)) return;
    try {
      const request = this.nextRequest();
      if (request === undefined) {
        if (this.exchange.isComplete) throw new GrpcError(GRPC.internal, 'the call has no request');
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
    this.fail(status);
    this.hangUp();
  }

  override checkTime(now: number): void {
    super.checkTime(now);
    if (!this.hasRequest && now - this.exchange.arrivedAtMs > REQUEST_MS_MAX)
      this.cancel(new GrpcError(GRPC.deadlineExceeded, 'the request has not arrived in time'));
  }

  override closed(): void {
    this.held?.release();
    this.unsent = undefined;
    super.closed();
  }

  reserve(bytes: number): boolean {
    this.requireClient();
    return (this.held ??= new UnfinishedReply(this.endpoint.budgets.replies)).reserve(bytes);
  }

  async waitFor(bytes: number): Promise<boolean> {
    this.requireClient();
    return (this.held ??= new UnfinishedReply(this.endpoint.budgets.replies)).waitFor(bytes);
  }

  /** Stops the work on a response that nobody waits for. */
  private requireClient(): void {
    if (this.isSettled) throw new GrpcError(GRPC.canceled, 'context canceled');
  }

  private answer(response: object): void {
    if (this.isSettled) return;
    try {
      const encoding = this.endpoint.encode(this.endpoint.response, response);
      const pieces = Array.isArray(encoding) ? encoding : alwaysInSlices(this.collect(encoding));
      if (Array.isArray(pieces)) this.send(pieces);
      else pieces.then((all) => this.send(all)).catch((error: unknown) => this.fail(error));
    } catch (error) {
      this.fail(error);
    }
  }

  private *collect(stream: PieceStream): Sliced<Buffer[]> {
    const pieces: Buffer[] = [];
    yield;
    for (const piece of stream) {
      this.requireClient();
      if (piece !== undefined) pieces.push(piece);
      yield;
    }
    return pieces;
  }

  private send(pieces: Buffer[]): void {
    if (this.isSettled) return;
    const reserved = this.held?.bytes ?? 0;
    const unreserved = lengthOf(pieces) - reserved;
    // Base64 may make an answer larger than the memory that it was granted. It exists now, and is not refused for that.
    if (unreserved > 0 && unreserved < reserved) this.held?.exceed(unreserved);
    // "Too many requests" tells a client that nothing was done, which is certain only for a read.
    else if (unreserved > UNCOUNTED_BYTES && !this.reserve(unreserved))
      throw etcdError(this.method === 'KV/Range' ? 'tooManyRequests' : 'timedOut');
    this.settle();
    this.unsent = pieces;
    if (this.writePiece()) sliceQueue.begin(() => this.writePiece());
  }

  /** @returns whether another piece can be written now */
  private writePiece(): boolean {
    const piece = this.unsent?.shift();
    if (piece === undefined) return false;
    if (this.unsent?.length !== 0) return this.exchange.write(piece);
    this.exchange.end(piece);
    return false;
  }

  private fail(error: unknown): void {
    if (this.isSettled) return;
    const status = this.statusOf(error);
    this.held?.release();
    this.settle(status);
    this.exchange.fail(status);
  }
}
