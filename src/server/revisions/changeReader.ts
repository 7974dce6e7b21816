import type { Clock } from '../../driver/clock.js';
import { Deadline } from '../../driver/deadline.js';
import { asNotDone, type RoutedResult } from '../../driver/leaderRouter.js';
import { type Caller, waitFor } from '../../driver/pendingRequests.js';
import { type CommandResult, TIMEOUT_MS } from '../../protocol/command.js';
import { ServiceError } from '../../protocol/errors.js';
import type { ChangePage, NameSpace } from '../../protocol/records.js';
import { completed, type Sliced } from '../../util/slices/sliced.js';
import { InputError } from '../../protocol/inputError.js';
import {
  needOf,
  pageOf,
  readsHistory,
  selectPage,
  type ChangeQuery,
  type Selection,
} from '../stateMachine/changeFeed.js';
import type { IndexNeed } from '../stateMachine/changeIndex.js';
import type { Command } from '../stateMachine/commandTable.js';
import { CursorError, isAtEnd } from '../stateMachine/cursor.js';
import { historyOf } from '../stateMachine/history.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { ChangeWaiters } from './changeWaiters.js';
import type { Reserve } from './keyView.js';

/** The memory of a record's object and of its text. Its name and value are shared with the state. */
const RECORD_BYTES = 256;

type SelectionOrNeed = Selection | IndexNeed | 'noTimeline';

interface ReaderParts {
  readonly state: ServiceState;
  readonly log: {
    linearizableRead(limits: ReadLimits): Promise<unknown>;
    proposeIdempotent(command: Command, limits: ReadLimits): Promise<RoutedResult<CommandResult>>;
  };
  readonly waiters: Pick<ChangeWaiters, 'wait'>;
  readonly clock: Clock;
  /** Generates the random id of a timeline. */
  readonly generateId: () => string;
  /** Runs a long job between other work. */
  readonly inSlices: (work: Sliced<unknown>) => unknown;
  /** A long poll ends when this index changes, so that its client learns of new members while the old ones answer. */
  readonly membersIndex?: () => number;
  /** Builds a page between other work, once there is memory for it. @default at once */
  readonly build?: <Result>(
    caller: Caller,
    work: (reserve: Reserve) => Sliced<Result>,
  ) => Result | Promise<Result>;
}

export interface ReadLimits {
  /** The time by which a majority must have confirmed the read. */
  readonly deadline?: Deadline | undefined;
  readonly caller: Caller;
}

/** Linearizable reads by revision, on any server. Keeps no state per reader between calls. */
export class ChangeReader {
  /** The jobs that build the indexes. Readers share them, but a change feed does not wait for the sorting of names. */
  private readonly indexing = new Map<string, Promise<unknown>>();

  constructor(private readonly parts: ReaderParts) {}

  /**
   * The next page of a listing or change feed. With nothing to report, waits up to `waitMs` for a change.
   * That wait and the first sorting of an index do not count towards the deadline. Nor does the building of a page
   * that has been granted its memory: with many readers, every page might otherwise be abandoned halfway.
   * @throws ServiceError, always with the outcome `notDone`; InputError for an invalid cursor
   */
  async page(query: ChangeQuery, waitMs: number, limits: ReadLimits): Promise<ChangePage> {
    const selection = await this.select(query, waitMs, limits);
    return this.parts.build?.(limits.caller, () => pageOf(selection)) ?? completed(pageOf(selection));
  }

  private async select(query: ChangeQuery, waitMs: number, given: ReadLimits): Promise<Selection> {
    const { log, waiters, clock, membersIndex } = this.parts;
    const members = membersIndex?.();
    const { of, prefix, isExact } = query;
    const { caller, deadline = new Deadline(TIMEOUT_MS, clock) } = given;
    const limits = { ...given, deadline };
    const waitEndsAtMs = clock.now() + waitMs;
    let { cursor } = query;
    let unchangedUntil = 0;
    await log.linearizableRead(limits);
    for (let isConfirmed = true; ;) {
      const asked = { ...query, cursor, unchangedUntil };
      const built =
        this.parts.build?.(caller, (reserve) => this.selectInTurn(asked, reserve)) ?? this.selectNow(asked);
      const page = built instanceof Promise ? await deadline.limit(built, tooBusy) : built;
      if (page === 'noTimeline') {
        await this.beginTimeline(limits);
        await log.linearizableRead(limits);
        isConfirmed = true;
        continue;
      }
      if (!('records' in page)) {
        await deadline.excluding(this.index(of, page));
        continue;
      }
      if (page.records.length > 0 || page.more) return page;
      if (query.at !== undefined && query.isEveryChange !== true) return page;
      // Even an empty page is news to a reader that does not know yet that its copy is complete.
      if (cursor === undefined || !isAtEnd(cursor, query)) return page;
      ({ cursor } = page);
      const leftMs = members === membersIndex?.() ? Math.ceil(waitEndsAtMs - clock.now()) : 0;
      if (leftMs <= 0 && isConfirmed) return page;
      // A server that is cut off sees no changes, so only another linearizable read shows that there were none.
      isConfirmed = leftMs <= 0;
      if (isConfirmed) await log.linearizableRead(limits);
      else
        unchangedUntil = await deadline.excluding(waitFor(waiters.wait(of, prefix, leftMs, isExact), caller));
    }
  }

  /** The page, or what it needs first. */
  private selectNow(query: ChangeQuery): SelectionOrNeed {
    const state = this.parts.state.requireContents();
    const need = withServiceErrors(() => needOf(state, query));
    return state.changes[query.of].isPrepared(need) ? (selectPage(state, query) ?? 'noTimeline') : need;
  }

  /** One change can wake a thousand readers, and a page has a whole revision, so each reader waits for its turn. */
  private *selectInTurn(query: ChangeQuery, reserve: Reserve): Sliced<SelectionOrNeed> {
    const { state } = this.parts;
    do yield;
    while (readsHistory(query) && !historyOf(state[query.of]).linkSome());
    const page = this.selectNow(query);
    if (page !== 'noTimeline' && 'records' in page) reserve(page.records.length * RECORD_BYTES);
    return page;
  }

  /** Opens a timeline, unless one is open. @throws ServiceError, always with the outcome `notDone` */
  async beginTimeline(limits: ReadLimits): Promise<void> {
    const { log, generateId } = this.parts;
    try {
      await log.proposeIdempotent({ type: 'beginTimeline', id: generateId() }, limits);
    } catch (error) {
      throw error instanceof ServiceError && error.outcome === 'unknown'
        ? asNotDone(error, 'revisions are not available yet')
        : error;
    }
  }

  private index(of: NameSpace, need: IndexNeed): Promise<unknown> {
    const { state, inSlices } = this.parts;
    const job = `${of} ${need.isListing ? 'names' : 'revisions'}`;
    const promise =
      this.indexing.get(job) ??
      Promise.resolve(inSlices(state.changes[of].prepare(need))).finally(() => this.indexing.delete(job));
    this.indexing.set(job, promise);
    return promise;
  }
}

function tooBusy(): ServiceError {
  return new ServiceError('overloaded', 'the pages of other readers came first; try again later');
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
