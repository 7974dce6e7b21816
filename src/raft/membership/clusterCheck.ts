// Whether the sender of a message was started for the same cluster as this server.
import type { RaftConfig } from '../config.js';
import type { Sender } from '../types.js';

/** A cluster whose old directories have no id gets this prefix plus its size, so its id is not unique. */
export const MIGRATED = '26f7e91-';

/** What identifies a server's cluster apart from its cluster file. */
type ClusterClaim = Pick<Sender, 'cluster' | 'nameHash'>;

/**
 * Whether the cluster id proves that two servers belong together even though their cluster files differ, as they do
 * after a move or a change of members. A directory learns the id only from a server whose cluster file it accepts.
 *
 * A cluster name allows copies of all directories to run at other addresses with the same cluster id as the originals,
 * so the names must be equal too.
 */
export function haveSameClusterId(local: ClusterClaim, other: ClusterClaim): boolean {
  if (local.nameHash !== other.nameHash) return false;
  return local.cluster !== null && local.cluster === other.cluster && !local.cluster.startsWith(MIGRATED);
}

/**
 * Whether the sender was started with another cluster file, or another cluster name. Once an operator has changed the
 * members, the size of the cluster no longer matters, and an equal name is enough.
 */
export function hasOtherList(
  { roster, nameHash }: RaftConfig,
  isReconfigured: boolean,
  sender?: Sender,
): boolean {
  if (sender === undefined || roster === '' || sender.roster === '' || sender.roster === roster) return false;
  return (
    nameHash === undefined ||
    sender.nameHash !== nameHash ||
    !(isReconfigured || sender.isReconfigured === true)
  );
}
