import type { StoredState } from '../node/storage.js';
import { bootstrapIdentityOf } from '../raft/identity/bootstrap.js';
import type { StorageBatch } from '../raft/output.js';
import type { Entry } from '../raft/types.js';
import { generateId } from '../server/dataDirectory.js';
import { ServiceState } from '../server/stateMachine/serviceState.js';
import { beginHistory } from './newHistory.js';

/** The write that recovers a data directory. */
interface Recovery {
  readonly batch: StorageBatch;
  readonly firstRevision: number;
}

/**
 * Rewrites the log for a cluster with a new id, which this directory will bootstrap. Identity entries of the old cluster
 * become no-ops, and a last entry begins a new history. Servers with empty directories vote for the longest log, so they
 * follow this server into the new cluster.
 *
 * @param firstRevision replaces the clock as the source of new revisions
 * @throws BackupError
 */
export function recoveryOf(stored: StoredState, firstRevision?: number): Recovery {
  const { entries, hardState } = stored;
  const isAboutCluster = ({ kind }: Entry): boolean => kind === 'cluster' || kind === 'admit';
  const first = entries.findIndex(isAboutCluster);
  const rewritten = (first === -1 ? [] : entries.slice(first)).map((entry): Entry =>
    isAboutCluster(entry) ? { ...entry, kind: 'noop', command: '' } : entry,
  );
  const state = stateOf(stored);
  // A directory that has never taken part in an election has term 0, which no entry may have.
  const term = Math.max(1, hardState.term);
  const last = beginHistory(state, { term, firstRevision });
  return {
    batch: {
      number: 1,
      hardState: { ...hardState, term },
      identity: bootstrapIdentityOf(generateId(), generateId()),
      snapshot: null,
      truncateFrom: rewritten[0]?.index ?? null,
      compactTo: null,
      appended: [...rewritten, last],
      last: { term, index: last.index },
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
