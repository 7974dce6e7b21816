import type { Replica } from './replica.js';
import type { Command } from '../stateMachine/commandTable.js';

const CHECK_MS = 1_000;

/** Tombstones are timestamped at most once per this interval, because doing so costs a log entry. */
const DATE_EVERY_MS = 60 * 60 * 1000;

/**
 * Starts the leader's periodic tasks: raising the feature level, and dating tombstones and the history. Every server
 * also releases the memory of compacted changes. Returns a function that stops the tasks.
 */
export function startLeaderTasks(
  { node, state, raiseIfDue }: Replica,
  propose: (command: Command) => Promise<unknown>,
): () => void {
  const { level, files } = state;
  let datedAt = Number.NEGATIVE_INFINITY;
  const date = async (): Promise<void> => {
    datedAt = performance.now();
    await propose({ type: 'dateDeletions', atMs: Date.now() });
  };
  let isDatingHistory = false;
  const dateHistory = async (): Promise<void> => {
    isDatingHistory = true;
    try {
      await propose({ type: 'dateHistory', atMs: Date.now() });
    } catch {
      // The changes get a later time.
    }
    isDatingHistory = false;
  };
  const timer = setInterval(() => {
    raiseIfDue();
    const histories = [files.history, state.keys.history];
    for (const history of histories) history.free();
    state.changes.keys.catchUp();
    if (node.isLeader && !isDatingHistory && histories.some((history) => history.needsDate(Date.now())))
      void dateHistory();
    const isDue = files.hasUndatedDeletions && performance.now() - datedAt >= DATE_EVERY_MS;
    // If this fails, the tombstones get a later timestamp and are merely kept for longer.
    if (isDue && node.isLeader && level.current >= 1) date().catch(() => undefined);
  }, CHECK_MS).unref();
  return () => clearInterval(timer);
}
