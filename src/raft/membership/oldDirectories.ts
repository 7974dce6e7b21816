import type { RaftState } from '../state.js';
import { MIGRATED } from './clusterCheck.js';
import { configurationEntry, recoveredConfiguration } from './configuration.js';
import type { StoredIdentity } from './storedIdentity.js';

/**
 * Binds an old directory that holds entries but no configuration, and still calls itself a bootstrap member. Otherwise
 * it could bootstrap a cluster together with empty directories.
 */
export function bindOldDirectory(state: RaftState, stored: StoredIdentity): void {
  const { identity } = stored;
  const { log, config } = state;
  if (identity?.standing !== 'founder' || state.configuration.index > 0) return;
  // The entry has the form `ID SERVER:DIRECTORY ...`. It is missing if every leader so far ran in memory.
  const [idOfLog] =
    log.membershipEntries.findLast(({ kind }) => kind === 'cluster')?.command.split(' ') ?? [];
  if (identity.cluster !== null && idOfLog === undefined) {
    // The directory was recovered or restored, but never started.
    if (state.term === 0) state.setHardState(1, null);
    const record = recoveredConfiguration(identity.cluster, config.servers, state.id, identity.directory);
    state.append([configurationEntry({ term: state.term, index: log.lastIndex + 1 }, record)]);
    stored.update({ standing: 'learner', isConfigured: true });
  } else if (log.lastIndex > 0)
    stored.update({ cluster: idOfLog ?? `${MIGRATED}${config.servers.length}`, standing: 'voter' });
}
