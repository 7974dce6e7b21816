// Finds the periods that a directory with recorded changes can restore.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Base,
  type ChangesHeader,
  type Checkpoint,
  type Timestamp,
  completeOf,
  momentText,
} from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { pushAll } from '../../util/arrays.js';
import { ChangeFile, changeNumbersIn, changePathIn } from './changeFile.js';

/** Files of changes that continue each other. Every moment from the first base on can be restored. */
export interface Period {
  readonly directory: string;
  readonly headers: ChangesHeader[];
  /** The last intact checkpoint. */
  end: Checkpoint;
  /** The bases that exist, and from which these files continue; oldest first. */
  readonly bases: Base[];
  /** Whether a later period follows. */
  isFollowed?: true;
  /** Names the damaged or missing file that ends the period. */
  damage?: string | undefined;
}

/** What a directory holds. */
export interface Recording {
  /** Oldest first. */
  readonly periods: readonly Period[];
  /** A sentence for each file that is damaged or missing. */
  readonly problems: readonly string[];
}

/**
 * @param visit receives every file. Without it, only the headers and the last file of each period are read, so damage
 *   inside a period shows only when {@link filesOf} reaches it
 */
export function readRecording(directory: string, visit?: (file: ChangeFile) => void): Recording {
  const [periods, problems]: [Period[], string[]] = [[], []];
  let last: { readonly number: number; readonly file: ChangeFile } | undefined;
  let open: Period | undefined;
  const report = (problem: string | undefined): void => {
    if (problem === undefined) return;
    problems.push(problem);
    const period = periods.at(-1);
    if (period !== undefined) period.damage ??= problem;
  };
  const endPeriod = (next?: ChangesHeader): void => {
    if (open === undefined || last === undefined) return;
    const { path, checkpoint, damage } = visit === undefined ? new ChangeFile(last.file.path) : last.file;
    open.end = checkpoint ?? open.end;
    report(damage === undefined ? next && `${path} is cut off` : `${path} ${damage}`);
    open = undefined;
  };
  for (const number of changeNumbersIn(directory)) {
    const file = new ChangeFile(changePathIn(directory, number), { isHeaderOnly: visit === undefined });
    const header = file.header?.number === number ? file.header : undefined;
    const follows = last?.number === number - 1;
    if (!follows || header === undefined || header.gap !== undefined) endPeriod();
    else if (visit !== undefined && !continues(header, last?.file)) endPeriod(header);
    if (last !== undefined && !follows) report(`${changePathIn(directory, last.number + 1)} is missing`);
    last = { number, file };
    if (header === undefined) report(`${file.path} ${file.damage ?? 'has been renamed'}`);
    else {
      if (open === undefined) periods.push((open = { directory, headers: [], end: header, bases: [] }));
      open.headers.push(header);
      visit?.(file);
    }
  }
  const newest = open;
  endPeriod();
  // This is no damage of the period: a copy that is made while the follower begins a file can lack that file.
  const next = changePathIn(directory, (last?.number ?? 0) + 1);
  if (newest?.end.closed === true && !existsSync(next)) problems.push(`${next} is missing`);
  for (const period of periods.slice(0, -1)) period.isFollowed = true;
  for (const period of periods) pushAll(problems, findBases(period, period === periods[0]));
  return { periods, problems };
}

function continues(header: ChangesHeader, previous: ChangeFile | undefined): boolean {
  return previous?.checkpoint?.through.revision === header.through.revision;
}

/** Returns the problems. */
function findBases({ directory, headers, bases }: Period, isOldest: boolean): string[] {
  const [first] = headers;
  const named = new Map(headers.flatMap(({ base }) => (base === undefined ? [] : [[base.file, base]])));
  return [...named.values()].flatMap((base) => {
    const path = join(directory, base.file);
    const isBefore = base.revision < (first?.through.revision ?? 0);
    if (existsSync(path) && !isBefore) bases.push(base);
    else if (existsSync(path))
      return isOldest ? `${changePathIn(directory, (first?.number ?? 0) - 1)} is missing` : [];
    // The oldest file that a prune keeps still names the base before it.
    else if (base !== first?.base || (named.size === 1 && !isBefore)) return `${path} is missing`;
    return [];
  });
}

/**
 * The files of a period, from the file that has the changes after this revision.
 *
 * @throws BackupError when the reader goes on after a file that is damaged or cut off
 */
export function* filesOf({ directory, headers }: Period, after: number): Iterable<ChangeFile> {
  const from = headers.findLastIndex(({ through }, at) => at === 0 || through.revision <= after);
  for (const [at, header] of [...headers.entries()].slice(from)) {
    const [file, next] = [new ChangeFile(changePathIn(directory, header.number)), headers[at + 1]];
    yield file;
    if (next === undefined ? file.damage !== undefined : !continues(next, file))
      throw damageError(`${file.path} ${file.damage ?? 'is cut off'}`, completeOf(file.checkpoint ?? header));
  }
}

/** Whether the files of changes lead from the newest base to the end. Reads them all. */
export function isLastPeriodIntact(directory: string): boolean {
  const period = readRecording(directory).periods.at(-1);
  const base = period?.bases.at(-1);
  try {
    if (period === undefined || base === undefined) return false;
    for (const file of filesOf(period, base.revision)) if (file.header === undefined) return false;
    return true;
  } catch (error) {
    if (error instanceof BackupError) return false;
    throw error;
  }
}

/** The first and the last moment of a period; undefined if the period has no base. */
export function boundsOf({ bases: [first], end }: Period): readonly [Timestamp, Timestamp] | undefined {
  const last = completeOf(end);
  return first === undefined || first.revision > last.revision ? undefined : [first, last];
}

/** The last moment of the newest among these periods that has a base. */
export function lastMomentOf(periods: readonly Period[]): Timestamp | undefined {
  return periods.map(boundsOf).findLast((bounds) => bounds !== undefined)?.[1];
}

export function damageError(problem: string, last: Timestamp | undefined): BackupError {
  const left = last ? `the last earlier moment that can be restored is ${momentText(last)}; ` : '';
  return new BackupError('damaged', `${problem}; ${left}backup check lists the periods that are left`);
}
