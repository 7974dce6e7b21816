// The commands of a continuous backup: `backup follow` and `retire`, `backup check` of its directory, and the choice of a moment.
import { statSync } from 'node:fs';
import { type FoundBackup, readBackupAt } from '../../backup/backupAt.js';
import { BackupSource } from '../../backup/backupSource.js';
import { clusterText, otherClusterWarnings, readCatalog, replacementWarning } from '../../backup/catalog.js';
import { checkRecording, type CheckResult } from '../../backup/changes/check.js';
import { follow } from '../../backup/changes/follower.js';
import { latestEntry } from '../../backup/changes/moments.js';
import { lastMomentOf } from '../../backup/changes/periods.js';
import { treatOutputAs } from '../../process/stdio.js';
import { GAPS, momentText } from '../../protocol/allChanges.js';
import type { Moment } from '../../protocol/history.js';
import { counted } from '../../util/format.js';
import { FIND_MS, findMembers } from '../shared/clusterArgument.js';
import { CommandError, print, warn, UsageError } from '../shared/command.js';
import { timeText } from '../shared/moment.js';
import { withProgress } from '../shared/progress.js';
import { type AbsentFlags, requireContents } from './absentBlocks.js';

/** The follower reports a longer outage, and then keeps trying. */
const RETRY_MS = 3_000;
/** While files are being written, the last complete moment is always a little behind the last recorded change. */
const FETCH_LAG_MS = 60_000;
const REPAIR_ADVICE =
  'copy the named files back, or restart backup follow, which then fetches lost blocks, and saves a base if it needs one';
const STALE_ADVICE = 'check that backup follow runs, what it reports, and the clock';

export interface CheckFlags extends AbsentFlags {
  readonly maxAge?: number;
  readonly quick?: boolean;
}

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

export async function retireFollower(config: string): Promise<void> {
  const { servers } = await findMembers(config, FIND_MS);
  const source = new BackupSource(servers, { timeoutMs: 0, allowMissingBlocks: false });
  const reasons = await source.retire().finally(() => source.close());
  if (reasons.length > 0)
    throw new CommandError(
      `some servers may still expect a backup; run this again when they answer: ${reasons.join('; ')}`,
    );
  print('the servers expect no continuous backup, until backup follow runs again');
}

export async function checkDirectory(directory: string, flags: CheckFlags = {}): Promise<void> {
  const { maxAge: maxAgeMs = Infinity, quick: isQuick = false } = flags;
  const result = await withProgress('checking', 'blocks', (progress) =>
    checkRecording(directory, progress, isQuick),
  );
  const { catalog, periods, problems, warnings, absent, withoutContents } = result;
  printMoments(result);
  const ofClusters = [
    ...otherClusterWarnings(catalog, latestEntry(catalog)?.cluster),
    replacementWarning(catalog),
  ];
  for (const text of [...problems, ...warnings, ...ofClusters]) if (text !== undefined) warn(text);
  const last = periods.flatMap(({ ranges }) => ranges).at(-1)?.[1];
  if (last === undefined)
    throw new CommandError(
      `${directory} has no moment that can be restored${problems.length > 0 ? `; ${REPAIR_ADVICE}` : ' yet'}`,
    );
  if (problems.length > 0)
    throw new CommandError(
      `${directory} is damaged; its last period ends at ${momentText(last)}; ${REPAIR_ADVICE}`,
    );
  // The check of a large directory takes long, and the follower has gone on meanwhile.
  const { time } = (isQuick ? last : lastMomentOf(readCatalog(directory).periods)) ?? last;
  if (Math.abs(Date.now() - Date.parse(time)) > maxAgeMs)
    throw new CommandError(`the store was last confirmed at ${timeText(time)}; ${STALE_ADVICE}`);
  requireContents([...absent], flags);
  const exception =
    withoutContents.size === 0 ? '' : `, except for the contents of ${counted(withoutContents.size, 'file')}`;
  if (!isQuick) print(`${directory} is whole${exception}`);
}

function printMoments({ catalog, periods, problems }: CheckResult): void {
  for (const [at, { period, ranges }] of periods.entries()) {
    const gap = period.headers[0]?.gap;
    if (at > 0)
      print(
        `gap: ${gap === undefined ? (problems.length > 0 ? 'a file is damaged or missing' : 'the files in between were pruned') : GAPS[gap]}`,
      );
    if (period.bases.length === 0) print(`no base: the changes up to ${momentText(period.end.through)}`);
    for (const [position, range] of ranges.entries()) {
      if (position > 0) print('gap: files of these moments lack blocks');
      print(
        `restorable: from ${range.map(momentText).join(' to ')}, with ${counted(period.bases.length, 'base')}`,
      );
    }
  }
  const { backup, cluster, time } = latestEntry(catalog) ?? {};
  if (backup !== undefined && periods.some(({ ranges }) => ranges.length > 0))
    print(`newer backup: ${backup.name}, of ${clusterText(cluster)} (${time})`);
}

/** @param flag the flag that has given the moment */
export async function readMoment(
  path: string,
  at: Moment | undefined,
  flag: string,
  needsBlocks: boolean,
): Promise<FoundBackup> {
  if (flag === '--at' && at !== undefined && statSync(path, { throwIfNoEntry: false })?.isFile() === true)
    throw new UsageError(`${path} has only one moment; with --at, name its directory`);
  const read = (): Promise<FoundBackup> => readBackupAt(path, at, { needsBlocks, warn });
  const backup = await withProgress('reading the backup', '', read);
  if ('period' in backup && at === undefined) {
    const { through } = backup.period.end;
    const saved = lastMomentOf([backup.period]) ?? through;
    const isBehind = Date.parse(through.time) - Date.parse(saved.time) > FETCH_LAG_MS;
    requireRevision(backup, (isBehind ? through : saved).revision, flag);
  }
  if ('period' in backup || typeof at !== 'string' || backup.header.time <= at) return backup;
  const advice = 'name the directory of the backups, or an earlier file';
  throw new UsageError(`${foundText(backup)}, which is after ${flag}; ${advice}`);
}

/** @throws CommandError if the reader has gone back before this revision, to a moment whose blocks it has */
export function requireRevision(
  { revision }: { readonly revision: number },
  least: number,
  flag: string,
): void {
  if (revision < least)
    throw new CommandError(
      `the backup lacks blocks of the files after revision ${revision}; to do without all later changes, add ${flag} ${revision}`,
    );
}

export function foundText(backup: FoundBackup): string {
  const what =
    'period' in backup ? `using revision ${backup.revision}, recorded` : `${backup.file} was saved`;
  return `${what} at ${timeText(backup.header.time)}`;
}
