import { nothingStored } from '../../../src/driver/storage.js';
import { defaultRaftConfig } from '../../../src/raft/config.js';
import { Leader } from '../../../src/raft/leader.js';
import type { Membership } from '../../../src/raft/membership/membership.js';
import type { RaftState } from '../../../src/raft/state.js';
import type { Entry, Identity, NodeId } from '../../../src/raft/types.js';
import type { Safety } from '../../sim/safety.js';
import { type DiskBehaviour, DiskLog, type SimDisk } from '../../sim/simDisk.js';
import type { VirtualTime } from '../../sim/simHost.js';
import type { SimProcess, SimServer, SimServerSettings } from '../../sim/simServer.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import type { CallLog } from './calls.js';
import type { Wire } from './wire.js';
import type { StartServer, Start } from '../../../src/protocol/pageLinks.js';

/** `shipped`: the servers as they are delivered. `paper`: elections and answers as in figure 2 of the paper. */
export type Mode = 'shipped' | 'paper';

/** All that decides a world, but for what its user does. */
export interface WorldSetup {
  readonly seed: number;
  readonly servers: number;
  readonly mode: Mode;
  /** A bug that is planted in every server, by its id. @default none */
  readonly bug?: string;
  /** Whether a leader that should not have been elected keeps running, to show the harm. @default it is halted */
  readonly sparesLeader?: true;
  /** Entries after which a server takes a snapshot. @default none is taken */
  readonly snapshotEvery?: number;
  /** @default new servers with empty disks */
  readonly start?: Start;
}

export const TICK_MS = 10;
/** Clocks differ by this share at most, so that no two servers tick at the same moment for long. */
export const CLOCK_SKEW = 0.01;
const SESSIONS_MAX = 100;
const WAITING_CALLS_MAX = 100;

/**
 * A server that is stopped keeps its newest entry, as the exercises have it. Some bugs can only be
 * seen when a write is lost with its process. As on a quick disk, a leader stores an entry before it sends it, which is
 * easier to follow.
 */
export function diskOf({ bug }: WorldSetup): DiskBehaviour {
  return { writeMinMs: 4, writeMaxMs: 12, finishesWrites: bug === undefined, isSlow: false };
}

/** The same world without its bug, at its beginning. */
export function withoutBug({ seed, servers, mode }: WorldSetup): WorldSetup {
  return { seed, servers, mode };
}

/** The settings that all servers of a world have. */
export function settingsOf(
  { servers, mode, snapshotEvery = Infinity }: WorldSetup,
  calls: CallLog,
): SimServerSettings {
  const isPaper = mode === 'paper';
  return {
    serverCount: servers,
    raft: { ...defaultRaftConfig, paperElections: isPaper, tailEntriesMax: 0 },
    tickMs: TICK_MS,
    deferredTicksMax: 0,
    electionMinTicks: defaultRaftConfig.electionMinTicks,
    exchange: { timeoutMs: 500 },
    waitingCallsMax: WAITING_CALLS_MAX,
    snapshots: { entriesMax: snapshotEvery, chunkChars: 1000, bytesMax: Number.POSITIVE_INFINITY },
    sessionsMax: SESSIONS_MAX,
    replyAfter: isPaper ? 'commit' : 'majority',
    calls: calls.events,
  };
}

/** Simulated milliseconds per millisecond. */
export const speeds = [0.02, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10] as const;
export type Speed = (typeof speeds)[number];

/** The longest piece of a snapshot; that of an empty state has one. */
const CHUNK_CHARS = 1000;

/** Marks an identity until {@link writeAtFirstCommit} replaces it. */
const NOTHING_COMMITTED = { 0: '' };

/** The parts of a world that have a start. */
interface StartedWorld {
  readonly time: VirtualTime;
  readonly network: Wire;
  readonly safety: Safety;
  readonly servers: readonly SimServer[];
}

/** Fills the disks, starts the servers that run, and lets leaders lead, before anything else happens. */
export function beginWith(start: Start, { time, network, safety, servers }: StartedWorld): void {
  safety.beginsWith(committedAt(start), Math.max(...start.servers.map(({ term }) => term)));
  for (const server of servers) {
    fillDisk(server.disk, server.id, start);
    if (serverIn(start, server.id).condition !== 'stopped') server.start();
  }
  // The state machines are loaded in pieces.
  const isLoading = ({ process }: SimServer): boolean => process?.node.status.lifecycle === 'starting';
  while (servers.some(isLoading)) time.step(Number.POSITIVE_INFINITY);
  for (const { id, process } of servers) {
    const { condition, leads, deafTo } = serverIn(start, id);
    for (const other of deafTo) network.change({ kind: 'cut', from: other, to: id });
    if (condition === 'crashed') process?.node.crash();
    // A server that is alone has begun to elect itself already.
    else if (leads && process !== undefined && servers.length > 1) process.host.perform(() => lead(process));
  }
}

/** The entries that are committed at the start. */
function committedAt({ servers }: Start): readonly Entry[] {
  const [most] = [...servers].sort((a, b) => b.commitIndex - a.commitIndex);
  return most?.log.slice(0, most.commitIndex) ?? [];
}

/** The disk of a server. Its commit index is that of a snapshot, beside the whole log: there its process begins. */
function fillDisk(disk: SimDisk, id: NodeId, start: Start): void {
  const { term, votedFor, commitIndex, isLearner, log } = serverIn(start, id);
  const last = log[commitIndex - 1];
  disk.putBack({
    hardState: { term, votedFor },
    identity: start.servers.some((server) => server.log.length > 0)
      ? identityOf(id, isLearner)
      : unusedIdentityOf(id),
    snapshot: last === undefined ? null : { last: { term: last.term, index: last.index }, chunks: noState() },
    log: DiskLog.of(log),
  });
}

/** Private parts of a core. */
interface CoreParts {
  readonly state: RaftState;
  readonly membership: Membership;
  readonly roles: { leader: Leader | null; enter(role: 'leader', leaderId: NodeId): void };
}

/**
 * Makes a server the leader of its term again: a server begins as a follower, and would have to win a later term. Its log has the
 * entry that opened the term.
 */
function lead({ node }: SimProcess): void {
  const { state, membership, roles } = (node as unknown as { core: CoreParts }).core;
  const own = state.log.slice(1, state.log.lastIndex).find((entry) => entry.term === state.term);
  roles.enter('leader', state.id);
  roles.leader = new Leader(state, membership, own?.index ?? 0);
  // It contacts all others in its next tick.
  Object.assign(roles.leader, { heartbeatElapsed: state.config.heartbeatTicks });
  // This changes nothing in a leader, but ends a step, in which the role becomes known.
  node.campaign();
}

function serverIn({ servers }: Start, id: NodeId): StartServer {
  const server = servers[id];
  if (server === undefined) throw new Error(`the start has no server ${id}`);
  return server;
}

function identityOf(id: NodeId, isLearner: boolean): Identity {
  return {
    cluster: 'running',
    directory: `directory-${id}`,
    standing: isLearner ? 'learner' : 'voter',
    starts: 1,
    run: `run-${id}`,
    met: {},
    founders: {},
  };
}

function unusedIdentityOf(id: NodeId): Identity {
  return { ...identityOf(id, false), starts: 0, run: '', founders: NOTHING_COMMITTED };
}

/** Starts servers with empty logs. They know their cluster, because its bootstrap is no part of the paper's Raft. */
export function beginEmpty(servers: readonly SimServer[]): void {
  for (const server of servers) {
    server.disk.putBack({ ...nothingStored, identity: unusedIdentityOf(server.id), log: DiskLog.of([]) });
    server.start();
  }
}

/**
 * Makes a new server write to its disk at its first commit, as one does that learns the id of its cluster. A link holds
 * only a seed and actions, so without that write the saved links would show other runs.
 */
export function writeAtFirstCommit({ node }: SimProcess): void {
  const { state, membership } = (node as unknown as { core: CoreParts }).core;
  const followCommitted = membership.followCommitted.bind(membership);
  membership.followCommitted = () => {
    followCommitted();
    if (state.commitIndex > 0 && 0 in (membership.identity?.founders ?? {}))
      membership.stored.update({ founders: {} });
  };
}

function noState(): string[] {
  const reader = new ServiceState().snapshot(CHUNK_CHARS);
  const chunks: string[] = [];
  for (let step = reader.next(); step.done !== true; step = reader.next()) chunks.push(step.value);
  return chunks;
}
