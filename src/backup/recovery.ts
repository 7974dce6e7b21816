import type { StoredState } from '../node/storage.js';
import { boundIdentity } from '../raft/membership/bootstrap.js';
import { configurationEntry, recoveredConfiguration } from '../raft/membership/configuration.js';
import type { StorageBatch } from '../raft/output.js';
import type { NodeId } from '../raft/types.js';
import { generateId } from '../server/dataDirectory.js';
import { ServiceState } from '../server/stateMachine/serviceState.js';
import { beginHistory } from './newHistory.js';

/** The write that recovers a data directory. */
interface Recovery {
  readonly batch: StorageBatch;
  readonly firstRevision: number;
}

/**
 * Makes the directory the only voter of a cluster with a new id, and begins a new history. The other servers are
 * learners, which the leader promotes as they catch up.
 *
 * @param servers all servers of the new cluster, `server` included
 * @param firstRevision replaces the clock as the source of new revisions
 * @throws BackupError
 */
export function recoveryOf(
  stored: StoredState,
  server: NodeId,
  servers: readonly NodeId[],
  firstRevision?: number,
): Recovery {
  const { hardState } = stored;
  const state = stateOf(stored);
  // A directory that has never taken part in an election has term 0, which no entry may have.
  const term = Math.max(1, hardState.term);
  const [cluster, directory] = [generateId(), generateId()];
  const record = recoveredConfiguration(cluster, servers, server, directory);
  const configuration = configurationEntry({ term, index: state.lastApplied + 1 }, record);
  state.apply(configuration);
  const history = beginHistory(state, { term, firstRevision });
  return {
    batch: {
      number: 1,
      hardState: { ...hardState, term },
      identity: boundIdentity(directory, cluster),
      snapshot: null,
      truncateFrom: null,
      compactTo: null,
      appended: [configuration, history],
      last: { term, index: history.index },
    },
    firstRevision: state.revisions.current,
  };
}

/** The state after the whole log, all of which the new cluster will commit. */
function stateOf({ snapshot, entries }: StoredState): ServiceState {
  const state = new ServiceState();
  if (snapshot !== null) {
    const loader = state.load();
    for (const chunk of snapshot.chunks) loader.add(chunk);
    loader.install(snapshot.last.index);
  }
  for (const entry of entries) if (entry.index > state.lastApplied) state.apply(entry);
  return state;
}
