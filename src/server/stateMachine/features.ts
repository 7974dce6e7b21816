// What each feature level has added. A stored entry keeps the effect that it had at its level, so a row never changes.

export const LEVEL_OF = {
  /** The timestamps of tombstones, and their purging. */
  purging: 1,
  /** The checksum of all results, in snapshots. */
  checksums: 1,
  /** Revisions, transactions, change feeds and expiry. */
  revisions: 2,
  /** Past versions, binary values and names, the deletion of a prefix, and the transactions of the etcd API. */
  history: 3,
  leases: 3,
  /** A retention time for keys, and the etcd API's own compaction revision. */
  retention: 4,
  /** Timestamps that survive a wrong clock. */
  timeIntervals: 4,
  /** Commands and snapshot records that need no escaping. */
  packing: 5,
  /** The authors and notes of the changes in a history. */
  authors: 5,
  /** Long values beside their commands and snapshot records, as plain bytes. */
  attachments: 6,
  /** The clients' tokens, and the digests of revoked ones. */
  tokens: 7,
  /** The archive of each history, and a compaction through the etcd API that only hides versions. */
  archive: 7,
} as const;

/** The level in whose form a backup is written. A backup consists of lines of text, so it has no attachments. */
export const BACKUP_LEVEL = LEVEL_OF.packing;

export type Feature = keyof typeof LEVEL_OF;

export function hasFeature(level: number, feature: Feature): boolean {
  return level >= LEVEL_OF[feature];
}
