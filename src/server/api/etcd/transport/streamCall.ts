import { ServiceError } from '../../../../protocol/errors.js';
import type { Share } from '../../../../util/budget.js';
import type { GrpcError } from '../../../../wire/grpc/status.js';
import { sliceQueue } from '../../../../util/slices/sliceQueue.js';
import type { EtcdContext, Inlet, Outlet } from '../method.js';
import { pushAll } from '../../../../util/arrays.js';
import { EtcdCall } from './call.js';
import { longEventsOf, type PieceStream } from './pieces.js';

/** After this many requests of one stream, other work gets a turn. */
const REQUESTS_PER_SLICE = 32;

/** While the streams are crowded, a stream is aborted unless its client reads the last write within this time. */
const STALLED_MS = 2_000;
/** The streams of a connection take turns, so it is also enough that the client reads this much of them together. */
const READING_BYTES = 1024 * 1024;

/** A response that is encoded only as fast as the client reads it. */
interface LongResponse {
  readonly pieces: PieceStream;
  readonly batches: number;
}

/** A call with any number of responses. Its caller hangs up however it ends. */
export class StreamCall extends EtcdCall implements Outlet {
  private readonly budget = this.endpoint.streams;
  private readonly queue = this.exchange.backlog && this.budget.queueBehind(this.exchange.backlog);
  private inlet: Inlet | undefined;
  private input: 'ready' | 'busy' | 'ended' = 'ready';
  private requests = 0;
  private readonly unsent: (Buffer | LongResponse)[] = [];
  private isEncoding = false;
  /** Something was held back because the streams were crowded, or the connection had a backlog. */
  private needsRoom = false;
  /** For the responses that wait to be written, and for the piece of a long response that was written last. */
  private queuedShare: Share | undefined;
  private pieceShare: Share | undefined;
  private isBlocked = false;
  private notedProgress = 0;
  private isFinished = false;
  private status: GrpcError | undefined;

  get isFull(): boolean {
    if (this.isBusy) return true;
    if (this.budget.isCrowded) this.needsRoom = true;
    return this.budget.isCrowded;
  }

  /** @returns false if the method has refused the call */
  open(method: { readonly open: (outlet: Outlet, context: EtcdContext) => Inlet }): boolean {
    this.guarded(() => (this.inlet = method.open(this, this)));
    return !this.isSettled;
  }

  readable(): void {
    this.guarded(() => {
      while (this.input === 'ready' && !this.isSettled && !this.isBusy) {
        const request = this.nextRequest();
        if (request !== undefined) this.receive(request);
        else if (this.exchange.isComplete && !this.isAwaitingMemory) {
          this.input = 'ended';
          this.inlet?.end?.();
        } else return;
      }
    });
  }

  send(response: object): void {
    if (!this.isSettled) this.guarded(() => this.encode(response));
  }

  end(error?: unknown): void {
    if (this.isSettled) return;
    this.status = error === undefined ? undefined : this.statusOf(error);
    this.settle(this.status);
    this.hangUp();
    this.flush();
  }

  cancel(status: GrpcError): void {
    this.end(status);
  }

  abort(): void {
    this.discard();
    this.exchange.abort();
  }

  drained(): void {
    this.unreadSince = undefined;
    this.noteReading(performance.now());
    sliceQueue.add(() => {
      this.isBlocked = false;
      this.pieceShare?.release();
      // The stream that has waited longest gets the room before this one can take it again.
      if (this.hasRoom) for (const next of this.queue ?? []) if (next.wake()) break;
      this.resume();
      return false;
    });
  }

  override checkTime(now: number): void {
    super.checkTime(now);
    if (this.isBlocked && Math.abs((this.exchange.ownProgress ?? 0) - this.notedProgress) >= READING_BYTES)
      this.noteReading(now);
    if (this.budget.isCrowded) this.budget.crowdedAtMs = now;
    const { crowdedAtMs, behind } = this.budget;
    if (crowdedAtMs === now && this.isBlocked && now - (behind.get(this)?.sinceMs ?? now) > STALLED_MS)
      this.abort();
    else this.wake();
  }

  wake(): boolean {
    if (!this.needsRoom || !this.hasRoom) return false;
    this.needsRoom = false;
    this.resume();
    return true;
  }

  override closed(): void {
    this.discard();
    super.closed();
  }

  private get isBusy(): boolean {
    return this.isBlocked || this.unsent.length > 0 || this.isFinished;
  }

  private get hasRoom(): boolean {
    return this.budget.hasRoomBehind(this.exchange.backlog);
  }

  private noteReading(now: number): void {
    const { behind } = this.budget;
    this.notedProgress = this.exchange.ownProgress ?? 0;
    if (behind.delete(this)) behind.set(this, { sinceMs: now });
  }

  private receive(request: object): void {
    const result = this.inlet?.receive(request as never);
    const endsSlice = (this.requests += 1) % REQUESTS_PER_SLICE === 0;
    if (!(result instanceof Promise)) this.ticket.endWork();
    if (!(result instanceof Promise) && !endsSlice) return;
    this.input = 'busy';
    const proceed = (): false => {
      this.ticket.endWork();
      this.input = 'ready';
      this.readable();
      return false;
    };
    Promise.resolve(result).then(endsSlice ? () => sliceQueue.add(proceed) : proceed, (error: unknown) =>
      this.end(error),
    );
  }

  private encode(response: object): void {
    if (this.isFinished) return;
    const encoding = this.endpoint.encode(
      this.endpoint.response,
      response,
      this.endpoint.budgets.eventBatches,
    );
    const batches = longEventsOf(response)?.batches.length;
    if (batches !== undefined && !Array.isArray(encoding)) {
      this.budget.listedBatches += batches;
      this.unsent.push({ pieces: encoding, batches });
      this.write();
      return;
    }
    const pieces = Array.isArray(encoding) ? encoding : [...encoding].filter((piece) => piece !== undefined);
    pushAll(this.unsent, pieces);
    this.write();
    if (this.isBusy) this.count((this.queuedShare ??= this.budget.unread.open()), pieces);
  }

  /** At the limit on unread bytes, the slowest streams are aborted. Their clients reconnect and resume. */
  private count(share: Share, pieces: readonly Buffer[]): void {
    const { behind, unread } = this.budget;
    if (!behind.has(this)) behind.set(this, { sinceMs: performance.now() });
    for (const piece of pieces) share.force(piece);
    for (const slowest of behind.keys()) {
      if (unread.used <= unread.capacity || behind.size === 1) return;
      slowest.abort();
      if (slowest === this) return;
    }
  }

  private write(): void {
    for (let next; !this.isBlocked && !this.isEncoding && (next = this.unsent[0]) !== undefined;)
      if (Buffer.isBuffer(next)) {
        this.unsent.shift();
        this.isBlocked = !this.exchange.write(next);
      } else {
        const response = next;
        this.isEncoding = true;
        sliceQueue.add(() => (this.isEncoding = this.encodeSome(response)) || this.afterEncoding(response));
      }
  }

  /** Sends the next piece of a long response. Returns whether another piece can follow now. */
  private encodeSome({ pieces, batches }: LongResponse): boolean {
    if (this.isFinished) return false;
    if (!this.hasRoom) {
      this.needsRoom = true;
      this.queue?.add(this);
      return false;
    }
    this.queue?.delete(this);
    try {
      const { done, value: piece } = pieces.next();
      if (done === true) {
        this.unsent.shift();
        this.budget.listedBatches -= batches;
      } else if (piece !== undefined && !this.exchange.write(piece)) {
        this.isBlocked = true;
        this.count((this.pieceShare ??= this.budget.unread.open()), [piece]);
      }
      return done !== true && !this.isBlocked;
    } catch (error) {
      // A message that has begun cannot be ended. If its revision is gone, the client learns that when it resumes.
      if (!(error instanceof ServiceError)) this.endpoint.events.internalError(this, error);
      this.abort();
      return false;
    }
  }

  private afterEncoding(response: LongResponse): false {
    if (this.unsent[0] !== response) this.resume();
    return false;
  }

  private flush(): void {
    this.write();
    if (!this.isBlocked && !this.unsent.some((each) => Buffer.isBuffer(each))) this.release();
    if (this.isBusy) return;
    if (!this.isSettled) return;
    this.isFinished = true;
    if (this.status === undefined) this.exchange.end();
    else this.exchange.fail(this.status);
  }

  /** Requests come first, or a busy watcher could never be canceled. */
  private resume(): void {
    this.flush();
    this.readable();
    if (!this.isFull) this.guarded(() => this.inlet?.drained?.());
  }

  private discard(): void {
    this.isFinished = true;
    this.queue?.delete(this);
    for (const each of this.unsent.splice(0))
      if (!Buffer.isBuffer(each)) this.budget.listedBatches -= each.batches;
    this.release();
  }

  private release(): void {
    this.budget.behind.delete(this);
    this.pieceShare?.release();
    this.queuedShare?.release();
  }

  private guarded(work: () => unknown): void {
    try {
      work();
    } catch (error) {
      this.end(error);
    }
  }
}
