// Which bases and files of changes a prune must keep.
import type { Timestamp } from '../../protocol/allChanges.js';
import { changeNumbersIn, changePathIn } from './changeFile.js';
import { readRecording } from './periods.js';

/**
 * Narrows the expired backups, and adds the files of changes that no remaining base needs. The newest base always stays.
 *
 * @param expired the names of the backups that the rules do not keep
 * @param keepWithinMs every moment of this age or younger stays restorable
 * @returns the names of backups, and the paths of files of changes; both oldest first
 */
export function expiredWithChanges(
  directory: string,
  expired: string[],
  keepWithinMs: number,
): [string[], string[]] {
  const { periods } = readRecording(directory);
  const isOld = ({ time }: Timestamp): boolean =>
    keepWithinMs === 0 || Date.parse(time) < Date.now() - keepWithinMs;
  const all = periods.flatMap(({ bases }) => bases);
  const needed = [
    all.at(-1),
    ...periods.map(({ bases, end }) => !isOld(end.through) && bases.findLast(isOld)),
  ];
  const kept = all.slice(all.findIndex((base) => !expired.includes(base.file) || needed.includes(base)));
  const [oldest] = kept;
  if (oldest === undefined) return [expired, []];
  const headers = periods.find(({ bases }) => bases.includes(oldest))?.headers ?? [];
  // The first file that stays has the changes after that base, or names the base.
  const endOf = (at: number): number => headers[at + 1]?.through.revision ?? Infinity;
  const first = headers.find(({ base }, at) => endOf(at) > oldest.revision || base?.file === oldest.file);
  const numbers = changeNumbersIn(directory).filter((number) => number < (first?.number ?? 0));
  return [
    expired.filter((name) => !kept.some(({ file }) => file === name)),
    numbers.map((number) => changePathIn(directory, number)),
  ];
}
