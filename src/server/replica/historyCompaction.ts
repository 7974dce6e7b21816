import type { Logger } from 'pino';
import type { NameSpace } from '../../protocol/records.js';
import { revisionThatFrees } from '../revisions/store.js';
import type { Command } from '../stateMachine/commandTable.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

const WARN_EVERY_MS = 60_000;

/**
 * Returns the function with which the limit of the disk or of the memory frees bytes of history. That function never
 * rejects, and does nothing while an earlier compaction is pending.
 */
export function historyCompactor(
  state: ServiceState,
  propose: (command: Command) => Promise<unknown>,
  log: Pick<Logger, 'warn'>,
  reason = 'the disk is nearly full',
): (excessBytes: number) => Promise<void> {
  let isCompacting = false;
  let warnedAt = Number.NEGATIVE_INFINITY;
  return async (excessBytes) => {
    if (isCompacting) return;
    isCompacting = true;
    try {
      // A limit calls this during another proposal, which has to finish first.
      await Promise.resolve();
      const keptBytes = Math.max(0, state.historyBytes - excessBytes);
      const spaces = ['files', 'keys'] as const;
      const commands = spaces.flatMap((of) => compactionOf(state, of, keptBytes) ?? []);
      await Promise.all(commands.map((command) => propose(command)));
      if (performance.now() - warnedAt < WARN_EVERY_MS) return;
      warnedAt = performance.now();
      log.warn({ keptBytes }, `old versions of files and keys were discarded, because ${reason}`);
    } catch {
      // The next check of the limit tries again.
    } finally {
      isCompacting = false;
    }
  };
}

/** Each history may keep half of `keptBytes`, and whatever the other history leaves unused. */
export function shareOfHistory(state: ServiceState, of: NameSpace, keptBytes: number): number {
  const otherBytes = state.historyBytes - state[of].history.totalBytes;
  return Math.max(keptBytes / 2, keptBytes - otherBytes);
}

function compactionOf(state: ServiceState, of: NameSpace, keptBytes: number): Command | undefined {
  const { bytes, totalBytes, archived } = state[of].history;
  const shareBytes = Math.floor(shareOfHistory(state, of, keptBytes));
  if (totalBytes <= shareBytes) return undefined;
  // An archive may keep a quarter, and whatever the queue leaves unused.
  const archiveBytes = Math.min(
    archived?.bytesMax ?? 0,
    Math.max(Math.floor(shareBytes / 4), shareBytes - bytes),
  );
  const excessBytes = bytes + archiveBytes - shareBytes;
  const revision = excessBytes <= 0 ? undefined : revisionThatFrees(state, of, excessBytes);
  if (archived === undefined) return revision === undefined ? undefined : { type: 'compact', of, revision };
  if (revision === undefined && archived.bytes <= archiveBytes) return undefined;
  return { type: 'trimHistory', of, revision: revision ?? 0, archiveBytes };
}
