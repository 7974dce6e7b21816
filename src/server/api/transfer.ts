import { notTaken, ServiceError } from '../../protocol/errors.js';
import type { RaftNode } from '../../node/raftNode.js';
import type { LeadershipTransferResult, LeadershipTransferFailure } from '../../raft/output.js';
import type { NodeId } from '../../raft/types.js';

type LeadingNode = Pick<RaftNode<unknown>, 'handOver' | 'requireRunning' | 'isLeader' | 'knownLeader'>;

/** A server, and how long a handover may take there, in milliseconds. */
interface TransferSetup {
  readonly node: LeadingNode;
  readonly id: NodeId;
  readonly limitMs: number;
}

/**
 * Passes the leadership to the server `to`, or to any voter; resolves to the server that leads then.
 *
 * @throws ServiceError `notHandedOver` when it stays where it is, or goes elsewhere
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
  throw new ServiceError('notHandedOver', handOverText(end, limitMs));
}

/** Why a handover did not end as it was meant to. */
export function handOverText(
  { leader, successor, failure }: LeadershipTransferResult,
  limitMs: number,
): string {
  if (failure === null) return `server ${leader ?? ''} was elected meanwhile`;
  const reasons: Readonly<Record<LeadershipTransferFailure, string>> = {
    noMajority: 'no majority of the servers answers',
    absent: successor === null ? 'no other voter answers' : `server ${successor} does not answer`,
    learner: `server ${successor ?? ''} is a learner: wait until it is admitted`,
    declined: `${successor === null ? 'no server stands' : `server ${successor} does not stand`} for election (just started, stopping, or an older version)`,
    notCaughtUp: `${successor === null ? 'no server has' : `server ${successor} has not`} caught up within ${limitMs} ms`,
    notElected: `server ${successor ?? ''} was not elected within ${limitMs} ms`,
  };
  return `${reasons[failure]}${leader === null ? '' : `; server ${leader} leads on`}`;
}
