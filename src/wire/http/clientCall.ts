import type { Socket } from 'node:net';
import type { Budgets, WaitPolicy } from '../budgets.js';
import { type Client, Ticket } from '../ticket.js';

/** The client's side of a call, as services see it. */
export interface Caller {
  /**
   * The listener is called once if the client disconnects before the response, or immediately if it already has. It is
   * never called after the response.
   */
  onHangUp(listener: () => void): void;
  readonly ticket?: Ticket;
}

export type CountedCall = Pick<ClientCall, 'surface' | 'method' | 'startedAt'>;

/**
 * Receives the events of all client and peer calls, on every API; must not throw. Each counted call starts once and
 * ends once, as `answered`, `failed` or `abandoned`.
 */
export interface CallEvents {
  started(call: CountedCall): void;
  /** @param outcome a label from a bounded set, such as `ok` or `503` */
  answered(call: CountedCall, outcome: string): void;
  /** The client received a fault or an error reply, built from this error. */
  failed(call: CountedCall, error: unknown): void;
  /** The client disconnected before the response. */
  abandoned(call: CountedCall): void;
  /** A bug: an error that is not meant for a client. */
  internalError(call: CountedCall, error: unknown): void;
}

/** Ignores all events; the default when nothing observes the calls. */
export const noCallEvents: CallEvents = {
  started: () => undefined,
  answered: () => undefined,
  failed: () => undefined,
  abandoned: () => undefined,
  internalError: () => undefined,
};

/**
 * One client call on any API, from arrival to response. It is answered once, detects a client disconnect, and publishes
 * its outcome.
 */
export class ClientCall implements Caller, Client {
  /** The API, such as `xmlrpc`, and the method called; both from bounded sets. Empty until `begin`. */
  surface = '';
  method = '';
  /** For the event listener: when the call began, by the listener's clock. */
  startedAt = 0;
  private state: 'waiting' | 'answered' | 'hung up' = 'waiting';
  private listeners: (() => void)[] = NO_LISTENERS;
  /** The open calls on its connection. */
  private readonly openCalls: ClientCall[];
  readonly ticket: Ticket;

  constructor(
    readonly connection: Socket,
    private readonly events: CallEvents,
    readonly budgets: Budgets,
  ) {
    this.ticket = new Ticket(budgets, this);
    this.openCalls = openCallsOf(connection);
    this.openCalls.push(this);
    if (connection.destroyed) this.hangUp();
  }

  /** Whether the call has been answered, or its client has disconnected. */
  get isOver(): boolean {
    return this.state !== 'waiting';
  }

  /** Starts counting the call. */
  begin(surface: string, method: string): void {
    this.surface = surface;
    this.method = method;
    this.events.started(this);
    if (this.state === 'hung up') this.events.abandoned(this);
  }

  onHangUp(listener: () => void): void {
    if (this.state === 'hung up') this.notify(listener);
    else if (this.state === 'waiting') this.listeners = [...this.listeners, listener];
  }

  waitPolicy(): WaitPolicy {
    return {};
  }

  progress(of: 'body' | 'reply'): number | undefined {
    const { bytesWritten, writableLength } = this.connection;
    return of === 'reply' && writableLength > 0 ? bytesWritten - writableLength : undefined;
  }

  hasLeft(): boolean {
    // Node.js reports a reset that arrives with data as a half-close, and caches `remoteAddress`. The kernel knows better.
    const { _handle: handle } = this.connection as {
      _handle?: { getpeername?(address: object): number } | null;
    };
    return this.connection.destroyed || (handle?.getpeername?.({}) ?? 0) !== 0;
  }

  evict(): void {
    this.connection.destroy();
  }

  /** The answer is being sent. Has no effect once the call is over. */
  answered(outcome: string): void {
    if (this.settle()) this.events.answered(this, outcome);
  }

  /** An error is being sent as the answer. Has no effect once the call is over. */
  failed(error: unknown): void {
    if (this.settle()) this.events.failed(this, error);
  }

  /** Reports an error that its client must not see. Never throws. */
  internalError(error: unknown): void {
    try {
      this.events.internalError(this, error);
    } catch {
      // A listener that throws cannot be reported; the call is answered anyway.
    }
  }

  private settle(): boolean {
    const isFirst = this.state === 'waiting';
    if (isFirst) this.state = 'answered';
    this.ticket.answered();
    this.listeners = NO_LISTENERS;
    const position = this.openCalls.indexOf(this);
    if (position >= 0) this.openCalls.splice(position, 1);
    return isFirst && this.surface !== '';
  }

  /** The connection has closed. */
  hangUp(): void {
    if (this.state !== 'waiting') return;
    const { listeners } = this;
    this.state = 'hung up';
    this.ticket.release();
    this.listeners = NO_LISTENERS;
    if (this.surface !== '') this.events.abandoned(this);
    for (const listener of listeners) this.notify(listener);
  }

  private notify(listener: () => void): void {
    try {
      listener();
    } catch (error) {
      this.internalError(error);
    }
  }
}

const NO_LISTENERS: (() => void)[] = [];

/** One listener for each connection, because a client may have many calls on one. */
const openCalls = new WeakMap<Socket, ClientCall[]>();

function openCallsOf(connection: Socket): ClientCall[] {
  const known = openCalls.get(connection);
  if (known !== undefined) return known;
  const calls: ClientCall[] = [];
  openCalls.set(connection, calls);
  connection.once('close', () => {
    for (const call of calls.splice(0)) call.hangUp();
  });
  return calls;
}
