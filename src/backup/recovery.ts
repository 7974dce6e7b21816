import { promisify } from 'node:util';
import type { EntryReader, StoredState } from '../driver/storage.js';
import { boundIdentity } from '../raft/membership/bootstrap.js';
import { recoveredConfiguration } from '../raft/membership/configuration.js';
import type { Identity, NodeId } from '../raft/types.js';
import { generateId } from '../server/storage/dataDirectory.js';
import { ServiceState } from '../server/stateMachine/serviceState.js';
import type { TokenTable } from '../server/stateMachine/tokenTable.js';
import { beginTimeline, type FirstSnapshot, firstSnapshot } from './newTimeline.js';

/** What a recovered data directory holds. */
interface Recovery {
  readonly snapshot: FirstSnapshot;
  readonly identity: Identity;
  readonly firstRevision: number;
  readonly tokens: TokenTable;
}

/**
 * Makes the directory the only voter of a cluster with a new id, and begins a new history. The other servers are
 * learners, which the leader promotes as they catch up.
 *
 * @param servers all servers of the new cluster, `server` included
 * @param firstRevision replaces the clock as the source of new revisions
 * @throws BackupError
 */
export async function recoveryOf(
  stored: StoredState,
  server: NodeId,
  servers: readonly NodeId[],
  {
    firstRevision,
    reader,
  }: { readonly firstRevision?: number | undefined; readonly reader?: EntryReader } = {},
): Promise<Recovery> {
  const state = stateOf(stored.snapshot);
  const committed = state.revisions.isEnabled ? state.revisions.current : 0;
  // The entries keep their old revisions while they are applied, because their conditions name those.
  while (reader !== undefined && state.lastApplied < (stored.released?.terms.lastIndex ?? 0))
    for (const entry of await promisify(reader.read)(state.lastApplied + 1)) state.apply(entry);
  for (const entry of stored.entries) if (entry.index > state.lastApplied) state.apply(entry);
  // A directory that has never taken part in an election has term 0, which no entry may have.
  const term = Math.max(1, stored.hardState.term);
  beginTimeline(state, { term, firstRevision });
  reviseAfter(state, committed);
  const cluster = generateId();
  const directory = generateId();
  return {
    snapshot: firstSnapshot(state, term, recoveredConfiguration(cluster, servers, server, directory)),
    identity: boundIdentity(directory, cluster),
    firstRevision: state.revisions.current,
    tokens: state.tokens,
  };
}

/**
 * Gives the current revision to every record that was written after `committed`. The lost cluster may have committed
 * other entries at those indexes, whose revisions clients still hold as fencing tokens.
 */
function reviseAfter({ files, keys, revisions }: ServiceState, committed: number): void {
  for (const table of [files, keys])
    for (const name of table.names())
      if (revisions.of(table.recordOf(name) ?? {}) > committed) table.revise(name);
}

function stateOf(snapshot: StoredState['snapshot']): ServiceState {
  const state = new ServiceState();
  if (snapshot !== null) {
    const loader = state.load();
    for (const chunk of snapshot.chunks) loader.add(chunk);
    loader.install(snapshot.last.index);
  }
  return state;
}
