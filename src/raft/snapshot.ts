import { entryBytes } from './log.js';
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';
import type { Snapshot } from './types.js';

/**
 * Section 7: a durable snapshot of this server's own state replaces the entries that it covers, except for a short tail
 * for followers that lag slightly.
 *
 * @param followers of this server, if it leads
 */
export function adoptSnapshot(state: RaftState, snapshot: Snapshot, followers: Iterable<Progress>): void {
  state.snapshot = snapshot;
  state.changes.snapshot = snapshot.last;
  compactLog(state, Math.min(tailStart(state, snapshot.last.index), ...neededByTransfers(state, followers)));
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
 * Discards the entries that were kept for transfers of older snapshots; those transfers restart with the latest one.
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

/** A follower that is receiving a snapshot needs the log after it; silent followers do not hold back compaction. */
function neededByTransfers({ config, log }: RaftState, followers: Iterable<Progress>): number[] {
  return [...followers].flatMap(({ transfer, contactTicks }) => {
    if (transfer === null || (contactTicks ?? Infinity) >= config.silentTicksMax) return [];
    const { index } = transfer.snapshot.last;
    return log.continuesFrom(index) ? [index] : [];
  });
}
