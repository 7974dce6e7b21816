import { isBetween } from './config.js';
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';
import type { NodeId } from './types.js';

/**
 * Decides whether a leader may delay an append. Neither of the two rules here is in the paper, and safety depends on
 * neither: they only delay messages, by three ticks at most.
 */
export class Pacing {
  /** The newest entry whose client waits until a majority knows that it is committed. */
  awaitedIndex = 0;
  /** The newest entry whose client waits for a follower to know that: the above, or a forwarded write. */
  storedFirstIndex = 0;
  /** Entries up to here are sent even while the leader is still storing them. */
  private overdueIndex: number;
  /** The last index of the log at the last tick. */
  private tickLastIndex: number;

  /** @param termStartIndex the first entry of the term, which is never delayed: it announces the new leader */
  constructor(
    private readonly state: Readonly<
      Pick<RaftState, 'id' | 'majority' | 'log' | 'commitIndex' | 'isDiskSlow'>
    >,
    private readonly followers: ReadonlyMap<NodeId, Progress>,
    termStartIndex: number,
  ) {
    this.overdueIndex = termStartIndex;
    this.tickLastIndex = termStartIndex;
  }

  /** Advances one tick. Returns whether entries that were waiting for the leader's disk must be sent now. */
  tick(): boolean {
    const { log, majority } = this.state;
    this.overdueIndex = this.tickLastIndex;
    this.tickLastIndex = log.lastIndex;
    return majority === 2 && this.overdueIndex > log.stableIndex;
  }

  /**
   * The last entry that may be sent. This implements the early (conditional) commit. Under the assignment's rule, a
   * client waits until a majority *knows* of the commit. If the leader and one follower form a majority, the leader
   * persists the entry first and says so in the append. Once the follower has persisted the entry too, it knows that
   * the entry is committed, which saves the second round trip:
   *
   *                 the paper                         early commit
   *     leader      append 7, stores 7                stores 7, then: append 7, commitOnceStored 7
   *     follower    stores 7: match 7                 stores 7, commits 7: match 7, commit 7
   *     leader      commits 7: leaderCommit 7         commits 7, replies
   *     follower    commits 7: commit 7
   *     leader      replies
   *
   * A follower that has forwarded the write answers its client in the second line, a whole round trip earlier.
   *
   * With a slow disk, two sequential writes cost more than a round trip. In that case all servers persist the entry in
   * parallel, and the conditional commit index follows in a heartbeat (`Leader.persisted`).
   */
  get sendableIndex(): number {
    const { majority, isDiskSlow, log } = this.state;
    return majority > 2 || isDiskSlow || this.storedFirstIndex <= log.stableIndex
      ? log.lastIndex
      : Math.max(log.stableIndex, this.overdueIndex);
  }

  /**
   * Thrifty sending (EPaxos, Moraru et al. 2013): under load, a follower that is not needed for the quorum gets one
   * append in three ticks, which leaves more network, disk and CPU capacity for the others.
   *
   *     tick        |        |        |        |        |        |        |
   *     needed      | 1  2-3 | 4      | 5  6   | 7-8    | 9      | 10     | 11
   *     spare       | 1      |        |        | 2-8    |        |        | 9-11
   *
   * A commit notice that no client is waiting for may be delayed for any follower. However, the last update that a
   * client is waiting for goes to all followers immediately, as does its commit, because the assignment's testers check
   * every server after each update.
   *
   * @param isAwaited whether the append would carry entries, confirm a read, or announce a commit that a client waits
   *   for
   * @param acknowledged the highest index that a majority knows to be committed
   */
  mayWait(peer: NodeId, progress: Progress, isAwaited: boolean, acknowledged: number): boolean {
    const { awaitedIndex } = this;
    const isLastUpdate = awaitedIndex <= Math.max(this.state.commitIndex, acknowledged + 1);
    if (!progress.mayWait || (isLastUpdate && progress.commitIndex < awaitedIndex)) return false;
    return !isAwaited || this.isSpare(peer, progress);
  }

  /**
   * Whether there is a quorum without this follower: enough others have responded within about a tick and hold at least
   * as much of the log. Ties go to the follower with the earliest election slot, which is kept up to date so that it
   * can win the next election.
   */
  private isSpare(peer: NodeId, { matchIndex }: Progress): boolean {
    const { id, majority } = this.state;
    let ahead = 1;
    for (const [other, progress] of this.followers) {
      if (other === peer || !progress.isVoter || progress.isProbing || progress.isPaused) continue;
      if (progress.silentTicks > 1) continue;
      const isEqual = progress.matchIndex === matchIndex;
      if (isEqual ? isBetween(id, other, peer) : progress.matchIndex > matchIndex) ahead += 1;
    }
    return ahead >= majority;
  }
}
