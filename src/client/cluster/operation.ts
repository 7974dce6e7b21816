import { setMaxListeners } from 'node:events';
import { clearTimeout, setTimeout } from '../../util/realTime.js';
import type { FailureOutcome } from '../../protocol/errors.js';
import { CallDeadline, type Deadline } from './deadline.js';
import { abortError, ClientError } from './errors.js';
import { STORE_FULL } from './errorText.js';
import type { Failure } from './failures.js';
import { DEADLINE, FAILS_WHEN_FULL, FOR_RENEWAL } from './internals.js';
import type { ServerInfo } from './leaderFinder.js';
import { ServerFailures } from './serverFailures.js';

/**
 * The minimum time for an attempt. A shorter one would rarely get an answer, and would turn a known outcome into an
 * unknown one.
 */
export const ATTEMPT_MS_MIN = 20;

export const DEFAULT_DEADLINE_MS = 30_000;
export const DEFAULT_BACKOFF: BackoffOptions = { minMs: 50, maxMs: 1_000, random: () => Math.random() };

/** The last argument of most methods. */
export interface OperationOptions {
  /** How long the operation may take, including retries. @default the client's `deadlineMs` */
  readonly deadlineMs?: number;
  /** Ends the operation with the error code `aborted`. A write may still take effect. */
  readonly signal?: AbortSignal;
}

export const DEFAULT_ATTEMPT_MS = 3_000;

export function forRenewal({ deadlineMs, signal }: OperationOptions): OperationOptions {
  const limits = { ...(deadlineMs !== undefined && { deadlineMs }), ...(signal !== undefined && { signal }) };
  return Object.assign(limits, { [FOR_RENEWAL]: true });
}

/** These options with a deadline that is already running, in place of their `deadlineMs`. */
export function withDeadline<Options extends OperationOptions>(
  options: Options,
  deadline: Deadline | undefined,
): Options {
  return deadline === undefined ? options : { ...options, [DEADLINE]: deadline };
}

/** The deadline that {@link withDeadline} has added. */
export function deadlineIn(options: OperationOptions): Deadline | undefined {
  return (options as { readonly [DEADLINE]?: Deadline })[DEADLINE];
}

/** Whether an operation may change the state. */
export type Effect = 'read' | 'write';

/** Defaults for the options of an operation. */
export interface OperationDefaults {
  readonly deadlineMs: number;
  /** Whether transfers postpone that deadline, as they do unless the user has set it. */
  readonly followsProgress?: boolean;
  readonly backoff: BackoffOptions;
  readonly servers: readonly ServerInfo[];
}

/** One operation across all its attempts: its deadline, its backoff, and the error that summarizes its failures. */
export class ClientOperation {
  readonly isRenewal: boolean;
  readonly deadline: Deadline;
  /** Whether a large request has stalled. Later attempts are patient, in case that judgment was wrong. */
  hasStalled = false;
  private readonly controller = new AbortController();
  private readonly backoff: Backoff;
  private readonly callersSignal: AbortSignal | undefined;
  private readonly stopListening: (() => void) | undefined;
  private lastFailure: Failure | undefined;
  private timeouts = 0;
  /** Servers at which an attempt has ended before its time was up. */
  private readonly answering = new Set<number>();
  private failures: ServerFailures | undefined;
  private mayBeDone = false;
  private readonly failsWhenFull: boolean;

  constructor(
    private readonly effect: Effect,
    options: OperationOptions,
    private readonly defaults: OperationDefaults,
  ) {
    const { deadlineMs, signal } = options;
    this.isRenewal = FOR_RENEWAL in Object(options);
    this.failsWhenFull = FAILS_WHEN_FULL in Object(options);
    const limitMs: unknown = deadlineMs ?? defaults.deadlineMs;
    if (typeof limitMs !== 'number' || Number.isNaN(limitMs))
      throw new TypeError(`deadlineMs must be a number of milliseconds, not ${String(limitMs)}`);
    this.callersSignal = signal;
    this.stopListening = signal === undefined ? undefined : onAbort(signal, this.abort);
    this.deadline = deadlineIn(options) ?? new CallDeadline(limitMs, followsProgress(options, defaults));
    this.backoff = new Backoff(defaults.backoff);
  }

  /** Aborted when the caller gives up or the client is closed. */
  get signal(): AbortSignal {
    return this.controller.signal;
  }

  /** The outcome of all attempts so far: an attempt that had no effect says nothing about the earlier ones. */
  get outcome(): FailureOutcome {
    return this.mayBeDone ? 'unknown' : 'notDone';
  }

  /**
   * A renewal gives each attempt more time than the last one that timed out. Every attempt joins the end of the log, so
   * on a slow cluster equal attempts would all take effect, and none would be answered.
   */
  attemptMs(givenMs: number | undefined): number {
    return (givenMs ?? DEFAULT_ATTEMPT_MS) * (this.isRenewal ? 1 + this.timeouts : 1);
  }

  /** Aborts the operation, and everything that it waits for. */
  readonly abort = (): void => this.controller.abort(this.callersSignal?.reason);

  /** The operation has ended: its listener is removed from the caller's signal. */
  end(): void {
    this.stopListening?.();
  }

  remainingMs(): number {
    return this.deadline.remainingMs();
  }

  /**
   * Records a failure. If a server that answered earlier times out, its earlier answer remains the last failure: the
   * server is merely slow, and is not blocking the call as a leader.
   *
   * @param server the id of the server that was asked
   * @throws ClientError when another attempt would not help, or would be too late
   */
  noteFailure(failure: Failure, server: number): void {
    this.deadline.noteFailure();
    if (failure.timedOut || failure.kind === 'timedOut') this.timeouts += 1;
    if (!failure.timedOut) this.answering.add(server);
    if (!failure.timedOut || !this.answering.has(server)) this.lastFailure = failure;
    const isCutShort = failure.timedOut && this.answering.has(server) && this.remainingMs() < ATTEMPT_MS_MIN;
    if (!isCutShort) (this.failures ??= new ServerFailures(this.defaults.servers)).note(server, failure);
    if (this.effect === 'write' && failure.outcome === 'unknown') this.mayBeDone = true;
    if (failure.remedy !== 'retry') throw this.refused(failure);
    if (this.failsWhenFull && failure.detail === 'full')
      throw this.refused({ ...failure, error: new Error(STORE_FULL + failure.error.message) });
    this.check();
  }

  /** @throws ClientError when the deadline has passed or the caller gave up */
  check(): void {
    this.checkAborted();
    if (this.remainingMs() <= 0) throw this.expired();
  }

  /** @throws ClientError `aborted` when the caller gave up */
  checkAborted(): void {
    if (this.signal.aborted) throw abortError(this.signal, this.outcome);
  }

  /** Waits before the next round, though never beyond the deadline. @throws ClientError like `check` */
  async pause(): Promise<void> {
    const pauseMs = this.backoff.nextMs();
    const remainingMs = this.remainingMs();
    const isLast = pauseMs + ATTEMPT_MS_MIN > remainingMs;
    await sleep(Math.max(0, isLast ? remainingMs : pauseMs), this.signal);
    this.check();
    // A timer may fire slightly early.
    if (isLast) throw this.expired();
  }

  /** The result of shared work, or undefined if the deadline passes or the caller gives up first. */
  async within<T>(work: Promise<T>): Promise<T | undefined> {
    const over = new AbortController();
    const stopListening = onAbort(this.signal, () => over.abort());
    try {
      return await Promise.race([work, expiryOf(this.deadline, over.signal)]);
    } finally {
      stopListening();
      over.abort();
    }
  }

  /** The error for a failure that further attempts would only repeat. */
  refused({ error, outcome }: Failure): ClientError {
    const isEarlier = this.mayBeDone && outcome === 'notDone';
    const message = isEarlier ? `${error.message}; an earlier attempt may have been done` : error.message;
    return new ClientError('refused', message, this.outcome, error);
  }

  private expired(): ClientError {
    const { lastFailure, outcome } = this;
    const diagnosis = this.failures?.diagnosis();
    const isSilent = lastFailure?.timedOut === true;
    const isLeaderless = !this.mayBeDone && !isSilent && diagnosis?.isOfLeader !== true;
    const parts = [`${isLeaderless ? 'no leader was found' : 'no answer'} within the deadline`];
    if (this.mayBeDone) parts.push('it may have been done, or may still be');
    if (diagnosis !== undefined) parts.push(diagnosis.text);
    const last = this.mayBeDone || !isSilent ? lastFailure?.error.message : undefined;
    if (last !== undefined && diagnosis?.isComplete !== true && diagnosis?.text.includes(last) !== true)
      parts.push(`the last answer was: ${last}`);
    const code = this.mayBeDone || isSilent ? 'deadline' : 'noLeader';
    return new ClientError(code, parts.join('; '), outcome, lastFailure?.error);
  }
}

/** Whether transfers postpone the deadline of a call with these options. */
export function followsProgress(options: OperationOptions, defaults: OperationDefaults): boolean {
  return defaults.followsProgress === true && typeof options.deadlineMs !== 'number';
}

/** Resolves when the deadline has passed, or the signal is aborted. */
export async function expiryOf(deadline: Deadline, signal: AbortSignal): Promise<undefined> {
  do await sleep(timerMs(deadline.remainingMs()), signal);
  while (!signal.aborted && deadline.remainingMs() > 0);
  return undefined;
}

/** Calls the listener when the signal is aborted, or at once if it has been. Returns a function that removes it. */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) listener();
  else {
    // Many calls may share a signal. Each removes its listener again, so Node has no leak to warn about.
    setMaxListeners(0, signal);
    signal.addEventListener('abort', listener);
  }
  return () => signal.removeEventListener('abort', listener);
}

function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    if (signal.aborted) done();
    else signal.addEventListener('abort', done);
  });
}

const NO_SERVER = -1;

/** Limits the number of concurrent operations; the others wait, first come, first served. */
export class Semaphore {
  private taken = 0;
  private readonly waiting = new Set<() => void>();

  constructor(private readonly most: number) {}

  /** @throws ClientError if the operation ends before it gets a slot */
  async pass<T>(operation: ClientOperation, action: () => Promise<T>): Promise<T> {
    if (this.taken < this.most) this.taken += 1;
    // A timer may fire slightly early.
    else while (!(await this.awaitSlot(operation))) operation.noteFailure(this.tooMany(), NO_SERVER);
    try {
      return await action();
    } finally {
      const [next] = this.waiting;
      if (next === undefined) this.taken -= 1;
      else next();
    }
  }

  /** Waits for a free slot. False when the operation ends first. */
  private awaitSlot(operation: ClientOperation): Promise<boolean> {
    const { signal } = operation;
    return new Promise((resolve) => {
      const settle = (hasSlot: boolean): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', leave);
        this.waiting.delete(take);
        resolve(hasSlot);
      };
      const take = (): void => settle(true);
      const leave = (): void => settle(false);
      const timer = setTimeout(leave, timerMs(operation.remainingMs()));
      signal.addEventListener('abort', leave);
      this.waiting.add(take);
    });
  }

  private tooMany(): Failure {
    const error = new Error(`${this.most} earlier operations of this client have no answer yet`);
    return { error, outcome: 'notDone', remedy: 'retry', timedOut: false, leader: undefined };
  }
}

/**
 * How long to wait between rounds of attempts.
 *
 * @inline
 */
export interface BackoffOptions {
  /** @default 50 */
  readonly minMs: number;
  /** @default 1000 */
  readonly maxMs: number;
  /** A number from 0 to 1. @default Math.random */
  readonly random: () => number;
}

/**
 * Exponential backoff with jitter: half of each delay is random, so that many clients do not retry at the same time.
 */
export class Backoff {
  private attempts = 0;

  constructor(private readonly options: BackoffOptions) {}

  /** The next delay in milliseconds, longer each time up to the maximum. */
  nextMs(): number {
    const { minMs, maxMs, random } = this.options;
    const ceiling = Math.min(maxMs, minMs * 2 ** this.attempts);
    this.attempts += 1;
    return ceiling / 2 + (ceiling / 2) * random();
  }
}

/** A delay that a Node timer can handle: beyond 2^31 - 1 ms it would fire immediately. */
export function timerMs(ms: number): number {
  return Math.min(2 ** 31 - 1, Math.max(1, Math.ceil(ms)));
}

/** The last argument of the methods that change the members. */
export interface MemberChangeOptions extends OperationOptions {
  /**
   * Makes the change only if the configuration still has this `index` of `ClusterMembers`.
   *
   * @default the index that the leader reports
   */
  readonly index?: number | undefined;
}
