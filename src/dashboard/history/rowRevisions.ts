// A burst gives only the range of its revisions, which may include other changes. The history tells them apart.
import type { Burst, BurstKind } from '../../protocol/activity.js';
import type { Line } from '../../protocol/activityLines.js';
import { authorText } from '../../protocol/authors.js';
import type { Version } from '../../protocol/pagedReads.js';
import { liveRecord, type NameSpace } from '../../protocol/records.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import { HistorySource } from '../../revert/historySource.js';
import { expires, type Scope } from '../../revert/plan.js';
import { RevisionSet } from '../../revert/revisionSet.js';
import type { RevertStore } from '../../revert/store.js';

/** A burst with fewer names lists all of them. */
const NAMES_LISTED = 5;

type Change = Pick<Version, 'name' | 'revision'> & { readonly kind: BurstKind; readonly origin: string };

/**
 * The revisions of a row's own changes, as far as the history still has them.
 * @param scope covers all names of the row
 * @param bursts all that are listed with the row
 * @throws Error if the changes that are found do not add up to the row
 */
export function findRevisions(
  store: RevertStore,
  scope: Scope,
  row: Line,
  bursts: readonly Burst[],
): Promise<RevisionSet> {
  const history = new HistorySource(store, { ...scope, byNote: row.note });
  return history.fromOldest(async (oldest) => {
    if (oldest >= row.revision)
      throw new Error(
        'the history has lost later changes under this prefix. Filter the changes by a longer prefix, or clear "Only this change"',
      );
    const from = Math.max(oldest, row.before);
    const versions = await classifyChanges(scope.of, history.changes(from, row.revision));
    const changes = versions.filter(({ revision }) => revision > from);
    const revisions = row.parts.flatMap((part) => {
      const own = changes.filter(selectorFor(part, bursts));
      if (part.before >= from && countChanges(part, own) !== part.changes)
        throw new Error(
          'this change cannot be told apart from others of the same time. Filter the changes by a longer prefix, or clear "Only this change"',
        );
      return own.map(({ revision }) => revision);
    });
    // The second pass joins neighbors into ranges, which are much faster to search.
    const ranges = RevisionSet.parse(revisions.join())?.toString() ?? '';
    return RevisionSet.parse(ranges) ?? new RevisionSet();
  });
}

async function classifyChanges(of: NameSpace, pages: AsyncIterable<readonly Version[]>): Promise<Change[]> {
  const latest = new Map<string, Version>();
  const changes: Change[] = [];
  for await (const page of pages)
    for (const version of page) {
      const { name, revision } = version;
      changes.push({
        name,
        revision,
        kind: kindOf(of, latest.get(name), version),
        origin: originOf(version),
      });
      latest.set(name, version);
    }
  return changes;
}

/** The kind that the server gives a change, unless its name changes frequently. */
function kindOf(of: NameSpace, earlier: Version | undefined, version: Version): BurstKind {
  if (of === 'files' && isAttributesEntry(version.name)) return 'attributes';
  const before = liveRecord(earlier);
  const after = liveRecord(version);
  const live = [before, after].filter((record) => record !== undefined);
  if (live.length > 0 && live.every(expires)) return 'expiring';
  if (after === undefined) return 'deleted';
  return before === undefined ? 'created' : 'overwritten';
}

function originOf({ author, note = '' }: Burst | Version): string {
  return `${authorText(author)}\n${note}`;
}

function selectorFor(burst: Burst, bursts: readonly Burst[]): (change: Change) => boolean {
  const { before, revision: last, names, folder } = burst;
  const ownOrigin = originOf(burst);
  const frequent = bursts.filter((other) => other.kind === 'frequent' && originOf(other) === ownOrigin);
  const isFrequent = ({ name, revision }: Change): boolean =>
    frequent.some(
      (other) => other.before < revision && revision <= other.revision && other.names.includes(name),
    );
  return (change) => {
    const { name, revision, kind, origin } = change;
    if (revision <= before || revision > last || origin !== ownOrigin) return false;
    if (burst.kind === 'frequent' ? kind === 'expiring' : kind !== burst.kind) return false;
    return (
      names.includes(name) ||
      (names.length === NAMES_LISTED && name.startsWith(folder) && !isFrequent(change))
    );
  };
}

/** Only a routine burst counts a name twice. In another, the earlier change is in a transaction that two bursts share. */
function countChanges({ kind }: Burst, changes: readonly Change[]): number {
  return kind === 'frequent' || kind === 'expiring'
    ? changes.length
    : new Set(changes.map(({ name }) => name)).size;
}
