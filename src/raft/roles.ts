import type { Follower } from './follower.js';
import { Leader } from './leader.js';
import type { Membership } from './membership/membership.js';
import type { RaftState } from './state.js';
import { InvariantViolation, type LeaderRequest, type NodeId, type Role } from './types.js';

/** The state of a pre-candidate. */
interface PreCandidacy {
  /** The servers that granted a pre-vote. A set: a voter counts once. */
  readonly preVotes: Set<NodeId>;
  /** Whether this server is campaigning in its election slot after the loss of the leader. */
  readonly isInElectionSlot: boolean;
  /** Whether this campaign is part of a leadership transfer. */
  readonly isHandedOver: boolean;
}

/**
 * The state of a server that has voted for itself in the current term. It outlasts a return to pre-candidacy: a vote
 * that a slow disk delays still counts in its term.
 */
export interface Candidacy {
  /** The servers that voted for this one, itself included once its vote is durable. */
  readonly votes: Set<NodeId>;
  /** The servers that could not be reached, or whose response was lost. */
  readonly unanswered: Set<NodeId>;
  /** Ticks since they were last asked. */
  retryElapsed: number;
  readonly isHandedOver: boolean;
}

/** The only changes of role (figure 4). Each creates the state of the new role, and drops that of the old one. */
export class Roles {
  leader: Leader | null = null;
  preCandidacy: PreCandidacy | null = null;
  candidacy: Candidacy | null = null;

  constructor(
    private readonly state: RaftState,
    private readonly membership: Membership,
    private readonly follower: Follower,
  ) {}

  /** A higher term is always adopted here; a vote of the old term does not bind in the new one. */
  becomeFollower(term: number, leaderId: NodeId | null): void {
    const { state } = this;
    if (state.role === 'follower' && state.term === term && state.leaderId === leaderId) return;
    if (term > state.term) {
      state.setHardState(term, null);
      this.candidacy = null;
    }
    if (state.role === 'leader') state.electionTimer.reset();
    if (leaderId !== null) {
      // The term has a leader: votes of this term cannot elect another one.
      this.candidacy?.votes.clear();
      this.candidacy?.unanswered.clear();
    }
    this.enter('follower', leaderId);
  }

  /** Gives up leading or campaigning within the current term. */
  stepDown(): void {
    if (this.state.role !== 'follower') this.becomeFollower(this.state.term, null);
  }

  /** Votes that were requested under one configuration must not be counted under another. */
  abandonCampaign(): void {
    this.candidacy = null;
    if (this.leader === null) this.stepDown();
  }

  /**
   * Figure 2, candidates: "If AppendEntries RPC received from new leader: convert to follower"; for followers it
   * restarts the election timer. Heartbeats and chunks of a snapshot count, too.
   *
   * A leader that has lost its quorum is still followed, so that its clients can keep waiting, but leader stickiness
   * does not apply: the election timer keeps running, and a campaign in progress continues. Otherwise a leader that
   * reaches only a few servers would keep them from electing a new leader together with the servers that it cannot
   * reach.
   *
   * @returns whether leader stickiness applies
   */
  heardFromLeader(request: LeaderRequest): boolean {
    const { state } = this;
    // The paper makes no such distinction.
    const hasQuorum = request.hasQuorum || state.config.paperElections === true;
    if (!hasQuorum && state.role === 'preCandidate') return false;
    // A leader still confirms reads during a leadership transfer. Only new entries show that it has aborted the
    // transfer.
    if (this.preCandidacy?.isHandedOver === true && !hasEntries(request)) return false;
    this.becomeFollower(request.term, request.from);
    if (!hasQuorum) return false;
    state.leaderContactTicks = 0;
    state.leaderHeardAt = state.ticksSinceStart;
    state.electionTimer.reset();
    return true;
  }

  /**
   * Polls the others before raising the term, so that a server that cannot win does no harm (dissertation, section
   * 9.6).
   */
  becomePreCandidate(isInElectionSlot: boolean, isHandedOver: boolean): PreCandidacy {
    const { state } = this;
    this.require('preCandidate', ['follower', 'preCandidate', 'candidate']);
    state.electionTimer.reset();
    this.enter('preCandidate', null);
    this.preCandidacy = { preVotes: new Set([state.id]), isInElectionSlot, isHandedOver };
    return this.preCandidacy;
  }

  /** Figure 2, candidates: "Increment currentTerm, vote for self, reset election timer". */
  becomeCandidate(): void {
    const { state } = this;
    this.require('candidate', ['preCandidate']);
    const isHandedOver = this.preCandidacy?.isHandedOver === true;
    state.setHardState(state.term + 1, state.id);
    state.electionTimer.reset();
    this.enter('candidate', null);
    this.candidacy = { votes: new Set(), unanswered: new Set(), retryElapsed: 0, isHandedOver };
  }

  /**
   * The new leader appends an entry, through which all earlier ones become committed and its commit index becomes
   * trustworthy for reads (section 8).
   */
  becomeLeader(): void {
    const { state, membership } = this;
    // A vote may come so late that its candidate is already asking for pre-votes for the next term.
    this.require('leader', ['candidate', 'preCandidate']);
    this.enter('leader', state.id);
    // A server leads each term at most once; otherwise late responses from the first time could confirm later reads.
    this.candidacy = null;
    this.follower.forgetPartialSnapshot();
    membership.rollback.isRecognised = true;
    this.leader = new Leader(state, membership, state.log.lastIndex + 1);
    const bootstrap = membership.bootstrapConfiguration();
    if (bootstrap !== undefined) this.leader.append('configuration', JSON.stringify(bootstrap));
    const { lastIndex } = state.log;
    // The successor of a leader that failed during the bootstrap may have received the first entry alone.
    const isBootstrap = lastIndex === 1 && membership.isConfigured && state.snapshot === null;
    const lastCommand = state.log.entryAt(lastIndex)?.command;
    const commands =
      state.config.openingCommands?.({ isBootstrap, isEmpty: lastIndex === 0, lastCommand }) ?? [];
    membership.history?.lead(commands[0]);
    for (const command of commands) this.leader.append('command', command);
    if (bootstrap === undefined && commands.length === 0) this.leader.append('noop', '');
  }

  private enter(role: Role, leaderId: NodeId | null): void {
    const { state } = this;
    const { leader } = this;
    for (const request of leader === null
      ? []
      : [...leader.reads.takeAll(), ...leader.changes.takeRequests()])
      state.draft.dropped.push({ request, reason: 'notLeader', leader: leaderId });
    this.leader = null;
    this.preCandidacy = null;
    state.role = role;
    state.leaderId = leaderId;
    state.draft.role = { role, term: state.term, leader: leaderId };
    state.trace({ kind: 'role', ...state.draft.role });
  }

  /** @throws InvariantViolation for a change of role that neither figure 4 nor the pre-vote extension allows */
  private require(next: Role, from: readonly Role[]): void {
    const { role, term } = this.state;
    if (!from.includes(role)) throw new InvariantViolation(`a ${role} became ${next} in term ${term}`);
  }
}

function hasEntries(request: LeaderRequest): boolean {
  return request.type === 'appendEntries' ? request.entries.length > 0 : request.type === 'installSnapshot';
}
