import type { DiskLimit } from '../api/diskLimit.js';
import type { ServerSample } from './sample.js';
import type { NodeStatus } from '../../node/nodeOptions.js';

interface PeerDisksParts {
  readonly node: { readonly isLeader: boolean; readonly status: Pick<NodeStatus, 'reachablePeers'> };
  readonly servers: number;
  readonly limit: Pick<DiskLimit, 'isNear' | 'roomBytes' | 'isLifted'>;
  readonly sampleOf: (peer: number) => Promise<Pick<ServerSample, 'lifecycle' | 'isLearner' | 'disk'>>;
}

/** Free space swings with the snapshots, but on an equal disk it never exceeds the room on this one. */
const ROOM_FACTOR = 2;

/**
 * Lifts the limit of a leader's disk while a majority without it has much more room. One full disk must not stop the writes
 * of a whole cluster: its server ends alone, as a follower would. To be called regularly; asks only near the limit, and never
 * rejects.
 */
export async function comparePeerDisks({ node, servers, limit, sampleOf }: PeerDisksParts): Promise<void> {
  const hasRoom = async (peer: number): Promise<boolean> => {
    const sample = await sampleOf(peer).catch(() => undefined);
    if (sample?.lifecycle !== 'running' || sample.isLearner) return false;
    return sample.disk === null || (sample.disk.freeBytes ?? 0) > ROOM_FACTOR * limit.roomBytes;
  };
  const asked = node.isLeader && limit.isNear ? node.status.reachablePeers : [];
  const withRoom = (await Promise.all(asked.map(hasRoom))).filter(Boolean).length;
  limit.isLifted = withRoom > servers / 2;
}
