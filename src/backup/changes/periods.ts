// Divides the files of changes into periods, by what the files themselves say.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Base,
  type ChangesHeader,
  type Checkpoint,
  type MomentRange,
  type Timestamp,
  completeOf,
  momentText,
} from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { notUtf8 } from '../backupFile.js';
import type { ListedBackup } from '../listedBackups.js';
import { ChangeFile, changeNumbersIn, changePathIn, hasEndMark } from './changeFile.js';

/** Files of changes that continue each other. Every moment from the first base on is recorded. */
export interface Period {
  readonly directory: string;
  readonly headers: ChangesHeader[];
  /** The last intact checkpoint. */
  end: Checkpoint;
  /** The bases that exist, under their present names, and from which these files continue; oldest first. */
  readonly bases: Base[];
  /** Names the damaged or missing file that ends the period. */
  damage?: string | undefined;
}

/** A file of changes. It belongs to no period if its header cannot be read. */
export interface ListedFile {
  readonly number: number;
  readonly header?: ChangesHeader;
  /** Its last intact checkpoint. */
  readonly end?: Checkpoint;
  readonly period?: Period;
}

/** The files that a follower has written without a gap. Damaged and missing files divide a chain into periods. */
export type Chain = readonly ListedFile[];

/** A file that is damaged or missing. */
export interface Problem {
  readonly text: string;
  /** The file of changes that shows the problem. */
  readonly number: number;
}

/** How a file ends, as far as the next file shows. */
interface Ending {
  readonly ends?: 'period' | 'chain';
  /** Hides later moments of the period. */
  readonly damage?: string | undefined;
  readonly problem?: string | undefined;
}

/**
 * @param isThorough whether to verify every file. Otherwise only the outer lines of each file and the last file of each
 *   period are read, so that other damage shows only when {@link filesOf} reaches it
 * @returns all in the order of the files
 */
export function readPeriods(
  directory: string,
  isThorough: boolean,
): { readonly chains: Chain[]; readonly periods: Period[]; readonly problems: Problem[] } {
  const chains: ListedFile[][] = [];
  const periods: Period[] = [];
  const problems: Problem[] = [];
  const outlines = changeNumbersIn(directory).map((number) => {
    const file = new ChangeFile(changePathIn(directory, number), { isHeaderOnly: true });
    return { number, file, header: file.header?.number === number ? file.header : undefined };
  });
  let ending: Ending = { ends: 'chain' };
  for (const [at, { number, file: outline, header }] of outlines.entries()) {
    const chain = ending.ends === 'chain' ? [] : (chains.pop() ?? []);
    const next = outlines[at + 1];
    chains.push(chain);
    if (header === undefined) {
      chain.push({ number });
      const damage = `${outline.path} ${outline.damage ?? 'has been renamed'}`;
      ending = { ends: next?.header?.gap === undefined ? 'period' : 'chain', damage };
    } else {
      const isLinked = !isThorough && continues(next?.header, outline.unverifiedEnd);
      const file = isLinked ? undefined : new ChangeFile(outline.path);
      const end = (isLinked ? outline.unverifiedEnd : file?.checkpoint) ?? header;
      const open = ending.ends === undefined ? periods.pop() : undefined;
      const period = Object.assign(open ?? { directory, headers: [], end, bases: [] }, { end });
      periods.push(period);
      period.headers.push(header);
      chain.push({ number, header, end, period });
      ending = endingOf(directory, number, end, file?.damage, next);
    }
    const text = ending.damage ?? ending.problem;
    const period = periods.at(-1);
    if (text !== undefined) problems.push({ text, number });
    if (period !== undefined) period.damage ??= ending.damage;
  }
  return { chains, periods, problems };
}

function endingOf(
  directory: string,
  number: number,
  end: Checkpoint,
  fault: string | undefined,
  next: { readonly number: number; readonly header: ChangesHeader | undefined } | undefined,
): Ending {
  const path = changePathIn(directory, number);
  const successor = changePathIn(directory, number + 1);
  const isAdjacent = next?.number === number + 1;
  const header = next?.header;
  if (isAdjacent && continues(header, end)) return {};
  const damage = fault && `${path} ${fault}`;
  if (!isAdjacent && hasEndMark(directory, number)) return { ends: 'chain', damage };
  const isOlder = header?.gap === undefined && header !== undefined && isBefore(header.through, end.through);
  if (isAdjacent && isOlder)
    return {
      ends: 'chain',
      damage,
      problem: `${successor} is from another follower than the file before it`,
    };
  // Only a follower that has begun a further file closes the last one.
  if (next === undefined || isOlder || header?.gap === 'start' || (!isAdjacent && end.closed !== true)) {
    // This is no damage of the period: a copy that is made while the follower begins a file can lack that file.
    const isMissing = end.closed === true && !existsSync(successor);
    return { ends: 'chain', damage, problem: isMissing ? `${successor} is missing` : undefined };
  }
  const ends = header?.gap === undefined ? 'period' : 'chain';
  if (!isAdjacent) return { ends, damage: damage ?? `${successor} is missing` };
  return { ends, damage: damage ?? (header && ends === 'period' ? `${path} is cut off` : undefined) };
}

function continues(header: ChangesHeader | undefined, end: Checkpoint | undefined): boolean {
  if (header === undefined || header.gap !== undefined) return false;
  return header.through.revision === end?.through.revision && header.timeline === end.timeline;
}

function isBefore(one: Timestamp, other: Timestamp): boolean {
  return one.revision < other.revision || one.time < other.time;
}

/** The backup that is this base. The time in its header identifies it, because its name may have changed or been reused. */
export function backupOf({ file, time }: Base, backups: readonly ListedBackup[]): ListedBackup | undefined {
  const copies = backups.filter((each) => each.time === time && each.hasBothEnds);
  return copies.find(({ name }) => name === file) ?? copies[0];
}

/** The bases that these headers name, whether or not they exist, each with the first file that names it. */
export function namedBases(headers: readonly ChangesHeader[]): (readonly [Base, number])[] {
  return headers.flatMap(({ base, number }, at) =>
    base === undefined || base.time === headers[at - 1]?.base?.time ? [] : [[base, number] as const],
  );
}

/** Fills in the bases of a period, and returns the problems. @param beginsChain whether no earlier file belongs to it */
export function findBases(period: Period, backups: readonly ListedBackup[], beginsChain: boolean): Problem[] {
  const { directory, headers, bases } = period;
  const first = headers[0];
  const named = namedBases(headers);
  return named.flatMap(([base, number], at) => {
    const backup = backupOf(base, backups);
    const isCutOff = base.revision < (first?.through.revision ?? 0);
    if (backup !== undefined && !isCutOff) bases.push({ ...base, file: backup.name });
    // A renamed backup outlives its changes.
    else if (backup !== undefined && beginsChain && !backup.isRenamed)
      return { text: `${changePathIn(directory, number - 1)} is missing`, number };
    // The oldest file that a prune keeps still names the base before it.
    else if (backup === undefined && (number !== first?.number || (named.length === 1 && !isCutOff))) {
      const listed = backups.find(({ name }) => name === base.file);
      // No moment needs a base between two others, so an operator may delete one that is damaged.
      if (!listed && bases.length > 0 && named.slice(at + 1).some(([later]) => backupOf(later, backups)))
        return [];
      const path = join(directory, base.file);
      if (listed?.isNotUtf8 === true) return { text: `${path} ${notUtf8(path)}`, number };
      const what = listed ? 'is cut off or unreadable, or another backup has replaced it' : 'is missing';
      return { text: `${path} ${what}`, number };
    }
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
    const file = new ChangeFile(changePathIn(directory, header.number));
    const next = headers[at + 1];
    yield file;
    if (next === undefined ? file.damage !== undefined : !continues(next, file.checkpoint))
      throw damageError(`${file.path} ${file.damage ?? 'is cut off'}`, completeOf(file.checkpoint ?? header));
  }
}

/** Whether the newest base that the period names exists, and its files lead from there to the end. Reads those files. */
export function isIntactAfterBase(period: Period): boolean {
  const base = period.bases.at(-1);
  try {
    if (base === undefined || base.time !== period.headers.at(-1)?.base?.time) return false;
    for (const file of filesOf(period, base.revision)) if (file.header === undefined) return false;
    return true;
  } catch (error) {
    if (error instanceof BackupError) return false;
    throw error;
  }
}

/** The moments whose blocks the follower has saved; none if the period has no base. */
export function savedRanges({ bases: [first], end }: Pick<Period, 'bases' | 'end'>): MomentRange[] {
  if (first === undefined) return [];
  const atLeastFirst = (moment: Timestamp): Timestamp => (moment.revision < first.revision ? first : moment);
  const [from, to] = end.recent ?? [];
  if (from === undefined || to === undefined) return [[first, atLeastFirst(completeOf(end))]];
  const recent = [atLeastFirst(from), atLeastFirst(to)] as const;
  return from.revision <= first.revision ? [recent] : [[first, atLeastFirst(completeOf(end))], recent];
}

/** The last such moment of the last among these periods that has a base. */
export function lastMomentOf(periods: readonly Pick<Period, 'bases' | 'end'>[]): Timestamp | undefined {
  return periods.flatMap(savedRanges).at(-1)?.[1];
}

export function damageError(problem: string, last: Timestamp | undefined): BackupError {
  const left = last ? `the last earlier moment that can be restored is ${momentText(last)}; ` : '';
  return new BackupError('damaged', `${problem}; ${left}backup check lists the periods that are left`);
}
