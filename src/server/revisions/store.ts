// What the rest of the server may ask about the changes in a history. A view of the keys at a revision is a `KeyView`,
// and a subscription is a watcher of the `WatchHub`.
import type { ReplacedVersions } from '../../protocol/blockCollection.js';
import { isTombstone } from '../../protocol/hashLists.js';
import type { NameSpace } from '../../protocol/records.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { StoredFile } from '../stateMachine/fileMetadata.js';
import { historyOf, type TableWithHistory } from '../stateMachine/history.js';
import { doubtfulRanges } from '../stateMachine/historyDates.js';
import { CHANGES_PER_SLICE, PAGE_BYTES } from '../stateMachine/pastReads.js';
import type { Revisions } from '../stateMachine/revisions.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { SortedKeys } from '../stateMachine/sortedKeys.js';

/** The time by which the oldest change was made. Undefined if there is none, or if it has no timestamp yet. */
export function timeOfOldestChange(state: ServiceState, of: NameSpace): number | undefined {
  const history = historyOf(state[of]);
  const [oldest] = history.keptFrom(0);
  return oldest && history.timeOf(oldest.revision);
}

/** The lowest revision at which a compaction frees this many bytes of changes. Undefined if all of them are too few. */
export function revisionThatFrees(state: ServiceState, of: NameSpace, bytes: number): number | undefined {
  let missingBytes = bytes;
  for (const change of historyOf(state[of]).changesFrom(0)) {
    missingBytes -= change.bytes;
    if (missingBytes <= 0) return change.revision + 1;
  }
  return undefined;
}

/** The old versions of files, without tombstones, that a compaction at this revision discards. */
export function versionsBefore(files: TableWithHistory<StoredFile>, revision: number): number {
  let count = 0;
  for (const change of historyOf(files).keptFrom(0)) {
    if (change.revision >= revision) break;
    if (change.previous !== undefined && !isTombstone(change.previous.hashList)) count += 1;
  }
  return count;
}

/** A page of the versions of files, without tombstones, that the changes after this revision have replaced. */
export function versionsReplacedAfter(
  files: TableWithHistory<StoredFile>,
  revisions: Pick<Revisions, 'of'>,
  after: number,
): ReplacedVersions {
  const versions: ReplacedVersions['versions'][number][] = [];
  let last = after;
  let bytes = 0;
  for (const change of historyOf(files).keptFrom(after + 1)) {
    const { name, revision, previous } = change;
    if (bytes >= PAGE_BYTES && revision > last) return { versions, next: last };
    if (previous !== undefined && !isTombstone(previous.hashList))
      versions.push({ name, revision: revisions.of(previous), hashlist: previous.hashList });
    last = revision;
    bytes += change.bytes;
  }
  return { versions, next: null };
}

/** The newest revision up to `last` that has changed a selected name, and may belong on either side of the time. */
export function* doubtfulChange(
  state: ServiceState,
  of: NameSpace,
  isSelected: (name: string) => boolean,
  timeMs: number,
  last: number,
): Sliced<number | undefined> {
  const history = historyOf(state[of]);
  const ranges = doubtfulRanges([...history.dates, [Infinity, Infinity, 0]], timeMs).reverse();
  const changes = history.frozen((ranges[0]?.after ?? last) + 1).reverse();
  for (const [at, { name, revision }] of changes.entries()) {
    if (at % CHANGES_PER_SLICE === CHANGES_PER_SLICE - 1) yield;
    while (revision <= (ranges.at(-1)?.after ?? 0)) ranges.pop();
    if (revision <= Math.min(last, ranges.at(-1)?.until ?? 0) && isSelected(name)) return revision;
  }
  return undefined;
}

/** The revision of the last change of a name. Undefined if the history has none. */
export function lastChangeOf(state: ServiceState, of: NameSpace, name: string): number | undefined {
  return historyOf(state[of]).changesOf(name).next().value?.revision;
}

/** Does a slice of the work that {@link removedKeys} would otherwise do at once. True if none is left. */
export function prepareRemovedKeys({ keys }: ServiceState): boolean {
  return historyOf(keys).linkSome();
}

/** The keys that no longer exist. Includes those whose changes are compacted, but not yet freed. */
export function removedKeys({ keys }: ServiceState): Pick<SortedKeys, 'within'> {
  return { within: (...query) => historyOf(keys).removedWithin(...query) };
}
