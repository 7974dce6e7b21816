import type { Leader } from './leader.js';
import type { LeadershipTransferFailure, OutputDraft, Proposal } from './output.js';
import type { Progress } from './progress.js';
import type { Roles } from './roles.js';
import type { RaftState } from './state.js';
import type { HeartbeatResponse, NodeId } from './types.js';

/**
 * A leader passes its leadership to a voter (dissertation, section 3.10). Safety never depends on it: the successor wins
 * an ordinary election, which only begins early, and from which the voters do not protect the leader.
 *
 *     leader      holds new proposals back, and asks who is there
 *     leader      every write in its log has its answer, and a voter holds all entries: heartbeat with `handOver`
 *     successor   asks for pre-votes, then for votes, with `isHandedOver`
 *     leader      votes and follows; refuses the held proposals, and names the successor
 *
 * So no write is left with an unknown outcome. The dissertation's successor skips the pre-vote. Here it does not: an
 * offer that comes late, or that the voters do not understand, would depose the leader without electing another.
 *
 * After the shortest election timeout, or as soon as nobody can take over, the held proposals enter the log and the
 * leader leads on.
 */
export class LeadershipTransfer {
  isOver = false;
  private readonly held: Proposal[] = [];
  /** Refusals that wait for the successor's election, so that they can name it. */
  private readonly refused: OutputDraft['dropped'] = [];
  /** The servers that answered an offer without standing: older versions, and those that may not campaign. */
  private readonly declined = new Set<NodeId>();
  /** The read rounds in which it began and made its last offer: a response that echoes one is newer than that. */
  private readonly firstRound: number;
  private offerRound: number | null = null;
  private elapsed = 0;

  /**
   * @param to the server that was asked for; null: the first that is ready
   * @param isLeaving whether this server stops afterwards
   */
  constructor(
    private readonly state: RaftState,
    private readonly roles: Pick<Roles, 'leader'>,
    private readonly leader: Leader,
    private readonly to: NodeId | null,
    private readonly isLeaving: boolean,
  ) {
    this.firstRound = leader.reads.nextRound();
    leader.contactAll();
  }

  hold(proposals: readonly Proposal[]): void {
    for (const proposal of proposals) this.held.push(proposal);
  }

  /** The offer may have been lost: it is repeated once per heartbeat interval. */
  tick(): void {
    this.elapsed += 1;
    const isDue = this.elapsed % this.state.config.heartbeatTicks === 0;
    if (isDue && this.isLeading) this.leader.offerTo(this.leader.successor);
  }

  handleResponse({ from, readRound, takesOver }: HeartbeatResponse): void {
    const isAnswer = from === this.leader.successor && readRound >= (this.offerRound ?? Infinity);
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
    else if (eligible.length === 0 || !this.canGoOn(voters)) this.abortTransfer(this.whyNobody);
    else if (this.isOverdue) this.abortTransfer(leader.successor === null ? 'notCaughtUp' : 'notElected');
    else if (!eligible.some(([peer]) => peer === leader.successor)) {
      const hasMajority = this.canGoOn(voters.filter(([, each]) => this.hasAnswered(each)));
      const [ready] = eligible.find(([, each]) => this.hasAnswered(each) && this.isLevel(each)) ?? [];
      this.offerTo(hasMajority && leader.hasAnsweredAllWrites ? ready : undefined);
    }
  }

  private isMajority(followers: readonly unknown[]): boolean {
    return followers.length + 1 >= this.state.majority;
  }

  /** Whether a successor would keep a majority. Otherwise it would only claim to lead, and hold its clients' calls. */
  private canGoOn(followers: readonly unknown[]): boolean {
    return this.isLeaving ? followers.length >= this.state.majority : this.isMajority(followers);
  }

  private hasAnswered({ ackedRound }: Progress): boolean {
    return ackedRound >= this.firstRound;
  }

  private isLevel({ matchIndex }: Progress): boolean {
    return matchIndex === this.state.log.lastIndex;
  }

  /** A failed append pauses a follower. One that is catching up may also be paused by its disk, or by a snapshot. */
  private isPresent(follower: Progress): boolean {
    if (follower.silentTicks >= this.state.config.electionMinTicks) return false;
    return !follower.isPaused || (this.hasAnswered(follower) && !this.isLevel(follower));
  }

  private get whyNobody(): LeadershipTransferFailure {
    if (this.declined.size > 0) return 'declined';
    return this.to !== null && this.leader.followers.get(this.to)?.isVoter === false ? 'learner' : 'absent';
  }

  private offerTo(successor: NodeId | undefined): void {
    const { state, leader } = this;
    if (successor !== undefined) {
      this.offerRound = leader.reads.nextRound();
      state.trace({ kind: 'handOver', term: state.term, successor });
    }
    leader.offerTo(successor ?? null);
  }

  private abortTransfer(failure: LeadershipTransferFailure): void {
    const { leader } = this;
    this.end(failure);
    leader.offerTo(null);
    // A server without this entry wins no pre-vote: an offer that is still on its way is void.
    if (this.offerRound !== null) leader.append('noop', '', 'commit');
    for (const proposal of this.held) leader.propose(proposal);
    leader.advance();
  }

  private awaitElection(): void {
    const { draft, leaderId } = this.state;
    for (const { request } of this.held.splice(0))
      this.refused.push({ request, reason: 'notLeader', leader: null });
    for (const refusal of draft.dropped.splice(0)) this.refused.push(refusal);
    if (leaderId === null && this.offerRound !== null && !this.isOverdue) return;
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
