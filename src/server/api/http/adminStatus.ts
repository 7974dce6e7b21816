import type { Principal } from '../../../config/tokensFile.js';
import { majorityOf } from '../../../raft/config.js';
import { votersOf } from '../../../raft/membership/configuration.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { type LeaderAddress, cutOffText } from '../../../protocol/errors.js';
import { mismatchesOf } from '../../../driver/peerProblems.js';
import type { NodeStatus } from '../../../driver/nodeOptions.js';
import type { Role } from '../../../raft/types.js';
import { type StatusSource, addressOrNothing } from '../../replica/statusSource.js';
import type { ClusterService } from '../../service/clusterService.js';
import type { RequestContext } from '../../service/context.js';
import { sendJson, answerError } from './jsonCall.js';
import type { Route } from '../apis.js';

/** How PySyncObj numbers the roles. */
const STATES: Readonly<Record<Role, 0 | 1 | 2>> = { follower: 0, preCandidate: 1, candidate: 1, leader: 2 };
const DISCONNECTED = 0;
const CONNECTED = 2;

/**
 * `GET /admin/status` (course assignment 000): this server's state under PySyncObj's field names, plus extra fields.
 */
export class AdminStatus implements Route {
  readonly needs = { 'GET /admin/status': 'status' } as const;

  constructor(private readonly cluster: ClusterService) {}

  matches(path: string): boolean {
    return path === '/admin/status';
  }

  handle(call: HttpCall, principal: Principal): void {
    if (call.isRead)
      this.answer(call, { principal, caller: call }).catch((error: unknown) => answerError(call, error));
    else call.text(405, 'The status is read with GET.', { Allow: 'GET, HEAD' });
  }

  private async answer(call: HttpCall, context: RequestContext): Promise<void> {
    sendJson(
      call,
      200,
      adminStatus(this.cluster.status(context), await this.cluster.connectedPeers(context)),
    );
  }
}

/** The first fields match PySyncObj's `getStatus`. `leader` is null when none is known. */
function adminStatus(
  source: StatusSource,
  connected: ReadonlySet<number>,
): Readonly<Record<string, unknown>> {
  const { id, members, version } = source;
  const status = source.node.status;
  const { files, keys, sessions, stateBytes, stateBytesMax } = source.counts();
  const { core, lifecycle, lastApplied } = status;
  const partners = members.servers.filter((server) => server.id !== id);
  const voters = votersOf(members.configuration);
  const leader = core.leader === null ? null : addressOrNothing(members.addressOf(core.leader));
  return {
    version,
    revision: '',
    self: addressOrNothing(members.addressOf(id)),
    state: STATES[core.role],
    leader,
    partner_nodes_count: partners.length,
    ...fieldPerServer(partners, 'partner_node_status_server_', (partner) =>
      connected.has(partner) ? CONNECTED : DISCONNECTED,
    ),
    readonly_nodes_count: 0,
    log_len: core.lastIndex - core.firstIndex + 1,
    last_applied: lastApplied,
    commit_idx: core.commitIndex,
    raft_term: core.term,
    next_node_idx_count: core.peers.length,
    ...fieldPerPeer(source, 'next_node_idx_server_', status, ({ nextIndex }) => nextIndex),
    match_idx_count: core.peers.length,
    ...fieldPerPeer(source, 'match_idx_server_', status, ({ matchIndex }) => matchIndex),
    leader_commit_idx: core.commitIndex,
    uptime: source.uptimeSeconds(),
    self_code_version: 0,
    enabled_code_version: 0,
    id,
    role: core.role,
    lifecycle,
    crashed: source.node.isCrashed,
    voted_for: core.votedFor,
    last_log_idx: core.lastIndex,
    snapshot_idx: core.snapshotIndex,
    waiting_calls: status.waitingCalls,
    unreachable_from: status.unreachableFrom,
    files,
    keys,
    sessions,
    state_bytes: stateBytes,
    state_bytes_max: stateBytesMax,
    cluster: core.cluster,
    standing: core.standing,
    learners: core.learners,
    estranged: mismatchesOf(core, source.misconfiguredPeers),
    configuration_idx: core.configuration.index,
    members: members.list,
    explanation: explanation(
      status,
      leader,
      voters.filter((each) => each === id || connected.has(each)).length,
      voters.length,
    ),
  };
}

function fieldPerServer(
  servers: readonly LeaderAddress[],
  prefix: string,
  valueOf: (id: number) => number,
): Readonly<Record<string, number>> {
  return Object.fromEntries(
    servers.map((server) => [`${prefix}${addressOrNothing(server)}`, valueOf(server.id)]),
  );
}

/** Only a leader has per-peer fields, as in PySyncObj. */
function fieldPerPeer(
  { members }: StatusSource,
  prefix: string,
  { core }: NodeStatus,
  valueOf: (peer: NodeStatus['core']['peers'][number]) => number,
): Readonly<Record<string, number>> {
  return Object.fromEntries(
    core.peers.map((peer) => [`${prefix}${addressOrNothing(members.addressOf(peer.id))}`, valueOf(peer)]),
  );
}

/** Explains in prose which server is the leader, and whether there can be several. */
function explanation(
  { core, lifecycle, unreachableFrom }: NodeStatus,
  leader: string | null,
  reached: number,
  servers: number,
): string {
  const { term, role } = core;
  if (lifecycle !== 'running')
    return `This server is ${lifecycle} and takes no part; its last term was ${term}.`;
  const majority = majorityOf(servers);
  const cutOff = unreachableFrom.length === 0 ? '' : `This server is ${cutOffText(unreachableFrom)}. `;
  if (reached < majority)
    return (
      `${cutOff}This server reaches ${reached} of ${servers} servers, itself included, and a majority of ${majority} is needed: ` +
      'among these nobody can be elected, and nothing be written or read. If the others are up, they may have a leader. ' +
      `The term stays ${term}: a server asks first whether it could win, and raises it only then.`
    );
  const who =
    role === 'leader'
      ? `This server leads term ${term}.`
      : `${leader === null ? 'This server knows of no leader' : `${leader} leads`} in term ${term}.`;
  return (
    `${cutOff}${who} A term has at most one leader, because a server votes once per term and a leader needs the votes of a ` +
    'majority. A server that was cut off may still call itself the leader of an earlier term, but it reaches no majority ' +
    'and so can neither commit nor answer a read.'
  );
}
