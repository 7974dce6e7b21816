import { areSameServers } from './clusterFile.js';

/**
 * Whether the new list of addresses results from the old one by moving a minority of the servers. The list of another
 * cluster, or of a copy of this cluster, has few addresses in common with the old list. If a server takes an address
 * that another server had, lines were swapped, which would change the servers' ids.
 */
export function isMove(before: readonly string[], after: readonly string[]): boolean {
  const placeOf = (address: string): number => before.findIndex((old) => areSameServers([old], [address]));
  const fresh = after.filter((address, id) => placeOf(address) !== id);
  if (before.length !== after.length || fresh.some((address) => placeOf(address) >= 0)) return false;
  return fresh.length > 0 && 2 * fresh.length < after.length;
}
