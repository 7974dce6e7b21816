// How one call takes memory and time from a server. The design is in src/server/admission/DESIGN.md.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Budget, Holder, Share } from '../util/budget.js';
import { inSlices } from '../util/slices/inSlices.js';
import { checkingEachSlice, type Sliced } from '../util/slices/sliced.js';
import type { Budgets, WaitPolicy } from './budgets.js';
import { ReplyMemory, type Wait } from './replyMemory.js';
import { estimateHeapBytes, type RequestFormat } from './requestSize.js';

/** A request up to this size is bounded by the limits on calls, and never waits. */
export const FREE_REQUEST_BYTES = 2 * 1024;
/** A call that names no timeout is refused once its queue has not moved for this long. */
export const STUCK_MS_MAX = 10_000;
/** Within a shorter time, no client gives up and writes a newer version. */
const NOTICEABLE_MS = 500;

export const TOO_MANY_REQUESTS =
  'other large requests came first, and the server is still busy with them; try again later';
const HEAP_TOO_SMALL =
  "the server's heap has no room for a request of this size now; send it again, split it, or give the server a larger heap";
const TOO_MANY_BODIES = 'the server holds too many large requests that are still arriving; try again later';
const CLIENT_HAS_LEFT = 'the client has left while its write waited';

/** The transport's side of a call. */
export interface Client {
  waitPolicy(): WaitPolicy;
  /** The bytes moved so far, if the server is waiting for the client to send the body, or to read the reply. */
  progress(of: 'body' | 'reply'): number | undefined;
  /** Ends a call whose client has stalled. */
  evict(of: 'body' | 'reply'): void;
  /** Whether the client is known to have given up, although the call may not have been told yet. */
  hasLeft?(): boolean;
  /** Called before the reply first takes memory. The transport must then call {@link Ticket.release} at the end. */
  watchReply?(): void;
}

/** Holds the shares of one call, which takes them in the order body, work, reply. */
export class Ticket {
  /** How long the call has waited for its body and its work. */
  waitedMs = 0;
  /** Whether the request has had to wait, during which its client may have left unnoticed. */
  hasWaited = false;
  /** Whether the call proposes many commands at once, which must not pass each other. */
  isBatch = false;
  private bodyShare: Share | undefined;
  private workShare: Share | undefined;
  private replyMemory: ReplyMemory | undefined;
  /** The shares that are being waited for, or that last for one step of the call. */
  private otherShares: Set<Share> | undefined;
  /** Resolves when the connection has been read since the waits. */
  private connectionRead: Promise<void> | undefined;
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
    return this.client.waitPolicy().lane === 'peer';
  }

  get isReleased(): boolean {
    return this.state === 'released';
  }

  get reply(): ReplyMemory {
    return (this.replyMemory ??= new ReplyMemory(this.budgets, this));
  }

  /**
   * Counts a further part of the body. The transport reads no more until the wait has ended.
   * @param remainder the most that the body will need besides, including any copy
   * @param heldBytes what the call holds meanwhile
   */
  receive(bytes: number, remainder: number, heldBytes = bytes): Wait {
    if (this.state !== 'open') return Promise.reject(this.refusal(TOO_MANY_BODIES));
    const share = (this.bodyShare ??= this.budgets.bodies.open(this.holder('body')));
    return this.waitHolding(heldBytes, share, bytes, TOO_MANY_BODIES, remainder);
  }

  /** For a body that is used in parts: what has been received so far counts until the returned function is called. */
  completePart(): () => void {
    const share = this.bodyShare;
    this.bodyShare = undefined;
    share?.tryAdd(0);
    return () => share?.release();
  }

  /** For a step during which the body stays unread, such as a read that needs a majority. */
  async whileUnread<Result>(step: Promise<Result>): Promise<Result> {
    const sinceMs = performance.now();
    const result = await step;
    this.hasWaited ||= performance.now() - sinceMs >= NOTICEABLE_MS;
    return result;
  }

  /**
   * Precedes every proposal. A write that has waited must not land after its client has given up, because the client may
   * have written a newer version since. The end of a connection shows only after the rest of its data has been read.
   */
  requireClient(): Wait {
    if (!this.hasWaited) return undefined;
    return (this.connectionRead ??= nextTurn().then(() => nextTurn())).then(() => {
      if (this.isReleased || this.client.hasLeft?.() === true) throw this.refusal(CLIENT_HAS_LEFT);
    });
  }

  /**
   * Admits a complete request. It gets the memory that serving it will take, and then waits until an iteration of the
   * event loop has time for it.
   * @param isCounted whether the transport counts the request while it waits
   */
  admit(request: Buffer, format: RequestFormat, isCounted = false): Wait {
    if (request.length <= FREE_REQUEST_BYTES) return undefined;
    const { lane } = this.client.waitPolicy();
    if (lane === 'peer') return undefined;
    const { work, renewals, heapBytesMax } = this.budgets;
    const bodyBytes = this.bodyShare?.amount() ?? 0;
    if (bodyBytes > 0) {
      // The chunks have been joined or inflated, and nothing remains to be read.
      this.bodyShare?.setTo(request.length);
      this.bodyShare?.tryAdd(0);
    }
    const heldBytes = isCounted || bodyBytes > 0 ? 0 : request.length;
    if (format === 'block') return bodyBytes > 0 ? undefined : this.receive(request.length, 0, heldBytes);
    const bytes = estimateHeapBytes(request, format);
    const isTooLarge = (): boolean => bytes > heapBytesMax();
    if (isTooLarge()) {
      work.counts.refusals += 1;
      return Promise.reject(this.refusal(HEAP_TOO_SMALL));
    }
    this.workShare?.release();
    this.workShare = (lane === 'renewal' ? renewals : work).open({
      isPreferred: lane === 'forwarded',
      givesUp: (waitedMs, stuckMs) => isTooLarge() || this.givesUp(waitedMs, stuckMs),
    });
    const begin = (): Wait => {
      // The estimate includes the request itself.
      this.bodyShare?.release();
      if (this.state !== 'open') this.endWork();
      return lane === 'renewal' ? undefined : this.takeTurn(request.length);
    };
    const wait = this.waitHolding(
      lane === 'renewal' ? 0 : heldBytes,
      this.workShare,
      bytes,
      TOO_MANY_REQUESTS,
    );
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
    const { budgets, isPeer } = this;
    const beginSlice = (): void => {
      check();
      if (isPeer) return;
      budgets.jobs.noteProgress();
      budgets.work.noteProgress();
    };
    const rest = async (): Promise<Result> => inSlices(checkingEachSlice(work, beginSlice));
    return (isPeer ? rest() : this.during(budgets.jobs, 1, rest)).finally(() =>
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
    const share = budget.open({ givesUp, isPreferred: this.client.waitPolicy().lane === 'forwarded' });
    const shares = (this.otherShares ??= new Set()).add(share);
    try {
      if (!share.tryAdd(amount)) await this.wait(share, amount, TOO_MANY_REQUESTS);
      if (this.state !== 'open') this.endWork();
      return await work();
    } finally {
      shares.delete(share);
      share.release();
    }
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
    this.replyMemory?.release();
  }

  holdReply(): Holder {
    this.client.watchReply?.();
    return this.holder('reply');
  }

  refusal(reason: string): Error {
    return this.client.waitPolicy().findObstacle?.() ?? this.budgets.overloaded(reason);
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
  private waitHolding(heldBytes: number, share: Share, amount: number, reason: string, remainder = 0): Wait {
    if (share.tryAdd(amount, remainder)) return undefined;
    const queued = this.budgets.queued.open();
    if (!queued.addOrRefuse(heldBytes)) return Promise.reject(this.refusal(reason));
    const sinceMs = performance.now();
    this.hasWaited = true;
    return this.wait(share, amount, reason, remainder).finally(() => {
      queued.release();
      this.waitedMs += performance.now() - sinceMs;
    });
  }

  /** A call that is over still takes what is free, but does not wait. */
  private async wait(share: Share, amount: number, reason: string, remainder = 0): Promise<void> {
    if (this.state !== 'open' || !(await share.add(amount, remainder))) throw this.refusal(reason);
  }

  private holder(of: 'body' | 'reply'): Holder {
    return {
      isPreferred: this.client.waitPolicy().lane === 'forwarded',
      givesUp: (waitedMs, stuckMs) => this.givesUp(waitedMs, stuckMs),
      progress: () => this.client.progress(of),
      evict: () => this.client.evict(of),
    };
  }

  private givesUp(waitedMs: number, stuckMs: number): boolean {
    const { timeoutMs, findObstacle } = this.client.waitPolicy();
    if (findObstacle?.() !== undefined) return true;
    return timeoutMs === undefined ? stuckMs >= STUCK_MS_MAX : this.waitedMs + waitedMs >= timeoutMs;
  }
}
