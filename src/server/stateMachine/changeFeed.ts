// Reads by revision: the records of given names, and the pages of a listing that continues as a change feed.
import { isBinaryName } from '../../protocol/binaryNames.js';
import type { ArchiveUse, Moment } from '../../protocol/history.js';
import type { ChangePage, NamedChange, NamedRecord, NameSpace } from '../../protocol/records.js';
import { completed, type Sliced } from '../../util/slices/sliced.js';
import type { IndexNeed, Revised } from './changeIndex.js';
import { CursorError, readCursor, writeCursor, type Cursor } from './cursor.js';
import type { Change } from './change.js';
import { historyOf } from './history.js';
import {
  CHANGES_PER_SLICE,
  revisionOfMoment,
  requireArchived,
  requireReadable,
  everyChangeAfter,
  PAGE_BYTES,
  nearestVersion,
  requirePartlyReadable,
  removalOf,
  versionWrittenBy,
} from './pastReads.js';
import type { ServiceState } from './serviceState.js';
import { mergedNames } from './sortedKeys.js';

/** A page also ends after this many changes under other prefixes, which bounds its work. It may then be empty. */
const SKIPPED_MAX = 10_000;

/** A record, or a removal in the history whose record is yet to be built. */
type Selected = NamedRecord | Change<Revised>;
export type Selection = Omit<ChangePage, 'records'> & { readonly records: readonly Selected[] };

export interface ChangeQuery {
  readonly of: NameSpace;
  readonly prefix: string;
  /**
   * Selects only the name `prefix` itself. Its cursors are those of the prefix.
   */
  readonly isExact?: boolean;
  /** The cursor of the previous page; undefined to begin a listing. */
  readonly cursor?: string | undefined;
  /** The maximum number of records, unless a single revision has more. At least 1. */
  readonly limit: number;
  /** Lists the names as they were at this moment. The pages then end, unless they continue with every change. */
  readonly at?: Moment | undefined;
  /** Lists the names at one revision, and then reports every change, instead of only the newest state of each name. */
  readonly isEveryChange?: boolean | undefined;
  /** Accepts a revision before the history, and then lists the oldest known version of each name. */
  readonly isPartial?: boolean | undefined;
  readonly archive?: ArchiveUse | undefined;
  /** Includes the keys whose names are not valid UTF-8. */
  readonly withBinary?: boolean | undefined;
  /**
   * From a wait on this server: no selected name has changed between the cursor and this revision. A reader of every
   * change therefore does not need the history up to there, which other names may have displaced in the meantime.
   */
  readonly unchangedUntil?: number;
}

export function selectorOf({
  prefix,
  isExact,
}: Pick<ChangeQuery, 'prefix' | 'isExact'>): (name: string) => boolean {
  return (name) => (isExact === true ? name === prefix : name.startsWith(prefix));
}

/** The current record of a name. A name that does not exist has revision 0. */
export function recordOf({ files, keys, revisions }: ServiceState, of: NameSpace, name: string): NamedRecord {
  const file = of === 'files' ? files.recordOf(name) : undefined;
  if (file !== undefined) return files.named(name, file, revisions.of(file));
  const key = of === 'keys' ? keys.recordOf(name) : undefined;
  if (key === undefined) return { name, revision: 0, removed: true };
  return keys.named(name, key, revisions.of(key));
}

/**
 * The next page for a reader. The pages first list the prefix in the order of names. After the last name they give each
 * name that has changed since the listing began, with its newest state only, in the order of revisions.
 *
 * The caller must first complete a linearizable read. A lagging server would take a newer cursor for another history.
 *
 * @returns undefined if no timeline is open; the caller must then commit a `beginTimeline` entry and ask again
 * @throws CursorError
 */
export function changePage(state: ServiceState, query: ChangeQuery): ChangePage | undefined {
  const selection = selectPage(state, query);
  return selection && completed(pageOf(selection));
}

/** Builds the records of a large deletion in slices. Does not read the state, which may have changed since. */
export function* pageOf(selection: Selection): Sliced<ChangePage> {
  const records: NamedRecord[] = [];
  let removals = 0;
  for (const each of selection.records) {
    const isBuilt = !('previous' in each);
    records.push(isBuilt ? each : removalOf(each));
    if (!isBuilt && ++removals % CHANGES_PER_SLICE === 0) yield;
  }
  return { ...selection, records };
}

/** The part of {@link changePage} that reads the state. @throws CursorError */
export function selectPage(state: ServiceState, query: ChangeQuery): Selection | undefined {
  const cursor = query.cursor === undefined ? undefined : usableCursor(state, query.cursor, query);
  const { timeline, current: revision } = state.revisions;
  if (timeline === undefined) return undefined;
  if (readsHistory(query)) return historyPage(state, query, cursor, timeline);
  const page = new PageBuilder(state, query);
  const began = cursor?.since ?? revision;
  const isListing = cursor === undefined || cursor.after !== undefined;
  const after = isListing ? page.addNames(cursor?.after) : undefined;
  const stoppedAt = after === undefined ? page.addChanges(began) : began;
  const next = writeCursor({ timeline, seen: revision, since: stoppedAt ?? revision, after }, query);
  return { records: page.records, revision, cursor: next, more: stoppedAt !== undefined };
}

export function readsHistory({ at, isEveryChange }: ChangeQuery): boolean {
  return at !== undefined || isEveryChange === true;
}

/** @throws ServiceError if the history does not have what the reader needs next */
function historyPage(
  state: ServiceState,
  query: ChangeQuery,
  cursor: Cursor | undefined,
  timeline: string,
): Selection {
  const { of, archive, isEveryChange = false } = query;
  const { current } = state.revisions;
  const since =
    cursor === undefined
      ? revisionOfMoment(state, [of], query.at ?? current)
      : Math.max(cursor.since, query.unchangedUntil ?? 0);
  const isListing = cursor === undefined || cursor.after !== undefined;
  const { isKept, retention } = state[of].history;
  if (query.isPartial === true && !isEveryChange) requirePartlyReadable(state, of, since);
  else if (isListing || !isKept || since < retention.completeAfter) {
    // No file expires, so the archive has whole listings of files.
    if (archive === undefined && (of === 'keys' || isEveryChange)) requireReadable(state, of, since);
    else requireArchived(state, of, since, { ...query, isNoted: archive === 'noted' });
  }
  const page = new PageBuilder(state, query);
  const after = isListing ? page.addPastNames(since, cursor?.after) : undefined;
  // The listing ends on a page of its own, so that the reader can tell it from the changes.
  const follows = isEveryChange && !isListing;
  const revision = follows ? (page.addEveryChange(since) ?? current) : since;
  const next = writeCursor({ timeline, seen: current, since: revision, after }, query);
  return {
    records: page.records,
    revision,
    cursor: next,
    more: follows ? revision < current : after !== undefined,
  };
}

/** What to pass to `ChangeIndex.prepare`, so that {@link changePage} is fast. @throws CursorError */
export function needOf(state: ServiceState, query: ChangeQuery): IndexNeed {
  const needsOrder = query.isExact !== true;
  if (state.changes[query.of].hasBacklog) return { since: state.revisions.current, isListing: false };
  if (query.cursor === undefined) return { since: state.revisions.current, isListing: needsOrder };
  const { since, after } = usableCursor(state, query.cursor, query);
  return {
    since: readsHistory(query) ? state.revisions.current : since,
    isListing: needsOrder && after !== undefined,
  };
}

function usableCursor({ revisions, changes }: ServiceState, text: string, query: ChangeQuery): Cursor {
  const cursor = readCursor(text, query);
  // `since` would not do here: a page omits the names that a later write, which may have been lost, had replaced.
  if (!revisions.includes(cursor.timeline, cursor.seen))
    throw new CursorError(
      'otherHistory',
      'the cursor is from another history, such as the cluster before a restore; drop the copy and list again',
    );
  if (!readsHistory(query) && cursor.since < changes[query.of].horizon)
    throw new CursorError(
      'tooOld',
      'the cursor is too old to report every removal; drop the copy and list again',
    );
  return cursor;
}

class PageBuilder {
  readonly records: Selected[] = [];
  private bytes = 0;

  constructor(
    private readonly state: ServiceState,
    private readonly query: ChangeQuery,
  ) {}

  /** Continues the listing. Returns the last name that was added if the page is full, or undefined at the end. */
  addNames(after: string | undefined): string | undefined {
    const { of, prefix, isExact = false, withBinary = false } = this.query;
    if (isExact) {
      const record = recordOf(this.state, of, prefix);
      if (after === undefined && !('removed' in record)) this.add(record);
      return undefined;
    }
    for (const name of this.state.changes[of].namesAfter(prefix, after, withBinary)) {
      if (this.isFull) return this.records.at(-1)?.name;
      this.add(recordOf(this.state, of, name));
    }
    return undefined;
  }

  /** Continues the feed. Returns the last revision that was covered if the page is full, or undefined at the end. */
  addChanges(since: number): number | undefined {
    const { of } = this.query;
    return this.addRevisions(since, this.state.changes[of].changesAfter(since), (change) => {
      if ('removed' in change) this.add(change, change.name.length);
      else this.add({ ...recordOf(this.state, of, change.name), revision: change.revision });
    });
  }

  /** Like {@link addChanges}, from the history. */
  addEveryChange(since: number): number | undefined {
    const { state } = this;
    const { of } = this.query;
    return this.addRevisions(since, everyChangeAfter(state, of, since), (change) => {
      const version = versionWrittenBy(state, of, change);
      this.add(version.exists ? version.record() : change, version.bytes);
    });
  }

  /** Like {@link addNames}, at a past revision. Returns the last name that was visited if the page is full. */
  addPastNames(revision: number, after: string | undefined): string | undefined {
    const { state } = this;
    const { of, prefix, isExact = false, withBinary = false } = this.query;
    const names = isExact
      ? [prefix]
      : mergedNames(
          state.changes[of].namesAfter(prefix, after, withBinary),
          historyOf(state[of]).removedWithin([prefix], after, withBinary),
        );
    let last = after;
    let skipped = 0;
    for (const name of names) {
      if (this.isFull || skipped === SKIPPED_MAX) return last;
      const version = nearestVersion(state, of, name, revision);
      if (version.exists) this.add(version.record(), version.bytes);
      else skipped += 1;
      last = name;
    }
    return undefined;
  }

  /** Makes a single pass and keeps no lists of its own, because one revision may have 100,000 removals. */
  private addRevisions<C extends NamedChange>(
    since: number,
    changes: Iterable<C>,
    add: (change: C) => void,
  ): number | undefined {
    const { prefix, limit, isExact = false, withBinary = false } = this.query;
    const { records } = this;
    let covered = since;
    let current = since;
    let skipped = 0;
    /** The size of the page before the current revision. */
    let count = 0;
    let bytes = 0;
    for (const change of changes) {
      const { name, revision } = change;
      if (revision !== current) {
        covered = current;
        current = revision;
        count = records.length;
        bytes = this.bytes;
        if (skipped >= SKIPPED_MAX) return covered;
      }
      if (isExact ? name !== prefix : !name.startsWith(prefix) || (!withBinary && isBinaryName(name)))
        skipped += 1;
      else if (count === 0 || (records.length < limit && bytes < PAGE_BYTES)) add(change);
      else {
        // A page never has only a part of a revision.
        records.length = count;
        return covered;
      }
    }
    return undefined;
  }

  private get isFull(): boolean {
    return this.records.length >= this.query.limit || this.bytes >= PAGE_BYTES;
  }

  private add(record: Selected, bytes = this.state[this.query.of].bytesAt(record.name)): void {
    this.records.push(record);
    this.bytes += bytes || record.name.length;
  }
}
