import { REMOVED_KEYS_MAX } from '../../protocol/history.js';
import { InputError, TooLargeError } from '../../protocol/inputError.js';
import type { Right } from '../../util/grants.js';
import { ServiceError } from '../../protocol/errors.js';
import type { CommandResult, JsonValue, KeyPage } from '../../protocol/command.js';
import {
  transactionOutcomeOf,
  type KeyRecord,
  type Step,
  type TransactionOutcome,
  type UnchangedPrefix,
} from '../../protocol/records.js';
import { referToCopy, referToStored } from '../revisions/referredValues.js';
import type { KeyValue } from '../stateMachine/keyValue.js';
import type { KeyQuery } from '../stateMachine/sortedKeys.js';
import { leaseNotFound } from './commandResults.js';
import type { RequestContext } from './context.js';
import { requireName, readablePrefixes, requireAnyPrefix, needsForSync } from './permissions.js';
import { valueOf } from '../stateMachine/storedValue.js';
import type { ReplicatedLog } from './replicatedLog.js';
import { passAsJson } from '../stateMachine/longValues.js';

/** Reads, writes and transactions on any server of the cluster, with a deadline. Callers validate the arguments. */
export class KeyValueService {
  constructor(
    private readonly log: ReplicatedLog,
    private readonly keys: KeyValue,
    private readonly node: { requireRunning(): void; whenReplayed(): Promise<void> | undefined },
  ) {}

  /** @throws ServiceError, TooLargeError */
  async put(key: string, value: JsonValue, context: RequestContext): Promise<void> {
    requireName(context, 'write', 'keys', key);
    if (isDotKey(key)) await this.requireExisting(key, context);
    const result = await this.log.propose({ type: 'kvPut', key, value }, context);
    if (result !== 'applied') throw new Error(`a put gave ${result}`);
  }

  /** @throws ServiceError, TooLargeError; InputError when the value under the key cannot be appended to */
  async append(key: string, items: readonly JsonValue[], context: RequestContext): Promise<void> {
    // A token for files may give the cluster its id, but can neither change the id nor store anything else there.
    if (!needsForSync(context, 'write', key) || !isOneId(items)) requireName(context, 'write', 'keys', key);
    else if ((await this.get(key, context)) !== undefined) return;
    if (isDotKey(key)) await this.requireExisting(key, context);
    const result = await this.log.propose({ type: 'kvAppend', key, items }, context);
    if (result === 'notAList') throw new InputError('the value under this key is not a list');
    if (result === 'tooLarge') throw new TooLargeError('the list under this key would become too long');
    if (result !== 'applied') throw new Error(`an append gave ${result}`);
  }

  /** Whether there was such a key. @throws ServiceError */
  async delete(key: string, context: RequestContext): Promise<boolean> {
    requireName(context, 'write', 'keys', key);
    const result = await this.log.propose({ type: 'kvDelete', key }, context);
    if (result !== 'applied' && result !== 'missing') throw new Error(`a delete gave ${result}`);
    return result === 'applied';
  }

  /** For `RecordService`, which checks the permissions first. @throws ServiceError, InputError */
  async transact(
    steps: readonly Step[],
    epoch: number | undefined,
    context: RequestContext,
    unchanged?: UnchangedPrefix,
  ): Promise<TransactionOutcome> {
    for (const step of steps)
      if ('value' in step && isDotKey(step.key)) await this.requireExisting(step.key, context);
    const result = await this.log.propose({ type: 'transact', steps, epoch, unchanged }, context);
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
    return this.log.requireLeading(context);
  }

  /** Resolves when {@link getLocal} of this key is linearizable. @throws ServiceError */
  linearizeRead(key: string, context: RequestContext): Promise<unknown> {
    requireName(context, 'read', 'keys', key);
    return this.log.linearizableRead(context);
  }

  /**
   * A linearizable read of a value; undefined if the key does not exist.
   * @throws ServiceError
   */
  async get(
    key: string,
    context: RequestContext,
  ): Promise<Pick<KeyRecord, 'value' | 'encoding'> | undefined> {
    await (needsForSync(context, 'read', key)
      ? this.log.linearizableRead(context)
      : this.linearizeRead(key, context));
    const { keys } = this;
    const value = this.valueFor(context, key);
    const encoding = keys.hasBinaryValues ? keys.recordOf(key)?.encoding : undefined;
    return value === undefined ? value : encoding === undefined ? { value } : { value, encoding };
  }

  /**
   * A linearizable read of a page of the keys that the caller may read.
   * @throws ServiceError
   */
  async list(query: KeyQuery, context: RequestContext): Promise<KeyPage> {
    const prefixes = readablePrefixes(context, 'keys', query.prefix);
    await this.log.linearizableRead(context);
    return this.keys.page(query, prefixes);
  }

  /**
   * The id of a new session.
   *
   * @throws ServiceError; its outcome is always `notDone`, since an unknown session has no effect
   */
  async openSession(context: RequestContext): Promise<string> {
    requireAnyPrefix(context, 'write');
    return this.log.openSession(context);
  }

  /** Await this before a local read that is not linearized, because a server that has just started replays its log. */
  whenReplayed(): Promise<void> | undefined {
    return this.node.whenReplayed();
  }

  /** The value that this server has applied, which may be stale. @throws ServiceError when it is down */
  getLocal(key: string, context: RequestContext): JsonValue | undefined {
    requireName(context, 'read', 'keys', key);
    this.node.requireRunning();
    return this.valueFor(context, key);
  }

  /** A page of the keys that this server has applied, which may be stale. @throws ServiceError when it is down */
  listLocal(query: KeyQuery, context: RequestContext): KeyPage {
    const prefixes = readablePrefixes(context, 'keys', query.prefix);
    this.node.requireRunning();
    return this.keys.page(query, prefixes);
  }

  private valueFor({ caller }: RequestContext, key: string): JsonValue | undefined {
    const stored = this.keys.recordOf(key);
    if (stored === undefined) return undefined;
    referToStored(caller, this.keys, () => [[key, stored]]);
    const value = valueOf(stored);
    if (Array.isArray(value)) referToCopy(caller, value);
    return passAsJson(value);
  }

  /**
   * Refuses to create the keys `.` and `..`, which HTTP clients treat as relative path segments. Such keys remain
   * usable if an earlier version created them.
   */
  private async requireExisting(key: string, context: RequestContext): Promise<void> {
    if ((await this.get(key, context)) === undefined)
      throw new InputError(
        `the key must not be "${key}": HTTP clients treat it as a relative path segment and drop it; choose another name`,
      );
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
