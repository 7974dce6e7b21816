import { parseAddress } from './address.js';
import { areSameServers } from './clusterFile.js';

/** Whether other machines cannot reach a server under this host. */
export function isLocalHost(host: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|0\.0\.0\.0|::1?)$/i.test(host);
}

/**
 * Whether two addresses may be the local and the public name of one server. A single server has no minority that could
 * move, yet it must exchange `localhost` for its real host before other machines can join it.
 */
function isRenamed(before: string, after: string): boolean {
  const a = parseAddress(before);
  const b = parseAddress(after);
  return a.port === b.port && (isLocalHost(a.host) || isLocalHost(b.host));
}

/**
 * Whether the new list of addresses results from the old one by moving a minority of the servers. The list of another
 * cluster, or of a copy of this cluster, has few addresses in common with the old list. If a server takes an address
 * that another server had, lines were swapped, which would change the servers' ids.
 */
export function isMove(before: readonly string[], after: readonly string[]): boolean {
  const placeOf = (address: string): number => before.findIndex((old) => areSameServers([old], [address]));
  const fresh = after.filter((address, id) => placeOf(address) !== id);
  if (before.length !== after.length || fresh.some((address) => placeOf(address) >= 0)) return false;
  if (after.length === 1) return fresh.some((address) => before.some((old) => isRenamed(old, address)));
  return fresh.length > 0 && 2 * fresh.length < after.length;
}

/**
 * Whether a cluster file describes the cluster of a data directory whose log holds a configuration. The length of the
 * file does not matter, because the configuration decides who the members are, and the file may be older or newer than
 * it. As for {@link isMove}, most members that the file lists must be at a known address, and none at another's.
 *
 * @param known the addresses of each member, from the file that the directory was last used with and from the log
 * @param lines the addresses in the cluster file, by server id; undefined for a placeholder
 */
export function listsMembers(
  known: ReadonlyMap<number, readonly string[]>,
  lines: readonly (string | undefined)[],
): boolean {
  const isAmong = (addresses: readonly string[], line: string): boolean =>
    addresses.some((address) => areSameServers([address], [line]));
  const listed = [...known].flatMap(([id, addresses]) => {
    const line = lines[id];
    return line === undefined || addresses.length === 0 ? [] : { line, isKnown: isAmong(addresses, line) };
  });
  const fresh = listed.filter(({ isKnown }) => !isKnown);
  const all = [...known.values()].flat();
  if (known.size === 1 && fresh.some(({ line }) => all.some((old) => isRenamed(old, line)))) return true;
  return 2 * fresh.length < listed.length && !fresh.some(({ line }) => isAmong(all, line));
}
