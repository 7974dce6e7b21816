// Raft assumes that no server forgets. Servers in memory do, and any majority of them must still elect a leader, even if
// only a crashed server has the last writes. So committed entries can be lost, and two histories can exist. These rules
// keep the data while a running server has it, and otherwise end with one history:
//
//     M1  A vote is conclusive if the voter has caught up since its process started, and the candidate has all of the
//         voter's entries. A majority of conclusive votes elects at once.                                     survey.ts
//     M2  With any other majority, the candidate waits until every server has answered or failed, and yields to a better
//         log: the more up-to-date one or, of two histories, the one that more of these servers hold.         survey.ts
//     M3  A candidate yields only for as long as the better log needs to be elected.                          survey.ts
//     M4  A server refuses a leader that lacks one of its committed entries, or is the second leader of a term, and
//         ignores that leader's term. In an election, it does not compare its log with one of another history.     here
//     M5  It drops its log and its state for that leader only if it has voted for it, or if a majority has confirmed the
//         leader since the refusal, and only while it has no live leader of its own.                  here, and leader.ts
//     M6  A refused leader without a majority steps down, so that an election decides.                          core.ts
//
// Why data survives: a committed entry was stored by a majority, which has a member in every electing majority. If that
// member's vote is conclusive, it has not forgotten the entry, or has received it again from a leader, so the candidate
// has it too (M1). Otherwise the candidate hears of every running server that has the entry, and yields (M2).
//
// Why one history remains: a leader that keeps a majority replaces every other history (M5), and one that does not gives
// way (M6). The most up-to-date log of a connected majority gets all of its votes (M4), and yields for a limited time (M3).
//
// While no server has forgotten anything, every leader has all committed entries, so M4 to M6 never apply.
import type { RaftState } from '../state.js';
import {
  commitIndexOf,
  type LeaderRequest,
  type Lineage,
  type LogSummary,
  type PreVote,
  type RequestVote,
  type Sender,
} from '../types.js';
import { extendLineage, lastSharedIndex, lineageOfOrigin, sharedLength } from './lineage.js';

/** What a server in memory knows about its log. Like the log, it outlasts the crash hook, but not the process. */
export interface LogProvenance {
  /** That of the leader which this server has last followed, so it may reach beyond the log. */
  readonly lineage: Lineage;
  /** The server has caught up once this index is committed; null until it has met a leader. */
  readonly catchUpIndex: number | null;
}

/** What a server does with a leader's request: `follow` leaves it to Raft, and the next two are reasons to refuse it. */
type Verdict = 'follow' | 'lineage' | 'history' | 'startOver';

/** The history that a server in memory holds, and its relation to those of other servers. */
export class History {
  constructor(
    private readonly state: RaftState,
    private readonly generateId: () => string,
    public provenance: LogProvenance = { lineage: [], catchUpIndex: null },
  ) {}

  /** The id of the leadership that this server has, or has last followed; '' if there is none. */
  get leadership(): string {
    return this.provenance.lineage.at(-1)?.id ?? '';
  }

  get summary(): LogSummary {
    const { log, commitIndex, config, ticksSinceStart, leaderContactTicks } = this.state;
    const readyTicks = Math.min(
      ticksSinceStart - config.voteDelayTicks,
      leaderContactTicks - config.stickyTicks,
    );
    return {
      lineage: this.provenance.lineage,
      last: { term: log.lastTerm, index: log.lastIndex },
      commitIndex,
      isCaughtUp: this.isCaughtUp,
      readyTicks: Math.max(0, readyTicks),
    };
  }

  private get isCaughtUp(): boolean {
    return this.state.commitIndex >= (this.provenance.catchUpIndex ?? Infinity);
  }

  /** What release 1.0 compares in place of lineages. */
  get origin(): Pick<Sender, 'origin' | 'isOriginOpen'> {
    const [first] = this.provenance.lineage;
    const origin = first?.index === 1 && this.state.log.lastIndex > 0 ? Number(first.id) : NaN;
    if (!Number.isSafeInteger(origin)) return {};
    return this.state.commitIndex > 0 ? { origin } : { origin, isOriginOpen: true };
  }

  /** Call on election, before the first entry of the term is appended. @param command that of this entry */
  lead(command = ''): void {
    const { term, log, config } = this.state;
    const index = log.lastIndex + 1;
    const id = String(config.originIn?.(command) ?? this.generateId());
    this.adopt(extendLineage(this.provenance.lineage, { id, term, index }), index);
  }

  /** Rule M4, for a voter whose log is the more up-to-date one: whether it lacks entries that the candidate has committed. */
  isOtherHistory({ log }: PreVote | RequestVote): boolean {
    return log !== undefined && log.commitIndex > sharedLength(log, this.summary);
  }

  /**
   * Rules M4 and M5.
   *
   * @param committed the commit index, or the end of a later snapshot that is about to be installed
   */
  judge(request: LeaderRequest, committed: number, hasLiveLeader: boolean): Verdict {
    const { term, votedFor } = this.state;
    const { lineage } = this.provenance;
    const { leadership: id, origin } = request.sender ?? {};
    if (id === this.leadership || (id ?? origin) === undefined) return 'follow';
    const other = lineageIn(request) ?? lineage.slice(0, lineage.findIndex((each) => each.id === id) + 1);
    if (other.length === 0) return 'lineage';
    const shared = lastSharedIndex(lineage, other);
    const isSecondLeader = request.term === term && lineage.at(-1)?.term === term;
    // A deposed leader lacks the later commits, but has made none of its own.
    const isDeposed = request.term < term && commitIndexOf(request) <= shared;
    if (!isSecondLeader && (committed <= shared || isDeposed)) return 'follow';
    const hasVoted = !isSecondLeader && request.term === term && votedFor === request.from;
    const isConfirmed = id === undefined ? request.hasQuorum : request.supersedes === true;
    return (hasVoted || isConfirmed) && !hasLiveLeader ? 'startOver' : 'history';
  }

  /** Call for each request of the current leader, before the request changes the log. */
  follow(request: LeaderRequest): void {
    const { state } = this;
    const lineage = lineageIn(request);
    if (lineage === undefined || request.sender?.leadership === this.leadership) return;
    const shared = lastSharedIndex(this.provenance.lineage, lineage);
    if (shared < state.log.lastIndex) state.truncateFrom(shared + 1);
    this.adopt(lineage, request.log?.last.index ?? commitIndexOf(request));
  }

  /** @param leaderIndex the end of the leader's log, which covers whatever an earlier process has acknowledged to it */
  private adopt(lineage: Lineage, leaderIndex: number): void {
    const catchUpIndex = this.isCaughtUp ? 0 : Math.max(1, leaderIndex);
    this.provenance = { lineage, catchUpIndex };
  }
}

/** Undefined if the leader has left it out. A leader with a data directory has an empty one. */
function lineageIn({ sender, log }: LeaderRequest): Lineage | undefined {
  return sender?.leadership === undefined ? lineageOfOrigin(sender?.origin) : log?.lineage;
}
