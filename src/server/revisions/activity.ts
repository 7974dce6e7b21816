// Summarizes the history as bursts, so that a user who knows neither a name nor a revision can find a mistake.
import type { Caller } from '../../node/pendingRequests.js';
import {
  type Activity,
  type Burst,
  type BurstKind,
  SiblingCheck,
  PAUSE_MS,
} from '../../protocol/activity.js';
import { type Attribution, type AuthorFilter, matcherOf } from '../../protocol/authors.js';
import { isTombstone } from '../../protocol/hashLists.js';
import type { Moment } from '../../protocol/history.js';
import type { NameSpace } from '../../protocol/records.js';
import { isAttributesEntry, folderOf } from '../../protocol/treeNames.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { Revised } from '../stateMachine/changeIndex.js';
import type { Change, History } from '../stateMachine/history.js';
import { revisionSurelyBefore } from '../stateMachine/historyDates.js';
import { CHANGES_PER_SLICE, requireReadable } from '../stateMachine/pastReads.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { Reserve } from './keyView.js';

/** A name changes frequently if it has this many further changes within the time. A longer pause ends such a burst. */
const FREQUENT = { changes: 4, withinMs: 60_000 };
const NAMES_SHOWN = 5;
/** Bounds the memory for noticing that a name changes twice in one burst. */
const NAMES_MAX = 100_000;
/** For each change, a summary in progress holds a reference, and may hold the name in a burst. */
const CHANGE_BYTES = 32;
/** Keeps the largest history below the limit of an answer. */
const RESERVED_BYTES_MAX = 64 * 1024 * 1024;

export interface ActivityQuery extends AuthorFilter {
  readonly of: NameSpace;
  readonly prefix: string;
  /** Only the bursts that end after this moment. */
  readonly since: Moment | undefined;
  readonly limit: number;
}

/** The members of a stored file or key that decide the kind of a change. */
type Stored = Revised & { readonly hashList?: unknown; readonly lease?: unknown; readonly expiry?: unknown };

/**
 * Walks the history from the newest change backwards. A burst that has been begun is followed to its first change even
 * beyond `since` and `limit`, because a revert to the middle of a burst would leave a part of the damage.
 *
 * @param prefixes the parts of the query's prefix that the caller may read
 * @throws ServiceError if no history is kept
 */
export function* activityOf(
  state: ServiceState,
  { of, prefix, since = 0, limit, ...filter }: ActivityQuery,
  prefixes: readonly string[],
  reserve: Reserve,
  { caller, warn }: { readonly caller: Caller; readonly warn?: ((text: string) => void) | undefined },
): Sliced<Activity> {
  requireReadable(state, of, state.revisions.current);
  const history = state[of].history as unknown as History<Stored>;
  do yield;
  while (!history.linkSome());
  const after = typeof since === 'number' ? since : revisionSurelyBefore(history.dates, Date.parse(since));
  const [changes, nowMs, siblings] = [history.frozen(), Date.now(), new SiblingCheck(prefix)];
  const timeOf = (revision: number): number => history.timeOf(revision) ?? nowMs;
  const bursts: OpenBurst[] = [];
  /** By kind and author. */
  const open = new Map<string, OpenBurst>();
  const matches = matcherOf(filter);
  let [more, isComplete, lastMs] = [false, false, Number.NaN];
  // An attempt without memory is repeated, and its result is dropped.
  if (!reserve(Math.min(changes.length * CHANGE_BYTES, RESERVED_BYTES_MAX))) changes.length = 0;
  caller.onHangUp(() => (changes.length = 0));
  for (let change = changes.pop(); change !== undefined; change = changes.pop()) {
    if (changes.length % CHANGES_PER_SLICE === 0) yield;
    const { name, revision } = change;
    // The links of a change that was compacted during a pause are gone.
    if (revision < history.retention.compactionRevision) break;
    const atMs = timeOf(revision);
    if (atMs !== lastMs) for (const [key, burst] of open) if (burst.beginsAfter(atMs)) open.delete(key);
    lastMs = atMs;
    isComplete = open.size === 0 && (more || revision <= after);
    if (isComplete) break;
    if (!prefixes.some((each) => name.startsWith(each)) || !matches(change.by?.attribution ?? {})) continue;
    siblings.add(name);
    const kind = kindOf(of, history, change, timeOf);
    const key = kind + (change.by?.text ?? '');
    if (open.get(key)?.extend(change, atMs) === true) continue;
    open.delete(key);
    if (revision <= after) continue;
    more ||= bursts.length === limit;
    if (more) continue;
    const burst = new OpenBurst(kind, change, atMs);
    bursts.push(burst);
    open.set(key, burst);
  }
  if (siblings.warning !== undefined) warn?.(siblings.warning);
  const { compactionRevision: oldest, completeAfter } = history.retention;
  return {
    bursts: bursts.map((burst) => burst.summary(history)).sort((a, b) => b.before - a.before),
    more,
    oldest,
    truncated: !isComplete && completeAfter < oldest,
  };
}

function kindOf(
  of: NameSpace,
  history: History<Stored>,
  change: Change<Stored>,
  timeOf: (revision: number) => number,
): BurstKind {
  if (of === 'files' && isAttributesEntry(change.name))
    return isFrequent(change, timeOf) ? 'frequent' : 'attributes';
  const [before, after] = [live(change.previous), live(history.writtenBy(change))];
  if ((before ?? after) !== undefined && !isPermanent(before) && !isPermanent(after)) return 'expiring';
  // A name that is still missing is what a user looks for, however often it has changed before.
  if (after === undefined && change.later === undefined) return 'deleted';
  if (isFrequent(change, timeOf)) return 'frequent';
  if (after === undefined) return 'deleted';
  return before === undefined ? 'created' : 'overwritten';
}

function live(record: Stored | undefined): Stored | undefined {
  return isTombstone(record?.hashList) ? undefined : record;
}

function isPermanent(record: Stored | undefined): boolean {
  return record !== undefined && (record.lease ?? record.expiry) === undefined;
}

function isFrequent(change: Change<Stored>, timeOf: (revision: number) => number): boolean {
  const atMs = timeOf(change.revision);
  let count = 0;
  for (const side of ['earlier', 'later'] as const)
    for (let each = change[side]; each !== undefined && count < FREQUENT.changes; each = each[side]) {
      if (Math.abs(timeOf(each.revision) - atMs) > FREQUENT.withinMs) break;
      count += 1;
    }
  return count === FREQUENT.changes;
}

/** A burst that grows towards the past. */
class OpenBurst {
  private readonly isRoutine: boolean;
  private readonly names: Set<string>;
  private readonly last: number;
  private first: number;
  private folder: string;
  private changes = 1;
  private replaced: number;
  private readonly attribution: Attribution | undefined;

  constructor(
    private readonly kind: BurstKind,
    { name, revision, earlier, by }: Change<Stored>,
    private firstMs: number,
  ) {
    this.isRoutine = kind === 'frequent' || kind === 'expiring';
    this.names = new Set([name]);
    this.first = this.last = revision;
    this.folder = folderOf(name);
    this.replaced = earlier?.revision ?? 0;
    this.attribution = by?.attribution;
  }

  beginsAfter(atMs: number): boolean {
    return Math.abs(this.firstMs - atMs) > (this.isRoutine ? FREQUENT.withinMs : PAUSE_MS);
  }

  /** False for a second change of a name, because the version in between may be the last good one. */
  extend({ name, revision, earlier }: Change<Stored>, atMs: number): boolean {
    if (!this.isRoutine && this.names.has(name)) return false;
    if (this.names.size < (this.isRoutine ? NAMES_SHOWN : NAMES_MAX)) this.names.add(name);
    while (!name.startsWith(this.folder)) this.folder = folderOf(this.folder.slice(0, -1));
    [this.first, this.firstMs] = [revision, atMs];
    this.changes += 1;
    this.replaced = Math.max(this.replaced, earlier?.revision ?? 0);
    return true;
  }

  summary(history: History<Stored>): Burst {
    const { kind, first, last, changes, folder, attribution, replaced } = this;
    const [firstMs, lastMs] = [history.timeOf(first), history.timeOf(last)];
    return {
      kind,
      before: first - 1,
      revision: last,
      ...(firstMs !== undefined && { first_time: new Date(firstMs).toISOString() }),
      ...(lastMs !== undefined && { last_time: new Date(lastMs).toISOString() }),
      changes,
      folder,
      names: [...this.names].slice(-NAMES_SHOWN).reverse(),
      ...(attribution !== undefined && {
        ...attribution,
        replaced: replaced < history.retention.compactionRevision ? 0 : replaced,
      }),
    };
  }
}
