// Selects the moment that a reader of a directory of backups has asked for.
import { completeOf, momentText, type Timestamp } from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { doubtfulTimeText, type Moment } from '../../protocol/history.js';
import { type DateMark, doubtfulRanges, revisionAt } from '../../server/stateMachine/historyDates.js';
import { type Catalog, type CatalogEntry, isUsable } from '../catalog.js';
import { damageError, filesOf, lastMomentOf, type Period, savedRanges } from './periods.js';

/** A file may have timestamps from before its own time by this much, because those are from the leader's clock. */
const CLOCK_SKEW_MS = 60_000;

export interface Selection {
  readonly period: Period;
  readonly revision: number;
}

/**
 * The period or backup with the latest state. A damaged backup counts, so that its reader fails instead of taking an
 * older one. A renamed backup does not: the operator may have set it aside.
 *
 * @param notAfter a time in ISO 8601, for the latest backup that is not after it
 */
export function latestEntry({ entries }: Catalog, notAfter?: string): CatalogEntry | undefined {
  return entries.findLast((entry) =>
    entry.backup === undefined
      ? notAfter === undefined && isUsable(entry)
      : !entry.backup.isRenamed && (notAfter === undefined || distance(entry, notAfter) >= 0),
  );
}

/** @throws BackupError if a damaged or missing file hides a later moment than that of the last period with a base */
export function refuseHiddenMoments({ periods, problems }: Catalog): void {
  const at = periods.findLastIndex(({ bases }) => bases.length > 0);
  const later = periods.slice(Math.max(0, at));
  let problem = later.find(({ damage }) => damage !== undefined)?.damage;
  if (at < 0) problem ??= problems[0]?.text;
  else if (later.some(({ bases, headers }) => bases.length === 0 && headers.at(-1)?.base !== undefined))
    problem ??= problems.at(-1)?.text;
  if (problem !== undefined) throw damageError(problem, lastMomentOf(periods));
}

/** The period that has recorded the moment, whether or not its blocks are saved. @throws BackupError */
export function findPeriod({ entries }: Catalog, at: Moment): CatalogEntry | undefined {
  const found = entries.filter(({ period }) => {
    const first = period?.bases[0];
    return period && first && distance(first, at) >= 0 && distance(period.end.through, at) <= 0;
  });
  // Two followers of one cluster have recorded the same changes.
  if (new Set(found.map(({ lineage }) => lineage)).size <= 1) return found.at(-1);
  const advice = typeof at === 'number' ? 'give a time instead' : 'give a revision instead';
  throw new BackupError('usage', `two periods of this backup have ${at}, from different clusters; ${advice}`);
}

/** The error for a moment that cannot be restored, with the nearest moments that can. */
export function outsideError({ periods, problems }: Catalog, at: Moment, what?: string): BackupError {
  const bounds = periods.flatMap(savedRanges).flat();
  bounds.sort((a, b) => distance(a, at) - distance(b, at));
  const before = bounds.find((each) => distance(each, at) > 0);
  const after = bounds.findLast((each) => distance(each, at) < 0);
  const parts = [
    `${typeof at === 'number' ? `revision ${at}` : at} ${what ?? (before && after ? 'lies in a gap' : 'is not recorded')}`,
    before && `the last moment before it is ${momentText(before)}`,
    after && `the first moment after it is ${momentText(after)}`,
    ...problems.slice(0, 3).map(({ text }) => text),
  ];
  return new BackupError('failed', parts.filter(Boolean).join('; '));
}

/** How far a moment lies after a timestamp, in revisions or in milliseconds. */
function distance({ revision, time }: Timestamp, at: Moment): number {
  return typeof at === 'number' ? at - revision : Date.parse(at) - Date.parse(time);
}

/** As in the history, a time selects the changes that have been timestamped by then, and a doubt causes a warning. */
export function revisionAtTime(period: Period, at: string, warn: (text: string) => void): number {
  const { through } = period.end;
  const known = [...period.bases, completeOf(period.end), through].filter((each) => distance(each, at) >= 0);
  const reached: number = Math.max(...known.map(({ revision }) => revision));
  const marks: DateMark[] = [];
  let last = through;
  for (const file of reached === through.revision ? [] : filesOf(period, reached)) {
    last = file.checkpoint?.through ?? last;
    for (const { revision, time, after } of file.timestamps())
      marks.push(
        after === undefined ? [revision, Date.parse(time)] : [revision, Date.parse(time), Date.parse(after)],
      );
    if (file.checkpoint && -distance(file.checkpoint.through, at) >= (file.damage ? 0 : CLOCK_SKEW_MS)) break;
  }
  // The cluster may have been lost before it timestamped its last changes.
  const undated: DateMark[] =
    last.revision < through.revision ? [] : [[through.revision, Date.parse(through.time), 0]];
  const doubtful = doubtfulRanges([...marks, ...undated], Date.parse(at)).find(
    ({ until }) => until > reached,
  );
  const change = doubtful && firstChangeIn(period, Math.max(reached, doubtful.after), doubtful.until);
  if (change !== undefined) warn(`warning: ${doubtfulTimeText(change, at)}`);
  return Math.max(reached, revisionAt(marks, Date.parse(at)) ?? 0);
}

function firstChangeIn(period: Period, after: number, until: number): number | undefined {
  for (const file of filesOf(period, after)) {
    for (const { revision } of file.changes())
      if (revision > after) return revision <= until ? revision : undefined;
    if ((file.checkpoint?.through.revision ?? until) >= until) break;
  }
  return undefined;
}
