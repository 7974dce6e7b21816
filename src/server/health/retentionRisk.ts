import { FILES_FOR_MS, HISTORY_BYTES } from '../../protocol/history.js';
import type { NameSpace } from '../../protocol/records.js';
import { shareOfHistory } from '../replica/historyCompaction.js';
import type { HistorySummary } from '../stateMachine/history.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { DiskLimit } from '../storage/diskLimit.js';

const ALL = { prefix: '' };

type Limit = Pick<DiskLimit, 'historyBytesMax' | 'hasCompacted'>;

/** The histories whose budget, or room on the disk or in memory, does not cover their retention time or soon will not. */
export function historiesAtRisk(state: ServiceState, ...limits: readonly (Limit | undefined)[]): NameSpace[] {
  const historyBytesMax = Math.min(...limits.map((limit) => limit?.historyBytesMax ?? Infinity));
  const hasCompacted = limits.some((limit) => limit?.hasCompacted === true);
  return (['files', 'keys'] as const).filter((of) => {
    if (of === 'files' && hasDefaults(state)) return false;
    const { history } = state[of];
    const { bytesMax } = history.retention;
    const shareBytes = shareOfHistory(state, of, historyBytesMax);
    // A few large versions can leave most of the room unused after a compaction.
    const isCutShort = hasCompacted && shareBytes < bytesMax && isTooYoung(history);
    return isCutByBudget(history) || isCutShort || fillsTooFast(history, Math.min(bytesMax, shareBytes));
  });
}

/** Whether the budget has discarded versions of files before a retention time that the operator relies on. */
export function isRetentionUnmet(state: ServiceState): boolean {
  return !hasDefaults(state) && isCutByBudget(state.files.history);
}

/**
 * The settings of a new cluster keep as much as fits, and promise no time. The state does not record who has set them,
 * so an operator's choice shows only in a difference.
 */
function hasDefaults({ files, keys }: ServiceState): boolean {
  const { forMs, bytesMax } = files.history.retention;
  return forMs === FILES_FOR_MS && bytesMax === HISTORY_BYTES && keys.history.retention.forMs === 0;
}

function isCutByBudget(history: HistorySummary): boolean {
  const { archived, retention } = history;
  const hasLost = archived === undefined || history.oldestFor(ALL) > archived.start;
  return retention.compactedByBudget && hasLost && isTooYoung(history);
}

function isTooYoung(history: HistorySummary): boolean {
  const { forMs } = history.retention;
  const nowMs = Date.now();
  return Math.max(0, nowMs - (history.timeOf(history.oldestFor(ALL)) ?? nowMs)) < forMs;
}

/** Once half of the space is used, the rate of the newer half of the changes predicts how long the whole space lasts. */
function fillsTooFast(history: HistorySummary, bytesMax: number): boolean {
  const { bytes, medianRevision = 0, retention, archived } = history;
  // Keys that expire fill only the queue.
  if (2 * bytes <= bytesMax || (archived !== undefined && 2 * archived.bytes <= archived.bytesMax))
    return false;
  const halfMs = Math.max(0, Date.now() - (history.timeOf(medianRevision) ?? Infinity));
  return (2 * halfMs * bytesMax) / bytes < retention.forMs;
}
