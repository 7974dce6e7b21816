import { systemClock } from '../../driver/clock.js';
import type { Activity } from '../../protocol/activity.js';
import type { AllChangesPage } from '../../protocol/allChanges.js';
import type { BackupReport } from '../../protocol/backupReport.js';
import { ServiceError } from '../../protocol/errors.js';
import type {
  VersionsAndRenames,
  HistoryStatus,
  HistorySettings,
  Moment,
  ForgetPreview,
} from '../../protocol/history.js';
import { TooLargeError, InputError } from '../../protocol/inputError.js';
import { type CheckedArgumentOf, POSITION_ADVICE } from '../../protocol/operations/operations.js';
import type { NameSpace } from '../../protocol/records.js';
import { messageOf } from '../../util/errors.js';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { Replica } from '../replica/replica.js';
import { activityOf } from '../revisions/activity.js';
import { allChangesPage, type ChangesPosition } from '../revisions/allChanges.js';
import type { ActivityQuery } from '../revisions/bursts.js';
import { UnreadChanges } from '../revisions/unreadChanges.js';
import type { Names } from '../stateMachine/archive.js';
import { type ChangeQuery, selectorOf } from '../stateMachine/changeFeed.js';
import { revisionSurelyBefore } from '../stateMachine/historyDates.js';
import {
  type VersionQuery,
  versionPage,
  historyStatusOf,
  revisionOfMoment,
  requireArchived,
  bytesForRevert,
  notKept,
  renamedFrom,
} from '../stateMachine/pastReads.js';
import { buildAnswer } from './answerMemory.js';
import type { RequestContext, Caller } from './context.js';
import { previewForget } from './forgetting.js';
import { type Handlers, selectNames } from './handlers.js';
import { requireName, requireAnyPrefix, requireLevel, permits, readablePrefixes } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';
import type { RecordService } from './recordService.js';
import { requireCertainTime } from './doubtfulTimes.js';

/** How long a hold lasts. A revert that takes longer renews its hold. */
const HOLD_MS = 5 * 60 * 1000;

/** The versions of files and keys, and the settings of their history, on any server. */
export class HistoryService {
  private readonly unread: UnreadChanges;

  constructor(
    private readonly replica: Pick<Replica, 'state' | 'wallClock'> & Partial<Pick<Replica, 'status'>>,
    private readonly records: Pick<RecordService, 'beginTimeline'>,
    private readonly log: ReplicatedLog,
  ) {
    this.unread = new UnreadChanges(replica.state, systemClock, replica.status);
  }

  async versions(query: VersionQuery, context: RequestContext): Promise<VersionsAndRenames> {
    requireName(context, 'read', query.of, query.name);
    await this.log.linearizableRead(context);
    const { state } = this.replica;
    const page = versionPage(state, query);
    const renames = query.of === 'files' ? await inSlices(state.reading(this.renamesIn(page, context))) : [];
    return renames.length === 0 ? page : { ...page, renames };
  }

  private *renamesIn(
    { versions }: VersionsAndRenames,
    { principal }: RequestContext,
  ): Sliced<NonNullable<VersionsAndRenames['renames']>> {
    const renames = [];
    for (const version of versions) {
      const from = 'hashlist' in version ? renamedFrom(this.replica.state, version) : undefined;
      if (from !== undefined && permits(principal, 'read', 'files', from))
        renames.push({ revision: version.revision, from });
      yield;
    }
    return renames;
  }

  /** A limited token gets the changes under its own prefixes. */
  async activity(query: ActivityQuery, context: RequestContext): Promise<Activity> {
    requireAnyPrefix(context, 'read', query.of);
    const prefixes = readablePrefixes(context, query.of, query.prefix);
    await this.log.linearizableRead(context);
    const { state } = this.replica;
    return buildAnswer(context.caller, (reserve) =>
      state.reading(activityOf(state, query, prefixes, reserve, context)),
    );
  }

  /** The next page for a continuous backup. The report counts only if the position belongs to this cluster. */
  async allChanges(
    position: ChangesPosition | undefined,
    context: RequestContext,
    report?: BackupReport,
  ): Promise<AllChangesPage> {
    requireLevel(context, 'backup');
    const { state } = this.replica;
    for (;;) {
      await this.log.linearizableRead(context);
      const page = await buildAnswer(context.caller, (reserve) =>
        state.reading(allChangesPage(state, position, reserve)),
      );
      if (page !== undefined) {
        // A follower that lags or cannot write must not make the server keep more and more changes.
        if (!page.more) this.unread.polled(position?.after ?? page.revision);
        if (position !== undefined && report !== undefined) this.replica.status?.backup?.heard(report);
        return page;
      }
      await this.records.beginTimeline(context);
    }
  }

  async previewForget(ageMs: number, context: RequestContext): Promise<ForgetPreview> {
    requireLevel(context, 'operate');
    await this.log.linearizableRead(context);
    return previewForget(this.replica, ageMs);
  }

  /** Where the caller may not read the names, an archive answers for all names. */
  async status(context: RequestContext, names: Names = { prefix: '' }): Promise<HistoryStatus> {
    requireAnyPrefix(context, 'read');
    await this.log.linearizableRead(context);
    return historyStatusOf(this.replica.state, (of) =>
      permits(context.principal, 'read', of, names.prefix) ? names : { prefix: '' },
    );
  }

  async keep({ keys_for_ms, ...settings }: HistorySettings, context: RequestContext): Promise<HistoryStatus> {
    requireLevel(context, 'operate');
    if (keys_for_ms === undefined) await this.log.propose({ type: 'keepHistory', ...settings }, context);
    else await this.log.propose({ type: 'retainHistory', ...settings, keys_for_ms }, context);
    return this.statusAfterWrite(context);
  }

  /** Discards the versions that were replaced before a moment; by default all but the current ones. */
  async compact(
    spaces: readonly NameSpace[],
    at: Moment | undefined,
    context: RequestContext,
  ): Promise<HistoryStatus> {
    requireLevel(context, 'operate');
    const { state } = this.replica;
    await this.log.linearizableRead(context);
    const revisionIn = (of: NameSpace): number => {
      if (at === undefined) return state.revisions.current + 1;
      return typeof at === 'number'
        ? revisionOfMoment(state, [of], at)
        : revisionSurelyBefore(state[of].history.dates, Date.parse(at));
    };
    const commands = spaces
      .filter((of) => state[of].history.isKept)
      .map((of) => ({ type: 'compact', of, revision: revisionIn(of) }) as const);
    await Promise.all(commands.map((command) => this.log.proposeIdempotent(command, context)));
    return this.statusAfterWrite(context);
  }

  /**
   * Keeps a moment readable while the caller reverts these names to it, and returns its revision.
   * @throws TooLargeError if the revert would need more than twice the budget
   */
  async hold(
    { of, prefix, isExact = false }: Pick<ChangeQuery, 'of' | 'prefix' | 'isExact'>,
    at: Moment,
    context: RequestContext,
  ): Promise<{ readonly revision: number; readonly for_ms: number }> {
    requireName(context, 'write', of, prefix);
    const { state } = this.replica;
    await this.log.linearizableRead(context);
    const isSelected = selectorOf({ prefix, isExact });
    await requireCertainTime(state, of, isSelected, at, context);
    const revision = revisionOfMoment(state, [of], at);
    // The revert of a commit needs only the changes with a note. Its reads check whatever else is needed.
    requireArchived(state, of, revision, { prefix, isExact, isNoted: of === 'keys' });
    const { bytesMax, hold, compactionRevision } = state[of].history.retention;
    // A revert that is resumed has passed this check, and its own writes must not count twice. A revert of keys reads
    // all values first, and gains nothing from room in a queue that its source has left.
    const bytes =
      hold?.revision === revision || (of === 'keys' && revision < compactionRevision)
        ? 0
        : await inSlices(state.reading(bytesForRevert(state, of, revision, isSelected)));
    if (bytes > 2 * bytesMax)
      throw new TooLargeError(
        `this revert needs ${bytes} bytes of history, more than twice the budget; nothing was changed; first run: surfstore history keep --${of} ${Math.ceil(bytes / 1024 / 1024)}MiB`,
      );
    const { result } = await this.log.proposeIdempotent(
      { type: 'holdHistory', of, revision, untilMs: this.replica.wallClock.now().latestMs + HOLD_MS },
      context,
    );
    if (result !== 'applied') throw notKept(state, of, `revision ${revision}`);
    return { revision, for_ms: HOLD_MS };
  }

  /** A failed read would report that nothing was done. */
  private async statusAfterWrite(context: RequestContext): Promise<HistoryStatus> {
    await this.log.readAfterWrite(context).catch((error: unknown) => {
      throw new ServiceError(
        'timedOut',
        `the change was made, but the new status could not be read: ${messageOf(error)}`,
      );
    });
    return historyStatusOf(this.replica.state);
  }
}

/** @param reportOf what a continuous backup has said about itself beside its call */
export function historyHandlers(
  service: HistoryService,
  reportOf: (caller: Caller) => BackupReport | undefined,
): Handlers<'history'> {
  return {
    getVersions: (argument, context) => service.versions(versionQueryOf(argument), context),
    getActivity: (argument, context) => service.activity(activityQueryOf(argument), context),
    getAllChanges: ({ after, timeline }, context) => {
      const position = after !== undefined && typeof timeline === 'string' ? { after, timeline } : undefined;
      if (position === undefined && (after ?? timeline) !== undefined) throw new InputError(POSITION_ADVICE);
      return service.allChanges(position, context, reportOf(context.caller));
    },
    previewForget: ({ seconds }, context) => service.previewForget(1000 * seconds, context),
    getHistory: ({ prefix, name, noted }, context) =>
      service.status(context, { ...selectNames(prefix, name), isNoted: noted }),
    keepHistory: (settings, context) => {
      if (Object.values(settings).every((value) => value === undefined))
        throw new InputError('give at least one of files_bytes, keys_bytes, files_for_ms and keys_for_ms');
      return service.keep(settings, context);
    },
    compactHistory: ({ of, at }, context) =>
      service.compact(of === undefined ? ['files', 'keys'] : [of], at, context),
    holdHistory: ({ of, prefix, name, at }, context) =>
      service.hold({ of, ...selectNames(prefix, name) }, at, context),
  };
}

export function versionQueryOf({
  before = Number.MAX_SAFE_INTEGER,
  ...query
}: CheckedArgumentOf<'getVersions'>): VersionQuery {
  return { ...query, before };
}

export function activityQueryOf({
  by_kind,
  by_note,
  ...query
}: CheckedArgumentOf<'getActivity'>): ActivityQuery {
  return { ...query, byKind: by_kind, byNote: by_note };
}
