// Which bases and files of changes a prune must keep.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ChangesHeader, Timestamp } from '../../protocol/allChanges.js';
import { changeNumbersIn, changePathIn } from './changeFile.js';
import type { Period } from './periods.js';

/**
 * Narrows the expired backups, and adds the files of changes that no remaining base needs. The newest base always stays.
 *
 * @param expired the names of the backups that the rules do not keep
 * @param keepWithinMs every moment of this age or younger stays restorable
 * @returns the names of backups, and the paths of files of changes; both oldest first
 */
export function expiredWithChanges(
  directory: string,
  periods: readonly Period[],
  expired: string[],
  keepWithinMs: number,
): [string[], string[]] {
  const isOld = ({ time }: Timestamp): boolean =>
    keepWithinMs === 0 || Date.parse(time) < Date.now() - keepWithinMs;
  const all = periods.flatMap(({ bases }) => bases);
  const needed = [
    all.at(-1),
    ...periods.map(({ bases, end }) => !isOld(end.through) && bases.findLast(isOld)),
  ];
  const kept = all.slice(all.findIndex((base) => !expired.includes(base.file) || needed.includes(base)));
  const [oldest] = kept;
  const backups = expired.filter((name) => !kept.some(({ file }) => file === name));
  // A damaged or missing file cuts a base off from its changes, but the file may still be copied back.
  const isCutOff = ({ base }: ChangesHeader): boolean =>
    base !== undefined &&
    !expired.includes(base.file) &&
    !all.some(({ file }) => file === base.file) &&
    existsSync(join(directory, base.file));
  if (oldest === undefined || periods.some(({ headers }) => headers.some(isCutOff))) return [backups, []];
  const headers = periods.find(({ bases }) => bases.includes(oldest))?.headers ?? [];
  // The first file that stays has the changes after that base, or names the base.
  const endOf = (at: number): number => headers[at + 1]?.through.revision ?? Infinity;
  const first = headers.find(({ base }, at) => endOf(at) > oldest.revision || base?.file === oldest.file);
  const numbers = changeNumbersIn(directory).filter((number) => number < (first?.number ?? 0));
  return [backups, numbers.map((number) => changePathIn(directory, number))];
}
