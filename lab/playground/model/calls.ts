import { ServiceError } from '../../../src/protocol/errors.js';
import type { NodeListener, WaitingCall } from '../../../src/driver/listener.js';
import type { PendingCall } from '../../../src/driver/pendingRequests.js';
import type { NodeId } from '../../../src/raft/types.js';
import {
  type CommandResult,
  type JsonValue,
  isCommandResult,
  sessionIn,
} from '../../../src/protocol/command.js';
import { encodeOpenSession, encodePut } from '../../sim/commandTexts.js';
import { type KeyOperation, checkKeyValues } from '../../kit/linearizability/index.js';
import { CLIENTS, type OnClient } from './actions.js';
import type { CallPicture, ClientView } from './view.js';
import { type HeldValue, unwrapValue } from '../../../src/server/stateMachine/longValues.js';

/** The one key that clients of a world use. */
export const KEY = 'x';

/** A client's call, with the details that only the call log needs. */
export interface ObservedCall extends CallPicture {
  readonly server: NodeId;
  /** A write and its retries have the same number of an operation, as far as the servers can tell. */
  readonly operation: number;
  /** The value that is written, or was read. */
  value: JsonValue | undefined;
  endMs: number | null;
  outcome: CallPicture['outcome'];
  text: string;
}

/** A server that can be asked, and when: a process that is paused looks at its calls later. */
interface Callee {
  readonly gate: { propose(command: string): PendingCall<CommandResult> };
  readonly node: { read(): PendingCall<void> };
  readonly host: { perform(run: () => void): void };
  readonly state: { readonly keys: { get(key: string): HeldValue | undefined } };
}

interface Client {
  readonly id: number;
  session: string | null;
  sequence: number;
  /** Its last write, which `retry` sends again. */
  last: Write | null;
}

/** A write of a client, which can be sent again. */
interface Write {
  readonly label: string;
  readonly value: number;
  readonly command: string;
  readonly operation: number;
  /** It has a number in a session. Without one, a retry cannot be told from another write of the same value. */
  readonly isNumbered: boolean;
}

/**
 * The clients' calls and their results. The driver reports a result in the event that produces it, before the promise
 * settles, because a simulation must not depend on the timing of promises.
 */
export class CallLog {
  private readonly calls: ObservedCall[] = [];
  private readonly waiting = new Map<WaitingCall, { call: ObservedCall; asked: Callee }>();
  private opening: { call: ObservedCall; asked: Callee } | undefined;
  private writes = 0;
  private readonly served: readonly Client[] = Array.from({ length: CLIENTS }, (_, id) => ({
    id,
    session: null,
    sequence: 0,
    last: null,
  }));

  readonly events: NodeListener = {
    callStarted: (call) => {
      if (this.opening !== undefined) this.waiting.set(call, this.opening);
    },
    callAnswered: (call, result) => this.answered(this.waiting.get(call), result),
    callFailed: (call, error) => this.failed(this.waiting.get(call)?.call, error),
  };

  constructor(
    private readonly now: () => number,
    private readonly ended: (call: ObservedCall) => void,
  ) {}

  get all(): readonly ObservedCall[] {
    return this.calls;
  }

  get clients(): readonly ClientView[] {
    return this.served.map(({ id, session }) => ({ id, name: clientName(id), session }));
  }

  /** Asks a server for what the action says; returns the call, or undefined when there is nothing to retry. */
  ask(action: OnClient, asked: Callee | undefined): ObservedCall | undefined {
    const client = this.served[action.client ?? 0];
    if (client === undefined) throw new Error(`there is no client ${action.client ?? 0}`);
    switch (action.kind) {
      case 'request':
        return this.write(client, this.newWrite(client), action.server, asked);
      case 'retry':
        return client.last === null ? undefined : this.write(client, client.last, action.server, asked);
      case 'read': {
        const call = this.open(client, action.server, 'read', `read ${KEY}`);
        this.send(call, asked, ({ node }) => node.read());
        return call;
      }
      case 'session': {
        const call = this.open(client, action.server, 'session', 'session');
        this.send(call, asked, ({ gate }) => gate.propose(encodeOpenSession()));
        return call;
      }
    }
  }

  /** The process of a server is gone, and its connections with it. */
  connectionLost(server: NodeId): void {
    for (const call of this.calls) {
      if (call.server === server)
        this.end(call, 'unknown', 'the connection is lost: the write may take effect yet');
    }
  }

  private newWrite(client: Client): Write {
    this.writes += 1;
    const value = this.writes;
    const { session } = client;
    if (session !== null) client.sequence += 1;
    const request = session === null ? undefined : { clientId: session, sequence: client.sequence };
    const operation = this.calls.length + 1;
    client.last = {
      label: `${KEY}=${value}`,
      value,
      command: encodePut(KEY, value, request),
      operation,
      isNumbered: request !== undefined,
    };
    return client.last;
  }

  private write(
    client: Client,
    { label, value, command, operation, isNumbered }: Write,
    server: NodeId,
    asked: Callee | undefined,
  ): ObservedCall {
    const call = this.open(client, server, 'write', label, isNumbered ? operation : undefined);
    call.value = value;
    this.send(call, asked, ({ gate }) => gate.propose(command));
    return call;
  }

  private open(
    client: Client,
    server: NodeId,
    kind: ObservedCall['kind'],
    label: string,
    operation = this.calls.length + 1,
  ): ObservedCall {
    const call: ObservedCall = {
      number: this.calls.length + 1,
      client: client.id,
      server,
      kind,
      operation,
      label,
      atMs: this.now(),
      value: undefined,
      endMs: null,
      outcome: 'waiting',
      text: 'waits',
    };
    this.calls.push(call);
    return call;
  }

  private send(
    call: ObservedCall,
    asked: Callee | undefined,
    put: (asked: Callee) => PendingCall<unknown>,
  ): void {
    if (asked === undefined) {
      this.end(call, 'refused', 'the connection is refused: the server is stopped');
      return;
    }
    asked.host.perform(() => {
      this.opening = { call, asked };
      try {
        put(asked).promise.catch(() => undefined);
      } catch (error) {
        this.failed(call, error);
      } finally {
        this.opening = undefined;
      }
    });
  }

  private answered(found: { call: ObservedCall; asked: Callee } | undefined, result: unknown): void {
    if (found === undefined) return;
    const { call, asked } = found;
    if (call.kind === 'read') {
      call.value = unwrapValue(asked.state.keys.get(KEY));
      const value = call.value === undefined ? 'not there' : JSON.stringify(call.value);
      this.end(call, 'done', `${KEY} is ${value}`);
      return;
    }
    const session = isCommandResult(result) ? sessionIn(result) : undefined;
    const client = this.served[call.client];
    if (call.kind === 'session' && session !== undefined && client !== undefined) {
      client.session = session;
      client.sequence = 0;
      this.end(call, 'done', `session ${session}`);
    } else
      this.end(
        call,
        result === 'applied' ? 'done' : 'refused',
        result === 'applied' ? 'done' : String(result),
      );
  }

  private failed(call: ObservedCall | undefined, error: unknown): void {
    if (!(error instanceof ServiceError)) throw error;
    this.end(call, error.outcome === 'notDone' ? 'refused' : 'unknown', error.message);
  }

  private end(call: ObservedCall | undefined, outcome: ObservedCall['outcome'], text: string): void {
    if (call?.outcome !== 'waiting') return;
    call.outcome = outcome;
    call.text = text;
    call.endMs = this.now();
    this.ended(call);
  }
}

/** Clients are named by letters, and servers by numbers. The simulator's own probe clients have negative ids. */
export function clientName(client: number): string {
  return client < 0 ? 'probe' : String.fromCharCode(65 + client);
}

export function questionWords({ client, server, kind, label }: ObservedCall): string {
  const wish = { write: `to write ${label}`, read: `to ${label}`, session: 'for a session' }[kind];
  return `client ${clientName(client)} asks server ${server} ${wish}`;
}

export function answerWords({ client, server, kind, label, outcome, text }: ObservedCall): string {
  const who = `client ${clientName(client)}`;
  if (outcome === 'refused') return `server ${server} refuses ${who}: ${text.replace(/^\w+: /, '')}`;
  if (outcome === 'unknown') return `${who} cannot know what became of “${label}”: its answer is “unknown”`;
  const news = { write: `${label} is done`, read: text, session: 'its session is open' }[kind];
  return `server ${server} tells ${who} that ${news}`;
}

/** A longer history is not checked, because the search would take longer than a frame. */
const CALLS_MAX = 120;
const BUDGET_STEPS = 20_000;

/** Why no order of the calls explains the answers that clients got; undefined when there is one, or none was looked for. */
export function contradictionIn(calls: readonly ObservedCall[]): string | undefined {
  if (calls.length > CALLS_MAX) return undefined;
  const verdict = checkKeyValues(operationsOf(calls), { budgetSteps: BUDGET_STEPS });
  return verdict.ok === false ? verdict.reason : undefined;
}

/** The attempts of a session's write are one operation, which lasts until the first of them is answered. */
function operationsOf(calls: readonly ObservedCall[]): KeyOperation[] {
  const attempts = new Map<number, ObservedCall[]>();
  for (const call of calls) {
    if (call.kind === 'session') continue;
    const known = attempts.get(call.operation);
    if (known === undefined) attempts.set(call.operation, [call]);
    else known.push(call);
  }
  return [...attempts.values()].flatMap((all) => {
    const [first] = all;
    return first === undefined ? [] : [operationOf(first, all)];
  });
}

function operationOf(first: ObservedCall, all: readonly ObservedCall[]): KeyOperation {
  const done = all.find(({ outcome }) => outcome === 'done');
  const client = clientName(first.client);
  const timed = { id: first.operation, client, key: KEY, invokedAt: first.atMs };
  const isRefused = all.every(({ outcome }) => outcome === 'refused');
  const status = isRefused ? ('failed' as const) : ('unknown' as const);
  const returnedAt = done?.endMs ?? (isRefused ? first.endMs : null);
  if (first.kind === 'read') {
    const seen = done?.value === undefined ? {} : { value: done.value };
    return { ...timed, kind: 'kvGet', returnedAt, outcome: done ? { status: 'ok', ...seen } : { status } };
  }
  const value = first.value ?? null;
  return { ...timed, kind: 'kvPut', value, returnedAt, outcome: { status: done ? 'ok' : status } };
}
