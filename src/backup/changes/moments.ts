// Selects the moment that a reader of a directory with recorded changes has asked for.
import { completeOf, GAPS, momentText, type Timestamp } from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import type { Moment } from '../../protocol/history.js';
import { type DateMark, revisionAt } from '../../server/stateMachine/historyDates.js';
import { boundsOf, damageError, filesOf, lastMomentOf, type Period, type Recording } from './periods.js';

/** A file may have timestamps from before its own time by this much, because those are from the leader's clock. */
const CLOCK_SKEW_MS = 60_000;

export interface Selection {
  readonly period: Period;
  readonly revision: number;
}

/** The last period that has a base. @throws BackupError if there is none, or if damage hides a later moment */
export function requireLatestPeriod({ periods, problems }: Recording): Period {
  const at = periods.findLastIndex((each) => boundsOf(each) !== undefined);
  const [period, later] = [periods[at], periods.slice(Math.max(0, at))];
  let problem = later.find((each) => each.damage !== undefined)?.damage;
  if (period === undefined) problem ??= problems[0];
  else if (later.some((each) => each.bases.length === 0 && each.headers.at(-1)?.base !== undefined))
    problem ??= problems.at(-1);
  if (problem !== undefined) throw damageError(problem, lastMomentOf(periods));
  if (period === undefined)
    throw new BackupError('failed', 'backup follow has not finished its first base yet');
  return period;
}

/** Includes the changes whose blocks are still being fetched. @throws BackupError */
export function latestMoment(recording: Recording, warn: (text: string) => void): Selection {
  const [{ periods, problems }, period] = [recording, requireLatestPeriod(recording)];
  for (const each of problems) warn(`warning: ${each}`);
  if (period !== periods.at(-1))
    warn('warning: the changes after the last gap cannot be restored, for lack of a base');
  const earlier = lastMomentOf(periods.slice(0, periods.indexOf(period)));
  if (period.headers[0]?.gap === 'cluster' && earlier !== undefined)
    warn(`warning: ${GAPS.cluster} after ${momentText(earlier)}; for the earlier cluster, give that time`);
  return { period, revision: period.end.through.revision };
}

/** Undefined if no period has the moment. @throws BackupError */
export function findMoment({ periods }: Recording, at: Moment, needsBlocks: boolean): Selection | undefined {
  const [period, other] = periods.filter((each) => {
    const [first, last = each.end.through] = boundsOf(each) ?? [];
    return first && distance(first, at) >= 0 && distance(needsBlocks ? last : each.end.through, at) <= 0;
  });
  if (other !== undefined)
    throw new BackupError(
      'usage',
      `two periods of this backup have ${at}; for a revision, give a time instead`,
    );
  return period && { period, revision: typeof at === 'string' ? revisionAtTime(period, at) : at };
}

/** The error for a moment that no period has. */
export function outsideError({ periods, problems }: Recording, at: Moment): BackupError {
  const bounds = periods.flatMap((period) => boundsOf(period) ?? []);
  bounds.sort((a, b) => distance(a, at) - distance(b, at));
  const before = bounds.find((each) => distance(each, at) > 0);
  const after = bounds.findLast((each) => distance(each, at) < 0);
  const parts = [
    `${typeof at === 'number' ? `revision ${at}` : at} ${before && after ? 'lies in a gap' : 'is not recorded'}`,
    before && `the last moment before it is ${momentText(before)}`,
    after && `the first moment after it is ${momentText(after)}`,
  ];
  return new BackupError('failed', [...parts.filter(Boolean), ...problems.slice(0, 3)].join('; '));
}

/** How far a moment lies after a timestamp, in revisions or in milliseconds. */
function distance({ revision, time }: Timestamp, at: Moment): number {
  return typeof at === 'number' ? at - revision : Date.parse(at) - Date.parse(time);
}

/** As in the history, a time selects the changes that have been timestamped by then. */
function revisionAtTime(period: Period, at: string): number {
  const { through } = period.end;
  const known = [...period.bases, completeOf(period.end), through].filter((each) => distance(each, at) >= 0);
  const [reached, marks]: [number, DateMark[]] = [Math.max(...known.map(({ revision }) => revision)), []];
  for (const file of reached === through.revision ? [] : filesOf(period, reached)) {
    for (const { revision, time } of file.timestamps()) marks.push([revision, Date.parse(time)]);
    if (file.checkpoint && -distance(file.checkpoint.through, at) >= (file.damage ? 0 : CLOCK_SKEW_MS)) break;
  }
  return Math.max(reached, revisionAt(marks, Date.parse(at)) ?? 0);
}
