import { notTaken, ServiceError } from '../../protocol/errors.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { LeadershipTransferResult, LeadershipTransferFailure } from '../../raft/output.js';
import type { NodeId } from '../../raft/types.js';

type LeadingNode = Pick<RaftNode<unknown>, 'handOver' | 'requireRunning' | 'isLeader' | 'knownLeader'>;

/** A server, and its timeout for a leadership transfer in milliseconds. */
interface TransferSetup {
  readonly node: LeadingNode;
  readonly id: NodeId;
  readonly limitMs: number;
}

/**
 * Leadership transfer to the server `to`, or to any voter. Resolves to the new leader.
 * @throws ServiceError `notHandedOver` if this server remains leader, or a server other than `to` is elected
 */
export async function transfer({ node, id, limitMs }: TransferSetup, to?: NodeId): Promise<NodeId> {
  node.requireRunning();
  if (!node.isLeader) throw notTaken('notLeader', id, node.knownLeader);
  if (to === id) return id;
  const end = await new Promise<LeadershipTransferResult | null>((resolve) => node.handOver(to, resolve));
  const leader = end?.leader ?? null;
  if (end === null || leader === null)
    throw new ServiceError('steppedDown', 'this server stopped leading, and knows of no successor yet');
  if (leader !== id && leader === (to ?? leader)) return leader;
  throw new ServiceError('notHandedOver', transferFailureText(end, limitMs));
}

/** Describes why a leadership transfer failed. */
export function transferFailureText(
  { leader, successor, failure }: LeadershipTransferResult,
  limitMs: number,
): string {
  if (failure === null) return `server ${leader ?? ''} was elected meanwhile`;
  const reasons: Readonly<Record<LeadershipTransferFailure, string>> = {
    noMajority: 'no majority of the servers answers',
    absent: successor === null ? 'no other voter answers' : `server ${successor} does not answer`,
    learner: `server ${successor ?? ''} is a learner: wait until it is promoted`,
    declined: `${successor === null ? 'no server stands' : `server ${successor} does not stand`} for election (just started, stopping, or an older version)`,
    notCaughtUp: `${successor === null ? 'no server has' : `server ${successor} has not`} caught up within ${limitMs} ms`,
    notElected: `server ${successor ?? ''} was not elected within ${limitMs} ms`,
  };
  return `${reasons[failure]}${leader === null ? '' : `; server ${leader} remains leader`}`;
}
