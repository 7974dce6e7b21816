import type { ClientSessions, NumberedCall } from '../../src/protocol/clientSessions.js';
import { ServiceError } from '../../src/protocol/errors.js';
import type { PendingCall } from '../../src/driver/pendingRequests.js';
import { sessionIn, type CommandResult } from '../../src/protocol/command.js';
import { encodeOpenSession } from './commandTexts.js';
import type { Prng } from '../kit/prng.js';
import { answerTo, commandOf, isWrite, type RequestOutcome, type Request } from './requests.js';
import { SafetyViolation } from './safety.js';
import type { SimProcess, SimServer } from './simServer.js';
import type { VirtualTime } from './simHost.js';

/** How long a message between client and server takes, at most. */
const LATENCY_MAX_MS = 3;
/** Pause before another server is tried. */
const RETRY_MS = 100;

/** Which server a client asks: the one that it believes to be the leader, or any server, which forwards the call. */
export type ClientRoute = 'direct' | 'routed';

/** A client's timeouts and retry policy for one operation. */
export interface ClientBehaviour {
  /** The timeout of the whole operation; null: none. */
  readonly timeoutMs: number | null;
  readonly attemptsMax: number;
  /** The probability that the connection breaks during an attempt. */
  readonly breaks: number;
  readonly route: ClientRoute;
  /** The timeout that a server applies when it forwards the call to the leader. */
  readonly routedMs: number;
  /** The timeout of a single attempt, after which the client disconnects and retries; null: none. */
  readonly attemptMs: number | null;
  /** Whether its first write opens a session, unless that was refused. */
  readonly opensByWrite: boolean;
}

/** Counts of the clients' attempts, for the summary. */
export interface ClientCounts {
  /** Retries of a write that may already have taken effect. */
  repeats: number;
  /** Writes that were eventually answered although an earlier attempt may have been done. */
  repeatedAndDone: number;
  /** Calls that a server had to forward to the leader. */
  routed: number;
  /** Sessions that were opened. */
  opened: number;
  /** Calls that failed because their session had expired. */
  expired: number;
}

/** The client's callbacks for an attempt. */
interface AttemptEvents {
  choose(route: ClientRoute): SimServer;
  hint(leader: number | null): void;
  /** A server has answered a call that reached it at `arrivedMs`. */
  answered(server: number, arrivedMs: number): void;
  done(server: SimServer, outcome: RequestOutcome): void;
}

type Reply =
  | { readonly outcome: RequestOutcome }
  | { readonly result: CommandResult; readonly repeated: boolean }
  /** Certainly not done. */
  | { readonly retry: ServiceError | 'connection refused' }
  | { readonly unknown: string };

interface Attempt {
  readonly server: SimServer;
  readonly route: ClientRoute;
  /** The command of a write, or the one that opens a session for it. */
  readonly command: string;
}

/** One operation from its first attempt to its end: one operation in the history, however often it is sent. */
export class RepeatedRequest {
  private ended = false;
  private failures = 0;
  private mayBeDone = false;
  private numbered: NumberedCall | undefined;
  private firstArrivedMs: number | undefined;
  private wasExpired = false;
  private hangUp: () => void = () => undefined;
  private server: SimServer | undefined;

  constructor(
    private readonly request: Request,
    private readonly behaviour: ClientBehaviour,
    /** Undefined for a client that does not number its writes, and so must not repeat them. */
    private readonly sessions: ClientSessions | undefined,
    private readonly random: Prng,
    private readonly time: VirtualTime,
    private readonly events: AttemptEvents,
    private readonly counts: ClientCounts,
  ) {}

  run(): void {
    if (isWrite(this.request)) this.numbered = this.sessions?.begin();
    const { timeoutMs } = this.behaviour;
    if (timeoutMs !== null) {
      this.time.after(timeoutMs, () => {
        if (this.ended) return;
        this.hangUp();
        this.end({ kind: 'unknown', reason: 'the client timed out' });
      });
    }
    this.attempt();
  }

  private attempt(): void {
    if (this.ended) return;
    const route = this.route();
    const server = this.events.choose(route);
    this.server = server;
    if (route === 'routed') this.counts.routed += 1;
    if (isWrite(this.request) && this.sessions !== undefined && this.numbered === undefined) {
      this.numbered = this.beginByWrite(this.sessions, server);
      if (this.numbered === undefined) {
        this.call({ server, route, command: encodeOpenSession() }, (reply) => this.takeSession(reply));
        return;
      }
    }
    if (this.mayBeDone) this.counts.repeats += 1;
    const command = isWrite(this.request) ? commandOf(this.request, this.numbered?.request) : '';
    this.call({ server, route, command }, (reply) => this.take(reply));
  }

  /** As the key/value service of a server does for clients that do not number their writes. */
  private beginByWrite(sessions: ClientSessions, { process }: SimServer): NumberedCall | undefined {
    if (!this.behaviour.opensByWrite || this.wasExpired || process === undefined) return undefined;
    const id = `0${this.random.between(1, Number.MAX_SAFE_INTEGER)}`;
    return sessions.beginIn(id, process.state.lastApplied);
  }

  /** A router retries by itself, so it only gets requests that may be repeated. */
  private route(): ClientRoute {
    return isWrite(this.request) && this.sessions === undefined ? 'direct' : this.behaviour.route;
  }

  /** The write has not been sent yet, even if a session was opened. An unused session is eventually evicted. */
  private takeSession(reply: Reply): void {
    if (this.ended) return;
    const sessionId = 'result' in reply ? sessionIn(reply.result) : undefined;
    if (sessionId !== undefined) {
      this.counts.opened += 1;
      this.numbered = this.sessions?.beginIn(sessionId);
      this.attempt();
    } else if ('unknown' in reply) this.again(reply.unknown);
    else if ('retry' in reply) this.refused(reply.retry);
    else throw new SafetyViolation('a session is opened by its entry', JSON.stringify(reply));
  }

  private take(reply: Reply): void {
    if (this.ended) return;
    if ('outcome' in reply) this.end(reply.outcome);
    else if ('result' in reply) this.takeResult(reply.result, this.mayBeDone || reply.repeated);
    else if ('unknown' in reply) this.lose(reply.unknown);
    else this.refused(reply.retry);
  }

  private refused(reason: ServiceError | 'connection refused'): void {
    this.events.hint(reason instanceof ServiceError ? reason.leader : null);
    this.again(reason instanceof ServiceError ? reason.message : reason);
  }

  private takeResult(result: CommandResult, repeated: boolean): void {
    switch (result) {
      case 'applied':
      case 'refused':
      case 'missing':
        if (repeated) this.counts.repeatedAndDone += 1;
        this.end(writeOutcome(this.request, result === 'applied'));
        return;
      case 'notAList':
      case 'tooLarge':
        this.end({ kind: 'failed', reason: result }, 'used');
        return;
      case 'sessionExpired':
        this.counts.expired += 1;
        this.wasExpired = true;
        if (repeated) this.end({ kind: 'unknown', reason: result }, 'expired');
        else {
          this.numbered?.end('expired');
          this.numbered = undefined;
          this.again(result);
        }
        return;
      case 'stale':
      case 'reused':
      case 'epochMoved':
      case 'none':
      default:
        throw new SafetyViolation(
          'a client with one request at a time is told what became of it',
          `${JSON.stringify(this.numbered?.request)} is "${result}"`,
        );
    }
  }

  /** The outcome of an attempt is unknown. */
  private lose(reason: string): void {
    if (isWrite(this.request)) this.mayBeDone = true;
    if (this.sessions === undefined) this.end({ kind: 'unknown', reason });
    else this.again(reason);
  }

  private again(reason: string): void {
    this.failures += 1;
    if (this.failures >= this.behaviour.attemptsMax)
      this.end({ kind: this.mayBeDone ? 'unknown' : 'failed', reason });
    else this.time.after(RETRY_MS * this.random.next(), () => this.attempt());
  }

  private end(outcome: RequestOutcome, how?: Parameters<NumberedCall['end']>[0]): void {
    if (this.ended || this.server === undefined) return;
    this.ended = true;
    this.numbered?.end(how ?? (outcome.kind === 'failed' ? 'unused' : 'used'));
    this.events.done(this.server, outcome);
  }

  /** Sends the request to one server; `reply` is called at most once. */
  private call(attempt: Attempt, reply: (reply: Reply) => void): void {
    const { server } = attempt;
    let answered = false;
    const answer = (value: Reply): void => {
      if (answered) return;
      answered = true;
      this.time.after(this.latencyMs(), () => reply(value));
    };
    const lose = (reason: string): void => answer({ unknown: reason });
    if (this.random.chance(this.behaviour.breaks))
      this.time.after(this.latencyMs() + 20 * this.random.next(), () => lose('the connection was lost'));
    const { attemptMs } = this.behaviour;
    if (attemptMs !== null && this.sessions !== undefined) {
      this.time.after(attemptMs, () => {
        if (answered || this.ended) return;
        this.hangUp();
        lose('the attempt timed out');
      });
    }
    this.time.after(this.latencyMs(), () => {
      const { process } = server;
      if (process === undefined) {
        answer({ retry: 'connection refused' });
        return;
      }
      const unsubscribe = process.host.onKill(() => lose('the connection was lost'));
      process.host.perform(() =>
        this.serve(attempt, process, (value) => {
          unsubscribe();
          answer(value);
        }),
      );
    });
  }

  private serve(
    { server, route, command }: Attempt,
    { node, gate, router, state }: SimProcess,
    answer: (reply: Reply) => void,
  ): void {
    this.firstArrivedMs ??= this.time.nowMs;
    // A follower answers a retry when it applies any attempt of the request, which a majority may have committed earlier.
    const isRetried = route === 'routed' && this.numbered !== undefined;
    const arrivedMs = isRetried ? this.firstArrivedMs : this.time.nowMs;
    const { request } = this;
    const { routedMs } = this.behaviour;
    const waitFor = <T>({ promise, cancel }: PendingCall<T>, replyTo: (result: T) => Reply): void => {
      this.hangUp = cancel;
      promise.then((result) => {
        this.events.answered(server.id, arrivedMs);
        answer(replyTo(result));
      }, fail);
    };
    const fail = (error: unknown): void => answer(replyToError(error));
    try {
      if (!isWrite(request)) {
        const pending = route === 'routed' ? router.read(routedMs) : node.read();
        waitFor<unknown>(pending, () => ({ outcome: answerTo(request, state) }));
      } else if (route === 'routed') waitFor(router.propose(command, routedMs), (routed) => routed);
      else waitFor(gate.propose(command), (result) => ({ result, repeated: false }));
    } catch (error) {
      fail(error);
    }
  }

  private latencyMs(): number {
    return 0.1 + LATENCY_MAX_MS * this.random.next();
  }
}

function writeOutcome({ kind }: Request, isApplied: boolean): RequestOutcome {
  if (kind === 'update') return { kind: 'updated', applied: isApplied };
  return kind === 'kvDelete' ? { kind: 'removed', existed: isApplied } : { kind: 'written' };
}

function replyToError(error: unknown): Reply {
  if (!(error instanceof ServiceError)) throw error;
  return error.outcome === 'notDone' ? { retry: error } : { unknown: error.message };
}
