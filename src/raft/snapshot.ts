import { entryBytes } from './log.js';
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';
import type { Snapshot } from './types.js';

/**
 * Section 7: a durable snapshot of this server's own state replaces the entries that it covers, except for a short tail
 * for followers that lag slightly, and for the entries of those that are catching up.
 *
 * @param followers of this server, if it leads
 */
export function adoptSnapshot(state: RaftState, snapshot: Snapshot, followers: Iterable<Progress>): void {
  state.snapshot = snapshot;
  state.changes.snapshot = snapshot.last;
  const needed = neededByFollowers(state, snapshot, followers);
  compactLog(state, Math.min(tailStart(state, snapshot.last.index), ...needed));
}

/** Figure 13, steps 6 to 8: a leader's snapshot replaces the log, unless the log has committed all of it meanwhile. */
export function installSnapshot(state: RaftState, snapshot: Snapshot, needsLoading: boolean): void {
  const { last } = snapshot;
  state.commitToEntry(last);
  if (last.index <= state.commitIndex) return;
  state.trace({ kind: 'snapshotInstalled', term: state.term, last });
  state.snapshot = snapshot;
  if (state.log.lastIndex >= state.log.firstIndex) state.changes.truncateFrom = state.log.firstIndex;
  state.log.resetTo(last, state.nextBatch);
  state.refreshConfiguration();
  state.commitTo(last.index);
  state.applyingIndex = last.index;
  state.isLoading = needsLoading;
  state.changes.snapshot = last;
  state.changes.compactTo = last;
  state.draft.installed = snapshot;
}

/**
 * Discards the entries that were kept for followers that are catching up; those get the latest snapshot instead.
 * Otherwise the entries would stay until the next snapshot, for which there may not be enough disk space.
 */
export function diskShort(state: RaftState): void {
  if (state.snapshot !== null) compactLog(state, tailStart(state, state.snapshot.last.index));
}

function compactLog(state: RaftState, index: number): void {
  const term = state.log.termAt(index);
  if (index < state.log.firstIndex || term === undefined) return;
  state.changes.compactTo = { term, index };
  state.log.compactTo(index);
}

/** Index of the entry before the tail of the log that is kept when a snapshot ends at `last`. */
function tailStart({ config, log }: RaftState, last: number): number {
  let index = last;
  let bytes = 0;
  while (index >= log.firstIndex && last - index < config.tailEntriesMax) {
    const entry = log.entryAt(index);
    bytes += entry === undefined ? Infinity : entryBytes(entry);
    if (bytes > config.tailBytesMax) break;
    index -= 1;
  }
  return index;
}

/** The indexes after which followers need the log. Silent followers do not hold back compaction. */
function neededByFollowers(
  { config, log }: RaftState,
  newest: Snapshot,
  followers: Iterable<Progress>,
): number[] {
  return [...followers].flatMap((progress) => {
    const index = resumesAfter(progress, newest);
    const isSilent = (progress.contactTicks ?? Infinity) >= config.silentTicksMax;
    return index !== null && !isSilent && log.continuesFrom(index) ? [index] : [];
  });
}

/**
 * The index after which a follower that is catching up needs the log; null if the newest snapshot serves it better.
 *
 * A transfer is restarted if the newest snapshot, whose chunks may be larger, takes less than half of the round trips that
 * are left. After a transfer, the log is kept as long as the follower lags less at each snapshot than at the one before.
 * Otherwise the writes during one transfer would cause the next, and a follower that is too slow would fill the disk.
 */
function resumesAfter(progress: Progress, newest: Snapshot): number | null {
  const { transfer, matchIndex } = progress;
  if (transfer === null) return progress.measureLag(newest.last.index) ? matchIndex : null;
  const chunksLeft = transfer.snapshot.chunks.length - transfer.nextChunk;
  return 2 * newest.chunks.length < chunksLeft ? null : transfer.snapshot.last.index;
}
