import type { NameSpace } from '../../protocol/records.js';
import { shareOfHistory } from '../replica/historyCompaction.js';
import type { HistorySummary } from '../stateMachine/history.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { DiskLimit } from '../storage/diskLimit.js';

type Limit = Pick<DiskLimit, 'historyBytesMax' | 'hasCompacted'>;

/** The histories whose budget, or room on the disk or in memory, does not cover their retention time or soon will not. */
export function historiesAtRisk(state: ServiceState, ...limits: readonly (Limit | undefined)[]): NameSpace[] {
  const historyBytesMax = Math.min(...limits.map((limit) => limit?.historyBytesMax ?? Infinity));
  const hasCompacted = limits.some((limit) => limit?.hasCompacted === true);
  return (['files', 'keys'] as const).filter((of) => {
    const { history } = state[of];
    const { bytesMax } = history.retention;
    const shareBytes = shareOfHistory(state, of, historyBytesMax);
    // A few large versions can leave most of the room unused after a compaction.
    const isCutShort = hasCompacted && shareBytes < bytesMax && isTooYoung(history);
    return isRetentionUnmet(history) || isCutShort || fillsTooFast(history, Math.min(bytesMax, shareBytes));
  });
}

/** Whether the budget has discarded versions before their retention time. */
export function isRetentionUnmet(history: HistorySummary): boolean {
  return history.retention.compactedByBudget && isTooYoung(history);
}

function isTooYoung(history: HistorySummary): boolean {
  const { forMs, compactionRevision } = history.retention;
  const nowMs = Date.now();
  return Math.max(0, nowMs - (history.timeOf(compactionRevision) ?? nowMs)) < forMs;
}

/** Once half of the space is used, the rate of the newer half of the changes predicts how long the whole space lasts. */
function fillsTooFast(history: HistorySummary, bytesMax: number): boolean {
  const { bytes, medianRevision = 0, retention } = history;
  if (2 * bytes <= bytesMax) return false;
  const halfMs = Math.max(0, Date.now() - (history.timeOf(medianRevision) ?? Infinity));
  return (2 * halfMs * bytesMax) / bytes < retention.forMs;
}
