// The past of `revert --by`: each name as it was before the author's latest run of changes to it. Changes by
// others that cancel each other, such as a later commit and its undo, neither break a run nor block its revert.
import { authorText, isFiltering, REVERT_NOTE } from '../protocol/authors.js';
import type { Listing, Version } from '../protocol/pagedReads.js';
import { liveRecord, type NamedRecord } from '../protocol/records.js';
import { isAttributesEntry } from '../protocol/treeNames.js';
import { type Comparison, contentOf, expires } from './plan.js';
import { type Past, RevertError, type LaterChanges } from './store.js';
import { selectorOf } from './selection.js';

/** The author's latest run of changes to one name. */
interface Run {
  /** The version before the run; undefined if the name had none. */
  readonly before: NamedRecord | undefined;
  /** What the author has left. */
  readonly last: NamedRecord;
  /** The latest change after the run. */
  next?: Version;
}

/**
 * @param pages the records of the scope at `from`, and then every later change up to the present
 * @param from the revision after which the changes are read. It is later than `to` only in a partial revert
 * @param isCommit whether each name returns to `from`, whatever others have written between the author's changes. A commit
 * that was imported twice would otherwise be undone to a mixture of two states
 * @throws RevertError if the name in the filter belongs to several authors
 */
export async function authorPast(
  pages: AsyncIterable<readonly Version[]> | Iterable<readonly Version[]>,
  { of, present, ...filter }: Omit<Comparison, 'past'>,
  { to, from, isCommit = false }: { readonly to: number; readonly from: number; readonly isCommit?: boolean },
  listener: { warning(text: string): void },
): Promise<Pick<Past, 'records' | 'revision' | 'authored' | 'unknown'>> {
  const matches = selectorOf(filter);
  const latest = new Map<string, NamedRecord>();
  const initial = new Map<string, NamedRecord>();
  const runs = new Map<string, Run>();
  const kinds = new Set<string | undefined>();
  let unrecorded = 0;
  for await (const records of pages)
    for (const record of records) {
      const { name, revision, author } = record;
      const run = runs.get(name);
      if (revision > from && matches(record)) {
        kinds.add(author?.kind);
        const previous = latest.get(name);
        const continues = run !== undefined && isSame(run.last, previous);
        const before = continues ? run.before : previous;
        runs.set(name, { before: isCommit ? initial.get(name) : before, last: record });
      } else if (run !== undefined) run.next = record;
      if (revision > from && author === undefined) unrecorded += 1;
      if (isCommit && revision <= from) initial.set(name, record);
      latest.set(name, record);
    }
  if (filter.by !== undefined && kinds.size > 1)
    throw new RevertError(`several authors have this name; add --by-kind ${[...kinds].sort().join(' or ')}`);
  if (unrecorded > 0 && isFiltering(filter))
    listener.warning(`${unrecorded} of the changes since then have no recorded author, and stay`);

  const records = new Map(present.records);
  const authored = new Map<string, string | undefined>();
  const unknown = new Set<string>();
  for (const [name, { before, last, next }] of runs) {
    const current = present.records.get(name);
    const isUndone = next !== undefined && isSame(before, current);
    const isReplaced = next !== undefined && !isSame(last, current);
    // The author has only held a lock, which another client holds now.
    const isLock = expires(current) && [before, last].every((each) => !liveRecord(each) || expires(each));
    const isLeft = isReplaced && !isUndone && !isLock;
    authored.set(
      name,
      isLeft
        ? `${filter.onlyRevisions === undefined ? 'somebody else has changed it' : 'it was changed'} afterwards (${authorText(next.author)})`
        : undefined,
    );
    // A file that an interrupted revert has restored still needs its permissions and time.
    const isResumed = isUndone && of === 'files' && next.note?.startsWith(REVERT_NOTE) === true;
    if (((isReplaced || isUndone) && !isResumed) || (of === 'files' && isAttributesEntry(name))) continue;
    if (before === undefined || 'removed' in before) records.delete(name);
    else records.set(name, before);
    // The run may have begun in the part of the history that is lost.
    if (before === undefined || (before.revision > to && before.revision <= from)) unknown.add(name);
  }
  return { records, revision: to, authored, ...(from > to && { unknown }) };
}

function isSame(one: NamedRecord | undefined, other: NamedRecord | undefined): boolean {
  return contentOf(liveRecord(one)) === contentOf(liveRecord(other)) && expires(one) === expires(other);
}

/** The pages for {@link authorPast} from a backup. Whatever has changed since its last change has no known author. */
export function* recordedPages(
  past: Listing,
  later: LaterChanges,
  present: Listing,
): Generator<readonly Version[], void> {
  const latest = new Map(past.records);
  yield [...latest.values()];
  for (const page of later.pages()) {
    for (const record of page) latest.set(record.name, record);
    yield page;
  }
  yield [...new Set([...latest.keys(), ...present.records.keys()])].flatMap((name): Version[] => {
    const recorded = latest.get(name);
    const current = present.records.get(name);
    // A name without a record may have a tombstone that was purged.
    const isRewritten = recorded && current && recorded.revision !== current.revision;
    if (!isRewritten && contentOf(liveRecord(recorded)) === contentOf(liveRecord(current))) return [];
    return [current ?? { name, revision: present.revision, removed: true }];
  });
}
