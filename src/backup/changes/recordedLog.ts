// The recorded changes as `log` shows the history: the versions of a name, and the bursts under a prefix.
import type { Activity } from '../../protocol/activity.js';
import { type ChangeRecord, momentText, type Timestamp } from '../../protocol/allChanges.js';
import { attributionOf } from '../../protocol/authors.js';
import type { Moment } from '../../protocol/history.js';
import { liveRecord } from '../../protocol/records.js';
import { type ActivityQuery, BurstFinder, type LinkedChange } from '../../server/revisions/bursts.js';
import { type Catalog, type CatalogEntry, otherClusterWarnings, usablePeriods } from '../catalog.js';
import { ChangeFile, changePathIn } from './changeFile.js';
import type { Period } from './periods.js';

/** A change with its timestamp, which the newest changes may lack. */
type DatedChange = ChangeRecord & { time?: string };

type Query = Pick<ActivityQuery, 'of' | 'prefix' | 'since'> & { readonly warn: (text: string) => void };

/** The selected changes that can be undone, newest first, in a list for each file. An empty list separates the periods. */
function* changesBackwards(catalog: Catalog, query: Query): Iterable<DatedChange[]> {
  const entries = usablePeriods(catalog.entries).reverse();
  for (const { text } of catalog.problems) query.warn(`warning: ${text}`);
  for (const text of otherClusterWarnings(catalog, entries[0]?.cluster)) query.warn(text);
  /** The oldest moment that has been read. */
  let later: (Timestamp & Pick<CatalogEntry, 'lineage'>) | undefined;
  for (const { period, lineage, ...end } of entries) {
    const first = period?.bases[0];
    // The periods of two followers can overlap.
    const until = lineage === later?.lineage ? later.revision : Infinity;
    if (period === undefined || first === undefined || first.revision >= until) continue;
    if (later !== undefined && end.revision < until) {
      yield [];
      query.warn(`warning: there is a gap from ${momentText(end)} to ${momentText(later)}`);
    }
    for (const changes of changesAfter(first.revision, period, query)) {
      const unread = end.revision <= until ? changes : changes.filter(({ revision }) => revision <= until);
      if (unread.length > 0) yield unread;
    }
    later = { ...first, lineage };
  }
}

function* changesAfter(after: number, period: Period, { of, prefix, warn }: Query): Iterable<DatedChange[]> {
  let time: string | undefined;
  let next: number | undefined;
  for (const { number, through } of period.headers.toReversed()) {
    const file = new ChangeFile(changePathIn(period.directory, number));
    if (next !== undefined && file.checkpoint?.through.revision !== next)
      warn(`warning: changes are missing, because ${file.path} ${file.damage ?? 'is cut off'}`);
    const marks = file.timestamps();
    const changes: DatedChange[] = [...file.changes(of, prefix)].filter(({ revision }) => revision > after);
    for (const change of changes.reverse()) {
      while ((marks.at(-1)?.revision ?? -1) >= change.revision) time = marks.pop()?.time;
      if (time !== undefined) change.time = time;
    }
    time = marks[0]?.time ?? time;
    next = through.revision;
    if (changes.length > 0) yield changes;
    if (through.revision <= after) return;
  }
}

function isAfter({ revision, time }: DatedChange, since: Moment = 0): boolean {
  return typeof since === 'number' ? revision > since : time === undefined || time > since;
}

/** The versions of the name `prefix`, newest first. They end with the first version that is not after `since`. */
export function* recordedVersions(catalog: Catalog, query: Query): Iterable<DatedChange> {
  for (const changes of changesBackwards(catalog, query))
    for (const change of changes.filter(({ name }) => name === query.prefix)) {
      yield change;
      if (!isAfter(change, query.since)) return;
    }
}

/** Reads only as many files as the query needs. The frequency of a name is judged within each file. */
export function recordedActivity(catalog: Catalog, query: ActivityQuery & Query): Activity {
  let times = new Map<number, number | undefined>();
  const finder = new BurstFinder(query, (revision) => (times.has(revision) ? times.get(revision) : 0));
  const add = ([link, change]: readonly [LinkedChange, DatedChange]): boolean => {
    const before = change.replaced === undefined ? 'deleted' : (change.was ?? 'permanent');
    const after = 'lease' in change || 'ttl_ms' in change ? 'expiring' : 'permanent';
    return finder.add(link, isAfter(change, query.since), () => [
      before,
      liveRecord(change) ? after : 'deleted',
    ]);
  };
  for (const changes of changesBackwards(catalog, query)) {
    if (changes.length === 0) finder.endBursts();
    times = new Map(changes.map(({ revision, time }) => [revision, time ? Date.parse(time) : undefined]));
    if (!linked(changes).every(add)) break;
  }
  if (finder.warning !== undefined) query.warn(`warning: ${finder.warning}`);
  return { ...finder.result(0), oldest: 0, truncated: false };
}

/** @param changes newest first */
function linked(changes: readonly DatedChange[]): (readonly [LinkedChange, DatedChange])[] {
  const oldest = new Map<string, LinkedChange>();
  return changes.map((change) => {
    const { name, revision, author, note, replaced } = change;
    const later = oldest.get(name);
    const by = author && { text: JSON.stringify([author, note]), attribution: attributionOf(change) };
    const earlier = replaced === undefined ? replaced : { name, revision: replaced };
    const link: LinkedChange = { name, revision, by, earlier, later };
    if (later !== undefined) later.earlier = link;
    oldest.set(name, link);
    return [link, change];
  });
}
