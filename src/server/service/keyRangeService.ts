import { Deadline } from '../../driver/deadline.js';
import { ServiceError } from '../../protocol/errors.js';
import { isLeaseId } from '../../protocol/history.js';
import { InputError } from '../../protocol/inputError.js';
import type { RangeQuery } from '../revisions/keyView.js';
import { referToStored } from '../revisions/referredValues.js';
import {
  type TxnObstacle,
  type Txn,
  partsOfTxn,
  txnOutcomeIn,
  type KeyComparison,
} from '../stateMachine/etcdTxn.js';
import { obstacleToRead } from '../stateMachine/etcdTxnCommand.js';
import type { StoredValue } from '../stateMachine/storedValue.js';
import { buildAnswer } from './answerMemory.js';
import { readRange, readTxn } from './rangeReads.js';
import { type RequestContext, detached } from './context.js';
import { requireAnyPrefix, requireRange, permits, requireName, requireLease } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';
import type { Replica } from '../replica/replica.js';
import {
  type ActionAnswer,
  type RangeAction,
  type TxnAnswer,
  TxnAnswers,
  blindAnswer,
} from './txnAnswers.js';

/** The budget for the history of keys, unless the operator has chosen one. */
const HISTORY_BYTES = 64 * 1024 * 1024;

/** How long a serializable read waits for a revision that this server has not applied. */
const FUTURE_WAIT_MS = 1_000;

interface ReadOptions {
  /** Reads this server's state without asking a majority, so the answer may be stale. */
  readonly serializable?: boolean;
}

/** The state of the keys does not allow the call; nothing was done. */
export class ObstacleError extends Error {
  override readonly name = 'ObstacleError';

  constructor(readonly obstacle: TxnObstacle) {
    super(obstacle);
  }
}

/**
 * Reads and transactions on ranges of keys, on any server. Callers validate the arguments, and {@link enable} the
 * service first. Each method fails with a ServiceError, an InputError or an ObstacleError.
 */
export class KeyRangeService {
  /** The highest revision of a write that this server has answered. A follower may not have applied it yet. */
  private answered = 0;
  private enabling: Promise<void> | undefined;

  constructor(
    private readonly replica: Pick<Replica, 'state' | 'node' | 'wallClock'>,
    private readonly log: ReplicatedLog,
  ) {}

  /** The last revision that has changed a key, as far as this server knows. */
  get revision(): number {
    return Math.max(1, this.answered, this.replica.state.keys.history.lastRevision);
  }

  get isEnabled(): boolean {
    const { bytesMax, budgetSetByOperator } = this.replica.state.keys.history.retention;
    return budgetSetByOperator === true ? bytesMax > 0 : bytesMax >= HISTORY_BYTES;
  }

  /** Turns on the history of keys. The operator has consented by offering this service. */
  async enable(context: RequestContext): Promise<void> {
    requireAnyPrefix(context, 'read');
    // Concurrent calls share one attempt, which outlives them, and so must not keep their requests in memory.
    const shared = detached(context);
    const attempt = (): Promise<void> =>
      (this.enabling ??= this.offerHistory(shared).finally(() => (this.enabling = undefined)));
    // An attempt that began before this call may be about to time out, so its failure does not count for this call.
    const enabled = this.enabling?.catch(attempt) ?? attempt();
    const timeoutError = (): Error => new ServiceError('noLeader', 'the history of keys is not enabled yet');
    await (context.deadline?.limit(enabled, timeoutError) ?? enabled);
  }

  private async offerHistory(context: RequestContext): Promise<void> {
    const { log } = this;
    const { state } = this.replica;
    await log.linearizableRead(context);
    if (!this.isEnabled && state.keys.history.retention.budgetSetByOperator !== true) {
      await log.propose({ type: 'offerHistory', bytes: HISTORY_BYTES }, context);
      await log.linearizableRead(context);
    }
    if (!this.isEnabled) throw new ObstacleError('noHistory');
  }

  /** Resolves once this server has applied the writes that it has answered. Usually that needs no other server. */
  async readOwnWrites(context: RequestContext): Promise<void> {
    await this.replica.node.whenReplayed();
    this.replica.node.requireRunning();
    if (this.replica.state.revisions.current < this.answered) await this.log.linearizableRead(context);
  }

  /**
   * A client may have its revision from a server that has applied more, and with the early commit a follower can even be
   * ahead of the leader. Without a majority, the read goes on with this server's state.
   */
  private async readSerializable(revision: number, context: RequestContext): Promise<void> {
    await this.readOwnWrites(context);
    if (revision <= this.revision) return;
    try {
      await this.log.linearizableRead({ ...context, deadline: new Deadline(FUTURE_WAIT_MS) });
    } catch (error) {
      if (!(error instanceof ServiceError)) throw error;
      this.replica.node.requireRunning();
    }
  }

  async read(
    query: RangeQuery,
    context: RequestContext,
    { serializable = false }: ReadOptions = {},
  ): Promise<ActionAnswer> {
    requireRange(context, 'read', query);
    await (serializable
      ? this.readSerializable(query.revision, context)
      : this.log.linearizableRead(context));
    const { state } = this.replica;
    return this.referTo(
      context,
      await buildAnswer(context.caller, (reserve) => state.reading(readRange(state, query, reserve))),
    );
  }

  /** Needs the permissions for both branches. `serializable` applies only if no branch writes. */
  async transact(
    txn: Txn<RangeAction>,
    context: RequestContext,
    { serializable = false }: ReadOptions = {},
  ): Promise<TxnAnswer> {
    const { state } = this.replica;
    const { log } = this;
    const parts = partsOfTxn(txn);
    if (!permits(context.principal, 'write', 'keys', '')) await this.authorize(parts, context);
    if (!parts.some((part) => 'put' in part || 'delete' in part)) {
      const revision = parts.reduce(
        (most, part) => Math.max(most, 'read' in part ? part.read.revision : 0),
        0,
      );
      await (serializable ? this.readSerializable(revision, context) : log.linearizableRead(context));
      return this.referTo(
        context,
        await buildAnswer(context.caller, (reserve) => state.reading(readTxn(state, txn, reserve))),
      );
    }
    const { compare, success, failure } = txn;
    const result = await log.propose({ type: 'kvTxn', compare, success, failure }, context);
    const outcome = unlessObstacle(txnOutcomeIn(result));
    this.answered = Math.max(this.answered, outcome.revision);
    const blind = blindAnswer(txn, outcome);
    if (blind !== undefined) return blind;
    try {
      if (state.revisions.current < outcome.revision) await log.readAfterWrite(context);
      const answer = buildAnswer(context.caller, (reserve) =>
        state.reading(new TxnAnswers(state, outcome, reserve).to(txn)),
      );
      return this.referTo(context, answer instanceof Promise ? await answer : answer);
    } catch (error) {
      // Any other error would tell the client that nothing was done.
      if (!outcome.hasChanged || !(error instanceof ServiceError || error instanceof InputError)) throw error;
      throw new ServiceError(
        'timedOut',
        `the transaction was applied, but cannot be answered: ${error.message}`,
      );
    }
  }

  /** Hides the versions that were replaced before a revision, and discards those that are past a retention time. */
  async compact(revision: number, context: RequestContext): Promise<void> {
    requireName(context, 'write', 'keys', '');
    const { state } = this.replica;
    await this.log.linearizableRead(context);
    const obstacle =
      revision <= state.keys.history.etcdStart.compactionRevision
        ? 'compacted'
        : obstacleToRead(state.keys, revision);
    if (obstacle !== undefined) throw new ObstacleError(obstacle);
    const { archived, retention } = state.keys.history;
    const { forMs, hold } = retention;
    await this.log.proposeIdempotent(
      // Without an archive and a retention time, `compactForEtcd` discards the same as `compact`, except for held versions.
      forMs === 0 && hold !== null && archived === undefined
        ? { type: 'compact', of: 'keys', revision }
        : { type: 'compactForEtcd', revision, atMs: this.replica.wallClock.now().earliestMs },
      context,
    );
    await this.catchUp(context);
  }

  /** After a write whose revision is not known. The write has succeeded, so a failure here is not reported. */
  async catchUp(context: RequestContext): Promise<void> {
    try {
      if (!this.replica.node.isLeader) await this.log.readAfterWrite(context);
    } catch (error) {
      if (!(error instanceof ServiceError)) throw error;
    }
  }

  private referTo<Answer extends ActionAnswer | TxnAnswer>(
    { caller }: RequestContext,
    result: Answer | TxnObstacle,
  ): Answer {
    const answer = unlessObstacle(result);
    referToStored(caller, this.replica.state.keys, () => versionsIn(answer));
    return answer;
  }

  private async authorize(
    parts: readonly (KeyComparison | RangeAction)[],
    context: RequestContext,
  ): Promise<void> {
    requireAnyPrefix(context, 'read', 'keys');
    const leases = new Set<string>();
    for (const part of parts)
      if ('put' in part) {
        requireName(context, 'write', 'keys', part.put);
        if (isLeaseId(part.lease)) leases.add(part.lease);
      } else if ('delete' in part) requireRange(context, 'write', part.delete);
      else requireRange(context, 'read', 'read' in part ? part.read : part);
    if (leases.size > 0) await this.log.linearizableRead(context);
    for (const id of leases) requireLease(context, 'write', this.replica.state.keys.leasedTo(id));
  }
}

function* versionsIn(answer: ActionAnswer | TxnAnswer): Generator<[string, StoredValue], void, undefined> {
  if ('answers' in answer) for (const each of answer.answers) yield* versionsIn(each);
  else for (const { name, stored } of answer.keys) yield [name, stored];
}

function unlessObstacle<Result extends object>(result: Result | TxnObstacle): Result {
  if (typeof result === 'string') throw new ObstacleError(result);
  return result;
}
