// The bursts in the history of a cluster.
import type { Caller } from '../../driver/pendingRequests.js';
import type { Activity } from '../../protocol/activity.js';
import { isTombstone } from '../../protocol/hashLists.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { Revised } from '../stateMachine/changeIndex.js';
import type { Change, Life } from '../stateMachine/change.js';
import { type History, historyOf } from '../stateMachine/history.js';
import { revisionSurelyBefore } from '../stateMachine/historyDates.js';
import { CHANGES_PER_SLICE, requireReadable } from '../stateMachine/pastReads.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { type ActivityQuery, BurstFinder, type LinkedChange } from './bursts.js';
import type { Reserve } from './keyView.js';

/** For each change, a summary in progress holds a reference, and may hold the name in a burst. */
const CHANGE_BYTES = 32;
/** Keeps the largest history below the limit of an answer. */
const RESERVED_BYTES_MAX = 64 * 1024 * 1024;

/** The members of a stored file or key that decide the kind of a change. */
type Stored = Revised & { readonly hashList?: unknown };

/**
 * @param prefixes the parts of the query's prefix that the caller may read
 * @throws ServiceError if no history is kept
 */
export function* activityOf(
  state: ServiceState,
  query: ActivityQuery,
  prefixes: readonly string[],
  reserve: Reserve,
  { caller, warn }: { readonly caller: Caller; readonly warn?: ((text: string) => void) | undefined },
): Sliced<Activity> {
  const { of, since = 0 } = query;
  requireReadable(state, of, state.revisions.current);
  const history = historyOf<Stored>(state[of]);
  do yield;
  while (!history.linkSome());
  const after = typeof since === 'number' ? since : revisionSurelyBefore(history.dates, Date.parse(since));
  const changes = history.frozen();
  const finder = new BurstFinder(query, (revision) => history.timeOf(revision), prefixes);
  const add = (change: Change<Stored>): boolean =>
    finder.add(withLinks(history, change, prefixes), change.revision > after, () => [
      lifeOf(history, change.previous),
      lifeOf(history, history.writtenBy(change)),
    ]);
  let isComplete = false;
  // An attempt without memory is repeated, and its result is dropped.
  if (!reserve(Math.min(changes.length * CHANGE_BYTES, RESERVED_BYTES_MAX))) changes.length = 0;
  caller.onHangUp(() => (changes.length = 0));
  for (let change = changes.pop(); change !== undefined && !isComplete; change = changes.pop()) {
    if (changes.length % CHANGES_PER_SLICE === 0) yield;
    // A change that has left during a pause has lost its links.
    const kept = change.copy ?? change;
    if (!kept.hasLeft) isComplete = !add(kept);
  }
  if (finder.warning !== undefined) warn?.(finder.warning);
  const { archive, retention, start } = history;
  const oldest = prefixes.reduce((max, prefix) => Math.max(max, history.oldestFor({ prefix })), start);
  const isCut = archive === undefined ? retention.completeAfter < start : archive.isCut || oldest > start;
  // A busy name may have lost changes that are newer than the listed ones of other names.
  const truncated = isCut && (!isComplete || oldest > Math.max(start, after));
  return { ...finder.result(start), oldest, truncated };
}

/** Joins the chain of a name in the archive to its chain in the queue. */
function withLinks(
  history: History<Stored>,
  change: Change<Stored>,
  prefixes: readonly string[],
): LinkedChange {
  const { name, earlier, later } = change;
  const { archive } = history;
  if (!archive?.size || (earlier && later) || !prefixes.some((each) => name.startsWith(each))) return change;
  if ('position' in change) return { ...change, later: later ?? history.firstInQueue(name) };
  return { ...change, earlier: earlier ?? archive.tree.newestOf(name) };
}

/** To a history, a tombstone is a version like any other. */
function lifeOf(history: History<Stored>, record: Stored | undefined): Life {
  return isTombstone(record?.hashList) ? 'deleted' : history.lifeOf(record);
}
