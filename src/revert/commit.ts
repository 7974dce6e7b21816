// The undo of a commit, which is all changes of keys with one note. A part of a commit is a state that nobody has reviewed,
// so the undo is refused unless it can be complete.
import { filterText, matcherOf } from '../protocol/authors.js';
import type { Version } from '../protocol/pagedReads.js';
import { liveRecord } from '../protocol/records.js';
import { listedBriefly } from '../util/format.js';
import type { HistorySource } from './historySource.js';
import { type Comparison, contentOf, type Plan, type Scope } from './plan.js';
import { NothingFoundError, RevertError, type RevertStore } from './store.js';

/** A commit does not pause for this long. */
const PAUSE_MS = 24 * 60 * 60 * 1000;

/**
 * The revision before the commit's first change. The history keeps no notes of the changes that it has discarded, so it
 * proves where a commit began only if the scope was empty at its start, if it holds a change of an earlier commit, or if
 * it begins a long pause before the commit.
 *
 * @throws RevertError
 */
export function startOfCommit(store: RevertStore, history: HistorySource, scope: Scope): Promise<number> {
  const isSelected = matcherOf(scope);
  const { byNote = '' } = scope;
  return history.fromOldest(async (oldest, { oldest_time: oldestTime }) => {
    let hadKeys = false;
    let hasEarlierCommit = false;
    let similar: string | undefined;
    for await (const page of history.changes(oldest, (await store.client.getHistory()).revision))
      for (const change of page) {
        const { revision, note = '' } = change;
        // A listing may have a later version of a key, whose changes are missing.
        if (revision <= oldest) hadKeys ||= !('created' in change) || (change.created ?? 0) <= oldest;
        else if (!isSelected(change)) {
          hasEarlierCommit ||= note !== '' && note !== byNote;
          if (note !== '' && note !== byNote && (note.startsWith(byNote) || byNote.startsWith(note)))
            similar = note;
        } else if (!hadKeys || hasEarlierCommit || (await followsPause(store, change, oldestTime)))
          return revision - 1;
        else
          throw new RevertError(
            `the history begins at revision ${oldest}, and may lack the first changes with this note. Nothing was changed. ` +
              `If the commit began with revision ${revision}, add --to ${revision - 1} --delete-newer --atomic; otherwise import the earlier commit`,
          );
      }
    const problem = `no change since revision ${oldest}, where the history begins, is by ${filterText(scope)}`;
    if (similar !== undefined)
      throw new RevertError(`${problem}; give the whole note, such as ${JSON.stringify(similar)}`);
    if (hadKeys && !hasEarlierCommit)
      throw new RevertError(
        `${problem}, but the last commit under this prefix is older than that; to undo it, import the earlier commit`,
      );
    throw new NothingFoundError(`${problem}; see kv log --prefix`);
  });
}

async function followsPause(
  { client }: RevertStore,
  { name, revision }: Version,
  since: string | undefined,
): Promise<boolean> {
  if (since === undefined) return false;
  const { versions } = await client.getVersions({ of: 'keys', name, before: revision + 1, limit: 1 });
  // A change has no time during its first second.
  const time = versions[0]?.time;
  return (time === undefined ? Date.now() : Date.parse(time)) - Date.parse(since) > PAUSE_MS;
}

/** @throws RevertError, which names the keys that would keep a part of the commit */
export function requireWhole(
  { refused, skipped, nowExpiring }: Plan,
  { past, present }: Comparison,
  toUndoTheRest: string,
): void {
  const contentsOf = (name: string): (string | undefined)[] =>
    [past, present].map(({ records }) => contentOf(liveRecord(records.get(name))));
  // Without a selection, the locks and heartbeats of other programs would count.
  const differs = (name: string): boolean =>
    nowExpiring.includes(name) || (past.authored !== undefined && new Set(contentsOf(name)).size > 1);
  const obstacles = [...refused, ...[...skipped].filter(([name]) => differs(name))].map(
    ([name, reason]) => `${JSON.stringify(name)}: ${reason}`,
  );
  if (obstacles.length === 0) return;
  const remedy =
    nowExpiring.length > 0
      ? 'To restore keys that have begun to expire, add --overwrite-expiring'
      : 'Undo the later changes first';
  throw new RevertError(
    `the commit cannot be undone as a whole, so nothing was changed. ${listedBriefly(obstacles, '; ')}. ` +
      `${remedy}; to undo only the other keys, ${toUndoTheRest}`,
  );
}
