import { defaultOptions, type ServerOptions } from '../../config/options.js';

const MIB = 1024 * 1024;
/** Up to this size, a full garbage collection takes much less than the default election timeout. */
const HARMLESS_MIB = 512;
/** On a busy machine, a collection was seen to stop a server for a third of this time. */
const MS_PER_MIB = 1;
/** Leaves time for the election within the 5 s that are guaranteed. */
const PAUSE_MS_MAX = 2_500;

/**
 * The time that is added to the default election timeouts for a peer that may be collecting garbage. Timeouts that the
 * operator has changed apply as they are.
 *
 * @param dataBytes the size of the state and its history, which is about the same on all servers
 */
export function collectionPauseMs(
  { electionMinMs, electionMaxMs }: ServerOptions,
  dataBytes: number,
): number {
  if (electionMinMs !== defaultOptions.electionMinMs || electionMaxMs !== defaultOptions.electionMaxMs)
    return 0;
  return Math.min(PAUSE_MS_MAX, Math.max(0, dataBytes / MIB - HARMLESS_MIB) * MS_PER_MIB);
}
