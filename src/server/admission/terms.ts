// The calls that do not wait like the others.
import type { RaftNode } from '../../node/raftNode.js';
import { TIMEOUT_MS_MAX } from '../../protocol/command.js';
import { notTaken } from '../../protocol/errors.js';
import { FORWARD_HEADER } from '../../protocol/members.js';
import { errorOf } from '../../util/errors.js';
import type { RequestStart, Terms } from '../../wire/budgets.js';
import { PEER_HEADER, WAIT_HEADER } from '../peers/peerClient.js';

/**
 * By the path of a request, or by the name of its XML-RPC method in lower case.
 *
 * - `renewal` waits only for other renewals.
 * - `forwarded` goes first, because it has waited on a follower already, which gives it only a few seconds here.
 * - `assignment` waits without a limit, but not on a server that is down.
 * - `leader` is the same for a call that also needs the leader.
 *
 * The other calls that must never wait behind clients need no row. Raft's messages, `readIndex`, forwarded renewals and the
 * copies of blocks carry the header of a peer. Probes, the crash hooks and the renewal of a single lease or key are
 * smaller than `FREE_REQUEST_BYTES`. Applying entries, snapshots and compaction are not calls, and take no ticket.
 */
const KINDS: ReadonlyMap<string, 'renewal' | 'forwarded' | 'assignment' | 'leader'> = new Map([
  ['/leases/renew-many', 'renewal'],
  ['renewleases', 'renewal'],
  ['propose', 'forwarded'],
  ['proposeall', 'forwarded'],
  ['multicall', 'assignment'],
  ['putblock', 'assignment'],
  ['getblock', 'assignment'],
  ['hasblocks', 'assignment'],
  ['updatefile', 'leader'],
  ['updatefiles', 'leader'],
  ['getfileinfomap', 'leader'],
  ['getfileinfo', 'leader'],
]);

const PEER: Terms = { lane: 'peer' };
const RENEWAL: Terms = { lane: 'renewal' };
/** A list of the most leases that one call may renew is shorter. */
const RENEWAL_BYTES_MAX = 128 * 1024;
const METHOD_NAME = /<methodName>\s*(?:surfstore\.|system\.)?(\w+)/i;
/** The name of a method follows the XML declaration. */
const METHOD_WITHIN_BYTES = 512;

type Node = Pick<RaftNode<unknown>, 'requireRunning' | 'isLeader' | 'knownLeader'>;

/** The terms of a request to this server, from its headers and its first bytes. */
export function termsOf({ url, headers, bodyStart }: RequestStart, node: Node, server: number): Terms {
  if (headers[PEER_HEADER] !== undefined) return PEER;
  const isXmlRpc = url === '/RPC2' || url === '/';
  const method = isXmlRpc
    ? METHOD_NAME.exec(bodyStart?.toString('latin1', 0, METHOD_WITHIN_BYTES) ?? '')
    : null;
  const kind = KINDS.get(method?.[1]?.toLowerCase() ?? url);
  if (kind === undefined) {
    const timeoutMs = Number(/[?&]timeout_ms=(\d+)/.exec(url)?.[1]);
    return timeoutMs <= TIMEOUT_MS_MAX ? { timeoutMs } : {};
  }
  if (kind === 'forwarded') {
    const timeoutMs = Number(headers[WAIT_HEADER]);
    return timeoutMs <= TIMEOUT_MS_MAX ? { lane: kind, timeoutMs } : { lane: kind };
  }
  if (kind === 'renewal') return Number(headers['content-length']) <= RENEWAL_BYTES_MAX ? RENEWAL : {};
  const needsLeader = kind === 'leader' && headers[FORWARD_HEADER] !== '1';
  const findObstacle = (): Error | undefined => {
    try {
      node.requireRunning();
    } catch (error) {
      return errorOf(error);
    }
    return needsLeader && !node.isLeader ? notTaken('notLeader', server, node.knownLeader) : undefined;
  };
  return { timeoutMs: Infinity, findObstacle };
}
