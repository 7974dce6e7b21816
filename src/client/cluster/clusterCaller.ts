import { performance, setTimeout } from '../../util/realTime.js';
import { HttpClient } from '../../wire/http/client.js';
import { addressOf } from '../../wire/net/connections.js';
import type { Credentials } from '../../wire/net/credentials.js';
import { ClientSessions, type NumberedCall } from '../../protocol/clientSessions.js';
import type { FailureOutcome } from '../../protocol/errors.js';
import type { RequestId } from '../../protocol/command.js';
import { FORWARD_HEADER } from '../../protocol/members.js';
import { Denials } from './denials.js';
import { ClientError } from './errors.js';
import { type Attempt, type Carrier, type Failure, serviceFailure } from './failures.js';
import { LeaderFinder, type ServerInfo } from './leaderFinder.js';
import { LeaderWatch } from './leaderWatch.js';
import {
  ClientOperation,
  DEFAULT_BACKOFF,
  DEFAULT_DEADLINE_MS,
  type Effect,
  type OperationDefaults,
  type OperationOptions,
  Semaphore,
} from './operation.js';
import type { ResolvedOptions } from './options.js';
import { ServerList } from './serverList.js';

/** More concurrent operations would only wait for each other, each on its own connection. */
const OPERATIONS_AT_ONCE = 256;

/** How long a closed client keeps its connections in order to undo writes. */
const UNDO_AFTER_CLOSE_MS = 3_000;

/** How long a client lets followers forward its calls before it looks for the leader again. */
const FORWARDING_MS = 60_000;

type CallFor<Call> = (request: RequestId | undefined) => Call;

/** How a client opens a session for its writes. */
interface SessionOpening<Call, Answer> {
  readonly call: Call;
  /** The id in the answer. @throws TypeError when there is none */
  readonly idIn: (answer: Answer) => string;
}

/**
 * Delivers calls to the leader of a cluster: finds it, follows it when it changes, and retries until a call is answered
 * or its deadline passes. Reads can safely be sent twice, and so can writes, because all attempts of a write carry the
 * same request id.
 */
export class ClusterCaller<Call, Answer> {
  readonly servers: readonly ServerInfo[];
  readonly http: HttpClient;
  private readonly carrier: Carrier<Call, Answer>;
  private readonly list: ServerList;
  private readonly finder: LeaderFinder;
  private readonly watch: LeaderWatch;
  private readonly sessions = new ClientSessions();
  /** Whether the servers offer sessions, as far as is known; other implementations may not. */
  private areSessionsOffered = true;
  private readonly defaults: OperationDefaults;
  private readonly attemptMs: number;
  private readonly operations = new Set<ClientOperation>();
  private readonly semaphore = new Semaphore(OPERATIONS_AT_ONCE);
  /** A renewal that waited behind the client's other calls could lose its lock or lease. */
  private readonly renewalSemaphore = new Semaphore(OPERATIONS_AT_ONCE);
  /** The calls of `writeOrUndo` and `cleanUp` that are running or being undone. */
  private readonly undoable = new Set<Promise<unknown>>();
  private readonly disconnected = new AbortController();
  private isClosed = false;
  private readonly mayForward: boolean;
  private forwardsUntil = 0;

  constructor(
    options: ResolvedOptions,
    carrierOver: (http: HttpClient) => Carrier<Call, Answer>,
    private readonly opening: SessionOpening<Call, Answer>,
    credentials?: Credentials,
  ) {
    this.list = new ServerList(options, credentials);
    this.servers = this.list.servers;
    this.finder = new LeaderFinder(this.servers);
    this.mayForward = options.forwarding === true;
    this.http = new HttpClient({
      credentials,
      onResponse: this.list.members.onResponse,
      headers: () => (performance.now() < this.forwardsUntil ? { [FORWARD_HEADER]: '1' } : undefined),
    });
    this.carrier = carrierOver(this.http);
    this.watch = new LeaderWatch(this.servers, this.http);
    this.defaults = {
      deadlineMs: options.deadlineMs ?? DEFAULT_DEADLINE_MS,
      backoff: { ...DEFAULT_BACKOFF, ...options.backoff },
      servers: this.servers,
    };
    this.attemptMs = options.attemptMs ?? 3_000;
  }

  /** The leader's answer to a call that changes nothing. @throws ClientError */
  read(call: Call, options: OperationOptions): Promise<Answer> {
    return this.operate('read', options, (operation) =>
      this.withPermit(operation, (server) => this.attempt(server, call, operation)),
    );
  }

  /**
   * The answer to a long poll, which any server may hold for `waitMs`; the deadline is extended by that time. A long
   * poll does not count towards {@link OPERATIONS_AT_ONCE}, and is not abandoned in favor of the leader.
   *
   * @param callFor builds the call for the part of `waitMs` that is left
   * @throws ClientError
   */
  poll(callFor: (waitMs: number) => Call, waitMs: number, options: OperationOptions): Promise<Answer> {
    const endsAt = performance.now() + waitMs;
    const deadlineMs = (options.deadlineMs ?? this.defaults.deadlineMs) + waitMs;
    return this.operate('read', { ...options, deadlineMs }, (operation) =>
      this.tryServers(operation, (server) => {
        const call = callFor(Math.max(0, Math.round(endsAt - performance.now())));
        const limits = { timeoutMs: operation.remainingMs(), headMs: this.attemptMs };
        return this.carrier.attempt(server, call, { ...limits, signal: operation.signal });
      }),
    );
  }

  /**
   * The leader's answer to a call that takes effect once.
   *
   * @param callFor builds the call for a request id. The id is undefined for servers that offer no sessions; the call
   *   is then never resent once it may have been applied
   * @throws ClientError
   */
  write(callFor: (request: RequestId | undefined) => Call, options: OperationOptions): Promise<Answer> {
    return this.operate('write', options, (operation) =>
      this.admit(operation, () => this.numbered(callFor, operation)),
    );
  }

  /**
   * Like {@link write}. If the write fails with an unknown outcome, it is sent again in the background, under the same
   * request id, and then undone.
   *
   * @param undoFor the write that undoes an answer, if the answer needs one
   * @returns also `settled`, which resolves when the background work has ended
   */
  writeOrUndo(
    callFor: CallFor<Call>,
    undoFor: (answer: Answer) => CallFor<Call> | undefined,
    options: OperationOptions,
  ): { readonly answer: Promise<Answer>; readonly settled: Promise<unknown> } {
    let write: NumberedWrite | undefined;
    const send = (operation: ClientOperation): Promise<Answer> => {
      const numbered = (write ??= new NumberedWrite(this.sessions));
      return this.tryServers(operation, (server) => this.attemptWrite(server, callFor, numbered, operation));
    };
    const undo = async (error: unknown): Promise<void> => {
      if (!(error instanceof ClientError) || error.outcome !== 'unknown') return;
      const limits = { deadlineMs: DEFAULT_DEADLINE_MS, signal: this.disconnected.signal };
      const operation = new ClientOperation('write', limits, this.defaults);
      try {
        const undoing = undoFor(await send(operation));
        if (undoing !== undefined) await this.numbered(undoing, operation);
      } catch {
        // The caller has been told that the outcome is unknown.
      }
      operation.end();
    };
    const answer = this.operate('write', options, (operation) =>
      this.admit(operation, () => send(operation)),
    );
    const end = (): void => {
      write?.end('unknown');
      this.undoable.delete(settled);
    };
    const settled: Promise<unknown> = answer.then(end, (error: unknown) => undo(error).then(end));
    this.undoable.add(settled);
    return { answer, settled };
  }

  /** Sends a write that is safe to repeat, even if the client is closed meanwhile. Never rejects. */
  cleanUp(call: Call): Promise<void> {
    const limits = { deadlineMs: DEFAULT_DEADLINE_MS, signal: this.disconnected.signal };
    const operation = new ClientOperation('write', limits, this.defaults);
    const end = (): void => {
      operation.end();
      this.undoable.delete(settled);
    };
    const settled = this.withPermit(operation, (server) => this.attempt(server, call, operation)).then(
      end,
      end,
    );
    this.undoable.add(settled);
    return settled;
  }

  /**
   * The leader's answer to a call that carries the caller's own request id, and so may be sent any number of times.
   *
   * @throws ClientError
   */
  writeNamed(call: Call, options: OperationOptions): Promise<Answer> {
    return this.operate('write', options, (operation) =>
      this.withPermit(operation, (server) => this.attempt(server, call, operation)),
    );
  }

  /** The first server that answers the call as the leader would. @throws ClientError `noLeader` */
  findLeader(
    call: Call,
    isLeaders: (answer: Answer) => boolean,
    options: OperationOptions,
  ): Promise<ServerInfo> {
    return this.operate('read', options, (operation) =>
      this.tryServers(operation, async (server) => {
        const attempt = await this.attempt(server, call, operation);
        if ('value' in attempt && isLeaders(attempt.value)) return { value: server };
        if ('value' in attempt) return { failure: notLeading(server) };
        return {
          failure: {
            ...attempt.failure,
            outcome: 'notDone',
            remedy: 'retry',
            timedOut: false,
            leader: undefined,
          },
        };
      }),
    );
  }

  /** The leader's answer to a call that every server answers. @throws ClientError */
  readAtLeader(call: Call, leaderIn: (answer: Answer) => number, options: OperationOptions): Promise<Answer> {
    return this.operate('read', options, (operation) =>
      this.tryServers(operation, async (server) => {
        const attempt = await this.attempt(server, call, operation);
        if ('failure' in attempt) return attempt;
        const leader = leaderIn(attempt.value);
        if (leader === server.id) return attempt;
        return { failure: { ...notLeading(server), leader: leader < 0 ? undefined : leader } };
      }),
    );
  }

  /** The answer of one server, which is asked once. @throws ClientError */
  askServer(id: number, call: Call, options: OperationOptions): Promise<Answer> {
    return this.operate('write', options, async (operation) => {
      const isWanted = (candidate: ServerInfo): boolean => candidate.id === id;
      if (!this.servers.some(isWanted)) await operation.within(this.list.members.refresh());
      const server = this.servers.find(isWanted);
      if (server === undefined)
        throw new ClientError('refused', `there is no server ${id} in this cluster`, 'notDone');
      return this.tryServer(server, call, operation);
    });
  }

  /** Ends all running and future operations with `aborted`, and closes the connections. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const operation of this.operations) operation.abort();
    if (this.undoable.size === 0) this.disconnect();
    else {
      setTimeout(() => this.disconnected.abort(), UNDO_AFTER_CLOSE_MS).unref();
      void Promise.all(this.undoable).then(() => this.disconnect());
    }
  }

  private disconnect(): void {
    this.disconnected.abort();
    this.watch.close();
    this.list.close();
    this.carrier.close();
  }

  /** Runs one operation from its start to its end. */
  async operate<T>(
    effect: Effect,
    options: OperationOptions,
    action: (operation: ClientOperation) => Promise<T>,
  ): Promise<T> {
    const operation = new ClientOperation(effect, options, this.defaults);
    if (this.isClosed) operation.abort();
    this.operations.add(operation);
    try {
      operation.checkAborted();
      if (!this.list.isKnown) await this.list.discover(operation);
      return await action(operation);
    } finally {
      this.operations.delete(operation);
      operation.end();
    }
  }

  /**
   * Takes a sequence number only after the write has acquired the semaphore: a session may be idle by then, which saves
   * opening a new one.
   */
  private async numbered(
    callFor: (request: RequestId | undefined) => Call,
    operation: ClientOperation,
  ): Promise<Answer> {
    const write = new NumberedWrite(this.sessions);
    // An unrecognized error leaves the outcome unknown.
    let outcome: ClientError['outcome'] = 'unknown';
    try {
      return await this.tryServers(operation, (server) =>
        this.attemptWrite(server, callFor, write, operation),
      );
    } catch (error) {
      // The service remembers a refusal under the request id, and would repeat it.
      if (error instanceof ClientError && error.code !== 'refused') ({ outcome } = error);
      throw error;
    } finally {
      write.end(outcome);
    }
  }

  private admit<T>(operation: ClientOperation, action: () => Promise<T>): Promise<T> {
    return (operation.isRenewal ? this.renewalSemaphore : this.semaphore).pass(operation, action);
  }

  private withPermit<T>(
    operation: ClientOperation,
    attemptAt: (server: ServerInfo) => Promise<Attempt<T>>,
  ): Promise<T> {
    return this.admit(operation, () => this.tryServers(operation, attemptAt));
  }

  private async tryServers<T>(
    operation: ClientOperation,
    attemptAt: (server: ServerInfo) => Promise<Attempt<T>>,
  ): Promise<T> {
    let failures: Map<number, Failure> | undefined;
    for (;;) {
      let denials: Denials | undefined;
      for (const server of this.finder.round()) {
        const attempt = await attemptAt(server);
        if ('value' in attempt) {
          this.finder.presume(server.id);
          return attempt.value;
        }
        this.noteLeader(server, attempt.failure);
        operation.noteFailure(attempt.failure, server.id);
        (failures ??= new Map()).set(server.id, attempt.failure);
        if (this.list.isLastResort(server, failures)) this.http.closeLastUsed(server);
        if (attempt.failure.isDenial === true)
          (denials ??= new Denials(this.servers.length)).add(attempt.failure.error);
      }
      denials?.check(operation.outcome);
      // A server of an earlier release lacks the call, and no other server has answered it.
      for (const failure of failures?.values() ?? [])
        if (failure.kind === 'levelTooLow') throw operation.refused(failure);
      if (failures !== undefined) this.list.followLeader(failures);
      if (failures !== undefined && this.mayForward) this.considerForwarding(failures);
      await operation.pause();
    }
  }

  /** Turns to a follower if the leader that it names has not answered, or has no known address. */
  private considerForwarding(failures: ReadonlyMap<number, Failure>): void {
    for (const [id, { kind, leader }] of failures) {
      if (kind !== 'notLeader' || leader === undefined) continue;
      // Behind a load balancer, the leader's id may stand for the same address.
      if (leader !== id && failures.get(leader)?.kind !== undefined) continue;
      this.forwardsUntil = performance.now() + FORWARDING_MS;
      this.finder.presume(id);
    }
  }

  private async tryServer(server: ServerInfo, call: Call, operation: ClientOperation): Promise<Answer> {
    const attempt = await this.attempt(server, call, operation, Number.POSITIVE_INFINITY);
    if ('value' in attempt) return attempt.value;
    const { error, outcome, remedy, isDenial } = attempt.failure;
    const where = `server ${server.id} at ${addressOf(server)}`;
    if (operation.signal.aborted) operation.noteFailure(attempt.failure, server.id);
    if (isDenial === true)
      throw new ClientError('denied', `server ${server.id}: ${error.message}`, outcome, error);
    if (remedy !== 'retry') throw new ClientError('refused', `${where}: ${error.message}`, outcome, error);
    throw new ClientError('unreachable', `${where} does not answer: ${error.message}`, outcome, error);
  }

  /**
   * One attempt with the write's request id. Opens a session first when there is none, or when the service rejects the
   * old one and the write was certainly not applied in it.
   */
  private async attemptWrite(
    server: ServerInfo,
    callFor: (request: RequestId | undefined) => Call,
    write: NumberedWrite,
    operation: ClientOperation,
  ): Promise<Attempt<Answer>> {
    for (;;) {
      let { request } = write;
      if (request === undefined) {
        const opened = await this.openSession(server, operation);
        if ('failure' in opened) return opened;
        if (opened.value === null) return this.attemptOnce(server, callFor(undefined), operation);
        request = write.beginIn(opened.value);
      }
      const attempt = await this.attempt(server, callFor(request), operation);
      if ('value' in attempt || attempt.failure.remedy !== 'newSession') return attempt;
      if (!write.leaveSession() || operation.outcome === 'unknown') return attempt;
    }
  }

  /**
   * The id of a new session, null when the servers offer none. A failure here is certain not to have executed the
   * write.
   */
  private async openSession(server: ServerInfo, operation: ClientOperation): Promise<Attempt<string | null>> {
    if (!this.areSessionsOffered) return { value: null };
    const attempt = await this.attempt(server, this.opening.call, operation);
    if ('value' in attempt) return { value: this.opening.idIn(attempt.value) };
    const { failure } = attempt;
    const isRefusal = failure.remedy === 'none' && failure.outcome === 'notDone';
    if (!isRefusal) return { failure: { ...failure, outcome: 'notDone' } };
    this.areSessionsOffered = false;
    return { value: null };
  }

  /** An attempt at a write without a request id: it is the last one unless it certainly had no effect. */
  private async attemptOnce(
    server: ServerInfo,
    call: Call,
    operation: ClientOperation,
  ): Promise<Attempt<Answer>> {
    const attempt = await this.attempt(server, call, operation, Number.POSITIVE_INFINITY);
    if ('value' in attempt || attempt.failure.outcome === 'notDone') return attempt;
    operation.noteFailure(attempt.failure, server.id);
    const message = `it may have been done, and must not be sent again: ${attempt.failure.error.message}`;
    throw new ClientError('deadline', message, 'unknown', attempt.failure.error);
  }

  private attempt(
    server: ServerInfo,
    call: Call,
    operation: ClientOperation,
    attemptMs = this.attemptMs,
  ): Promise<Attempt<Answer>> {
    const timeoutMs = operation.remainingMs();
    const headMs = Math.min(attemptMs, timeoutMs);
    const attempt = this.carrier.attempt(server, call, { timeoutMs, headMs, signal: operation.signal });
    // An attempt without a time limit is the only attempt, so it must not be abandoned.
    return Number.isFinite(attemptMs) ? this.watch.over(server, attempt) : attempt;
  }

  private noteLeader(server: ServerInfo, { leader }: Failure): void {
    this.finder.forgetLeader(server.id);
    if (leader !== undefined) this.finder.presume(leader);
  }
}

function notLeading({ id }: ServerInfo): Failure {
  return serviceFailure('notLeader', new Error(`server ${id} does not lead`), 'notDone');
}

/** The request id of one write, the same for all its attempts: however many of them arrive, it takes effect once. */
class NumberedWrite {
  private call: NumberedCall | undefined;
  /** Whether the session was opened for this particular write. */
  private isFresh = false;

  constructor(private readonly sessions: ClientSessions) {
    this.call = sessions.begin();
  }

  /** Undefined while the write has no session: none was free, or its own has expired. */
  get request(): RequestId | undefined {
    return this.call?.request;
  }

  beginIn(sessionId: string): RequestId {
    this.call = this.sessions.beginIn(sessionId);
    this.isFresh = true;
    return this.call.request;
  }

  /**
   * Abandons a session that the service no longer accepts. Returns false if the session was new, since another new one
   * would be refused too.
   */
  leaveSession(): boolean {
    this.call?.end('expired');
    this.call = undefined;
    return !this.isFresh;
  }

  /** The sequence number can be reused only if nothing was applied under it. */
  end(outcome: FailureOutcome): void {
    this.call?.end(outcome === 'unknown' ? 'used' : 'unused');
  }
}
