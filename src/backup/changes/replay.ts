// Builds the state at a revision from a base and the recorded changes after it.
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type ChangeRecord, completeOf } from '../../protocol/allChanges.js';
import { BackupError, type BackupHeader } from '../../protocol/backupFormat.js';
import type { JsonValue } from '../../protocol/command.js';
import { referencedBlocks } from '../../server/blocks/referencedBlocks.js';
import type { ServiceState } from '../../server/stateMachine/serviceState.js';
import { type Backup, readBackup } from '../backupFile.js';
import { namesText, SavedBlocks } from '../savedBlocks.js';
import { completeRanges, readContents } from './contents.js';
import type { Selection } from './moments.js';
import { filesOf, type Period } from './periods.js';

/** For a lease whose time to live the cluster had forgotten by the time its key was recorded. */
const UNKNOWN_LEASE_TTL_MS = 60_000;

type Warn = (text: string) => void;

/** A moment of a continuous backup. Its file and header are those of the base, with the moment's index and time. */
export type RecordedBackup = Backup &
  Selection & { readonly file: string; readonly baseHeader: BackupHeader };

/** What the files of changes say about a revision, besides the changes. */
interface Findings {
  /** The time of the revision. Undefined if the files end before it. */
  readonly time: string | undefined;
  /** The blocks that the cluster did not have. */
  readonly absent: readonly string[];
}

/** Reads the newest base up to the selected revision, and repeats the changes in between. @throws BackupError */
export async function replay(selection: Selection, warn: Warn): Promise<RecordedBackup> {
  const { period, revision } = selection;
  const earlierBases = period.bases.filter((base) => base.revision <= revision);
  const base = await readBase({ ...period, bases: earlierBases }, warn);
  const { state, header } = base;
  const leasesOfBase = new Set(state.leases.expiring.keys());
  // A backup has the settings of the histories, but no past versions.
  const restartHistories = state.suspendHistories();
  const isAtBase = revision === state.revisions.current;
  const { time, absent } = isAtBase
    ? { time: header.time, absent: [] }
    : applyRecordedChanges(state, selection);
  if (time === undefined) throw new BackupError('failed', `${period.directory} has changed; try again`);
  advanceTo(state, revision);
  revokeEmptyLeases(state, leasesOfBase);
  restartHistories(revision);
  return {
    ...base,
    ...selection,
    header: { ...header, index: state.lastApplied, time },
    baseHeader: header,
    absent: new Set([...base.absent, ...absent]),
  };
}

/** Applies the changes after the state's revision, up to the selected one. @throws BackupError */
function applyRecordedChanges(state: ServiceState, { period, revision }: Selection): Findings {
  const baseRevision = state.revisions.current;
  const absent: string[] = [];
  let time: string | undefined;
  for (const file of filesOf(period, baseRevision)) {
    for (const hash of file.absent()) absent.push(hash);
    for (const change of file.changes()) {
      if (change.revision > revision) break;
      if (change.revision <= baseRevision) continue;
      if (!applyChange(state, change))
        throw new BackupError('damaged', `${file.path} does not fit its base; is it from another backup?`);
    }
    const { checkpoint, damage } = file;
    if (checkpoint === undefined || checkpoint.through.revision < revision) continue;
    time ??= (file.timestamps().find((mark) => mark.revision >= revision) ?? checkpoint.through).time;
    // All changes are applied by now, but a later file may still list their blocks as absent.
    const areBlocksSettled = completeOf(checkpoint).revision >= revision;
    if (areBlocksSettled || damage !== undefined) break;
  }
  return { time, absent };
}

/** The end of a lease is not recorded, so a lease that began after the base ends with its last key. */
function revokeEmptyLeases({ leases, keys }: ServiceState, leasesOfBase: ReadonlySet<string>): void {
  for (const id of [...leases.expiring.keys()])
    if (!leasesOfBase.has(id) && keys.leasedTo(id).size === 0) leases.revoke(id);
}

/** Like {@link replay}, but goes back to the last moment whose blocks are all in the directory. */
export async function replayComplete(selection: Selection, warn: Warn): Promise<RecordedBackup> {
  const backup = await replay(selection, warn);
  if ((await missingBlocks(backup)).size === 0) return backup;
  const usedBases = selection.period.bases.filter(({ file }) => file === basename(backup.file));
  const period = { ...selection.period, bases: usedBases };
  const saved = new SavedBlocks(period.directory);
  const contents = await readContents(period, (hashes) =>
    Promise.resolve(
      new Map(hashes.filter((hash) => !existsSync(saved.pathOf(hash))).map((hash) => [hash, 'missing'])),
    ),
  );
  const [, lastComplete] = completeRanges(contents).at(-1) ?? [];
  // If the base itself lacks a block, the reader reports that, because an earlier base would lose much more.
  if (lastComplete === undefined || lastComplete.revision >= selection.revision) return backup;
  const incompleteNames = contents.lacks
    .filter(({ revision, missing }) => revision > lastComplete.revision && missing.size > 0)
    .map(({ name }) => name);
  warn(
    `warning: revisions ${lastComplete.revision + 1} to ${selection.revision} are recorded, but lack blocks of ${namesText(incompleteNames)} in ${saved.folder}, ` +
      `so the changes from ${lastComplete.time} to ${period.end.through.time} are incomplete; to get them without those blocks, ` +
      `select revision ${selection.revision}, and give backup restore --allow-missing-blocks`,
  );
  // The heap may be too small for two states.
  backup.state.drop();
  return replay({ period, revision: lastComplete.revision }, warn);
}

/** The blocks of the moment that the cluster had, but for which the directory has no file. */
export async function missingBlocks({ state, absent, period }: RecordedBackup): Promise<Set<string>> {
  const saved = new SavedBlocks(period.directory);
  const referenced = await referencedBlocks(state.files.list());
  return new Set([...referenced].filter((hash) => !absent.has(hash) && !existsSync(saved.pathOf(hash))));
}

/** The newest base that is intact. */
async function readBase(period: Period, warn: Warn): Promise<Backup & { readonly file: string }> {
  const { directory, bases } = period;
  const file = join(directory, bases.at(-1)?.file ?? '');
  try {
    return { ...(await readBackup(file)), file };
  } catch (error) {
    if (!(error instanceof BackupError) || bases.length < 2) throw error;
    warn(`warning: using an earlier base, because ${error.problem}`);
    return readBase({ ...period, bases: bases.slice(0, -1) }, warn);
  }
}

/** Repeats a change as the cluster has made it. False if it does not fit the state. */
export function applyChange(state: ServiceState, change: ChangeRecord): boolean {
  const { files, keys, leases } = state;
  const { name, replaced } = change;
  advanceTo(state, change.revision);
  if ('removed' in change) return keys.delete({ key: name }) === 'applied';
  if ('hashlist' in change) {
    // The cluster has purged the tombstone since the base.
    if (replaced === undefined) files.forget([name], Infinity);
    return files.update({ name, version: change.version, hashList: change.hashlist }) === 'applied';
  }
  const { value, lease, lease_ttl_ms: leaseTtlMs } = change;
  if (lease !== undefined) leases.put(lease, leaseTtlMs ?? leases.lastTtlOf(lease) ?? UNKNOWN_LEASE_TTL_MS);
  if (change.appended === true) keys.append({ key: name, items: value as JsonValue[] });
  else keys.put({ key: name, value }, change.ttl_ms, change);
  return (keys.recordOf(name)?.version ?? 1) === change.version;
}

/** Raises the state's revision with an entry that has no effect, so that the next write gets this revision. */
function advanceTo(state: ServiceState, revision: number): void {
  const { current, appliedTerm: term } = state.revisions;
  if (revision > current)
    state.apply({ kind: 'noop', term, index: state.lastApplied + revision - current, command: '' });
}
