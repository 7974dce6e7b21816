import { freeCompactedChanges } from '../revisions/retainedChanges.js';
import { DATE_EVERY_MS } from '../stateMachine/historyDates.js';
import { historyDater } from './historyDater.js';
import type { Replica } from './replica.js';
import type { Command } from '../stateMachine/commandTable.js';

/** Tombstones are timestamped at most once per this interval, because doing so costs a log entry. */
const DATE_TOMBSTONES_MS = 60 * 60 * 1000;

/**
 * Starts the leader's periodic tasks: raising the feature level, giving a durable cluster a configuration if it has none,
 * and dating tombstones and the history. Every server also releases the memory of compacted changes.
 * Returns a function that stops the tasks.
 */
export function startLeaderTasks(
  replica: Replica,
  propose: (command: Command) => Promise<unknown>,
): () => void {
  const { node, state, gate } = replica;
  const { files } = state;
  let datedAt = Number.NEGATIVE_INFINITY;
  const date = async (): Promise<void> => {
    datedAt = performance.now();
    await propose({ type: 'dateDeletions', atMs: Date.now() });
  };
  const dateHistory = historyDater(replica, propose);
  replica.onStopping(() => dateHistory({ isStopping: true }));
  const timer = setInterval(() => {
    gate.raiseIfDue();
    if (replica.disk !== undefined && node.status.core.configuration.index === 0) node.upgradeMembership();
    freeCompactedChanges(state);
    state.changes.keys.catchUp();
    dateHistory();
    const isDue = files.hasUndatedDeletions && performance.now() - datedAt >= DATE_TOMBSTONES_MS;
    // If this fails, the tombstones get a later timestamp and are merely kept for longer.
    if (isDue && node.isLeader) date().catch(() => undefined);
  }, DATE_EVERY_MS).unref();
  return () => clearInterval(timer);
}
