import type { RaftState } from '../state.js';
import type { LogSummary, NodeId } from '../types.js';
import type { History } from './history.js';
import { hasCommandsAfter, isAhead, sharedLength } from './lineage.js';

/** What a candidate in memory has learned about the logs of the other servers: rules M1 to M3 of history.ts. */
export class Survey {
  /** The latest answer of each server in this round; null if its request failed, or if it has not described its log. */
  private readonly answers = new Map<NodeId, LogSummary | null>();
  private readonly conclusive = new Set<NodeId>();
  /** The tick since which a better log could have been elected; null unless this server yields. */
  private yieldingSince: number | null = null;
  private hasYieldedInRound = false;

  constructor(
    private readonly state: RaftState,
    private readonly history: History,
  ) {}

  /** Call before asking for pre-votes. A round without a majority gave the better log no chance either. */
  beginRound(): void {
    if (!this.hasYieldedInRound) this.yieldingSince = null;
    this.hasYieldedInRound = false;
    // After a split vote the election goes on. Candidates that waited for the same silent server would split it again.
    if (this.state.role !== 'candidate') this.answers.clear();
    this.forgetLogs();
  }

  /** Call before asking for votes: logs may have grown since the pre-votes. No server is waited for twice. */
  forgetLogs(): void {
    for (const [peer, log] of this.answers) if (log !== null) this.answers.delete(peer);
    this.conclusive.clear();
  }

  /** Call when any server has got as far as an election, which a split vote may force it to repeat. */
  resetPatience(): void {
    this.yieldingSince = null;
  }

  /** @param log undefined from release 1.0, whose votes count as in the paper */
  answered(peer: NodeId, log: LogSummary | undefined): void {
    this.answers.set(peer, log ?? null);
    if (log === undefined || (log.isCaughtUp && sharedLength(log, this.history.summary) === log.last.index))
      this.conclusive.add(peer);
    else this.conclusive.delete(peer);
    if (log !== undefined && this.yieldingSince !== null)
      this.yieldingSince = Math.max(this.yieldingSince, this.state.ticksSinceStart - log.readyTicks);
  }

  /** A server that has answered in this round is not forgotten for the failure of a later request. */
  failed(peer: NodeId): void {
    if (!this.answers.has(peer)) this.answers.set(peer, null);
  }

  /** Whether this majority of votes or pre-votes, which includes the server's own, lets it go on. */
  permits(votes: ReadonlySet<NodeId>): boolean {
    const { id, majority, peers, ticksSinceStart, config } = this.state;
    const own = this.history.summary;
    const conclusive = [...votes].filter((voter) =>
      voter === id ? own.isCaughtUp : this.conclusive.has(voter),
    );
    if (conclusive.length >= majority) return true;
    const logs = [own, ...this.answers.values()].filter((log) => log !== null);
    if (logs.some((log) => isBetter(log, own, logs))) {
      this.hasYieldedInRound = true;
      this.yieldingSince ??= ticksSinceStart;
      // The other server needs one election timeout, and the time in which its own requests are answered or fail.
      const patience = config.electionMaxTicks + config.electionMinTicks;
      if (Math.min(ticksSinceStart - this.yieldingSince, own.readyTicks) < patience) return false;
    }
    return peers.every((peer) => this.answers.has(peer));
  }
}

/**
 * Rule M2. Where two logs part, Raft's order holds unless it would discard a committed entry. Then there are two
 * histories. The one with more holders is better, then one with writes of its own, and that order only breaks a tie.
 */
function isBetter(log: LogSummary, other: LogSummary, all: readonly LogSummary[]): boolean {
  const shared = sharedLength(log, other);
  const holdersOf = (branch: LogSummary): LogSummary[] =>
    all.filter((each) => sharedLength(each, branch) > shared);
  const hasCommitted = (branch: LogSummary): boolean =>
    holdersOf(branch).some(({ commitIndex }) => commitIndex > shared);
  const areTwoHistories =
    (!isAhead(log, other) && hasCommitted(log)) || (!isAhead(other, log) && hasCommitted(other));
  if (!areTwoHistories) return isAhead(log, other);
  const lead =
    holdersOf(log).length - holdersOf(other).length ||
    Number(hasCommandsAfter(log, shared)) - Number(hasCommandsAfter(other, shared));
  return lead === 0 ? isAhead(log, other) : lead > 0;
}
