// The calls that do not wait like the others.
import type { RaftNode } from '../../driver/raftNode.js';
import { TIMEOUT_MS_MAX } from '../../protocol/command.js';
import { notTaken } from '../../protocol/errors.js';
import { FORWARD_HEADER } from '../../protocol/members.js';
import { errorOf } from '../../util/errors.js';
import type { RequestStart, WaitPolicy } from '../../wire/budgets.js';
import { PEER_HEADER, WAIT_HEADER } from '../peers/peerClient.js';

/**
 * The column `waitsAs` of the tables of XML-RPC methods and JSON operations.
 *
 * - `renewal` waits only for other renewals.
 * - `forwarded` goes first, because it has waited on a follower already, which gives it only a few seconds here.
 * - `assignment` waits without a limit, but not on a server that is down.
 * - `leader` is the same for a call that also needs the leader.
 *
 * The other calls that must never wait behind clients need no entry. Raft's messages, `readIndex`, forwarded renewals and the
 * copies of blocks carry the header of a peer. Probes, the crash hooks and the renewal of a single lease or key are
 * smaller than `FREE_REQUEST_BYTES`. Applying entries, snapshots and compaction are not calls, and take no ticket.
 */
export type WaitKind = 'renewal' | 'forwarded' | 'assignment' | 'leader';

/** The tables that have that column. */
interface Tables {
  readonly xmlrpc: { waitKindOf(methodName: string): WaitKind | undefined };
  readonly operations: readonly { readonly path: string; readonly waitsAs?: WaitKind }[];
}

const PEER: WaitPolicy = { lane: 'peer' };
const RENEWAL: WaitPolicy = { lane: 'renewal' };
/** A list of the most leases that one call may renew is shorter. */
const RENEWAL_BYTES_MAX = 128 * 1024;
const METHOD_NAME = /<methodName>\s*([\w.]+)/i;
/** The name of a method follows the XML declaration. */
const METHOD_WITHIN_BYTES = 512;

type Node = Pick<RaftNode<unknown>, 'requireRunning' | 'isLeader' | 'knownLeader'>;

/** The wait policy of a request to this server, from its headers and its first bytes. */
export function waitPolicyOf(
  { url, headers, bodyStart }: RequestStart,
  { xmlrpc, operations }: Tables,
  node: Node,
  server: number,
): WaitPolicy {
  if (headers[PEER_HEADER] !== undefined) return PEER;
  const isXmlRpc = url === '/RPC2' || url === '/';
  const method = isXmlRpc
    ? METHOD_NAME.exec(bodyStart?.toString('latin1', 0, METHOD_WITHIN_BYTES) ?? '')
    : null;
  const kind =
    method?.[1] === undefined
      ? operations.find(({ path }) => path === url)?.waitsAs
      : xmlrpc.waitKindOf(method[1]);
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
