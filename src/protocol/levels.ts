// A cluster uses the features of a level only after a `raiseLevel` entry has enabled it. A released row never changes.

/** The feature level of this binary, which is the highest in the table. Binaries that report no level have level 0. */
export const LEVEL = 6;

/** What each feature level adds. */
export const LEVEL_OF = {
  /** Requests that open their own session. */
  openingRequests: 1,
  /** The timestamps of tombstones, and their purging. */
  purging: 1,
  /** The checksum of all results, in snapshots. */
  checksums: 1,
  /** Revisions, transactions, change feeds and expiry. */
  revisions: 2,
  /** `configuration` entries, and so membership changes. */
  membership: 2,
  /** Past versions, binary values and names, the deletion of a prefix, and the transactions of the etcd API. */
  history: 3,
  leases: 3,
  /** A retention time for keys, and the etcd API's own compaction revision. */
  retention: 4,
  /** Timestamps that survive a wrong clock. */
  timeIntervals: 4,
  /** Commands and snapshot records that need no escaping. */
  packing: 5,
  /** The higher default limit of a durable server's state. */
  largeState: 5,
  /** The authors and notes of the changes in a history. */
  authors: 5,
  /** Long values beside their commands and snapshot records, as plain bytes. */
  attachments: 6,
} as const;

/** Later levels add nothing to a backup, so a backup names at most this one. */
export const BACKUP_LEVEL_MAX = LEVEL_OF.packing;

export type Feature = keyof typeof LEVEL_OF;

export function hasFeature(level: number, feature: Feature): boolean {
  return level >= LEVEL_OF[feature];
}
