import type { Command } from '../stateMachine/commandTable.js';
import type { Replica } from './replica.js';

/** Such entries may be writes that will need a timestamp. */
export function hasUnappliedEntries({ node, state }: Pick<Replica, 'node' | 'state'>): boolean {
  return node.status.core.lastIndex > state.lastApplied;
}

/**
 * Returns the function with which a leader timestamps the new changes of the history. Each entry also says when the
 * leader last saw none of those changes. An election, a restart or a stall between a write and its timestamp so shows
 * as a long interval, and not as a wrong time. A leader that is stopping has no next turn, so its timestamp also covers
 * the writes that are still in flight.
 */
export function historyDater(
  replica: Replica,
  propose: (command: Command) => Promise<unknown>,
): (options?: { readonly isStopping: boolean }) => void {
  const { node, state, wallClock } = replica;
  /** No change after this revision had been acknowledged by this time. */
  let seen = { term: 0, revision: 0, atMs: 0 };
  let isPending = false;
  const followTerm = (): void => {
    if (!node.isLeader) return;
    const { term, lastIndex } = node.status.core;
    // The entries of earlier leaders may have any age.
    const revision = state.revisions.current - state.lastApplied + lastIndex;
    if (term !== seen.term) seen = { term, revision, atMs: wallClock.now().earliestMs };
  };
  replica.onChange(followTerm);
  followTerm();
  return ({ isStopping } = { isStopping: false }) => {
    const { quietMs } = wallClock;
    const { earliestMs, latestMs } = wallClock.now();
    if (!node.isLeader || (isPending && !isStopping)) return;
    const next = { ...seen, revision: Math.max(seen.revision, state.revisions.current), atMs: earliestMs };
    const coversWrites = isStopping && hasUnappliedEntries(replica);
    const histories = [state.files.history, state.keys.history];
    if (
      !histories.some((history) => history.needsDate(latestMs, seen.atMs) || (coversWrites && history.isKept))
    ) {
      seen = next;
      return;
    }
    // The time of the last entry, if nothing is in flight, so that a read at any later time sees its change.
    const atMs = hasUnappliedEntries(replica) ? latestMs : latestMs - quietMs;
    isPending = true;
    void propose({ type: 'dateChanges', atMs, seen: seen.revision, seenAtMs: seen.atMs })
      .then(
        () => (seen = seen.term === next.term ? next : seen),
        // The changes get a later time.
        () => undefined,
      )
      .finally(() => (isPending = false));
  };
}
