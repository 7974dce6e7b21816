import { ServiceError } from '../../protocol/errors.js';
import type { VersionPage, HistoryStatus, HistorySettings, Moment } from '../../protocol/history.js';
import { TooLargeError } from '../../protocol/inputError.js';
import type { NameSpace } from '../../protocol/records.js';
import { messageOf } from '../../util/errors.js';
import { inSlices } from '../../wire/slices/inSlices.js';
import type { Replica } from '../replica/replica.js';
import type { ChangeQuery } from '../stateMachine/changeFeed.js';
import {
  type VersionQuery,
  versionPage,
  historyStatusOf,
  revisionOfMoment,
  requireReadable,
  bytesForRevert,
  notKept,
} from '../stateMachine/pastReads.js';
import type { RequestContext } from './context.js';
import { requireName, requireAnyPrefix, requireLevel } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';
import type { RecordService } from './recordService.js';

/** How long a hold lasts. A revert that takes longer renews its hold. */
const HOLD_MS = 5 * 60 * 1000;

/** The versions of files and keys, and the settings of their history, on any server. */
export class HistoryService {
  constructor(
    private readonly replica: Pick<Replica, 'state'>,
    private readonly records: Pick<RecordService, 'requireHistoryLevel'>,
    private readonly log: ReplicatedLog,
  ) {}

  async versions(query: VersionQuery, context: RequestContext): Promise<VersionPage> {
    requireName(context, 'read', query.of, query.name);
    await this.log.linearizableRead(context);
    return versionPage(this.replica.state, query);
  }

  async status(context: RequestContext): Promise<HistoryStatus> {
    requireAnyPrefix(context, 'read');
    await this.log.linearizableRead(context);
    return historyStatusOf(this.replica.state);
  }

  async keep(settings: HistorySettings, context: RequestContext): Promise<HistoryStatus> {
    requireLevel(context, 'operate');
    await this.records.requireHistoryLevel(context);
    await this.log.propose({ type: 'keepHistory', ...settings }, context);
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
        : (state[of].history.revisionAt(Date.parse(at)) ?? 0);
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
    const revision = revisionOfMoment(state, [of], at);
    requireReadable(state, of, revision);
    const { bytesMax, hold } = state[of].history.retention;
    // A revert that is resumed has passed this check, and its own writes must not count twice.
    const bytes =
      hold?.revision === revision
        ? 0
        : await inSlices(
            bytesForRevert(state, of, revision, (name) =>
              isExact ? name === prefix : name.startsWith(prefix),
            ),
          );
    if (bytes > 2 * bytesMax)
      throw new TooLargeError(
        `this revert needs ${bytes} bytes of history, more than twice the budget; nothing was changed; first run: surfstore history keep --${of} ${Math.ceil(bytes / 1024 / 1024)}MiB`,
      );
    const { result } = await this.log.proposeIdempotent(
      { type: 'holdHistory', of, revision, untilMs: Date.now() + HOLD_MS },
      context,
    );
    if (result !== 'applied') throw notKept(state, of, `revision ${revision}`);
    return { revision, for_ms: HOLD_MS };
  }

  /** A failed read would report that nothing was done. */
  private statusAfterWrite(context: RequestContext): Promise<HistoryStatus> {
    return this.status(context).catch((error: unknown) => {
      throw new ServiceError(
        'timedOut',
        `the change was made, but the new status could not be read: ${messageOf(error)}`,
      );
    });
  }
}
