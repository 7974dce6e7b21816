import type { ServerId } from '../../../lab/kit/runRecord.js';
import type { RpcParameter } from '../../calls/rpcClient.js';
import type { Reply } from '../subject/reply.js';
import { PeerTraffic } from './peerTraffic.js';
import { ServerOutput } from './serverOutput.js';

/** The grader's own client, which also calls the hooks. Each of many concurrent clients has a name of its own. */
export const GRADER = 'grader';

/** A call that takes longer than this has waited for something, which an excerpt points out. */
export const WAITED_MS = 100;

const ANSWER_CHARS_MAX = 300;

/** A call of a client. All times of a timeline are those of `performance.now()`. */
export interface TimedCall {
  /** Its index among the calls of the timeline. */
  readonly id: number;
  readonly client: string;
  readonly server: ServerId;
  /** For example `updatefile("a", 1, ["h"])`. */
  readonly text: string;
  /** Present if it is an XML-RPC call. */
  readonly request?: { readonly method: string; readonly params: readonly RpcParameter[] };
  /** A `poll` is shown if its answer has changed, and a `statePoll` only if it has found a change of leader. */
  readonly kind: 'call' | 'poll' | 'statePoll' | 'crash' | 'restore';
  readonly sentAt: number;
  /** Undefined while the client waits. */
  answer: Answer | undefined;
}

interface Answer {
  readonly at: number;
  readonly text: string;
  /** False for a fault, a refusal, and a call that ended without an answer. */
  readonly isResult: boolean;
  /** Whether the server claims to be the leader, if the call has found that out. */
  readonly leads?: boolean | undefined;
  /** Present if it answers an XML-RPC call. */
  readonly reply?: Reply;
}

export interface Fault {
  readonly at: number;
  readonly server: ServerId;
  /** `exit`: the process has ended without being killed. `network`: links of the server have changed. */
  readonly kind: 'crash' | 'restore' | 'pause' | 'resume' | 'kill' | 'start' | 'exit' | 'network';
  /** For `network`: what has changed, as in `cut all links of server 2`. */
  readonly text?: string;
}

export type Condition = 'up' | 'crashed' | 'paused' | 'not running';

/** Everything that happened to one cluster: the clients' calls, the faults, and the traffic between the servers. */
export class Timeline {
  readonly origin = performance.now();
  readonly output = new ServerOutput();
  /** In the order in which they were sent. */
  readonly calls: TimedCall[] = [];
  /** The moments at which a check or a scenario began. */
  readonly checkStarts = [this.origin];
  readonly traffic = new PeerTraffic();
  private readonly otherFaults: Fault[] = [];
  private readonly callsByReply = new WeakMap<object, TimedCall>();

  constructor(readonly size: number) {}

  /** In their order. A hook counts from the moment at which it was sent, unless it has ended without a result. */
  get faults(): Fault[] {
    const hooks = this.calls.flatMap(({ kind, server, sentAt, answer }): Fault[] =>
      (kind === 'crash' || kind === 'restore') && answer?.isResult !== false
        ? [{ at: sentAt, server, kind }]
        : [],
    );
    return [...hooks, ...this.otherFaults].sort((one, other) => one.at - other.at);
  }

  /** Records a call that is being sent. */
  begin(call: Pick<TimedCall, 'client' | 'server' | 'text' | 'kind' | 'request'>): TimedCall {
    const timed = { ...call, id: this.calls.length, sentAt: performance.now(), answer: undefined };
    this.calls.push(timed);
    this.callsByReply.set(timed, timed);
    return timed;
  }

  /** @param reply the object by which {@link callOf} finds this call */
  end(call: TimedCall, reply: object, answer: Omit<Answer, 'at'>): void {
    const line = answer.text.replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ');
    const text = line.length > ANSWER_CHARS_MAX ? `${line.slice(0, ANSWER_CHARS_MAX)}...` : line;
    call.answer = { ...answer, text, at: performance.now() };
    this.callsByReply.set(reply, call);
  }

  recordFault(server: ServerId, kind: Exclude<Fault['kind'], 'crash' | 'restore' | 'network'>): void {
    this.otherFaults.push({ at: performance.now(), server, kind });
  }

  recordNetworkChange(server: ServerId, text: string): void {
    this.otherFaults.push({ at: performance.now(), server, kind: 'network', text });
  }

  /** The call that has this reply. A call of this timeline stands for itself. */
  callOf(reply: object): TimedCall | undefined {
    return this.callsByReply.get(reply);
  }

  /**
   * The call that decided an operation of a history, named by the operation's id. If the client tried several servers,
   * this is the last call.
   *
   * @param origin the moment from which the history counts its times
   */
  callOfOperation(operation: OperationSpan, origin: number): TimedCall | undefined {
    const { id, client, invokedAt, returnedAt } = operation;
    const call = this.calls.findLast(
      (each) =>
        each.client === client && each.kind === 'call' && each.sentAt <= origin + (returnedAt ?? Infinity),
    );
    if (call === undefined || call.sentAt < origin + invokedAt) return undefined;
    const named = { ...call, text: `#${id} ${call.text}` };
    this.callsByReply.set(named, named);
    return named;
  }
}

interface OperationSpan {
  readonly id: number;
  readonly client: string;
  readonly invokedAt: number;
  readonly returnedAt: number | null;
}

/** The condition of each server at this moment. */
export function conditionsAt(moment: number, faults: readonly Fault[], size: number): Condition[] {
  const states = Array.from({ length: size }, () => ({
    isRunning: false,
    isCrashed: false,
    isPaused: false,
  }));
  for (const { at, server, kind } of faults) {
    if (at > moment) break;
    const state = states[server];
    if (state === undefined || kind === 'network') continue;
    if (kind === 'crash' || kind === 'restore') state.isCrashed = kind === 'crash';
    else if (kind === 'pause' || kind === 'resume') state.isPaused = kind === 'pause';
    else states[server] = { isRunning: kind === 'start', isCrashed: false, isPaused: false };
  }
  return states.map(({ isRunning, isCrashed, isPaused }) => {
    if (!isRunning) return 'not running';
    if (isPaused) return 'paused';
    return isCrashed ? 'crashed' : 'up';
  });
}
