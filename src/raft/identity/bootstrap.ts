import type { Identity, NodeId, Sender } from '../types.js';

/**
 * The identity of a new data directory, which starts as a bootstrap member. If `cluster` is given, it bootstraps a
 * cluster with that id; otherwise the first leader generates the id.
 */
export function bootstrapIdentityOf(directory: string, cluster: string | null = null): Identity {
  return { cluster, directory, standing: 'founder', starts: 0, run: '', met: {}, founders: {} };
}

/** Version 0.1 had no cluster ids. A migrated cluster gets this prefix plus its size, so its id is not unique. */
export const MIGRATED = '26f7e91-';

/**
 * Whether the cluster id proves that two servers belong together even though their peer lists differ, as they do while
 * a server is changing its address. The lists then have the same length and number the servers alike: a directory only
 * learns the id from a server that accepts its peer list, and refuses to open with a list that differs from its
 * previous one by more than one move.
 *
 * A cluster name allows copies of all directories to run at other addresses with the same cluster id as the originals.
 * So if either server has a cluster name, only the name is compared.
 */
export function haveSameClusterId(
  own: Pick<Sender, 'cluster' | 'isNamed'>,
  other: Pick<Sender, 'cluster' | 'isNamed'>,
): boolean {
  if (own.isNamed === true || other.isNamed === true) return false;
  return own.cluster !== null && own.cluster === other.cluster && !own.cluster.startsWith(MIGRATED);
}

/** The contents of the bootstrap entry: the cluster id, and each server's data directory at that time. */
interface BootstrapEntry {
  readonly cluster: string;
  readonly founders: Identity['founders'];
}

/**
 * Encodes the command of the bootstrap entry, `ID SERVER:DIRECTORY ...`. Directories seen only in a pre-vote are
 * included. Otherwise a server whose vote arrives late, or whose first append is lost, would be a learner until
 * promoted, and a three-server cluster that lost its leader in that window would have no quorum of voters. If two
 * directories are known for a server, the persisted one is listed, because it may have voted.
 */
export function writeBootstrapEntry(
  self: NodeId,
  { directory, met }: Identity,
  sighted: ReadonlyMap<NodeId, string>,
  cluster: string,
): string {
  const named = new Map([...sighted].map(([server, seen]) => [String(server), seen]));
  for (const [server, incarnation] of Object.entries(met)) named.set(server, incarnation.directory);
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
