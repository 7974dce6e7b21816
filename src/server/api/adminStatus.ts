import { majorityOf } from '../../raft/config.js';
import { votersOf } from '../../raft/membership/configuration.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { addressOf } from '../../wire/net/connections.js';
import { type LeaderAddress, cutOffText } from '../../protocol/errors.js';
import { mismatchesOf } from '../../node/peerProblems.js';
import type { TracedEvent } from '../../node/traceRing.js';
import type { NodeStatus } from '../../node/nodeOptions.js';
import type { RaftNode } from '../../node/raftNode.js';
import type { Role } from '../../raft/types.js';
import type { XmlRpcValue } from '../../wire/xmlrpc/index.js';
import type { SlowDisks } from '../health/slowDisks.js';
import type { Members } from '../peers/members.js';
import type { StateChecksum } from '../stateMachine/stateChecksums.js';
import { sendJson } from './jsonCall.js';
import type { Route } from './apis.js';

/** How PySyncObj numbers the roles. */
const STATES: Readonly<Record<Role, 0 | 1 | 2>> = { follower: 0, preCandidate: 1, candidate: 1, leader: 2 };
const DISCONNECTED = 0;
const CONNECTED = 2;

/**
 * `GET /admin/status` (course assignment 000): this server's state under PySyncObj's field names, plus extra fields.
 */
export class AdminStatus implements Route {
  readonly needs = { 'GET /admin/status': 'read' } as const;

  /** @param pingPeer whether another server answers; followers have no other way to know this about each other */
  constructor(
    private readonly source: StatusSource,
    private readonly pingPeer: (server: number) => Promise<boolean>,
  ) {}

  matches(path: string): boolean {
    return path === '/admin/status';
  }

  handle(call: HttpCall): void {
    if (call.isRead) void this.answer(call);
    else call.text(405, 'The status is read with GET.', { Allow: 'GET, HEAD' });
  }

  private async answer(call: HttpCall): Promise<void> {
    sendJson(call, 200, adminStatus(this.source, await connectedOf(this.source, this.pingPeer)));
  }
}

/** The ids of the other servers that answer, excluding those cut off by `makeUnreachableFrom`. */
async function connectedOf(
  { members, node }: StatusSource,
  pingPeer: (server: number) => Promise<boolean>,
): Promise<ReadonlySet<number>> {
  // A crashed server reaches no peer.
  if (node.isCrashed) return new Set();
  const { unreachableFrom } = node.status;
  const answers = await Promise.all(
    members.peers.map(async (other) =>
      !unreachableFrom.includes(other) && (await pingPeer(other)) ? [other] : [],
    ),
  );
  return new Set(answers.flat());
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

/** How much the state machine holds. */
export interface StateCounts {
  readonly files: number;
  readonly keys: number;
  /** Clients whose last request is remembered. */
  readonly sessions: number;
  /** Approximate memory used by files and keys, and the limit that this server enforces as leader, in bytes. */
  readonly stateBytes: number;
  readonly stateBytesMax: number;
}

/** The feature levels of a server and its cluster, and the checksums used to compare its state with other servers'. */
interface LevelStatus {
  readonly programLevel: number;
  readonly clusterLevel: number;
  /**
   * Only a leader reports these two, during a rolling upgrade or when raising the level is overdue. Otherwise they are
   * empty and -1.
   */
  readonly levelHeldBackBy: readonly number[];
  readonly levelRisesInSeconds: number;
  readonly resultSums: readonly StateChecksum[];
}

/** The source of a status. */
export interface StatusSource {
  readonly id: number;
  readonly members: Members;
  readonly node: Pick<RaftNode<unknown>, 'status' | 'isCrashed'>;
  /** The ids claimed by servers that have another cluster file and send messages to this one. */
  readonly misconfiguredPeers: ReadonlySet<number>;
  /** The peers that this server cannot call because of a certificate or a token, with the reason. */
  readonly deniedCalls?: ReadonlyMap<number, string>;
  /** See `BootstrapGuard.reason`. */
  readonly whyNoBootstrap?: () => string | undefined;
  readonly slowDisks?: SlowDisks;
  readonly tickMs: number;
  readonly bodyBytesMax: number;
  readonly version: string;
  counts(): StateCounts;
  levels(): LevelStatus;
  /** Seconds since the process started. */
  uptimeSeconds(): number;
}

/**
 * The status of one server as an XML-RPC struct. Integers throughout; -1 stands for "not known" (leader, vote)
 * and "never" (last contact). `peers` is filled in by the leader alone.
 */
export function statusStruct(source: StatusSource): XmlRpcValue {
  const { id, members, node, tickMs, version } = source;
  const { core, lifecycle, lastApplied, waitingCalls, unreachableFrom } = node.status;
  const { resultSums, ...levels } = source.levels();
  const peers = core.peers.map((peer) =>
    struct({
      id: peer.id,
      address: addressOrNothing(members.addressOf(peer.id)),
      matchIndex: peer.matchIndex,
      nextIndex: peer.nextIndex,
      lastContactMs: peer.contactTicks === undefined ? -1 : peer.contactTicks * tickMs,
    }),
  );
  return struct({
    id,
    address: addressOrNothing(members.addressOf(id)),
    role: core.role,
    crashed: node.isCrashed,
    lifecycle,
    term: core.term,
    leader: core.leader ?? -1,
    hasQuorum: core.hasQuorum,
    votedFor: core.votedFor ?? -1,
    commitIndex: core.commitIndex,
    lastApplied,
    lastIndex: core.lastIndex,
    snapshotIndex: core.snapshotIndex,
    logLength: core.lastIndex - core.firstIndex + 1,
    waitingCalls,
    unreachableFrom,
    cluster: core.cluster ?? '',
    standing: core.standing ?? '',
    ...(core.isWaiting ? { isJoining: true } : {}),
    learners: [...core.learners],
    configurationIndex: core.configuration.index,
    members: members.list.map((member) => struct({ ...member })),
    estranged: mismatchesOf(core, source.misconfiguredPeers).map(struct),
    ...source.counts(),
    bodyBytesMax: source.bodyBytesMax,
    ...levels,
    resultSums: resultSums.map(({ index, crc }) => struct({ index, crc })),
    uptimeSeconds: source.uptimeSeconds(),
    version,
    peers,
  });
}

/** An event of the trace as an XML-RPC struct. */
export function traceStruct({ atMs, kind, text }: TracedEvent): XmlRpcValue {
  return struct({ time: new Date(atMs).toISOString(), kind, text });
}

export function struct(members: Readonly<Record<string, XmlRpcValue>>): XmlRpcValue {
  return new Map(Object.entries(members));
}

/** The address of a server, empty for an unknown one. */
function addressOrNothing(server: LeaderAddress | undefined): string {
  return server === undefined ? '' : addressOf(server);
}
