import { UNRESTRICTED } from '../../config/tokensFile.js';
import { REMOVED_KEYS_MAX } from '../../protocol/history.js';
import { InputError, TooLargeError } from '../../protocol/inputError.js';
import type { Right } from '../../util/grants.js';
import { whenReady } from '../../wire/slices/inSlices.js';
import type { ClientSessions, NumberedCall } from '../../protocol/clientSessions.js';
import { ServiceError } from '../../protocol/errors.js';
import { asNotDone, type LeaderRouter, type RoutedResult } from '../../node/leaderRouter.js';
import { waitFor } from '../../node/pendingRequests.js';
import {
  type CommandResult,
  type JsonValue,
  type KeyPage,
  type RequestId,
  TIMEOUT_MS,
} from '../../protocol/command.js';
import {
  transactionOutcomeOf,
  type KeyRecord,
  type Step,
  type TransactionOutcome,
} from '../../protocol/records.js';
import type { KeyValueChange } from '../stateMachine/commandTable.js';
import { commandOf } from '../stateMachine/commandText.js';
import type { KeyValue } from '../stateMachine/keyValue.js';
import type { KeyQuery } from '../stateMachine/sortedKeys.js';
import { requireKnown, leaseNotFound } from './commands.js';
import type { RequestContext } from './context.js';
import { requireName, readablePrefixes, requireAnyPrefix, needsForSync } from './permissions.js';
import type { Proposals } from './proposals.js';
import { sessionOpening, loggedRequest } from './requestScope.js';

/** The parts of one server that its key/value operations use. */
interface KeyValueParts {
  readonly router: LeaderRouter<CommandResult>;
  readonly keys: KeyValue;
  /** Assigns request ids to the writes of clients that send none. */
  readonly sessions: ClientSessions;
  /** Digits unique to this process, used as the prefix of those sessions' ids. */
  readonly ownDigits: string;
  /** The index of the last entry that this server has applied. */
  readonly lastApplied: () => number;
  /** Whether those sessions must be opened by a separate entry, as older versions expect. @default never */
  readonly opensByEntry?: () => boolean;
  /** For the ids of the sessions that clients open here: see `encodeOpenSession`. */
  readonly salt?: string;
  readonly proposals: Proposals;
  /** @throws ServiceError when this server is down */
  readonly requireRunning: () => void;
}

type RoutedCommand = RoutedResult<CommandResult>;

/** Reads, writes and transactions on any server of the cluster, with a deadline. Callers validate the arguments. */
export class KeyValueService {
  private ownSessions = 0;

  constructor(private readonly parts: KeyValueParts) {}

  /** @throws ServiceError, TooLargeError */
  async put(key: string, value: JsonValue, context: RequestContext): Promise<void> {
    requireName(context, 'write', 'keys', key);
    const left = await this.refuseNewDotKey(key, context);
    const result = await this.write({ type: 'kvPut', key, value }, left);
    if (result !== 'applied') throw new Error(`a put gave ${result}`);
  }

  /** @throws ServiceError, TooLargeError; InputError when the value under the key cannot be appended to */
  async append(key: string, items: readonly JsonValue[], context: RequestContext): Promise<void> {
    // A token for files may give the cluster its id, but can neither change the id nor store anything else there.
    if (!needsForSync(context, 'write', key) || !isOneId(items)) requireName(context, 'write', 'keys', key);
    else if ((await this.get(key, context)) !== undefined) return;
    const left = await this.refuseNewDotKey(key, context);
    const result = await this.write({ type: 'kvAppend', key, items }, left);
    if (result === 'notAList') throw new InputError('the value under this key is not a list');
    if (result === 'tooLarge') throw new TooLargeError('the list under this key would become too long');
    if (result !== 'applied') throw new Error(`an append gave ${result}`);
  }

  /** Whether there was such a key. @throws ServiceError */
  async delete(key: string, context: RequestContext): Promise<boolean> {
    requireName(context, 'write', 'keys', key);
    const result = await this.write({ type: 'kvDelete', key }, context);
    if (result !== 'applied' && result !== 'missing') throw new Error(`a delete gave ${result}`);
    return result === 'applied';
  }

  /** For `RevisionService`, which checks the permissions and the feature level first. @throws ServiceError, InputError */
  async transact(
    steps: readonly Step[],
    epoch: number | undefined,
    context: RequestContext,
  ): Promise<TransactionOutcome> {
    let left = context;
    for (const step of steps)
      if ('value' in step && isDotKey(step.key)) left = await this.refuseNewDotKey(step.key, left);
    const result = await this.write({ type: 'transact', steps, epoch }, left);
    const outcome = transactionOutcomeOf(result);
    if (outcome === undefined) throw obstacleOf(result, steps);
    return outcome;
  }

  /**
   * Waits until a leader is known. A follower refuses what the leader would refuse, because clients give up only when
   * most servers deny a call.
   * @param subject the key or the listing of the call that will follow
   * @throws ServiceError `notLeader` if the leader is another server
   */
  requireLeading(
    right: Right,
    subject: string | KeyQuery | undefined,
    context: RequestContext,
  ): Promise<unknown> {
    if (typeof subject === 'object') readablePrefixes(context, 'keys', subject.prefix);
    else if (subject !== undefined && !needsForSync(context, right, subject))
      requireName(context, right, 'keys', subject);
    return waitFor(this.parts.router.requireLeading(context.timeoutMs ?? TIMEOUT_MS), context.caller);
  }

  /** Resolves when {@link getLocal} of this key is linearizable. @throws ServiceError */
  confirmKey(key: string, context: RequestContext): Promise<unknown> {
    requireName(context, 'read', 'keys', key);
    return this.confirm(context);
  }

  /**
   * A linearizable read of a value; undefined if the key does not exist.
   * @throws ServiceError
   */
  async get(
    key: string,
    context: RequestContext,
  ): Promise<Pick<KeyRecord, 'value' | 'encoding'> | undefined> {
    await (needsForSync(context, 'read', key) ? this.confirm(context) : this.confirmKey(key, context));
    const { keys } = this.parts;
    const value = keys.get(key);
    const encoding = keys.hasBinaryValues ? keys.recordOf(key)?.encoding : undefined;
    return value === undefined ? value : encoding === undefined ? { value } : { value, encoding };
  }

  /**
   * A linearizable read of a page of the keys that the caller may read.
   * @throws ServiceError
   */
  async list(query: KeyQuery, context: RequestContext): Promise<KeyPage> {
    const prefixes = readablePrefixes(context, 'keys', query.prefix);
    await this.confirm(context);
    return this.parts.keys.page(query, prefixes);
  }

  /**
   * The id of a new session.
   *
   * @throws ServiceError; its outcome is always `notDone`, since an unknown session has no effect
   */
  async openSession(context: RequestContext): Promise<string> {
    requireAnyPrefix(context, 'write');
    const { timeoutMs = TIMEOUT_MS, caller, whenElsewhere } = context;
    const { router, salt } = this.parts;
    const { command, idIn } = sessionOpening(context, salt);
    const { promise, cancel } = router.propose(command, timeoutMs, whenElsewhere);
    caller.onHangUp(cancel);
    try {
      return idIn((await promise).result);
    } catch (error) {
      throw error instanceof ServiceError ? asNotDone(error, 'no session was opened') : error;
    }
  }

  /** The value that this server has applied, which may be stale. @throws ServiceError when it is down */
  getLocal(key: string, context: RequestContext): JsonValue | undefined {
    requireName(context, 'read', 'keys', key);
    this.parts.requireRunning();
    return this.parts.keys.get(key);
  }

  /** A page of the keys that this server has applied, which may be stale. @throws ServiceError when it is down */
  listLocal(query: KeyQuery, context: RequestContext): KeyPage {
    const prefixes = readablePrefixes(context, 'keys', query.prefix);
    this.parts.requireRunning();
    return this.parts.keys.page(query, prefixes);
  }

  /** Resolves when a read of this server's state is linearizable. @throws ServiceError */
  confirm({ timeoutMs = TIMEOUT_MS, caller, whenElsewhere }: RequestContext): Promise<unknown> {
    return waitFor(this.parts.router.read(timeoutMs, whenElsewhere), caller);
  }

  /**
   * Refuses to create the keys `.` and `..`, which HTTP clients treat as relative path segments. Such keys remain
   * usable if an earlier version created them.
   * @returns the context with the remaining time
   */
  private async refuseNewDotKey(key: string, context: RequestContext): Promise<RequestContext> {
    if (!isDotKey(key)) return context;
    const startedAt = performance.now();
    if ((await this.get(key, context)) === undefined)
      throw new InputError(
        `the key must not be "${key}": HTTP clients treat it as a relative path segment and drop it; choose another name`,
      );
    const usedMs = Math.round(performance.now() - startedAt);
    return { ...context, timeoutMs: Math.max(1, (context.timeoutMs ?? TIMEOUT_MS) - usedMs) };
  }

  /** Makes a change take effect once. For services that have checked its permissions. @throws ServiceError */
  async write(change: KeyValueChange, context: RequestContext): Promise<CommandResult> {
    const { timeoutMs = TIMEOUT_MS, caller, whenElsewhere } = context;
    const request = loggedRequest(context);
    const endsAt = performance.now() + timeoutMs;
    const leftMs = (): number => Math.max(1, Math.round(endsAt - performance.now()));
    let abandon = (): void => undefined;
    caller.onHangUp(() => abandon());
    const propose = (id: RequestId, abandoned: () => void): Promise<RoutedCommand> | RoutedCommand =>
      whenReady(this.parts.proposals.textOf(commandOf(change, id)), (text) => {
        const { promise, cancel } = this.parts.router.propose(text, leftMs(), whenElsewhere);
        abandon = () => {
          cancel();
          abandoned();
        };
        return promise;
      });
    if (request !== undefined) return resultOf(await propose(request, () => undefined));
    const opening = { onHangUp: (cancel: () => void) => void (abandon = cancel) };
    const { sessions } = this.parts;
    for (let isRefused = false; ; isRefused = true) {
      const call =
        sessions.begin() ??
        (isRefused || this.parts.opensByEntry?.() === true
          ? sessions.beginIn(
              await this.openSession({
                principal: UNRESTRICTED,
                timeoutMs: leftMs(),
                caller: opening,
                whenElsewhere,
              }),
            )
          : this.beginInImplicitSession());
      try {
        const routed = await propose(call.request, () => call.end('used'));
        const isForgotten = routed.result === 'sessionExpired';
        call.end(isForgotten ? 'expired' : 'used');
        // If the session had expired before the first attempt, nothing was done: retry in a new session.
        if (!isForgotten || routed.repeated) return resultOf(routed);
      } catch (error) {
        call.end(isCertainlyNotDone(error) ? 'unused' : 'used');
        throw error;
      }
    }
  }

  /**
   * Begins a request that opens its own session, so that a write takes one entry. Only these session ids begin with 0.
   */
  private beginInImplicitSession(): NumberedCall {
    const { sessions, ownDigits, lastApplied } = this.parts;
    return sessions.beginIn(`0${ownDigits}${(this.ownSessions += 1)}`, lastApplied());
  }
}

/** The error for a transaction whose conditions held, but which could not be performed. */
function obstacleOf(result: CommandResult, steps: readonly Step[]): Error {
  if (result === 'missing') return leaseNotFound(leasesIn(steps).slice(0, 3).join(' or '));
  if (result === 'tooLarge')
    return new TooLargeError(`a lease can have at most ${REMOVED_KEYS_MAX} keys; grant another lease`);
  if (result !== 'refused') return new Error(`a transaction gave ${result}`);
  return new ServiceError(
    'compacted',
    'a revision to restore is not in the history of files, and nothing was done; surfstore log lists the versions of a file',
  );
}

/** The leases that the steps attach keys to. */
export function leasesIn(steps: readonly Step[]): string[] {
  return [...new Set(steps.flatMap((step) => ('lease' in step ? step.lease : [])))];
}

function isOneId([id, ...more]: readonly JsonValue[]): boolean {
  return typeof id === 'string' && /^[\w-]{1,64}$/.test(id) && more.length === 0;
}

function isDotKey(key: string): boolean {
  return key === '.' || key === '..';
}

/** @throws ServiceError when the command was refused for its request id */
function resultOf({ result, repeated }: RoutedCommand): CommandResult {
  if (result === 'sessionExpired' && repeated)
    throw new ServiceError('timedOut', 'it may have been done before its session expired');
  return requireKnown(result);
}

function isCertainlyNotDone(error: unknown): boolean {
  return error instanceof ServiceError ? error.outcome === 'notDone' : error instanceof InputError;
}
