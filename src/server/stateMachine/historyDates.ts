// Translates times into revisions. The marks are in the order of their revisions. Their times need not rise, because a
// clock can be wrong, and the log cannot tell whether the earlier clock was ahead or the later clock is behind.

/**
 * The changes after the previous mark, up to this revision, were made by `atMs`, in milliseconds since 1970. From
 * feature level 4 on, they were also made after `afterMs`, which is 0 if the leader has not seen them arrive.
 */
export type DateMark = readonly [revision: number, atMs: number, afterMs?: number];

/** The interval at which the leader timestamps new changes. */
export const DATE_EVERY_MS = 1_000;

/** The revision of the latest time that is not after this one. A wrong time so affects only the reads close to it. */
export function revisionAt(marks: readonly DateMark[], timeMs: number): number | undefined {
  let found: DateMark | undefined;
  for (const mark of marks) if (mark[1] <= timeMs && mark[1] >= (found?.[1] ?? 0)) found = mark;
  return found?.[0];
}

/**
 * The newest revision that is older than this time whichever clock was right, or 0. It decides what may be discarded,
 * so a mark that has gone back in time counts as being as young as the next mark that has not.
 */
export function revisionSurelyBefore(marks: readonly DateMark[], timeMs: number): number {
  let found = 0;
  let latestMs = 0;
  for (const [revision, atMs] of marks) {
    if (atMs > timeMs) break;
    if (atMs >= latestMs) {
      found = revision;
      latestMs = atMs;
    }
  }
  return found;
}

/** The ranges of revisions that {@link revisionAt} may have put on the wrong side of this time, newest first. */
export function doubtfulRanges(
  marks: readonly DateMark[],
  timeMs: number,
): { after: number; until: number }[] {
  const selected = revisionAt(marks, timeMs) ?? 0;
  const ranges = [];
  /** The earliest time after `timeMs` among the later marks. A mark with a still later time may be far ahead. */
  let nextMs = Infinity;
  for (let at = marks.length - 1, mark = marks[at]; mark !== undefined; mark = marks[(at -= 1)]) {
    const [until, atMs, afterMs = atMs - DATE_EVERY_MS] = mark;
    const [after, previousMs] = marks[at - 1] ?? [0, 0];
    const mayBeEarlier = atMs <= timeMs || Math.max(afterMs, previousMs) < timeMs || atMs > nextMs;
    if (until > selected ? mayBeEarlier : atMs > timeMs) ranges.push({ after, until });
    if (atMs > timeMs) nextMs = Math.min(nextMs, atMs);
  }
  return ranges;
}
