import type { CoreStatus } from '../raft/status.js';
import type { NodeId, MismatchReason } from '../raft/types.js';

const DISKLESS_FIX = 'give --data-dir to all servers or to none';

/** Completes a sentence about an in-memory server in a cluster of data directories. */
export const WITHOUT_DIRECTORY =
  'runs without --data-dir in a cluster of data directories, so it follows the log and serves clients, but never ' +
  'votes or counts towards a quorum: restart it with --data-dir';

/** What to do about a server that receives the log, but is not promoted. */
export const SLOW_LEARNER_FIX =
  'give it a faster disk or link, pause the writes until it votes, or raise --election-max-ms on all servers';

export function slowDiskText(writeMs: number): string {
  return `its disk is too slow to catch up within an election timeout: its last write took ${(writeMs / 1000).toFixed(1)} s`;
}

const OTHER_SERVERS =
  'was started with another list of servers: give all servers the same cluster file, or the same --cluster-name where ' +
  'the files must differ';

/**
 * The operator message about a misconfigured peer: a server that is not in this server's peer list, or that addresses
 * this server by the wrong id.
 */
export function misconfiguredPeerText(peer: NodeId): string {
  return `a server that calls itself server ${peer} ${OTHER_SERVERS}`;
}

/** The operator message about a peer mismatch: why the two servers reject each other, and how to fix it. */
export function mismatchText(peer: NodeId, reason: MismatchReason | 'replaced' | 'neverVotes'): string {
  switch (reason) {
    case 'roster':
      return `server ${peer} ${OTHER_SERVERS}`;
    case 'cluster':
      return (
        `server ${peer} belongs to another cluster, bootstrapped while a majority of the data directories were empty: stop ` +
        'the servers of the wrong cluster, remove their directories, and start them again, or restore all of them together'
      );
    case 'history':
      return (
        `server ${peer} leads with a log that lacks entries committed here: a majority has lost its data; keep this ` +
        "server's data"
      );
    case 'peerDiskless':
      return `server ${peer} runs without --data-dir, unlike this server, so it is ignored: ${DISKLESS_FIX}`;
    case 'selfDiskless':
      return `server ${peer} has a data directory, unlike this server, so it is ignored: ${DISKLESS_FIX}`;
    case 'neverVotes':
      return `this server ${WITHOUT_DIRECTORY}`;
    case 'replaced':
      return `server ${peer} runs twice: its old process, whose data directory was replaced, is no longer a voter; stop that process`;
  }
}

/** The rejected peers and the misconfigured peers, each with a human-readable reason. */
export function mismatchesOf(
  { mismatches }: Pick<CoreStatus, 'mismatches'>,
  misconfiguredPeers: ReadonlySet<NodeId>,
): { id: NodeId; reason: string }[] {
  return [
    ...[...mismatches].map(([id, reason]) => ({ id, reason: mismatchText(id, reason) })),
    ...[...misconfiguredPeers].map((id) => ({ id, reason: misconfiguredPeerText(id) })),
  ];
}
