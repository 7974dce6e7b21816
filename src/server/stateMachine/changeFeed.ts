// Reads by revision: the records of given names, and the pages of a listing that continues as a change feed.
import type { ChangePage, NamedChange, NamedRecord, NameSpace } from '../../protocol/records.js';
import type { IndexNeed } from './changeIndex.js';
import { CursorError, readCursor, writeCursor, type Cursor } from './cursor.js';
import type { ServiceState } from './serviceState.js';

/** A page ends at about this size, but holds at least one record of a listing, or one whole revision of a feed. */
const PAGE_BYTES = 1024 * 1024;

/** A page also ends after this many changes under other prefixes, which bounds its work. It may then be empty. */
const SKIPPED_MAX = 10_000;

export interface ChangeQuery {
  readonly of: NameSpace;
  readonly prefix: string;
  /**
   * Selects only the name `prefix` itself. Its cursors are those of the prefix, so that a client can fall back to the
   * prefix on a server of release 0.4.
   */
  readonly isExact?: boolean;
  /** The cursor of the previous page; undefined to begin a listing. */
  readonly cursor?: string | undefined;
  /** The maximum number of records, unless a single revision has more. At least 1. */
  readonly limit: number;
}

/** The current record of a name. A name that does not exist has revision 0. */
export function recordOf({ files, keys, revisions }: ServiceState, of: NameSpace, name: string): NamedRecord {
  const file = of === 'files' ? files.recordOf(name) : undefined;
  if (file !== undefined)
    return { name, revision: revisions.of(file), version: file.version, hashlist: file.hashList };
  const key = of === 'keys' ? keys.recordOf(name) : undefined;
  if (key === undefined) return { name, revision: 0, removed: true };
  const record = { name, revision: revisions.of(key), value: keys.get(name) ?? null };
  return key.expiry === undefined ? record : { ...record, ttl_ms: key.expiry.ttlMs };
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
  const cursor = query.cursor === undefined ? undefined : usableCursor(state, query.cursor, query);
  const { timeline, current: revision } = state.revisions;
  if (timeline === undefined) return undefined;
  const page = new PageBuilder(state, query);
  const began = cursor?.since ?? revision;
  const isListing = cursor === undefined || cursor.after !== undefined;
  const after = isListing ? page.addNames(cursor?.after) : undefined;
  const stoppedAt = after === undefined ? page.addChanges(began) : began;
  const next = writeCursor({ timeline, seen: revision, since: stoppedAt ?? revision, after }, query);
  return { records: page.records, revision, cursor: next, more: stoppedAt !== undefined };
}

/** What to pass to `ChangeIndex.prepare`, so that {@link changePage} is fast. @throws CursorError */
export function needOf(state: ServiceState, query: ChangeQuery): IndexNeed {
  const needsOrder = query.isExact !== true;
  if (query.cursor === undefined) return { since: state.revisions.current, isListing: needsOrder };
  const { since, after } = usableCursor(state, query.cursor, query);
  return { since, isListing: needsOrder && after !== undefined };
}

function usableCursor({ revisions, changes }: ServiceState, text: string, query: ChangeQuery): Cursor {
  const cursor = readCursor(text, query);
  // `since` would not do here: a page omits the names that a later write, which may have been lost, had replaced.
  if (!revisions.includes(cursor.timeline, cursor.seen))
    throw new CursorError(
      'otherHistory',
      'the cursor is from another history, such as the cluster before a restore; drop the copy and list again',
    );
  if (cursor.since < changes[query.of].horizon)
    throw new CursorError(
      'tooOld',
      'the cursor is too old to report every removal; drop the copy and list again',
    );
  return cursor;
}

class PageBuilder {
  readonly records: NamedRecord[] = [];
  private bytes = 0;

  constructor(
    private readonly state: ServiceState,
    private readonly query: ChangeQuery,
  ) {}

  /** Continues the listing. Returns the last name that was added if the page is full, or undefined at the end. */
  addNames(after: string | undefined): string | undefined {
    const { of, prefix, isExact = false } = this.query;
    if (isExact) {
      const record = recordOf(this.state, of, prefix);
      if (after === undefined && !('removed' in record)) this.add(record);
      return undefined;
    }
    for (const name of this.state.changes[of].namesAfter(prefix, after)) {
      if (!this.fits(1)) return this.records.at(-1)?.name;
      this.add(recordOf(this.state, of, name));
    }
    return undefined;
  }

  /** Continues the feed. Returns the last revision that was covered if the page is full, or undefined at the end. */
  addChanges(since: number): number | undefined {
    const { of, prefix, isExact = false } = this.query;
    let [covered, skipped] = [since, 0];
    for (const { revision, names } of byRevision(this.state.changes[of].changesAfter(since))) {
      const wanted = names.filter((name) => (isExact ? name === prefix : name.startsWith(prefix)));
      if (skipped >= SKIPPED_MAX || (wanted.length > 0 && !this.fits(wanted.length))) return covered;
      for (const name of wanted) this.add({ ...recordOf(this.state, of, name), revision });
      skipped += names.length - wanted.length;
      covered = revision;
    }
    return undefined;
  }

  private fits(count: number): boolean {
    const { length } = this.records;
    return length === 0 || (length + count <= this.query.limit && this.bytes < PAGE_BYTES);
  }

  private add(record: NamedRecord): void {
    this.records.push(record);
    this.bytes += this.state[this.query.of].bytesAt(record.name) || record.name.length;
  }
}

/** Groups consecutive changes with the same revision. */
function* byRevision(
  changes: Iterable<NamedChange>,
): Generator<{ readonly revision: number; readonly names: readonly string[] }, void, undefined> {
  let group: { revision: number; names: string[] } | undefined;
  for (const { name, revision } of changes) {
    if (group?.revision !== revision) {
      if (group !== undefined) yield group;
      group = { revision, names: [] };
    }
    group.names.push(name);
  }
  if (group !== undefined) yield group;
}
