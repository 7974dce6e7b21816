// Servers in memory forget their votes, so two leaders can have the same term, and a term and an index no longer identify
// an entry. Each leadership therefore has a random id, and the lineage of a log says which leadership wrote which entries.
// A follower cuts its log where the lineages part before it accepts anything, so two logs with the same id at an index are
// equal up to that index.
import type { Leadership, Lineage, LogSummary } from '../types.js';

/** A lineage names this many leaderships at most, which take about 60 KB. */
export const LINEAGE_MAX = 1_000;

/** The id of entries whose leadership is not known. Only their terms tell them apart, as in the paper. */
const UNKNOWN = '';

/** The lineage of a new leader. One that grows too long keeps its first leadership, and forgets those that follow it. */
export function extendLineage(lineage: Lineage, leadership: Leadership): Lineage {
  const extended = [...lineage.filter(({ index }) => index < leadership.index), leadership];
  const [, second] = extended;
  if (second === undefined || extended.length <= LINEAGE_MAX) return extended;
  return extended.toSpliced(1, 2, { ...second, id: UNKNOWN });
}

/** A leader of release 1.0 reports only the origin of its log, which is the id of its first leadership. */
export function lineageOfOrigin(origin: number | undefined): Lineage {
  if (origin === undefined) return [];
  return [
    { id: String(origin), term: 0, index: 1 },
    { id: UNKNOWN, term: 0, index: 2 },
  ];
}

/** The last index before two lineages name different leaderships; Infinity if they never do. */
export function lastSharedIndex(one: Lineage, other: Lineage): number {
  for (let here = 0, there = 0; ;) {
    const own = one[here];
    const its = other[there];
    if (own === undefined || its === undefined) return Infinity;
    const start = Math.max(own.index, its.index);
    const ownEnd = one[here + 1]?.index ?? Infinity;
    const itsEnd = other[there + 1]?.index ?? Infinity;
    const differ = own.id !== its.id && own.id !== UNKNOWN && its.id !== UNKNOWN;
    if (differ && start < Math.min(ownEnd, itsEnd)) return start - 1;
    if (ownEnd <= itsEnd) here += 1;
    else there += 1;
  }
}

/** The number of entries that two logs have in common. */
export function sharedLength(one: LogSummary, other: LogSummary): number {
  return Math.min(one.last.index, other.last.index, lastSharedIndex(one.lineage, other.lineage));
}

/** Whether a log has more after this index than the entries with which leaders open their terms. */
export function hasCommandsAfter({ lineage, last }: LogSummary, shared: number): boolean {
  return last.index - shared > lineage.filter(({ index }) => index > shared && index <= last.index).length;
}

/** Whether one log is more up-to-date than the other (section 5.4.1). */
export function isAhead({ last }: LogSummary, { last: other }: LogSummary): boolean {
  return last.term === other.term ? last.index > other.index : last.term > other.term;
}
