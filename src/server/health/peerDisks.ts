import type { DiskLimit } from '../storage/diskLimit.js';
import type { ServerSample } from '../../protocol/sample.js';
import type { NodeStatus } from '../../driver/nodeOptions.js';

interface PeerDisksParts {
  readonly node: { readonly isLeader: boolean; readonly status: Pick<NodeStatus, 'reachablePeers'> };
  /** The number of voter slots. */
  readonly servers: number;
  readonly limit: Pick<DiskLimit, 'isNear' | 'capacityBytes' | 'isLifted' | 'mayCompact'>;
  readonly sampleOf: (peer: number) => Promise<Pick<ServerSample, 'lifecycle' | 'isLearner' | 'disk'>>;
}

/** Free space fluctuates with snapshots, but on a disk of equal size it never exceeds the `capacityBytes` here. */
const HEADROOM_FACTOR = 2;

/**
 * Lifts the leader's disk limit while a majority that excludes the leader has much more free space. A single full disk
 * must not stop writes for the whole cluster: that server fails alone, as a follower would. Call periodically. Queries
 * the peers only near the limit, and never rejects.
 */
export async function comparePeerDisks({ node, servers, limit, sampleOf }: PeerDisksParts): Promise<void> {
  const hasHeadroom = async (peer: number): Promise<boolean> => {
    const sample = await sampleOf(peer).catch(() => undefined);
    if (sample?.lifecycle !== 'running' || sample.isLearner) return false;
    return sample.disk === null || (sample.disk.freeBytes ?? 0) > HEADROOM_FACTOR * limit.capacityBytes;
  };
  const isCompared = node.isLeader && limit.isNear;
  const asked = isCompared ? node.status.reachablePeers : [];
  const withHeadroom = (await Promise.all(asked.map(hasHeadroom))).filter(Boolean).length;
  limit.isLifted = withHeadroom > servers / 2;
  limit.mayCompact = isCompared && !limit.isLifted;
}
