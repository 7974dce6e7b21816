import type { Clock } from '../../node/clock.js';
import { asNotDone, type LeaderRouter } from '../../node/leaderRouter.js';
import type { PendingCall, Caller } from '../../node/pendingRequests.js';
import { type CommandResult, TIMEOUT_MS } from '../../protocol/command.js';
import { ServiceError } from '../../protocol/errors.js';
import { HISTORY_LEVEL } from '../../protocol/history.js';
import { REVISIONS_LEVEL, type ChangePage, type NameSpace } from '../../protocol/records.js';
import type { Sliced } from '../../wire/slices/sliced.js';
import { InputError } from '../../protocol/inputError.js';
import { changePage, needOf, type ChangeQuery } from '../stateMachine/changeFeed.js';
import type { IndexNeed } from '../stateMachine/changeIndex.js';
import type { Command } from '../stateMachine/commandTable.js';
import { encodeCommand } from '../stateMachine/commandText.js';
import { CursorError, isAtEnd } from '../stateMachine/cursor.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { ChangeWaiters } from './changeWaiters.js';

interface ReaderParts {
  readonly state: ServiceState;
  readonly router: Pick<LeaderRouter<CommandResult>, 'read' | 'propose'>;
  readonly waiters: Pick<ChangeWaiters, 'wait'>;
  readonly clock: Clock;
  /** Generates the random id of a timeline. */
  readonly generateId: () => string;
  /** Runs a long job between other work. */
  readonly inSlices: (work: Sliced<unknown>) => unknown;
  /** A long poll ends when this index changes, so that its client learns of new members while the old ones answer. */
  readonly membersIndex?: () => number;
  /** Called as soon as a page exists, before other readers build theirs. Throws if memory is short. */
  readonly admit?: (caller: Caller, records: number) => void;
}

export interface ReadLimits {
  /** The time in which a majority must confirm the read. @default TIMEOUT_MS */
  readonly timeoutMs?: number;
  readonly caller: Caller;
}

/** The deadline of one call, and the operation to cancel if its client hangs up. */
class CallScope {
  private cancel = (): void => undefined;
  private isAbandoned = false;

  constructor(
    private readonly clock: Clock,
    private endsAtMs: number,
    caller: Caller,
  ) {
    caller.onHangUp(() => {
      this.isAbandoned = true;
      this.cancel();
    });
  }

  get leftMs(): number {
    return Math.max(1, Math.round(this.endsAtMs - this.clock.now()));
  }

  /** Never settles once the client has hung up. */
  run<T>({ promise, cancel }: PendingCall<T>): Promise<T> {
    this.cancel = cancel;
    if (this.isAbandoned) cancel();
    return promise;
  }

  /** Like {@link run}, for a wait that does not count towards the deadline. */
  async runUntimed<T>(call: PendingCall<T>): Promise<T> {
    const startedMs = this.clock.now();
    const result = await this.run(call);
    this.endsAtMs += this.clock.now() - startedMs;
    return result;
  }
}

/** Linearizable reads by revision, on any server. Keeps no state per reader between calls. */
export class ChangeReader {
  /** The jobs that build the indexes. Readers share them, but a change feed does not wait for the sorting of names. */
  private readonly indexing = new Map<string, Promise<unknown>>();

  constructor(private readonly parts: ReaderParts) {}

  /** Whether this server has applied the entry that enabled revisions. */
  get isEnabled(): boolean {
    return this.parts.state.level.current >= REVISIONS_LEVEL;
  }

  /**
   * A linearizable read: resolves when the local state may be read, and has revisions.
   * @throws ServiceError, always with the outcome `notDone`
   */
  confirm(limits: ReadLimits): Promise<void> {
    return this.read(this.scopeOf(limits));
  }

  /**
   * Resolves once this server has applied the feature level of history and leases.
   * @throws ServiceError, always with the outcome `notDone`
   */
  async reachHistoryLevel(limits: ReadLimits): Promise<void> {
    const { state, router } = this.parts;
    const scope = this.scopeOf(limits);
    // Before the leader appends this command, which has no effect, it raises the level or explains why it cannot.
    await this.proposeAtLevel({ type: 'renewLeases', ids: [] }, HISTORY_LEVEL, scope);
    if (state.level.current < HISTORY_LEVEL) await scope.run(router.read(scope.leftMs));
  }

  /**
   * The next page of a listing or change feed. With nothing to report, waits up to `waitMs` for a change.
   * @throws ServiceError, always with the outcome `notDone`; InputError for an invalid cursor
   */
  async page(query: ChangeQuery, waitMs: number, limits: ReadLimits): Promise<ChangePage> {
    const { state, waiters, clock, membersIndex } = this.parts;
    const members = membersIndex?.();
    const { of, prefix, isExact } = query;
    const scope = this.scopeOf(limits);
    const waitEndsAtMs = clock.now() + waitMs;
    let { cursor } = query;
    let unchangedUntil = 0;
    await this.read(scope);
    for (let isConfirmed = true; ;) {
      const asked = { ...query, cursor, unchangedUntil };
      const need = withServiceErrors(() => needOf(state, asked));
      if (!state.changes[of].isPrepared(need)) {
        await scope.runUntimed(this.index(of, need));
        continue;
      }
      const page = changePage(state, asked);
      if (page === undefined) {
        await this.beginTimeline(scope);
        await this.read(scope);
        isConfirmed = true;
        continue;
      }
      this.parts.admit?.(limits.caller, page.records.length);
      if (page.records.length > 0 || page.more) return page;
      if (query.at !== undefined && query.isEveryChange !== true) return page;
      // Even an empty page is news to a reader that does not know yet that its copy is complete.
      if (cursor === undefined || !isAtEnd(cursor, query)) return page;
      ({ cursor } = page);
      const leftMs = members === membersIndex?.() ? Math.ceil(waitEndsAtMs - clock.now()) : 0;
      if (leftMs <= 0 && isConfirmed) return page;
      // A server that is cut off sees no changes, so only another linearizable read shows that there were none.
      isConfirmed = leftMs <= 0;
      if (isConfirmed) await this.read(scope);
      else unchangedUntil = await scope.runUntimed(waiters.wait(of, prefix, leftMs, isExact));
    }
  }

  private scopeOf({ timeoutMs = TIMEOUT_MS, caller }: ReadLimits): CallScope {
    return new CallScope(this.parts.clock, this.parts.clock.now() + timeoutMs, caller);
  }

  private async read(scope: CallScope): Promise<void> {
    const { router } = this.parts;
    await scope.run(router.read(scope.leftMs));
    if (this.isEnabled) return;
    // Before the leader appends a command of level 2, it raises the level, or explains why it cannot.
    await this.beginTimeline(scope);
    await scope.run(router.read(scope.leftMs));
  }

  private beginTimeline(scope: CallScope): Promise<void> {
    return this.proposeAtLevel(
      { type: 'beginTimeline', id: this.parts.generateId() },
      REVISIONS_LEVEL,
      scope,
    );
  }

  private async proposeAtLevel(command: Command, level: number, scope: CallScope): Promise<void> {
    const { router, state } = this.parts;
    try {
      const { result } = await scope.run(router.propose(encodeCommand(command), scope.leftMs));
      // `beginTimeline` is also refused while a timeline is open, so the level decides.
      if (result === 'refused' && state.level.current < level) await scope.run(router.read(scope.leftMs));
      if (result === 'refused' && state.level.current < level)
        throw levelTooLow(level, 'the cluster has not reached it');
    } catch (error) {
      // An older leader rejects the forwarded command as invalid.
      if (error instanceof InputError)
        throw levelTooLow(level, 'the leader runs an older version; start this version on every server');
      throw error instanceof ServiceError && error.outcome === 'unknown'
        ? asNotDone(
            error,
            `${level === REVISIONS_LEVEL ? 'revisions' : 'history and leases'} are not available yet`,
          )
        : error;
    }
  }

  private index(of: NameSpace, need: IndexNeed): PendingCall<unknown> {
    const { state, inSlices } = this.parts;
    const job = `${of} ${need.isListing ? 'names' : 'revisions'}`;
    const promise =
      this.indexing.get(job) ??
      Promise.resolve(inSlices(state.changes[of].prepare(need))).finally(() => this.indexing.delete(job));
    this.indexing.set(job, promise);
    return { promise, cancel: () => undefined };
  }
}

function levelTooLow(level: number, reason: string): ServiceError {
  return new ServiceError('levelTooLow', `this call needs feature level ${level}, and ${reason}`);
}

/** Translates the errors of a cursor. */
function withServiceErrors<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof CursorError)) throw error;
    throw error.kind === 'invalid'
      ? new InputError(error.message)
      : new ServiceError('cursorRefused', error.message);
  }
}
