import type { Identity, NodeId, Sender } from '../types.js';

/**
 * The identity of a directory with no history. With `cluster` it founds the cluster of that id, otherwise the one whose
 * id its leader draws.
 */
export function bootstrapIdentityOf(directory: string, cluster: string | null = null): Identity {
  return { cluster, directory, standing: 'founder', starts: 0, run: '', met: {}, founders: {} };
}

/** The clusters of version 26f7e91 had no id. Each gets this, and its size: two of them may have the same id. */
export const MIGRATED = '26f7e91-';

/**
 * Whether the id of their cluster shows that two servers belong together, although their lists of servers differ, as they
 * do while one server moves. The lists have the same length, and give the servers the same numbers: a directory gets the
 * id only from a server that accepts its list, and never opens with a list that is more than a move away from its last.
 *
 * A name lets copies of all directories run at other addresses, with the id of the originals. So where a server has a
 * name, only the name decides.
 */
export function areOneCluster(
  own: Pick<Sender, 'cluster' | 'isNamed'>,
  other: Pick<Sender, 'cluster' | 'isNamed'>,
): boolean {
  if (own.isNamed === true || other.isNamed === true) return false;
  return own.cluster !== null && own.cluster === other.cluster && !own.cluster.startsWith(MIGRATED);
}

/** The content of the entry that founds a cluster: its id, and the directories that existed then, by server. */
interface BootstrapEntry {
  readonly cluster: string;
  readonly founders: Identity['founders'];
}

/**
 * The command of the entry, `ID SERVER:DIRECTORY ...`. A directory that was only sighted in a pre-vote is named, too: a
 * server whose vote comes late, or whose first append is lost, would be a learner until it is admitted, and a cluster
 * of three that loses its leader meanwhile has no majority of voters. If a server has two directories, the stored one
 * is named, since it may have voted.
 */
export function writeBootstrapEntry(
  self: NodeId,
  { directory, met }: Identity,
  sighted: ReadonlyMap<NodeId, string>,
  cluster: string,
): string {
  const named = new Map([...sighted].map(([server, seen]) => [String(server), seen]));
  for (const [server, life] of Object.entries(met)) named.set(server, life.directory);
  return [cluster, `${self}:${directory}`, ...[...named].map(([server, its]) => `${server}:${its}`)].join(
    ' ',
  );
}

export function readBootstrapEntry(command: string): BootstrapEntry {
  const [cluster = '', ...named] = command.split(' ');
  const founders = named.map((each): [string, string] => {
    const colon = each.indexOf(':');
    return [each.slice(0, colon), each.slice(colon + 1)];
  });
  return { cluster, founders: Object.fromEntries(founders) };
}
