// Reads the state at a moment from a backup file, a directory of backups, or a continuous backup.
import { BackupError } from '../protocol/backupFormat.js';
import type { Moment } from '../protocol/history.js';
import { backupFileAt, savedAt } from './backupDirectory.js';
import { type Backup, readBackup } from './backupFile.js';
import { changeNumbersIn } from './changes/changeFile.js';
import { findMoment, latestMoment, outsideError, requireLatestPeriod } from './changes/moments.js';
import { boundsOf, lastMomentOf, readRecording } from './changes/periods.js';
import { type RecordedBackup, replay, replayComplete } from './changes/replay.js';

export type FoundBackup = RecordedBackup | (Backup & { readonly file: string });

export function hasRecordedChanges(path: string): boolean {
  return changeNumbersIn(path).length > 0;
}

/**
 * Before the first and after the last recorded period, a time selects an ordinary backup, as it does in a directory
 * without changes.
 *
 * @param at undefined for the latest moment
 * @param needsBlocks false also accepts a moment whose blocks are not all saved
 * @throws BackupError
 */
export async function readBackupAt(
  path: string,
  at: Moment | undefined,
  { needsBlocks, warn }: { readonly needsBlocks: boolean; readonly warn: (text: string) => void },
): Promise<FoundBackup> {
  const read = async (file: string): Promise<FoundBackup> => ({ ...(await readBackup(file)), file });
  if (!hasRecordedChanges(path)) {
    if (typeof at !== 'number') return read(await backupFileAt(path, at));
    throw new BackupError('usage', `${path} has no recorded changes, so the moment cannot be a revision`);
  }
  const recording = readRecording(path);
  const selection = at === undefined ? undefined : findMoment(recording, at, needsBlocks);
  if (selection !== undefined) return replay(selection, warn);
  const file = typeof at === 'number' ? undefined : await backupFileAt(path, at).catch(() => undefined);
  const [first] = recording.periods.flatMap((period) => boundsOf(period) ?? []);
  const last = lastMomentOf(recording.periods);
  const isEarly = first === undefined || (at !== undefined && at < first.time);
  if (file !== undefined && (isEarly || (await savedAt(file)) > Date.parse(last?.time ?? ''))) {
    // The backup may be the base of a damaged file, which hides later changes.
    if (at === undefined && recording.problems.length > 0) requireLatestPeriod(recording);
    for (const problem of recording.problems) warn(`warning: ${problem}`);
    return read(file);
  }
  if (at !== undefined) throw outsideError(recording, at);
  return (needsBlocks ? replayComplete : replay)(latestMoment(recording, warn), warn);
}
