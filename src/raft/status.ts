import type { Follower } from './follower.js';
import type { Leader } from './leader.js';
import { configurationOfFile, type Configuration } from './membership/configuration.js';
import type { Membership } from './membership/membership.js';
import type { RaftState } from './state.js';
import type { NodeId, MismatchReason, Role, MemberStatus } from './types.js';

/** A leader's view of one peer. `contactTicks` is undefined while the peer has never answered this leader. */
export interface PeerStatus {
  readonly id: NodeId;
  readonly matchIndex: number;
  readonly nextIndex: number;
  readonly contactTicks: number | undefined;
  /** Whether the peer has answered without a data directory, in a cluster that has a configuration. */
  readonly isDiskless: boolean;
}

/** A core's state for operators and monitoring. `peers` is empty unless the server is the leader. */
export interface CoreStatus {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly leader: NodeId | null;
  /** The last entry that the snapshot covers; 0 without one. */
  readonly snapshotIndex: number;
  readonly firstIndex: number;
  /** The entries up to this index are only in the storage or in the snapshot. */
  readonly releasedIndex: number;
  /** The size of the later entries, which are in memory. */
  readonly heldLogBytes: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly commitIndex: number;
  readonly acknowledged: number;
  /** Whether a majority has answered this leader within the shortest election timeout; false on other servers. */
  readonly hasQuorum: boolean;
  /** The leader's commit index at this server's first contact with it; a server that has reached it is up to date. */
  readonly leaderCommit: number;
  readonly uncommittedBytes: number;
  readonly electionTimeoutTicks: number;
  /** How much of the election timeout has elapsed; does not advance on a leader. */
  readonly electionElapsedTicks: number;
  /** The member status of this server's data directory; null for an in-memory server. */
  readonly standing: MemberStatus | null;
  /** Whether this server has a new directory and is waiting to join a cluster that it has not heard from yet. */
  readonly isWaiting: boolean;
  /** The cluster id; null before bootstrap, and in memory, unless this server follows a cluster with a configuration. */
  readonly cluster: string | null;
  /** The peers that this server rejects, and why. */
  readonly mismatches: ReadonlyMap<NodeId, MismatchReason>;
  /** The configuration that counts here, committed or not. */
  readonly configuration: Configuration;
  /** The peers that have answered and do not count towards a quorum; known only to the leader. */
  readonly learners: readonly NodeId[];
  readonly peers: readonly PeerStatus[];
}

export function statusOf(
  state: RaftState,
  { cluster, standing, isWaiting, rejectedPeers }: Membership,
  follower: Follower,
  leader: Leader | null,
): CoreStatus {
  const { id, role, term, votedFor, log, commitIndex } = state;
  const followers = [...(leader?.followers ?? [])];
  const peers = followers.map(([peer, { matchIndex, nextIndex, contactTicks, directory }]) => ({
    id: peer,
    matchIndex,
    nextIndex,
    contactTicks,
    isDiskless: directory === '',
  }));
  return {
    id,
    role,
    term,
    votedFor,
    leader: state.leaderId,
    snapshotIndex: state.snapshot?.last.index ?? 0,
    firstIndex: log.firstIndex,
    releasedIndex: log.releasedIndex,
    heldLogBytes: log.heldBytes,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    commitIndex,
    acknowledged: leader?.acknowledged ?? 0,
    hasQuorum: leader?.hasQuorum ?? false,
    leaderCommit: follower.catchUpTo.index,
    uncommittedBytes: leader?.uncommittedBytes ?? 0,
    electionTimeoutTicks: state.electionTimer.timeout,
    electionElapsedTicks: state.electionTimer.elapsed,
    standing,
    isWaiting,
    cluster,
    mismatches: rejectedPeers.present(state.ticksSinceStart),
    configuration: state.configuration,
    learners: followers
      .filter(([, { isVoter, directory }]) => !isVoter && directory !== null)
      .map(([peer]) => peer),
    peers,
  };
}

/** The status of a core before its start. */
export function initialStatus(id: NodeId, servers: readonly NodeId[] = [id]): CoreStatus {
  return {
    id,
    role: 'follower',
    term: 0,
    votedFor: null,
    leader: null,
    snapshotIndex: 0,
    firstIndex: 1,
    releasedIndex: 0,
    heldLogBytes: 0,
    lastIndex: 0,
    lastTerm: 0,
    commitIndex: 0,
    acknowledged: 0,
    hasQuorum: false,
    leaderCommit: 0,
    uncommittedBytes: 0,
    electionTimeoutTicks: 0,
    electionElapsedTicks: 0,
    standing: null,
    isWaiting: false,
    cluster: null,
    mismatches: new Map(),
    configuration: configurationOfFile(servers),
    learners: [],
    peers: [],
  };
}
