import { performance } from '../../util/realTime.js';
import { addressOf } from '../../wire/net/connections.js';
import type { ClientSessions, NumberedCall } from '../../protocol/clientSessions.js';
import type { FailureOutcome } from '../../protocol/errors.js';
import type { RequestId } from '../../protocol/command.js';
import { CallDeadline } from './deadline.js';
import { ClientError } from './errors.js';
import { type Attempt, type AttemptLimits, type Failure, serviceFailure } from './failures.js';
import { LeaderFinder, type ServerInfo } from './leaderFinder.js';
import { LeaderWatch } from './leaderWatch.js';
import {
  type ClientOperation,
  DEFAULT_ATTEMPT_MS,
  type OperationOptions,
  Semaphore,
  withDeadline,
} from './operation.js';
import type { Operations } from './operations.js';
import type { ConnectionPool } from './pool.js';
import { tryInRounds } from './rounds.js';
import type { ServerList } from './serverList.js';
import { Transfer } from './transfer.js';

/** More concurrent operations would only wait for each other, each on its own connection. */
const OPERATIONS_AT_ONCE = 256;

type CallFor<Call> = (request: RequestId | undefined) => Call;

/** How one kind of calls is sent. Each attempt ends in an answer or in a classified failure. */
export interface Protocol<Call, Answer> {
  /** @throws TypeError when the server's answer does not belong to this service */
  attempt(
    pool: ConnectionPool,
    server: ServerInfo,
    call: Call,
    limits: AttemptLimits,
  ): Promise<Attempt<Answer>>;
  readonly openSession: Call;
  /** The id in the answer to `openSession`. @throws TypeError when there is none */
  sessionIdIn(answer: Answer): string;
}

/** What the callers of one connection share. */
interface CallerParts {
  readonly pool: ConnectionPool;
  readonly list: ServerList;
  readonly sessions: ClientSessions;
  readonly operations: Operations;
  /** How long a server may take to begin its answer, if the user has set that time. */
  readonly attemptMs: number | undefined;
}

/**
 * Delivers calls to the leader of a cluster: finds it, follows it when it changes, and retries until a call is answered
 * or its deadline passes. Reads can safely be sent twice, and so can writes, because all attempts of a write carry the
 * same request id.
 */
export class Caller<Call, Answer> {
  private readonly servers: readonly ServerInfo[];
  private readonly list: ServerList;
  private readonly operations: Operations;
  /** Each protocol has its own, because any server answers the calls that use revisions. */
  private readonly finder: LeaderFinder;
  private readonly watch: LeaderWatch;
  /** Whether the servers offer sessions, as far as is known; other implementations may not. */
  private areSessionsOffered = true;
  private readonly semaphore = new Semaphore(OPERATIONS_AT_ONCE);
  /** A renewal that waited behind the client's other calls could lose its lock or lease. */
  private readonly renewalSemaphore = new Semaphore(OPERATIONS_AT_ONCE);

  constructor(
    private readonly parts: CallerParts,
    private readonly protocol: Protocol<Call, Answer>,
  ) {
    this.list = parts.list;
    this.operations = parts.operations;
    this.servers = this.list.servers;
    this.finder = new LeaderFinder(this.servers);
    this.watch = new LeaderWatch(this.servers, parts.pool);
  }

  /** The leader's answer to a call that changes nothing. @throws ClientError */
  read(call: Call, options: OperationOptions): Promise<Answer> {
    return this.operations.run('read', options, (operation) =>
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
    const deadlineMs = (options.deadlineMs ?? this.operations.deadlineMs) + waitMs;
    const deadline = new CallDeadline(deadlineMs, this.operations.followsProgress(options));
    return this.operations.run('read', withDeadline({ ...options, deadlineMs }, deadline), (operation) =>
      this.tryServers(operation, (server) => {
        const call = callFor(Math.max(0, Math.round(endsAt - performance.now())));
        const headMs = this.parts.attemptMs ?? DEFAULT_ATTEMPT_MS;
        const limits = {
          timeoutMs: operation.remainingMs(),
          headMs,
          transfer: new Transfer(deadline, headMs),
        };
        return this.protocol.attempt(this.parts.pool, server, call, { ...limits, signal: operation.signal });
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
  write(callFor: CallFor<Call>, options: OperationOptions): Promise<Answer> {
    return this.operations.run('write', options, (operation) =>
      this.admit(operation, () => this.numbered(callFor, operation)),
    );
  }

  /** Sends a write that is safe to repeat, even if the client is closed meanwhile. Never rejects. */
  cleanUp(call: Call): Promise<void> {
    const send = (operation: ClientOperation): Promise<Answer> =>
      this.withPermit(operation, (server) => this.attempt(server, call, operation));
    return this.operations.cleanUp(send);
  }

  /**
   * The leader's answer to a call that carries the caller's own request id, and so may be sent any number of times.
   *
   * @throws ClientError
   */
  writeNamed(call: Call, options: OperationOptions): Promise<Answer> {
    return this.operations.run('write', options, (operation) =>
      this.withPermit(operation, (server) => this.attempt(server, call, operation)),
    );
  }

  /** The first server that answers the call as the leader would. @throws ClientError `noLeader` */
  findLeader(
    call: Call,
    isLeaders: (answer: Answer) => boolean,
    options: OperationOptions,
  ): Promise<ServerInfo> {
    return this.operations.run('read', options, (operation) =>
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
    return this.operations.run('read', options, (operation) =>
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
    return this.operations.run('write', options, async (operation) => {
      const isWanted = (candidate: ServerInfo): boolean => candidate.id === id;
      if (!this.servers.some(isWanted)) await operation.within(this.list.members.refresh());
      const server = this.servers.find(isWanted);
      if (server === undefined)
        throw new ClientError('refused', `there is no server ${id} in this cluster`, 'notDone');
      return this.tryServer(server, call, operation);
    });
  }

  /**
   * Takes a sequence number only after the write has acquired the semaphore: a session may be idle by then, which saves
   * opening a new one.
   */
  private async numbered(callFor: CallFor<Call>, operation: ClientOperation): Promise<Answer> {
    const write = new NumberedWrite(this.parts.sessions);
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
    const { list, finder } = this;
    const failures = new Map<number, Failure>();
    const { value } = await tryInRounds<{ readonly value: T }>(
      finder,
      async (server, { denials }) => {
        const attempt = await attemptAt(server);
        if ('value' in attempt) return attempt;
        const { failure } = attempt;
        finder.forgetLeader(server.id);
        if (failure.leader !== undefined) finder.prefer(failure.leader);
        operation.noteFailure(failure, server.id);
        failures.set(server.id, failure);
        // A firewall that has dropped this connection has dropped the idle ones too, and a renewal has no time to try each.
        if (failure.timedOut && operation.isRenewal) this.parts.pool.closeIdle(server);
        if (list.isLastResort(server, failures)) this.parts.pool.closeLastUsed(server);
        if (failure.isDenial === true) denials.add(failure.error);
        return undefined;
      },
      async ({ denials }) => {
        const follower = list.considerForwarding(failures);
        if (follower === undefined) denials.check(operation.outcome);
        else finder.prefer(follower);
        list.followLeader(failures);
        await operation.pause();
        return undefined;
      },
    );
    return value;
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
    callFor: CallFor<Call>,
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
    const attempt = await this.attempt(server, this.protocol.openSession, operation);
    if ('value' in attempt) return { value: this.protocol.sessionIdIn(attempt.value) };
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
    attemptMs = operation.attemptMs(this.parts.attemptMs),
  ): Promise<Attempt<Answer>> {
    const timeoutMs = operation.remainingMs();
    const headMs = Math.min(attemptMs, timeoutMs);
    const onStall = (): void => {
      operation.hasStalled = true;
      // A firewall that has dropped this connection has dropped the idle ones too.
      this.parts.pool.closeIdle(server);
    };
    // A renewal is worthless once it is late, so its limits are fixed.
    const transfer = operation.isRenewal
      ? undefined
      : new Transfer(
          operation.deadline,
          attemptMs,
          this.parts.attemptMs !== undefined,
          operation.hasStalled ? undefined : onStall,
        );
    const attempt = this.protocol.attempt(this.parts.pool, server, call, {
      timeoutMs,
      headMs,
      signal: operation.signal,
      transfer,
    });
    // An attempt without a time limit is the only attempt, so it must not be abandoned.
    return Number.isFinite(attemptMs) ? this.watch.over(server, attempt, transfer) : attempt;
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
