import type { ServerStatus } from '../../client/index.js';
import { describeFencing, LEVEL_MIN } from '../../protocol/levels.js';

/**
 * Describes a rolling upgrade in progress: which servers hold the feature level back, which are fenced, and when the
 * level will rise.
 */
export function levelNotes(statuses: readonly ServerStatus[], leader: ServerStatus | undefined): string[] {
  const newest = Math.max(0, ...statuses.map(({ programLevel = 0 }) => programLevel));
  const level = Math.max(0, ...statuses.map(({ clusterLevel = 0 }) => clusterLevel));
  const required = Math.max(level, LEVEL_MIN);
  const common = Math.min(...statuses.map(({ programLevel = 0 }) => programLevel));
  const older = statuses.filter(({ programLevel = 0 }) => programLevel < newest);
  const silent = (leader?.levelHeldBackBy ?? []).filter((id) => !older.some((status) => status.id === id));
  const seconds = leader?.levelRisesInSeconds ?? -1;
  return [
    ...older.map(({ id, programLevel = 0 }) =>
      programLevel < required
        ? `server ${id}: ${describeFencing(required)}`
        : `server ${id}: runs an older version, and holds the cluster at level ${programLevel}`,
    ),
    ...silent.map(
      (id) => `server ${id}: does not answer the leader, and holds the cluster at level ${level}`,
    ),
    ...(seconds < 0
      ? []
      : [`level ${common} begins in ${timeText(seconds)}; until then a downgrade is possible`]),
  ];
}

function timeText(seconds: number): string {
  return seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
}
