// The past of `revert --by`: each name as it was before the author's latest unbroken run of changes to it.
import {
  type Attribution,
  type AuthorFilter,
  authorText,
  filterText,
  matcherOf,
} from '../protocol/authors.js';
import { changesSince, type Listing } from '../protocol/pagedReads.js';
import { liveRecord, type NamedRecord } from '../protocol/records.js';
import { isAttributesEntry } from '../protocol/treeNames.js';
import { contentOf, type Scope } from './plan.js';
import { type Past, RevertError, type RevertStore } from './store.js';

/** The author's latest run of changes to one name. */
interface Run {
  /** The version before the run; undefined if the listing at the start lacks the name. */
  readonly before: NamedRecord | undefined;
  /** The first change by somebody else after the run. */
  endedBy?: Attribution;
}

/**
 * @param from the revision from which the changes are read. It is after `to` only in a partial revert
 * @throws RevertError if the name in the filter belongs to several authors
 */
export async function authorPast(
  { client }: RevertStore,
  { of, name: given, isPrefix, ...scope }: Scope,
  present: Listing,
  { to, from = to }: { readonly to: number; readonly from?: number },
): Promise<Pick<Past, 'records' | 'revision' | 'authored' | 'unknown'> & { readonly warning?: string }> {
  const matches = matcherOf(scope);
  const latest = new Map<string, NamedRecord>();
  const runs = new Map<string, Run>();
  const kinds = new Set<string>();
  let unrecorded = 0;
  const query = { of, ...(isPrefix ? { prefix: given } : { name: given }), at: from };
  for await (const records of changesSince(client, query, present.revision))
    for (const record of records) {
      const { name, revision, author } = record;
      const run = runs.get(name);
      if (revision > from && matches(record)) {
        kinds.add(author?.kind ?? '');
        if (run === undefined || run.endedBy !== undefined) runs.set(name, { before: latest.get(name) });
      } else if (run !== undefined) run.endedBy ??= author === undefined ? {} : { author };
      if (revision > from && author === undefined) unrecorded += 1;
      latest.set(name, record);
    }
  requireOneAuthor(scope, kinds);

  const records = new Map(present.records);
  const authored = new Map<string, string | undefined>();
  const unknown = new Set<string>();
  for (const [name, { before, endedBy }] of runs) {
    const isDone = contentOf(liveRecord(before)) === contentOf(liveRecord(present.records.get(name)));
    const isLeft = endedBy !== undefined && !isDone;
    authored.set(
      name,
      isLeft ? `somebody else has changed it afterwards (${authorText(endedBy.author)})` : undefined,
    );
    if (isLeft || (of === 'files' && isAttributesEntry(name))) continue;
    if (before === undefined || 'removed' in before) records.delete(name);
    else records.set(name, before);
    // The run may have begun in the part of the history that is lost.
    if (from > to && (before === undefined || (before.revision > to && before.revision <= from)))
      unknown.add(name);
  }
  const warning =
    unrecorded > 0
      ? `${unrecorded} of the changes since then have no recorded author, and are not reverted; authors need feature level 5`
      : runs.size === 0
        ? `${filterText(scope)} has changed nothing here since revision ${from}; log shows the authors and notes`
        : undefined;
  return {
    records,
    revision: to,
    authored,
    ...(from > to && { unknown }),
    ...(warning !== undefined && { warning }),
  };
}

function requireOneAuthor({ by }: AuthorFilter, kinds: ReadonlySet<string>): void {
  if (by !== undefined && kinds.size > 1)
    throw new RevertError(
      `${JSON.stringify(by)} names more than one author; nothing was changed; add --by-kind ${[...kinds].sort().join(' or ')}`,
    );
}
