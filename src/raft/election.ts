import { isBetween } from './config.js';
import { Survey } from './inMemory/survey.js';
import { votersOf } from './membership/configuration.js';
import type { Membership } from './membership/membership.js';
import type { CampaignCause, VoteRefusal } from './output.js';
import type { Candidacy, Roles } from './roles.js';
import type { RaftState } from './state.js';
import type {
  EntryId,
  Message,
  NodeId,
  PreVote,
  PreVoteResponse,
  RequestVote,
  RequestVoteResponse,
} from './types.js';

/** Both sides of an election (section 5.2): first the voter, then the candidate. */
export class Elections {
  /** Null unless the servers are forgetful, in which case a majority may not be enough. */
  readonly survey: Survey | null;

  constructor(
    private readonly state: RaftState,
    private readonly membership: Pick<
      Membership,
      'isVoter' | 'isAnnounced' | 'isWaiting' | 'isAddressee' | 'counts' | 'history'
    >,
    private readonly roles: Roles,
  ) {
    this.survey = membership.history && new Survey(state, membership.history);
  }

  /**
   * Leader stickiness (section 6): a server does not help to replace the leader if it is the leader or has heard from
   * one recently. Without this rule, a rejoining server could depose a leader that has blocked calls. Messages from a
   * leader that has lost its quorum do not count, so its followers may vote with the servers that it cannot reach.
   */
  private get isSticky(): boolean {
    const { state } = this;
    if (state.config.paperElections === true) return false;
    return state.role === 'leader' || state.leaderContactTicks < state.config.stickyTicks;
  }

  /** Leader stickiness does not apply to the target of a leadership transfer. */
  isStickyAgainst({ isHandedOver }: PreVote | RequestVote): boolean {
    return this.isSticky && isHandedOver !== true;
  }

  /** Whether this server started so recently that it may have voted, and forgotten the vote, before its restart. */
  private get mayHaveForgottenVote(): boolean {
    return this.state.ticksSinceStart < this.state.config.voteDelayTicks;
  }

  /** A server that is loading a snapshot votes, but could not serve as the leader. */
  private get mayCampaign(): boolean {
    return this.membership.isVoter && !this.mayHaveForgottenVote && !this.state.isLoading;
  }

  /** Figure 2, RequestVote 2: at most one vote per term, and only for a log that is at least as up-to-date. */
  handleRequestVote(request: RequestVote): void {
    const { state } = this;
    const refusal = this.whyNoVote(request);
    if (refusal === null) {
      if (state.votedFor === null) state.setHardState(state.term, request.from);
      state.electionTimer.reset();
    }
    this.answerVote(request, refusal);
  }

  private whyNoVote(request: RequestVote): VoteRefusal | null {
    const { state } = this;
    if (this.isStickyAgainst(request)) return 'leaderAlive';
    if (!this.membership.isAddressee(request)) return 'learner';
    if (state.votedFor !== null && state.votedFor !== request.from) return 'votedForOther';
    return this.commonVoteRefusal(request);
  }

  /** The answer is sent only when the vote is durable. */
  answerVote(request: RequestVote, refusal: VoteRefusal | null): void {
    const { state } = this;
    this.traceVoteDecision(request, refusal);
    state.sendAfterPersist({
      type: 'requestVoteResponse',
      from: state.id,
      to: request.from,
      term: state.term,
      granted: refusal === null,
    });
  }

  /**
   * A pre-vote is not binding: no vote is recorded and no term adopted. It only affects the staggered campaigns after
   * the loss of a leader. A server that is waiting for its election slot gives the requester two slots in which to win.
   * If two servers' slots overlap, the one with the higher id yields, to avoid a split vote.
   */
  handlePreVote(request: PreVote): void {
    const { state, roles } = this;
    const refusal = this.whyNoPreVote(request);
    const granted = refusal === null;
    this.traceVoteDecision(request, refusal);
    // A server that yields campaigns again at its next election timeout, as if it had received no response.
    if (granted && roles.preCandidacy?.isInElectionSlot === true && request.from < state.id) roles.stepDown();
    else if (granted) state.electionTimer.postpone(2 * state.config.turnTicks);
    state.send({
      type: 'preVoteResponse',
      from: state.id,
      to: request.from,
      term: granted ? request.term : state.term,
      granted,
    });
  }

  private whyNoPreVote(request: PreVote): VoteRefusal | null {
    const { state } = this;
    if (request.term <= state.term) return 'olderTerm';
    if (this.isStickyAgainst(request)) return 'leaderAlive';
    if (!this.membership.isAddressee(request)) return 'learner';
    // A higher term would waste the vote that a slow disk is still writing, and the same would happen to the next vote.
    if (state.isVoting) return 'voteBeingWritten';
    return this.commonVoteRefusal(request);
  }

  /** The reasons that hold for votes and pre-votes alike. */
  private commonVoteRefusal(request: PreVote | RequestVote): VoteRefusal | null {
    if (this.mayHaveForgottenVote) return 'startedRecently';
    if (this.state.log.isUpToDate(request.lastLogTerm, request.lastLogIndex)) return null;
    return this.membership.history?.isOtherHistory(request) === true ? null : 'olderLog';
  }

  private traceVoteDecision(request: PreVote | RequestVote, refusal: VoteRefusal | null): void {
    const { type, from, term, isHandedOver } = request;
    const ballot = type === 'requestVote' ? 'vote' : 'preVote';
    this.state.trace({
      kind: 'ballot',
      ballot,
      term,
      candidate: from,
      refusal,
      ...(isHandedOver && { isHandedOver }),
    });
  }

  /**
   * Figure 2, followers and candidates: "If election timeout elapses", a new election starts.
   *
   * @returns whether a timer has fired
   */
  tick(): boolean {
    const { state, membership } = this;
    if (this.survey !== null && this.decide()) return true;
    const hasAskedAgain = this.askAgain();
    // While its vote is being written the election cannot be decided: another campaign would only waste the term.
    if (!this.mayCampaign || state.isVoting) return hasAskedAgain;
    state.electionTimer.elapsed += 1;
    if (state.electionTimer.ticksLeft > 0 || !membership.isAnnounced) return hasAskedAgain;
    if (this.mayLeaderBePaused) return hasAskedAgain;
    this.campaign(state.electionTimer.isShortened ? 'leaderLost' : 'electionTimeout');
    return true;
  }

  /** Whether the election timeout has passed so recently that a pause of the leader would explain its silence. */
  private get mayLeaderBePaused(): boolean {
    const { leaderId, electionTimer } = this.state;
    if (leaderId === null || electionTimer.isShortened) return false;
    return -electionTimer.ticksLeft < this.state.peerPauseTicks;
  }

  /** Campaigns without waiting for the election timeout. */
  campaignNow(): void {
    if (this.state.role !== 'leader' && this.mayCampaign) this.campaign('requested');
  }

  /** @param offered the leader's last entry, if the leader is transferring leadership to this server */
  mayTakeOver(offered: EntryId | undefined): boolean {
    if (offered === undefined || !this.mayCampaign) return false;
    const { lastIndex, lastTerm, stableIndex } = this.state.log;
    return offered.term === lastTerm && offered.index === lastIndex && stableIndex === lastIndex;
  }

  /**
   * Starts the election for a leadership transfer. Like any pre-candidate, this server drops leader stickiness: if the
   * leader stops now, another server may need its vote.
   */
  takeOver(): void {
    this.state.leaderContactTicks = Infinity;
    this.campaign('handOver');
  }

  /**
   * Handles evidence from the network that the leader's process has died. This server drops leader stickiness and
   * shortens its election timeout. Servers campaign in staggered slots, in cyclic id order starting after the leader,
   * so the first has usually won before the second starts. A false alarm costs one election at most, like a spurious
   * timeout.
   */
  leaderLost(leader: NodeId): void {
    const { state } = this;
    const { id, config } = state;
    if (state.role !== 'follower' || state.leaderId !== leader) return;
    if (config.paperElections === true) return;
    state.trace({ kind: 'leaderLost', term: state.term, leader });
    state.leaderContactTicks = Number.POSITIVE_INFINITY;
    const turn = votersOf(state.configuration).filter((server) => isBetween(leader, server, id)).length;
    // The slots also apply to followers whose timeout has passed while they allowed for a pause.
    if (!state.electionTimer.isShortened) state.electionTimer.timeout += state.peerPauseTicks;
    state.electionTimer.shorten(turn * config.turnTicks);
  }

  /** Asks for pre-votes; the only voter of a cluster becomes a candidate directly. */
  private campaign(cause: CampaignCause): void {
    if (this.membership.isWaiting) return;
    const { state } = this;
    const silentTicks = state.leaderHeardAt === null ? null : state.ticksSinceStart - state.leaderHeardAt;
    state.trace({ kind: 'campaign', term: state.term, cause, silentTicks });
    this.survey?.beginRound();
    const { preVotes } = this.roles.becomePreCandidate(state.electionTimer.isShortened, cause === 'handOver');
    if (state.config.paperElections === true || preVotes.size >= state.majority) this.startElection();
    else for (const to of this.otherVoters) this.ask('preVote', to, state.term + 1);
  }

  /** A refusal of a higher term has been adopted before this is called, and has ended the pre-candidacy. */
  handlePreVoteResponse(response: PreVoteResponse): void {
    const { state } = this;
    const { preCandidacy } = this.roles;
    if (preCandidacy === null || !response.granted || response.term !== state.term + 1) return;
    if (!this.membership.counts(response.from, response.sender)) return;
    preCandidacy.preVotes.add(response.from);
    this.countPreVotes();
  }

  private countPreVotes(): boolean {
    const { preCandidacy } = this.roles;
    if (preCandidacy === null || !this.membership.isVoter || !this.areEnough(preCandidacy.preVotes))
      return false;
    this.startElection();
    return true;
  }

  private areEnough(votes: ReadonlySet<NodeId>): boolean {
    return votes.size >= this.state.majority && this.survey?.permits(votes) !== false;
  }

  /**
   * Among forgetful servers, a refusal, a failure or the passing of time can decide a campaign too.
   *
   * @returns whether the role has changed
   */
  decide(): boolean {
    return this.countVotes() || this.countPreVotes();
  }

  /** Call for each message from a peer, whatever its term. @param isAccepted whether its sender belongs to this cluster */
  noteAnswer({ type, from, log }: Message, isAccepted: boolean): void {
    if (type !== 'preVoteResponse' && type !== 'requestVoteResponse' && type !== 'refusal') return;
    if (isAccepted) this.survey?.answered(from, log);
    else this.survey?.failed(from);
  }

  /** Call before a higher term is adopted. */
  noteHigherTerm({ type }: Message): void {
    const { survey, state } = this;
    survey?.resetPatience();
    // Others may be yielding to this server, so it asks again at once, in the right term.
    if (survey !== null && state.role === 'preCandidate' && type === 'preVoteResponse')
      state.electionTimer.elapsed = state.electionTimer.timeout;
  }

  /**
   * Figure 2, candidates: "Send RequestVote RPCs to all other servers". The requests are sent immediately, while the
   * candidate's own vote is written: on slow disks both syncs take place at the same time.
   */
  private startElection(): void {
    this.roles.becomeCandidate();
    this.survey?.forgetLogs();
    for (const to of this.otherVoters) this.ask('requestVote', to, this.state.term);
  }

  private get otherVoters(): NodeId[] {
    return votersOf(this.state.configuration).filter((id) => id !== this.state.id);
  }

  private ask(type: 'preVote' | 'requestVote', to: NodeId, term: number): void {
    const { id, log } = this.state;
    const request = { type, from: id, to, term, lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm };
    const campaign = type === 'preVote' ? this.roles.preCandidacy : this.roles.candidacy;
    this.state.send(campaign?.isHandedOver === true ? { ...request, isHandedOver: true } : request);
  }

  /**
   * The candidacy of this term while the server stands for election, though it may already be asking for pre-votes for
   * the next term.
   */
  private get candidacy(): Candidacy | null {
    return this.state.role === 'follower' ? null : this.roles.candidacy;
  }

  handleRequestVoteResponse(response: RequestVoteResponse): void {
    if (response.granted && this.membership.counts(response.from, response.sender)) this.count(response.from);
  }

  /**
   * A batch is durable. A candidate's own vote counts only from then on: a server that forgot it could lead the same
   * term again after a restart.
   */
  persisted(): void {
    if (!this.state.isVoting) this.count(this.state.id);
  }

  private count(voter: NodeId): void {
    this.candidacy?.votes.add(voter);
    this.countVotes();
  }

  /** Figure 2, candidates: "If votes received from majority of servers: become leader". */
  private countVotes(): boolean {
    const { state } = this;
    const votes = this.candidacy?.votes;
    if (votes?.has(state.id) !== true || !this.mayCampaign || !this.areEnough(votes)) return false;
    state.trace({ kind: 'elected', term: state.term, votes: [...votes].sort((a, b) => a - b) });
    this.survey?.resetPatience();
    this.roles.becomeLeader();
    return true;
  }

  /** A request to `peer`, or its answer, was lost. */
  unreachable(peer: NodeId): void {
    this.candidacy?.unanswered.add(peer);
    this.survey?.failed(peer);
  }

  /**
   * Retries lost vote requests once per heartbeat interval (section 5.1). A vote waits for the voter's disk, and the
   * response is lost if the connection breaks in the meantime. Without retries, every broken connection would cost a
   * term on slow disks.
   *
   * @returns whether a request was sent
   */
  private askAgain(): boolean {
    const { state, candidacy } = this;
    if (candidacy === null || candidacy.unanswered.size === 0) return false;
    candidacy.retryElapsed += 1;
    if (candidacy.retryElapsed < state.config.heartbeatTicks) return false;
    candidacy.retryElapsed = 0;
    state.trace({ kind: 'votesAskedAgain', term: state.term, peers: [...candidacy.unanswered] });
    for (const to of candidacy.unanswered) this.ask('requestVote', to, state.term);
    candidacy.unanswered.clear();
    return true;
  }
}
