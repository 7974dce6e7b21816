// The past of `revert --by`: each name as it was before the author's latest unbroken run of changes to it.
import { authorText, matcherOf, REVERT_NOTE } from '../protocol/authors.js';
import { changesSince, type Version } from '../protocol/pagedReads.js';
import { liveRecord, type NamedRecord } from '../protocol/records.js';
import { isAttributesEntry } from '../protocol/treeNames.js';
import { type Comparison, contentOf } from './plan.js';
import { type Past, RevertError, type RevertStore } from './store.js';

/** The author's latest run of changes to one name. */
interface Run {
  /** The version before the run; undefined if the name had none. */
  readonly before: NamedRecord | undefined;
  /** The first change after the run. */
  next?: Version;
}

/**
 * @param from the revision after which the changes are read. It is later than `to` only in a partial revert
 * @throws RevertError if the name in the filter belongs to several authors
 */
export async function authorPast(
  { client }: RevertStore,
  { of, name: given, isPrefix, present, ...filter }: Omit<Comparison, 'past'>,
  { to, from }: { readonly to: number; readonly from: number },
  warn: (text: string) => void,
): Promise<Pick<Past, 'records' | 'revision' | 'authored' | 'unknown'>> {
  const matches = matcherOf(filter);
  const latest = new Map<string, NamedRecord>();
  const runs = new Map<string, Run>();
  const kinds = new Set<string | undefined>();
  let unrecorded = 0;
  const query = { of, ...(isPrefix ? { prefix: given } : { name: given }), at: from };
  for await (const records of changesSince(client, query, present.revision))
    for (const record of records) {
      const { name, revision, author } = record;
      const run = runs.get(name);
      if (matches(record)) {
        kinds.add(author?.kind);
        if (run === undefined || run.next !== undefined) runs.set(name, { before: latest.get(name) });
      } else if (run !== undefined) run.next ??= record;
      if (revision > from && author === undefined) unrecorded += 1;
      latest.set(name, record);
    }
  if (filter.by !== undefined && kinds.size > 1)
    throw new RevertError(`several authors have this name; add --by-kind ${[...kinds].sort().join(' or ')}`);
  if (unrecorded > 0) warn(`${unrecorded} of the changes since then have no recorded author, and stay`);

  const records = new Map(present.records);
  const authored = new Map<string, string | undefined>();
  const unknown = new Set<string>();
  for (const [name, { before, next }] of runs) {
    const isDone = contentOf(liveRecord(before)) === contentOf(liveRecord(present.records.get(name)));
    const isLeft = next !== undefined && !isDone;
    authored.set(
      name,
      isLeft ? `somebody else has changed it afterwards (${authorText(next.author)})` : undefined,
    );
    // A file that an interrupted revert has restored still needs its permissions and time.
    const isResumed = isDone && of === 'files' && next?.note?.startsWith(REVERT_NOTE) === true;
    if ((next !== undefined && !isResumed) || (of === 'files' && isAttributesEntry(name))) continue;
    if (before === undefined || 'removed' in before) records.delete(name);
    else records.set(name, before);
    // The run may have begun in the part of the history that is lost.
    if (before === undefined || (before.revision > to && before.revision <= from)) unknown.add(name);
  }
  return { records, revision: to, authored, ...(from > to && { unknown }) };
}
