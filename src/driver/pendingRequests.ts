import type { ProposalReply, RequestNumber } from '../raft/output.js';
import type { EntryId } from '../raft/types.js';
import { ServiceError } from '../protocol/errors.js';
import type { NodeListener, WaitingCall } from './listener.js';
import { SlotMap, SLOTS_MAX } from '../util/slotMap.js';

/** A pending call. `cancel` frees its slot when the caller has disconnected; the promise then never settles. */
export interface PendingCall<T> {
  readonly promise: Promise<T>;
  readonly cancel: () => void;
}

/** The cancellation signal of a call. */
export interface Caller {
  /** The listener is called once if the client disconnects before the response, or at once if it already has. */
  onHangUp(listener: () => void): void;
}

/** Waits for the answer; a client that hangs up frees its slot. */
export function waitFor<T>({ promise, cancel }: PendingCall<T>, caller: Caller): Promise<T> {
  caller.onHangUp(cancel);
  return promise;
}

interface OpenCall<Result> extends WaitingCall {
  readonly replyAfter: ProposalReply;
  /** The state capacity, in bytes, that is reserved for this call until it ends. */
  heldBytes: number;
  /** Whether it is a write whose entry the core has appended. */
  isInLog: boolean;
  resolve(result: Result | undefined): void;
  reject(error: Error): void;
}

/** Compact `logged` once more than this many consumed entries are at its head. */
const APPLIED_KEPT_MAX = 256;

/** A write whose entry is in the log. */
interface LoggedWrite extends EntryId {
  readonly request: RequestNumber;
}

interface AppliedWrite<Result> {
  readonly index: number;
  readonly request: RequestNumber;
  readonly result: Result;
}

/**
 * Tracks the calls that are waiting for the log, and settles their promises. A write is matched to its entry by both
 * index and term, because another leader may have written a different entry at the same index.
 */
export class PendingRequests<Result> {
  private readonly waiting = new SlotMap<OpenCall<Result>>();
  /** The writes in the log, in index order, and the position of the first that has not been applied. */
  private logged: LoggedWrite[] = [];
  private firstLogged = 0;
  private applied: AppliedWrite<Result>[] = [];
  private readable: { request: RequestNumber; index: number }[] = [];
  private acknowledgedIndex = 0;
  private held = 0;

  constructor(
    private readonly waitingMax: number,
    private readonly listener: NodeListener = {},
  ) {}

  get size(): number {
    return this.waiting.size;
  }

  /** The number of writes that are in the log and have no answer yet. */
  get loggedWrites(): number {
    return this.logged.length - this.firstLogged + this.applied.length;
  }

  /** The state capacity, in bytes, that is reserved for pending writes. */
  get heldBytes(): number {
    return this.held;
  }

  get oldest(): WaitingCall | undefined {
    let oldest: WaitingCall | undefined;
    for (const [, call] of this.waiting.all())
      if (oldest === undefined || call.startedAt < oldest.startedAt) oldest = call;
    return oldest;
  }

  /**
   * @param extraCalls by how many calls this write may exceed the limit
   * @throws ServiceError `overloaded` when the limit of waiting calls is reached
   */
  openWrite(
    replyAfter: ProposalReply = 'commit',
    heldBytes = 0,
    extraCalls = 0,
  ): PendingCall<Result> & { request: RequestNumber } {
    return this.open<Result>('write', replyAfter, heldBytes, extraCalls);
  }

  /** @throws ServiceError `overloaded` when the limit of waiting calls is reached */
  openRead(kind: 'read' | 'whenApplied'): PendingCall<void> & { request: RequestNumber } {
    return this.open(kind);
  }

  /** Reserves state capacity for a write that was opened without any. */
  reserve(request: RequestNumber, bytes: number): void {
    const call = this.waiting.get(request);
    if (call === undefined) return;
    call.heldBytes += bytes;
    this.held += bytes;
  }

  /** The write's entry is in the leader's log. */
  accepted(request: RequestNumber, entry: EntryId): void {
    const call = this.waiting.get(request);
    if (call !== undefined) call.isInLog = true;
    this.logged.push({ request, ...entry });
  }

  /** An entry was applied here; entries come in order. */
  entryApplied({ index, term }: EntryId, result: Result): void {
    const write = this.takeLogged(index);
    if (write === undefined) return;
    if (write.term === term) this.applied.push({ index, request: write.request, result });
    else
      this.fail(write.request, new ServiceError('superseded', 'another leader wrote this place of the log'));
  }

  /** A majority is known to have committed everything up to `index`. */
  acknowledged(index: number): void {
    this.acknowledgedIndex = index;
  }

  /** The read may be answered once `index` is applied here. */
  confirmRead(request: RequestNumber, index: number): void {
    this.readable.push({ request, index });
  }

  /** Answers every call that waited for an index up to `lastApplied`, which is now applied. */
  settle(lastApplied: number): void {
    if (this.applied.length > 0) this.settleWrites();
    if (this.readable.length === 0) return;
    const { readable } = this;
    // Reads that were confirmed elsewhere arrive in any order.
    this.readable = readable.filter(({ index }) => index > lastApplied);
    for (const { request, index } of readable) if (index <= lastApplied) this.answer(request, undefined);
  }

  fail(request: RequestNumber, error: Error): void {
    const call = this.take(request);
    if (call === undefined) return;
    this.listener.callFailed?.(call, error);
    call.reject(error);
  }

  /** Fails the writes in the log, whose outcome is unknown, when this server steps down. The core refuses the rest. */
  failWrites(makeError: () => Error): void {
    for (const [request, call] of this.waiting.all()) {
      if (call.isInLog) this.fail(request, makeError());
    }
    this.logged = [];
    this.firstLogged = 0;
    this.applied = [];
    this.acknowledgedIndex = 0;
  }

  /** Crash, failure or shutdown: every call that waits fails. */
  failAll(makeError: () => Error): void {
    this.failWrites(makeError);
    for (const [request] of this.waiting.all()) this.fail(request, makeError());
    this.readable = [];
  }

  private settleWrites(): void {
    const { applied, acknowledgedIndex } = this;
    this.applied = [];
    for (const write of applied) {
      const isEarly = write.index > acknowledgedIndex;
      if (isEarly && this.waiting.get(write.request)?.replyAfter === 'majority') this.applied.push(write);
      else this.answer(write.request, write.result);
    }
  }

  private open<T = undefined>(
    kind: OpenCall<Result>['kind'],
    replyAfter: ProposalReply = 'commit',
    heldBytes = 0,
    extraCalls = 0,
  ): PendingCall<T> & { request: RequestNumber } {
    if (this.waiting.size >= Math.min(SLOTS_MAX, this.waitingMax + extraCalls)) {
      throw new ServiceError('overloaded', `${this.waitingMax} calls are waiting already; try again later`);
    }
    let request = 0;
    const promise = new Promise<T>((resolve, reject) => {
      const call: OpenCall<Result> = {
        kind,
        startedAt: 0,
        replyAfter,
        heldBytes,
        isInLog: false,
        resolve: resolve as OpenCall<Result>['resolve'],
        reject,
      };
      request = this.waiting.add(call);
      this.held += heldBytes;
      this.listener.callStarted?.(call);
    });
    return { request, promise, cancel: () => this.forget(request) };
  }

  private answer(request: RequestNumber, result: Result | undefined): void {
    const call = this.take(request);
    if (call === undefined) return;
    this.listener.callAnswered?.(call, result);
    call.resolve(result);
  }

  private forget(request: RequestNumber): void {
    const call = this.take(request);
    if (call === undefined) return;
    this.listener.callAbandoned?.(call);
    if (this.readable.length > 0) this.readable = this.readable.filter((read) => read.request !== request);
  }

  private take(request: RequestNumber): OpenCall<Result> | undefined {
    const call = this.waiting.take(request);
    if (call !== undefined) this.held -= call.heldBytes;
    return call;
  }

  private takeLogged(index: number): LoggedWrite | undefined {
    while ((this.logged[this.firstLogged]?.index ?? index) < index) this.firstLogged += 1;
    const write = this.logged[this.firstLogged];
    if (write?.index !== index) return undefined;
    this.firstLogged += 1;
    if (this.firstLogged > APPLIED_KEPT_MAX) {
      this.logged = this.logged.slice(this.firstLogged);
      this.firstLogged = 0;
    }
    return write;
  }
}
