// A cluster's feature level says what its log and snapshots may contain. A `raiseLevel` entry raises it.

/** The highest feature level that this release supports. */
export const LEVEL = 7;

/** The lowest level at which this release serves. It is `LEVEL`, or one less in the release that adds a level. */
export const LEVEL_MIN = 6;

/** Why a server is excluded from the cluster, and what to do about it. */
export function describeFencing(requiredLevel: number): string {
  return (
    `runs an older release, and is refused because it lacks feature level ${requiredLevel}: start this release there; ` +
    'to upgrade a cluster of such servers, stop all servers and start this release on their directories'
  );
}
