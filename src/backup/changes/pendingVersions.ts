// The versions of files whose blocks the follower has not saved yet, and the moments that are complete meanwhile.
import { type ChangeRecord, type Checkpoint, type Timestamp } from '../../protocol/allChanges.js';
import { blocksOfChange, ChangeFile, changePathIn } from './changeFile.js';
import type { Period } from './periods.js';

export interface PendingVersion {
  readonly name: string;
  readonly revision: number;
  /** A moment before the version was written. */
  readonly before: Timestamp;
  /** A moment by which it had been replaced or deleted. */
  replacedBy?: Timestamp;
  /** The blocks that the directory may still lack. */
  readonly wanted: Set<string>;
  /** The blocks that the cluster does not have. */
  readonly absent: string[];
}

/** The versions among these changes that have blocks. @param before the moment before the changes */
export function versionsIn(changes: readonly ChangeRecord[], before: Timestamp): PendingVersion[] {
  return changes.flatMap((change) => {
    const hashes = blocksOfChange(change);
    if (hashes.length === 0) return [];
    return { name: change.name, revision: change.revision, before, wanted: new Set(hashes), absent: [] };
  });
}

/** @param after the moment after the changes */
export function markReplaced(
  versions: readonly PendingVersion[],
  changes: readonly ChangeRecord[],
  after: Timestamp,
): void {
  if (versions.length === 0) return;
  const written = new Map(
    changes.filter(({ of }) => of === 'files').map(({ name, revision }) => [name, revision]),
  );
  for (const version of versions)
    if ((written.get(version.name) ?? 0) > version.revision) version.replacedBy ??= after;
}

/** The moments up to `through` in which none of these versions was current. @param versions oldest first */
export function completeMoments(
  versions: readonly PendingVersion[],
  through: Timestamp,
): Pick<Checkpoint, 'complete' | 'recent'> {
  let last = through;
  for (const { before, replacedBy } of versions.toReversed())
    if (before.revision < last.revision && (replacedBy?.revision ?? Infinity) > last.revision) last = before;
  let first: Timestamp | undefined;
  for (const { before, replacedBy } of versions)
    if (before.revision < last.revision && (replacedBy?.revision ?? 0) > (first?.revision ?? 0))
      first = replacedBy;
  return { complete: versions[0]?.before, recent: first && [first, last] };
}

/**
 * The versions that an earlier follower has left unfinished.
 * @param skipSaved removes the blocks that the directory has from what the versions want
 */
export async function pendingIn(
  { directory, headers, end }: Period,
  skipSaved: (versions: readonly PendingVersion[]) => Promise<void>,
): Promise<PendingVersion[]> {
  const { complete } = end;
  let pending: PendingVersion[] = [];
  if (complete === undefined) return pending;
  const from = headers.findLastIndex(({ through }) => through.revision <= complete.revision);
  for (const { number, through: start } of headers.slice(Math.max(0, from))) {
    const file = new ChangeFile(changePathIn(directory, number));
    const changes = [...file.changes('files')].filter(({ revision }) => revision > complete.revision);
    const added = versionsIn(changes, start.revision > complete.revision ? start : complete);
    await skipSaved(added);
    pending = [...pending, ...added];
    markReplaced(pending, changes, file.checkpoint?.through ?? end.through);
    const absent = new Set(file.absent());
    pending = pending.filter(({ wanted }) => [...wanted].some((hash) => !absent.has(hash)));
  }
  return pending;
}
