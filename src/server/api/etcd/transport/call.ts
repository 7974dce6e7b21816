import type { Principal } from '../../../../config/tokensFile.js';
import { Deadline } from '../../../../driver/deadline.js';
import { ServiceError } from '../../../../protocol/errors.js';
import type { SlotMap } from '../../../../util/slotMap.js';
import type { WaitPolicy } from '../../../../wire/budgets.js';
import { deadlineOf, type Exchange, type ExchangeListener } from '../../../../wire/grpc/exchange.js';
import { BACKLOG_BYTES_MAX, PREFIX_BYTES } from '../../../../wire/grpc/frames.js';
import { GRPC, GrpcError } from '../../../../wire/grpc/status.js';
import type { CallEvents, Caller } from '../../../../wire/http/clientCall.js';
import { type Client, Ticket } from '../../../../wire/ticket.js';
import type { ServerBudgets } from '../../../admission/budgets.js';
import { noteIn } from '../../notes.js';
import { etcdErrorOf } from '../errors.js';
import type { EtcdContext, EtcdMethod } from '../method.js';
import { decodeRequest } from './binaryMessages.js';
import type { Encode } from './pieces.js';
import type { Signature } from './schema.js';
import type { SlowStreams } from './slowStreams.js';

/** A method as one transport serves it. */
export interface Endpoint extends Signature {
  readonly method: EtcdMethod;
  /** The transport's label in the metrics. */
  readonly surface: string;
  readonly encode: Encode;
  readonly messageBytesMax: number;
  readonly events: CallEvents;
  readonly budgets: ServerBudgets;
  readonly streams: SlowStreams;
  /** The calls of all endpoints whose exchanges are not closed yet. */
  readonly calls: SlotMap<EtcdCall>;
}

/** etcd's request timeout with its default election timeout. */
const TIMEOUT_MS = 7_000;
/** Timers count whole milliseconds, and may fire this much before the client's deadline. */
const TIMER_SLACK_MS = 2;
/** A call that has its result is aborted if its connection makes no progress for this long. */
const UNREAD_MS = 60_000;
const OUTCOMES = new Map(Object.entries(GRPC).map(([name, code]) => [code, name]));

/** What unary calls and streams have in common. A call is also the context and the caller that its method gets. */
export abstract class EtcdCall implements ExchangeListener, Caller, Client, EtcdContext {
  readonly surface: string;
  readonly method: string;
  startedAt = 0;
  readonly caller: Caller = this;
  readonly ticket: Ticket;
  deadline: Deadline | undefined;
  readonly requiresLeader: boolean;
  readonly isSecure: boolean;
  readonly note: string | undefined;
  /** The outcome is decided, although the client may not have read it yet. */
  protected isSettled = false;
  protected unreadSince: number | undefined;
  /** A request has been read, and waits to be admitted. */
  protected isAwaitingMemory = false;
  private admitted: Buffer | undefined;
  private lastProgress: number | undefined;
  /** The client's own deadline, on the clock of `performance.now`. */
  private readonly clientDeadlineMs: number;
  private readonly slot: number;
  private listeners: (() => void)[] | 'hung up' = [];

  constructor(
    readonly endpoint: Endpoint,
    readonly exchange: Exchange,
    readonly principal: Principal,
    readonly isAnonymous: boolean,
  ) {
    this.ticket = exchange.ticket ?? new Ticket(endpoint.budgets, this);
    this.surface = endpoint.surface;
    this.method = endpoint.method.name;
    this.requiresLeader = exchange.metadata['hasleader'] === 'true';
    this.isSecure = 'encrypted' in exchange.connection;
    this.note = noteIn(exchange.metadata);
    this.clientDeadlineMs = deadlineOf(exchange);
    this.slot = endpoint.calls.add(this);
    endpoint.events.started(this);
  }

  /** Anybody can call an open method. Its backlog must not displace the incomplete requests of others. */
  get backlogBytesMax(): number {
    const { method, messageBytesMax } = this.endpoint;
    return method.needs === 'open' ? PREFIX_BYTES + messageBytesMax : BACKLOG_BYTES_MAX;
  }

  abstract readable(): void;
  abstract drained(): void;
  /** Ends the call with an error while its method is still at work. */
  abstract cancel(status: GrpcError): void;

  onHangUp(listener: () => void): void {
    if (this.listeners === 'hung up') listener();
    else this.listeners.push(listener);
  }

  /** The client's deadline ends a wait by canceling the call. */
  waitPolicy(): WaitPolicy {
    return {};
  }

  progress(): number | undefined {
    return this.isSettled ? this.exchange.ownProgress : undefined;
  }

  evict(): void {
    this.exchange.abort();
  }

  closed(): void {
    this.endpoint.calls.take(this.slot);
    this.ticket.release();
    if (this.isSettled) return;
    this.isSettled = true;
    this.endpoint.events.abandoned(this);
    this.hangUp();
  }

  /** Called periodically, so that no call needs a timer of its own. */
  checkTime(now: number): void {
    if (this.isSettled) this.checkProgress(now);
    else if (now >= this.clientDeadlineMs) this.cancel(deadlineExceeded());
  }

  private checkProgress(now: number): void {
    const { progress } = this.exchange;
    if (progress === undefined) return;
    if (progress !== this.lastProgress) this.unreadSince = now;
    this.lastProgress = progress;
    if (now - (this.unreadSince ??= now) > UNREAD_MS) this.exchange.abort();
  }

  /** @throws GrpcError, InputError */
  protected nextRequest(): object | undefined {
    const bytes = this.admitted ?? this.readAdmitted();
    this.admitted = undefined;
    if (bytes === undefined) return undefined;
    const leftMs = this.clientDeadlineMs - performance.now();
    if (leftMs <= 0) throw deadlineExceeded();
    if ('run' in this.endpoint.method) this.deadline = new Deadline(Math.min(TIMEOUT_MS, leftMs));
    return decodeRequest(this.endpoint.request, bytes);
  }

  /** The next message, if it need not wait. Otherwise `readable` is called again when it has been admitted. */
  private readAdmitted(): Buffer | undefined {
    const { exchange, endpoint } = this;
    const bytes = this.isAwaitingMemory ? undefined : exchange.read(endpoint.messageBytesMax);
    const format = endpoint.method.name === 'KV/Put' ? 'attachment' : 'value';
    const wait = bytes && exchange.ticket === undefined ? this.ticket.admit(bytes, format) : undefined;
    if (wait === undefined) return bytes;
    this.isAwaitingMemory = true;
    const proceed = (): void => {
      this.isAwaitingMemory = false;
      this.admitted = bytes;
      this.readable();
    };
    wait.then(proceed, (error: unknown) => this.cancel(this.statusOf(error)));
    return undefined;
  }

  protected settle(status?: GrpcError): void {
    this.ticket.answered();
    this.isSettled = true;
    this.endpoint.events.answered(this, OUTCOMES.get(status?.code ?? GRPC.ok) ?? '');
  }

  protected statusOf(error: unknown): GrpcError {
    const isTimeout =
      error instanceof ServiceError && (error.kind === 'noLeader' || error.kind === 'timedOut');
    if (isTimeout && performance.now() + TIMER_SLACK_MS >= this.clientDeadlineMs) return deadlineExceeded();
    const status = etcdErrorOf(error);
    if (status === undefined) this.endpoint.events.internalError(this, error);
    return status ?? new GrpcError(GRPC.internal, 'internal error');
  }

  /** The listeners refer to the request, which no budget counts while the client has yet to read the response. */
  protected dropListeners(): void {
    if (this.listeners !== 'hung up') this.listeners = [];
  }

  protected hangUp(): void {
    const { listeners } = this;
    if (listeners === 'hung up') return;
    this.listeners = 'hung up';
    for (const listener of listeners)
      try {
        listener();
      } catch (error) {
        this.endpoint.events.internalError(this, error);
      }
  }
}

function deadlineExceeded(): GrpcError {
  return new GrpcError(GRPC.deadlineExceeded, 'context deadline exceeded');
}
