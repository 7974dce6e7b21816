import type { Leader } from './leader.js';
import type { LeadershipTransferFailure, OutputDraft, Proposal } from './output.js';
import type { Progress } from './progress.js';
import type { Roles } from './roles.js';
import type { RaftState } from './state.js';
import type { HeartbeatResponse, NodeId } from './types.js';

/**
 * Leadership transfer to another voter (dissertation, section 3.10). Safety never depends on it: the target wins an
 * ordinary election, except that the election starts early and voters do not apply leader stickiness.
 *
 *     leader      holds back new proposals and checks which followers are reachable
 *     leader      once all writes are answered and a voter has caught up, sends TimeoutNow (a `handOver` heartbeat)
 *     target      requests pre-votes, then votes, with `isHandedOver`
 *     leader      votes and steps down; rejects the held proposals with a hint to the new leader
 *
 * No write is therefore left with an unknown outcome. In the dissertation the target skips the pre-vote. Here it does
 * not, because a transfer request that arrives late, or that the voters do not understand, would depose the leader
 * without electing another.
 *
 * After the minimum election timeout, or as soon as no server can take over, the transfer is aborted: the held
 * proposals are appended to the log and this server remains leader.
 */
export class LeadershipTransfer {
  isOver = false;
  private readonly held: Proposal[] = [];
  /** Rejections that are delayed until the target is elected, so that they can name the new leader. */
  private readonly refused: OutputDraft['dropped'] = [];
  /** Servers that answered the transfer request but started no election: older versions, or unable to campaign. */
  private readonly declined = new Set<NodeId>();
  /**
   * The read rounds at the start of the transfer and at the last transfer request. A response that echoes such a round
   * was sent after that point.
   */
  private readonly firstRound: number;
  private transferRound: number | null = null;
  private elapsed = 0;

  /**
   * @param to the requested target, or null for the first voter that is ready
   * @param isShuttingDown whether this server is shutting down after the transfer
   */
  constructor(
    private readonly state: RaftState,
    private readonly roles: Pick<Roles, 'leader'>,
    private readonly leader: Leader,
    private readonly to: NodeId | null,
    private readonly isShuttingDown: boolean,
  ) {
    this.firstRound = leader.reads.nextRound();
    leader.contactAll();
  }

  hold(proposals: readonly Proposal[]): void {
    for (const proposal of proposals) this.held.push(proposal);
  }

  /** Resends the transfer request once per heartbeat interval, in case it was lost. */
  tick(): void {
    this.elapsed += 1;
    const isDue = this.elapsed % this.state.config.heartbeatTicks === 0;
    if (isDue && this.isLeading) this.leader.requestTransferTo(this.leader.successor);
  }

  handleResponse({ from, readRound, takesOver }: HeartbeatResponse): void {
    const isAnswer = from === this.leader.successor && readRound >= (this.transferRound ?? Infinity);
    if (isAnswer && takesOver !== true) this.declined.add(from);
  }

  /** Runs after each step. */
  advance(): void {
    if (this.isLeading) this.findSuccessor();
    else this.awaitElection();
  }

  private get isLeading(): boolean {
    return this.roles.leader === this.leader;
  }

  private get isOverdue(): boolean {
    return this.elapsed >= this.state.config.electionMinTicks;
  }

  private findSuccessor(): void {
    const { leader } = this;
    const voters = [...leader.followers].filter(([, each]) => each.isVoter && this.isPresent(each));
    const eligible = voters.filter(([peer]) => peer === (this.to ?? peer) && !this.declined.has(peer));
    if (!this.isMajority(voters)) this.abortTransfer('noMajority');
    else if (eligible.length === 0 || !this.wouldKeepQuorum(voters)) this.abortTransfer(this.noTargetReason);
    else if (this.isOverdue) this.abortTransfer(leader.successor === null ? 'notCaughtUp' : 'notElected');
    else if (!eligible.some(([peer]) => peer === leader.successor)) {
      const hasMajority = this.wouldKeepQuorum(voters.filter(([, each]) => this.hasAnswered(each)));
      const [ready] = eligible.find(([, each]) => this.hasAnswered(each) && this.hasFullLog(each)) ?? [];
      this.requestTransferTo(hasMajority && leader.hasAnsweredAllWrites ? ready : undefined);
    }
  }

  private isMajority(followers: readonly unknown[]): boolean {
    return followers.length + 1 >= this.state.majority;
  }

  /** Whether the new leader would have a quorum. Without one it could not commit, and its clients would block. */
  private wouldKeepQuorum(followers: readonly unknown[]): boolean {
    return this.isShuttingDown ? followers.length >= this.state.majority : this.isMajority(followers);
  }

  private hasAnswered({ ackedRound }: Progress): boolean {
    return ackedRound >= this.firstRound;
  }

  private hasFullLog({ matchIndex }: Progress): boolean {
    return matchIndex === this.state.log.lastIndex;
  }

  /**
   * Whether a follower is reachable. A failed append pauses a follower, but one that is catching up may also be paused
   * by its disk or by a snapshot.
   */
  private isPresent(follower: Progress): boolean {
    if (follower.silentTicks >= this.state.config.electionMinTicks) return false;
    return !follower.isPaused || (this.hasAnswered(follower) && !this.hasFullLog(follower));
  }

  private get noTargetReason(): LeadershipTransferFailure {
    if (this.declined.size > 0) return 'declined';
    return this.to !== null && this.leader.followers.get(this.to)?.isVoter === false ? 'learner' : 'absent';
  }

  private requestTransferTo(successor: NodeId | undefined): void {
    const { state, leader } = this;
    if (successor !== undefined) {
      this.transferRound = leader.reads.nextRound();
      state.trace({ kind: 'handOver', term: state.term, successor });
    }
    leader.requestTransferTo(successor ?? null);
  }

  private abortTransfer(failure: LeadershipTransferFailure): void {
    const { leader } = this;
    this.end(failure);
    leader.requestTransferTo(null);
    // A server without this entry cannot win a pre-vote, which invalidates any transfer request still in flight.
    if (this.transferRound !== null) leader.append('noop', '', 'commit');
    for (const proposal of this.held) leader.propose(proposal);
    leader.advance();
  }

  private awaitElection(): void {
    const { draft, leaderId } = this.state;
    for (const { request } of this.held.splice(0))
      this.refused.push({ request, reason: 'notLeader', leader: null });
    for (const refusal of draft.dropped.splice(0)) this.refused.push(refusal);
    if (leaderId === null && this.transferRound !== null && !this.isOverdue) return;
    for (const refusal of this.refused) draft.dropped.push({ ...refusal, leader: leaderId });
    this.end(leaderId === null ? 'notElected' : null);
  }

  private end(failure: LeadershipTransferFailure | null): void {
    const { draft, leaderId } = this.state;
    this.isOver = true;
    draft.leadershipTransferResult = {
      leader: leaderId,
      successor: this.leader.successor ?? this.to,
      failure,
    };
  }
}
