import { SlotMap, SLOTS_MAX } from '../util/slotMap.js';
import type { ProposalReply, ReadConfirmation } from '../raft/output.js';
import type { NodeId } from '../raft/types.js';
import { RevokedTokenError, ServiceError, shuttingDown, type ErrorKind } from '../protocol/errors.js';
import { errorOf } from '../util/errors.js';
import type { PendingCall } from './pendingRequests.js';
import type { RaftNode } from './raftNode.js';
import { SharedReadIndex } from './sharedReadIndex.js';
import type { Clock } from './clock.js';
import type { Deadline } from './deadline.js';
import { EXTRA_CALLS, type Urgency } from './urgency.js';

/**
 * Calls that a server forwards to the leader. The `outcome` of a ServiceError says whether the call may have taken
 * effect; any other rejection ends the call.
 */
export interface LeaderCalls<Result> {
  /**
   * @param waitMsMax how long the leader may still keep the write waiting for memory; see {@link LeaderBusyError}
   * @param tokens the digests of its clients' tokens; the leader refuses the write if one of them is revoked
   */
  propose(
    leader: NodeId,
    command: string,
    waitMsMax?: () => number,
    urgency?: Urgency,
    tokens?: readonly string[],
  ): PendingCall<Result>;
  /** ReadIndex: a committed index that a majority has confirmed since the call began. */
  readIndex(leader: NodeId, confirmation?: ReadConfirmation): PendingCall<number>;
}

/** Takes a server's own proposals: the node, or an object in front of it. */
interface Gate<Result> {
  propose(
    command: string,
    replyAfter: ProposalReply,
    urgency: Urgency,
    tokens?: readonly string[],
  ): PendingCall<Result>;
}

/** A result, and whether an earlier attempt may already have taken effect. */
export interface RoutedResult<Result> {
  readonly result: Result;
  readonly repeated: boolean;
}

/** The part of a node that a router uses. */
export type RoutedNode<Result> = Pick<
  RaftNode<Result>,
  'read' | 'whenApplied' | 'requireRunning' | 'isLeader' | 'knownLeader' | 'readConfirmation'
>;

/** The error for a write with an unknown outcome. Its explanation is `reason` plus a note that it may take effect. */
export class WriteInDoubtError extends ServiceError {
  /** @param reason why the write failed, for callers that do not care whether it took effect */
  constructor(
    kind: ErrorKind,
    readonly reason: string,
    withDoubt = `it may have been done: ${reason}`,
  ) {
    super(kind, withDoubt);
  }
}

/** The leader had no memory for a forwarded write, and has not proposed it. It is sent again while there is time. */
export class LeaderBusyError extends ServiceError {
  constructor(leader: NodeId, reason: string) {
    super('overloaded', `the leader, server ${leader}, has no memory for the write: ${reason}`);
  }
}

/**
 * The same error with the outcome `notDone`, for a preparatory write: only that write may still take effect, not the
 * call that needed it.
 */
export function asNotDone(error: ServiceError, consequence: string): ServiceError {
  const { kind, outcome, explanation, leader, storeLimit } = error;
  const notDone = outcome === 'notDone' ? kind : (kindsNotDone[kind] ?? 'noLeader');
  const reason = error instanceof WriteInDoubtError ? error.reason : explanation;
  return new ServiceError(notDone, `${consequence}: ${reason}`, leader, storeLimit);
}

/** The error for a call whose deadline has passed before its first attempt. */
export function expiredBeforeAsking(timeoutMs: number): ServiceError {
  return new ServiceError('noLeader', `no majority could be asked within ${timeoutMs} ms`);
}

const kindsNotDone: Partial<Record<ErrorKind, ErrorKind>> = {
  crashedWhileWaiting: 'crashed',
  failedWhileWaiting: 'failed',
  stoppedWhileWaiting: 'stopped',
};

/** The retry delay after a leader refused or did not respond; a change of leader ends it early. */
const RETRY_MS = 50;
/** The time that a leader's refusal needs to arrive. After the deadline, the outcome of the write would be unknown. */
export const REFUSAL_MS = 400;

/** The server that answers calls: this one, or the leader of that id. */
type Target = NodeId | 'here';

/**
 * How a call is handled when another server is the leader. `forward` forwards it. With `redirect` it fails with
 * `notLeader` and a leader hint, unless a local attempt may have taken effect; then it is forwarded, because only the
 * leader can determine the outcome.
 */
export type WhenElsewhere = 'forward' | 'redirect';

/** Makes one attempt. */
type Ask<T> = (target: Target, waitMsMax: () => number) => PendingCall<T>;

/** A deadline that the call shares with earlier steps, or a timeout of its own in milliseconds. */
type TimeLimit = Deadline | number;

interface Route {
  readonly kind: 'read' | 'write';
  /** @default 'forward' */
  readonly whenElsewhere: WhenElsewhere | undefined;
  /** Whether the call continues one that was admitted before. */
  readonly isAdmitted?: boolean;
  /** @default 'none' */
  readonly urgency?: Urgency;
}

/** Limits of the calls that wait at the same time; further calls are refused as `overloaded`. */
interface RouterLimits {
  readonly callsMax: number;
  /** The length of all commands together, in UTF-16 units. */
  readonly charsMax: number;
}

/**
 * Lets any server serve any call: locally if it is the leader, otherwise by forwarding it to the leader, following
 * leader changes until the deadline. A call may be sent more than once, so a command must carry a request id.
 */
export class LeaderRouter<Result> {
  private readonly open = new SlotMap<{ readonly isWaitingForLeader: boolean; reconsider(): void }>();
  private readonly readIndexes = new Map<NodeId, SharedReadIndex>();

  private waitingChars = 0;
  private isShuttingDown = false;

  constructor(
    private readonly node: RoutedNode<Result>,
    private readonly gate: Gate<Result>,
    private readonly calls: LeaderCalls<Result>,
    private readonly clock: Clock,
    private readonly limits: RouterLimits,
  ) {}

  /**
   * As `RaftNode.propose`, but with a deadline: `noLeader` or `timedOut`, which says whether it may still take effect.
   */
  propose(
    command: string,
    limit: TimeLimit,
    whenElsewhere?: WhenElsewhere,
    urgency: Urgency = 'none',
    tokens?: readonly string[],
  ): PendingCall<RoutedResult<Result>> {
    return this.begin(
      { kind: 'write', whenElsewhere, urgency },
      limit,
      (target, waitMsMax) =>
        target === 'here'
          ? this.gate.propose(command, 'commit', urgency, tokens)
          : this.calls.propose(target, command, waitMsMax, urgency, tokens),
      command,
    );
  }

  /** As `RaftNode.read`, but with a deadline. */
  read(limit: TimeLimit, whenElsewhere?: WhenElsewhere): PendingCall<unknown> {
    return this.begin({ kind: 'read', whenElsewhere }, limit, this.readAt);
  }

  /**
   * The read with which a write that has just taken effect is answered. It is admitted also during a shutdown and at
   * the limit of waiting calls, because a refusal would leave the client with an unknown outcome.
   */
  readAfterWrite(limit: TimeLimit): PendingCall<unknown> {
    return this.begin({ kind: 'read', whenElsewhere: 'forward', isAdmitted: true }, limit, this.readAt);
  }

  /** Resolves if this server leads; rejects with `notLeader` as soon as it knows that another one does. */
  requireLeading(limit: TimeLimit): PendingCall<unknown> {
    return this.begin({ kind: 'read', whenElsewhere: 'redirect' }, limit, () => ({
      promise: Promise.resolve(),
      cancel: () => undefined,
    }));
  }

  /** The number of calls that wait because this server knows no leader. */
  get leaderlessCalls(): number {
    let calls = 0;
    for (const [, { isWaitingForLeader }] of this.open.all()) if (isWaitingForLeader) calls += 1;
    return calls;
  }

  get waitingCalls(): number {
    return this.open.size;
  }

  /** Starts draining for a graceful shutdown: new calls are refused, and calls in flight are completed. */
  beginDraining(): void {
    this.isShuttingDown = true;
  }

  /** To be called whenever the node's role, known leader or lifecycle has changed. */
  reconsider(): void {
    for (const [, call] of this.open.all()) call.reconsider();
  }

  private begin<T>(route: Route, limit: TimeLimit, ask: Ask<T>, command = ''): PendingCall<RoutedResult<T>> {
    this.node.requireRunning();
    const { isAdmitted = false, urgency = 'none' } = route;
    if (this.isShuttingDown && !isAdmitted) throw redirection(route, targetOf(this.node)) ?? shuttingDown();
    const { timeoutMs, leftMs } = typeof limit === 'number' ? { timeoutMs: limit, leftMs: limit } : limit;
    if (leftMs === 0) throw expiredBeforeAsking(timeoutMs);
    const extraCalls = isAdmitted ? Infinity : EXTRA_CALLS[urgency];
    const callsMax = Math.min(SLOTS_MAX, this.limits.callsMax + extraCalls);
    const charsMax = extraCalls > 0 ? Infinity : this.limits.charsMax;
    const chars = command.length;
    if (this.open.size >= callsMax || this.waitingChars + chars > charsMax)
      throw new ServiceError('overloaded', `${this.open.size} calls are waiting already; try again later`);
    const call = new RoutedCall<T>(route, ask, this.node, this.clock, () => {
      this.open.take(number);
      this.waitingChars -= chars;
    });
    const number = this.open.add(call);
    this.waitingChars += chars;
    call.start(leftMs, timeoutMs);
    return { promise: call.promise, cancel: () => call.abandon() };
  }

  private readonly readAt = (target: Target): PendingCall<unknown> =>
    target === 'here' ? this.node.read() : this.readThrough(target);

  private sharedReadIndex(leader: NodeId): SharedReadIndex {
    const known = this.readIndexes.get(leader);
    if (known !== undefined) return known;
    const shared = new SharedReadIndex(
      () => this.calls.readIndex(leader, this.node.readConfirmation),
      this.clock,
    );
    this.readIndexes.set(leader, shared);
    return shared;
  }

  private readThrough(leader: NodeId): PendingCall<void> {
    const index = this.sharedReadIndex(leader).read();
    let cancel = index.cancel;
    const promise = index.promise.then((confirmed) => {
      const applied = this.node.whenApplied(confirmed);
      cancel = applied.cancel;
      return applied.promise;
    });
    return { promise, cancel: () => cancel() };
  }
}

/** One call from its first attempt to its end. */
class RoutedCall<T> {
  readonly promise: Promise<RoutedResult<T>>;
  private resolve!: (routed: RoutedResult<T>) => void;
  private reject!: (error: Error) => void;
  private attempt: { readonly target: Target; readonly cancel: () => void } | undefined;
  /** Whether an earlier attempt may have taken effect. */
  private mayBeDone = false;
  private lastError: Error | undefined;
  private endsAtMs = 0;
  private ended = false;
  private cancelTimeout: () => void = () => undefined;
  private cancelRetry: () => void = () => undefined;

  constructor(
    private readonly route: Route,
    private readonly ask: Ask<T>,
    private readonly node: RoutedNode<unknown>,
    private readonly clock: Clock,
    private readonly onEnd: () => void,
  ) {
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  /** Whether the call is waiting for a leader. */
  get isWaitingForLeader(): boolean {
    return this.attempt === undefined;
  }

  start(leftMs: number, timeoutMs: number): void {
    this.endsAtMs = this.clock.now() + leftMs;
    this.cancelTimeout = this.clock.schedule(leftMs, () => this.expire(timeoutMs));
    this.next();
  }

  /** Handles a possible leader change: the leader that was asked may be deposed, or a leader may now be known. */
  reconsider(): void {
    if (this.ended) return;
    try {
      this.node.requireRunning();
    } catch (error) {
      this.fail(this.afterAttempts(error as ServiceError));
      return;
    }
    const target = targetOf(this.node);
    if (target === undefined || target === this.attempt?.target) return;
    // A local call fails by itself when this server steps down. The outcome of a forwarded call stays unknown.
    if (this.attempt?.target === 'here') return;
    if (this.attempt !== undefined) {
      this.attempt.cancel();
      this.mayBeDone = true;
    }
    this.next();
  }

  /** Cancels the call because the caller has disconnected; the promise never settles. */
  abandon(): void {
    if (!this.ended) this.close();
  }

  private get leftMs(): number {
    return Math.max(0, this.endsAtMs - this.clock.now());
  }

  private next(): void {
    this.cancelRetry();
    this.attempt = undefined;
    const target = targetOf(this.node);
    if (target === undefined) return;
    const refusal = this.mayBeDone ? undefined : redirection(this.route, target);
    if (refusal !== undefined) {
      this.fail(refusal);
      return;
    }
    try {
      const { promise, cancel } = this.ask(target, () => Math.max(this.leftMs - REFUSAL_MS, this.leftMs / 2));
      const attempt = { target, cancel };
      this.attempt = attempt;
      promise.then(
        (result) => this.succeed(attempt, result),
        (error: unknown) => this.attemptFailed(attempt, error),
      );
    } catch (error) {
      this.attemptFailed(undefined, error);
    }
  }

  private succeed(attempt: RoutedCall<T>['attempt'], result: T): void {
    if (this.ended || attempt !== this.attempt) return;
    this.close();
    this.resolve({ result, repeated: this.mayBeDone });
  }

  private attemptFailed(attempt: RoutedCall<T>['attempt'], error: unknown): void {
    if (this.ended || attempt !== this.attempt) return;
    this.attempt = undefined;
    if (!(error instanceof ServiceError) || isFinal(error, this.leftMs) || this.isDown()) {
      this.fail(error instanceof ServiceError ? this.afterAttempts(error) : this.afterRefusal(error));
      return;
    }
    this.lastError = error;
    if (error.outcome === 'unknown') this.mayBeDone = true;
    // After a leadership transfer, held calls are rejected once the new leader is known, so they can be retried
    // immediately.
    if (attempt?.target === 'here' && typeof targetOf(this.node) === 'number') this.next();
    else this.cancelRetry = this.clock.schedule(RETRY_MS, () => this.next());
  }

  private isDown(): boolean {
    try {
      this.node.requireRunning();
      return false;
    } catch {
      return true;
    }
  }

  private expire(timeoutMs: number): void {
    const isOpen = this.route.kind === 'write' && (this.mayBeDone || this.attempt !== undefined);
    this.attempt?.cancel();
    const last = this.lastError === undefined ? '' : `; the last answer was: ${this.lastError.message}`;
    if (isOpen) {
      const who = this.lastError instanceof LeaderBusyError ? 'the leader has not' : 'no majority has';
      const late = `${who} confirmed it within ${timeoutMs} ms`;
      this.fail(new WriteInDoubtError('timedOut', late + last, `${late}; it may still take effect${last}`));
      return;
    }
    const explanation =
      this.attempt === undefined
        ? `no leader was found within ${timeoutMs} ms; a majority of the servers may be down${last}`
        : `no majority has confirmed the read within ${timeoutMs} ms${last}`;
    this.fail(new ServiceError('noLeader', explanation));
  }

  /** Corrects an error that says "not done" when an earlier attempt may have been done. */
  private afterAttempts(error: ServiceError): ServiceError {
    if (this.route.kind === 'read' || error.outcome === 'unknown') return error;
    const mayBeDone = this.mayBeDone || this.attempt !== undefined;
    if (!mayBeDone) return error;
    const kind = openKindOf(error);
    const why = kind === 'timedOut' ? error.message : error.explanation;
    return new WriteInDoubtError(kind, why);
  }

  /** Corrects a refusal: an earlier leader may have executed the call although a later one refuses it. */
  private afterRefusal(thrown: unknown): Error {
    const error = errorOf(thrown);
    if (this.route.kind === 'read' || !this.mayBeDone) return error;
    return new WriteInDoubtError('timedOut', `a later attempt was refused: ${error.message}`);
  }

  private fail(error: Error): void {
    this.close();
    this.reject(error);
  }

  private close(): void {
    this.ended = true;
    this.attempt?.cancel();
    this.cancelTimeout();
    this.cancelRetry();
    this.onEnd();
  }
}

function targetOf({ isLeader, knownLeader }: RoutedNode<unknown>): Target | undefined {
  return isLeader ? 'here' : (knownLeader ?? undefined);
}

function redirection({ whenElsewhere }: Route, target: Target | undefined): ServiceError | undefined {
  if (whenElsewhere !== 'redirect' || typeof target !== 'number') return undefined;
  return new ServiceError('notLeader', 'this server does not lead', target);
}

/** Maps an error that describes only the last attempt to the corresponding kind with outcome `unknown`. */
function openKindOf({ kind }: ServiceError): ErrorKind {
  if (kind === 'crashed') return 'crashedWhileWaiting';
  if (kind === 'failed') return 'failedWhileWaiting';
  return kind === 'stopped' ? 'stoppedWhileWaiting' : 'timedOut';
}

/** Whether a retry would fail in the same way, or would leave no time for another refusal. */
function isFinal(error: ServiceError, leftMs: number): boolean {
  if (error instanceof LeaderBusyError) return leftMs <= RETRY_MS + REFUSAL_MS;
  return error.kind === 'overloaded' || error.kind === 'levelTooLow' || error instanceof RevokedTokenError;
}
