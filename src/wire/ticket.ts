// How one call takes memory and time from a server. The design is in src/server/admission/DESIGN.md.
import type { Budget, Holder, Piece, Share } from '../util/budget.js';
import { errorOf } from '../util/errors.js';
import { inSlices } from '../util/slices/inSlices.js';
import { checkingEachSlice, type Sliced } from '../util/slices/sliced.js';
import { sliceQueue } from '../util/slices/sliceQueue.js';
import type { Budgets, Terms } from './budgets.js';
import { estimateHeapBytes, type RequestFormat } from './requestSize.js';

/** A request up to this size is bounded by the limits on calls, and never waits. */
export const FREE_REQUEST_BYTES = 2 * 1024;
/** The same for a reply. */
export const FREE_REPLY_BYTES = 16 * 1024;
/** A call that names no timeout is refused once its queue has not moved for this long. */
export const STUCK_MS_MAX = 10_000;

const TOO_MANY_REQUESTS =
  'other large requests came first, and the server is still busy with them; try again later';
const HEAP_TOO_SMALL =
  "the server's heap has no room for a request of this size now; send it again, split it, or give the server a larger heap";
const TOO_MUCH_UNREAD =
  'the server holds too many replies that their clients have not read yet; try again later';

/** The transport's side of a call. */
export interface Client {
  terms(): Terms;
  /** The bytes moved so far, if the server is waiting for the client to send the body, or to read the reply. */
  progress(of: 'body' | 'reply'): number | undefined;
  /** Ends a call whose client has stalled. */
  evict(of: 'body' | 'reply'): void;
  /** Called before the reply first takes memory. The transport must then call {@link Ticket.release} at the end. */
  watchReply?(): void;
}

/** Nothing, or a wait that rejects with the refusal of the call. */
type Wait = Promise<void> | undefined;

/** Holds the shares of one call, which takes them in the order body, work, reply. */
export class Ticket {
  /** How long the call has waited for its body and its work. */
  waitedMs = 0;
  /** Whether the call proposes many commands at once, which must not pass each other. */
  isBatch = false;
  private bodyShare: Share | undefined;
  private workShare: Share | undefined;
  private replyShare: Share | undefined;
  /** The shares that are being waited for, or that last for one step of the call. */
  private otherShares: Set<Share> | undefined;
  /** The part of the reply's share that was reserved, and that no piece has used yet. */
  private prepaidBytes = 0;
  private jobs = 0;
  private state: 'open' | 'answered' | 'released' = 'open';

  constructor(
    private readonly budgets: Budgets,
    private readonly client: Client,
  ) {}

  /** Whether the call has neither been answered nor lost its client. */
  get isOpen(): boolean {
    return this.state === 'open';
  }

  get isPeer(): boolean {
    return this.client.terms().lane === 'peer';
  }

  /**
   * Reserves more memory for a body that has yet to be read or inflated.
   * @param heldBytes what the call holds while it waits
   */
  reserveBody(bytes: number, heldBytes = 0): Wait {
    if (this.state !== 'open') return Promise.reject(this.refusal(TOO_MANY_REQUESTS));
    this.bodyShare ??= this.budgets.bodies.open(this.holder('body'));
    return this.waitHolding(heldBytes, this.bodyShare, bytes);
  }

  /** Gives back a part of what {@link reserveBody} has reserved, by default all of it. */
  releaseBody(bytes = Infinity): void {
    this.bodyShare?.force(-bytes);
  }

  /**
   * Admits a complete request. It gets the memory that serving it will take, and then waits until an iteration of the
   * event loop has time for it.
   * @param isCounted whether the transport counts the request while it waits
   */
  admit(request: Buffer, format: RequestFormat, isCounted = false): Wait {
    if (request.length <= FREE_REQUEST_BYTES) return undefined;
    const { lane } = this.client.terms();
    if (lane === 'peer') return undefined;
    const { work, renewals, heapBytesMax } = this.budgets;
    const bodyBytes = this.bodyShare?.amount() ?? 0;
    // A body of unknown length has reserved more than it needs.
    this.releaseBody(Math.max(0, bodyBytes - request.length));
    const heldBytes = isCounted || bodyBytes > 0 ? 0 : request.length;
    if (format === 'block') return bodyBytes > 0 ? undefined : this.reserveBody(request.length, heldBytes);
    const bytes = estimateHeapBytes(request, format);
    const isTooLarge = (): boolean => bytes > heapBytesMax();
    if (isTooLarge()) return Promise.reject(this.refusal(HEAP_TOO_SMALL));
    this.workShare?.release();
    this.workShare = (lane === 'renewal' ? renewals : work).open({
      isPreferred: lane === 'forwarded',
      givesUp: (waitedMs, stuckMs) => isTooLarge() || this.givesUp(waitedMs, stuckMs),
    });
    const begin = (): Wait => {
      // The estimate includes the request itself.
      this.releaseBody();
      if (this.state !== 'open') this.endWork();
      return lane === 'renewal' ? undefined : this.takeTurn(request.length);
    };
    const wait = this.waitHolding(lane === 'renewal' ? 0 : heldBytes, this.workShare, bytes);
    return wait === undefined ? begin() : wait.then(begin);
  }

  /**
   * Runs a job on the request in slices, a few such jobs at a time. The call keeps its memory until the job has ended,
   * even if the client hangs up.
   * @param check called before each slice but the first; ends the job by throwing
   */
  run<Result>(work: Sliced<Result>, check: () => void = () => undefined): Result | Promise<Result> {
    const first = work.next();
    if (first.done === true) return first.value;
    this.jobs += 1;
    const rest = async (): Promise<Result> => inSlices(checkingEachSlice(work, check));
    return (this.isPeer ? rest() : this.during(this.budgets.jobs, 1, rest)).finally(() =>
      // The next job of the call begins in a later microtask.
      setImmediate(() => {
        this.jobs -= 1;
        if (this.state !== 'open') this.endWork();
      }),
    );
  }

  /** Holds a part of another budget while the work runs, but not beyond the call, whose work may never settle. */
  async during<Result>(
    budget: Budget,
    amount: number,
    work: () => Promise<Result>,
    givesUp: Holder['givesUp'] = (waitedMs, stuckMs) => this.givesUp(waitedMs, stuckMs),
  ): Promise<Result> {
    const share = budget.open({ givesUp, isPreferred: this.client.terms().lane === 'forwarded' });
    const shares = (this.otherShares ??= new Set()).add(share);
    try {
      if (!share.tryAdd(amount)) await this.wait(share, amount);
      if (this.state !== 'open') this.endWork();
      return await work();
    } finally {
      shares.delete(share);
      share.release();
    }
  }

  /** Reserves more memory for the objects that the reply is built from, if that needs no wait. */
  tryReserve(bytes: number): boolean {
    const isReserved = this.tryAdd(bytes);
    if (isReserved) this.prepaidBytes += bytes;
    return isReserved;
  }

  /** As {@link tryReserve}, but waits for the memory. */
  reserve(bytes: number): Wait {
    if (this.tryReserve(bytes)) return undefined;
    return this.waitForReply(bytes).then(() => void (this.prepaidBytes += bytes));
  }

  /** Counts a piece of the reply, if that needs no wait. It uses the reserved memory first. */
  tryKeep(piece: Piece): boolean {
    if (this.prepaidBytes < piece.length) return this.tryAdd(piece);
    this.openReply()?.force(piece);
    this.unreserve(piece.length);
    return true;
  }

  /** Releases the memory of the reply so far, for a call that sends its reply in parts. */
  releaseReply(): void {
    this.prepaidBytes = 0;
    this.replyShare?.release();
  }

  /** Gives back reserved memory that the reply will not use, by default all of it. */
  unreserve(bytes = Infinity): void {
    const unusedBytes = Math.min(bytes, this.prepaidBytes);
    this.prepaidBytes -= unusedBytes;
    this.replyShare?.force(-unusedBytes);
  }

  /**
   * Produces the pieces of a reply in slices, and only while there is memory for them. They count until the ticket is
   * released, and use the reserved memory first.
   * @param source `undefined` ends a slice without a piece. Bytes that several replies share count once.
   */
  collect<Part extends string | Uint8Array>(source: Iterable<Part | undefined>): Promise<Part[]> {
    const iterator = source[Symbol.iterator]();
    const parts: Part[] = [];
    let freeBytes = FREE_REPLY_BYTES;
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): false => {
        iterator.return?.();
        this.releaseReply();
        reject(errorOf(error));
        return false;
      };
      const slice = (): boolean => {
        try {
          if (this.state === 'released') throw this.refusal(TOO_MUCH_UNREAD);
          const next = iterator.next();
          if (next.done === true) {
            this.unreserve();
            resolve(parts);
            return false;
          }
          const part = next.value;
          if (part === undefined || part.length === 0) return true;
          parts.push(part);
          const piece = typeof part === 'string' ? { length: Buffer.byteLength(part) } : part;
          if ((freeBytes -= piece.length) >= 0 || this.tryKeep(piece)) return true;
          this.waitForReply(piece).then(() => sliceQueue.add(slice), fail);
          return false;
        } catch (error) {
          return fail(error);
        }
      };
      sliceQueue.begin(slice);
    });
  }

  /** Releases the memory of a request, for a call that may receive another. */
  endWork(): void {
    for (const share of this.otherShares ?? []) if (this.jobs === 0 || share.amount() === 0) share.release();
    if (this.jobs > 0) return;
    this.bodyShare?.release();
    this.workShare?.release();
    // The holder of that share refers to the request, and an idle connection keeps the ticket of its last call.
    this.workShare = undefined;
  }

  /** Keeps the memory of the request exactly until this work has ended, even if the client hangs up earlier. */
  endWorkAfter<Result>(work: Promise<Result>): Promise<Result> {
    this.jobs += 1;
    return work.finally(() => {
      this.jobs -= 1;
      this.endWork();
    });
  }

  /** The call has its result, so only its reply needs memory from now on. */
  answered(): void {
    if (this.state === 'open') this.state = 'answered';
    this.endWork();
  }

  /** The reply has been sent, or the client is gone. */
  release(): void {
    this.state = 'released';
    this.endWork();
    this.releaseReply();
  }

  private tryAdd(item: number | Piece): boolean {
    const share = this.openReply();
    if (share === undefined) return false;
    if (share.tryAdd(item)) return true;
    if (this.isPeer) share.force(item);
    return this.isPeer;
  }

  private async waitForReply(item: number | Piece): Promise<void> {
    if ((await this.openReply()?.add(item)) !== true) throw this.refusal(TOO_MUCH_UNREAD);
  }

  /** Undefined if nothing would release the share. */
  private openReply(): Share | undefined {
    if (this.replyShare === undefined && this.state !== 'released') {
      this.replyShare = this.budgets.replies.open(this.holder('reply'));
      this.client.watchReply?.();
    }
    return this.state === 'released' ? undefined : this.replyShare;
  }

  /** A burst of requests is spread over the iterations of the event loop, so that heartbeats are sent in between. */
  private takeTurn(bytes: number): Wait {
    const share = this.budgets.turn.open();
    const end = (): void => void setImmediate(() => share.release());
    if (!share.tryAdd(bytes)) return Promise.resolve(share.add(bytes)).then(end);
    end();
    return undefined;
  }

  /** Counts what the call holds while it waits, and refuses the call if too much is waiting already. */
  private waitHolding(heldBytes: number, share: Share, amount: number): Wait {
    if (share.tryAdd(amount)) return undefined;
    const queued = this.budgets.queued.open();
    if (!queued.tryAdd(heldBytes)) return Promise.reject(this.refusal(TOO_MANY_REQUESTS));
    const sinceMs = performance.now();
    return this.wait(share, amount).finally(() => {
      queued.release();
      this.waitedMs += performance.now() - sinceMs;
    });
  }

  /** A call that is over still takes what is free, but does not wait. */
  private async wait(share: Share, amount: number): Promise<void> {
    if (this.state !== 'open' || !(await share.add(amount))) throw this.refusal(TOO_MANY_REQUESTS);
  }

  private holder(of: 'body' | 'reply'): Holder {
    return {
      isPreferred: this.client.terms().lane === 'forwarded',
      givesUp: (waitedMs, stuckMs) => this.givesUp(waitedMs, stuckMs),
      progress: () => this.client.progress(of),
      evict: () => this.client.evict(of),
    };
  }

  private givesUp(waitedMs: number, stuckMs: number): boolean {
    const { timeoutMs, findObstacle } = this.client.terms();
    if (findObstacle?.() !== undefined) return true;
    return timeoutMs === undefined ? stuckMs >= STUCK_MS_MAX : this.waitedMs + waitedMs >= timeoutMs;
  }

  private refusal(reason: string): Error {
    return this.client.terms().findObstacle?.() ?? this.budgets.overloaded(reason);
  }
}
