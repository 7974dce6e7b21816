// The commands of a continuous backup: `backup follow`, `backup check` of its directory, and the choice of a moment.
import { statSync } from 'node:fs';
import { type FoundBackup, readBackupAt } from '../../backup/backupAt.js';
import { BackupSource } from '../../backup/backupSource.js';
import { checkRecording } from '../../backup/changes/check.js';
import { follow } from '../../backup/changes/follower.js';
import { boundsOf, lastMomentOf, readRecording } from '../../backup/changes/periods.js';
import { treatOutputAs } from '../../process/stdio.js';
import { GAPS, momentText } from '../../protocol/allChanges.js';
import type { Moment } from '../../protocol/history.js';
import { counted } from '../../util/format.js';
import { FIND_MS, findMembers } from '../shared/clusterArgument.js';
import { CommandError, EXIT, print, warn } from '../shared/command.js';
import { timeText } from '../shared/moment.js';
import { withProgress } from '../shared/progress.js';

/** The follower reports a longer outage, and then keeps trying. */
const RETRY_MS = 3_000;
const REPAIR_ADVICE =
  'copy the named files back, or restart backup follow, which then saves a base if it needs one';
const STALE_ADVICE = 'check that backup follow runs, what it reports, and the clock';

export async function followCluster(
  config: string,
  folder: string,
  { baseEvery: baseEveryMs, allowMissingBlocks = false }: { baseEvery: number; allowMissingBlocks?: boolean },
): Promise<void> {
  const { servers } = await findMembers(config, FIND_MS);
  const source = new BackupSource(servers, { timeoutMs: RETRY_MS, allowMissingBlocks, followsMembers: true });
  treatOutputAs('optional');
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => source.close());
  await follow(source, folder, { baseEveryMs, print, warn }).finally(() => source.close());
}

export async function checkDirectory(directory: string, maxAgeMs = Infinity, isQuick = false): Promise<void> {
  const { periods, problems } = isQuick
    ? readRecording(directory)
    : await withProgress('checking', 'blocks', (progress) => checkRecording(directory, progress));
  for (const [at, period] of periods.entries()) {
    const [gap, bounds] = [period.headers[0]?.gap, boundsOf(period)?.map(momentText)];
    if (at > 0) print(`gap: ${gap === undefined ? 'a file is damaged or missing' : GAPS[gap]}`);
    if (bounds === undefined) print(`no base: the changes up to ${momentText(period.end.through)}`);
    else print(`restorable: from ${bounds.join(' to ')}, with ${counted(period.bases.length, 'base')}`);
  }
  for (const problem of problems) warn(problem);
  // The check of a large directory takes long, and the follower has gone on meanwhile.
  const last = lastMomentOf(isQuick || problems.length > 0 ? periods : readRecording(directory).periods);
  if (last === undefined) throw new CommandError(`${directory} has no moment that can be restored yet`);
  if (problems.length > 0)
    throw new CommandError(
      `${directory} is damaged; its last period ends at ${momentText(last)}; ${REPAIR_ADVICE}`,
    );
  if (Math.abs(Date.now() - Date.parse(last.time)) > maxAgeMs)
    throw new CommandError(`the store was last confirmed at ${timeText(last.time)}; ${STALE_ADVICE}`);
  if (!isQuick) print(`${directory} is whole`);
}

/** @param flag the flag that has given the moment */
export async function readMoment(
  path: string,
  at: Moment | undefined,
  flag: string,
  needsBlocks: boolean,
): Promise<FoundBackup> {
  if (flag === '--at' && at !== undefined && statSync(path, { throwIfNoEntry: false })?.isFile() === true)
    throw new CommandError(`${path} has only one moment; with --at, name its directory`, EXIT.usage);
  const read = (): Promise<FoundBackup> => readBackupAt(path, at, { needsBlocks, warn });
  const backup = await withProgress('reading the backup', '', read);
  if ('period' in backup || typeof at !== 'string' || backup.header.time <= at) return backup;
  const advice = 'name the directory of the backups, or an earlier file';
  throw new CommandError(`${foundText(backup)}, which is after ${flag}; ${advice}`, EXIT.usage);
}

export function foundText(backup: FoundBackup): string {
  const what =
    'period' in backup ? `using revision ${backup.revision}, recorded` : `${backup.file} was saved`;
  return `${what} at ${timeText(backup.header.time)}`;
}
