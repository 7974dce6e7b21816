// Builds the state at a revision from a base and the recorded changes after it.
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type ChangeRecord, completeOf } from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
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
export type RecordedBackup = Backup & Selection & { readonly file: string };

/** @throws BackupError */
export async function replay(at: Selection, warn: Warn): Promise<RecordedBackup> {
  const { period, revision } = at;
  const bases = period.bases.filter((base) => base.revision <= revision);
  const base = await readBase({ ...period, bases }, warn);
  const { state, header } = base;
  const [absent, start] = [new Set(base.absent), state.revisions.current];
  const restartHistories = state.suspendHistories();
  const leasesOfBase = new Set(state.leases.expiring.keys());
  let time = revision === start ? header.time : undefined;
  for (const file of revision === start ? [] : filesOf(period, start)) {
    for (const hash of file.absent()) absent.add(hash);
    for (const change of file.changes()) {
      if (change.revision > revision) break;
      if (change.revision <= start) continue;
      if (!applyChange(state, change))
        throw new BackupError('damaged', `${file.path} does not fit its base; is it from another backup?`);
    }
    const { checkpoint, damage } = file;
    if (checkpoint === undefined || checkpoint.through.revision < revision) continue;
    time ??= (file.timestamps().find((mark) => mark.revision >= revision) ?? checkpoint.through).time;
    // The blocks of a change may be listed as absent in a later file.
    if (completeOf(checkpoint).revision >= revision || damage !== undefined) break;
  }
  if (time === undefined) throw new BackupError('failed', `${period.directory} has changed; try again`);
  advance(state, revision);
  for (const id of [...state.leases.expiring.keys()])
    if (!leasesOfBase.has(id) && state.keys.leasedTo(id).size === 0) state.leases.revoke(id);
  restartHistories(revision);
  return { ...base, ...at, header: { ...header, index: state.lastApplied, time }, absent };
}

/** Like {@link replay}, but goes back to the last moment whose blocks are all in the directory. */
export async function replayComplete(at: Selection, warn: Warn): Promise<RecordedBackup> {
  const [backup, saved] = [await replay(at, warn), new SavedBlocks(at.period.directory)];
  if ((await missingBlocks(backup)).size === 0) return backup;
  const period = {
    ...at.period,
    bases: at.period.bases.filter(({ file }) => file === basename(backup.file)),
  };
  const contents = await readContents(period, (hashes) =>
    Promise.resolve(new Set(hashes.filter((hash) => !existsSync(saved.pathOf(hash))))),
  );
  const last = completeRanges(contents).at(-1)?.[1];
  // If the base itself lacks a block, the reader reports that, because an earlier base would lose much more.
  if (last === undefined || last.revision >= at.revision) return backup;
  const names = contents.lacks.flatMap(({ name, revision, missing }) =>
    revision > last.revision && missing.size > 0 ? name : [],
  );
  warn(
    `warning: revisions ${last.revision + 1} to ${at.revision} are recorded, but lack blocks of ${namesText(names)} in ${saved.folder}, ` +
      `so the changes from ${last.time} to ${period.end.through.time} are left out; to get them without those blocks, ` +
      `select revision ${at.revision}, and give backup restore --allow-missing-blocks`,
  );
  backup.state.drop();
  return replay({ period, revision: last.revision }, warn);
}

/** The blocks of the moment that the cluster had, but for which the directory has no file. */
export async function missingBlocks({ state, absent, period }: RecordedBackup): Promise<Set<string>> {
  const [saved, referenced] = [new SavedBlocks(period.directory), await referencedBlocks(state.files.list())];
  return new Set([...referenced].filter((hash) => !absent.has(hash) && !existsSync(saved.pathOf(hash))));
}

/** The newest base that is intact. */
async function readBase(period: Period, warn: Warn): Promise<Omit<RecordedBackup, keyof Selection>> {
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
  advance(state, change.revision);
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

function advance(state: ServiceState, revision: number): void {
  const { current, appliedTerm: term } = state.revisions;
  if (revision > current)
    state.apply({ kind: 'noop', term, index: state.lastApplied + revision - current, command: '' });
}
