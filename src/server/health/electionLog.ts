import type { RoleChange, CampaignCause, TraceRecord } from '../../raft/output.js';
import type { ClusterElection, Election, RecentElection } from './sample.js';

/** Elections that a server remembers, and those that the page lists. */
export const ELECTIONS_MAX = 50;

/** Lost leaders are counted over this time. */
export const RECENT_MINUTES = 10;
/** The recent elections travel in every heartbeat, so their number is limited. */
const RECENT_MAX = 20;

/** A server that learns of a leader this much later than the first one was away, and has not seen the election. */
const LATE_MS = 2_000;

/** A change of leader, as one server knows of it. */
interface LeaderChange {
  readonly term: number;
  readonly leader: number;
  readonly previous: { readonly leader: number; readonly term: number } | null;
  readonly isHandedOver: boolean;
}

/** Why there was an election, as far as a server can tell from what it knew before and after. */
function reasonOf({ term, leader, previous, isHandedOver }: LeaderChange): string {
  if (previous === null) return 'no leader was known before';
  if (isHandedOver) return 'the leader handed over';
  const lost =
    leader === previous.leader
      ? `server ${leader} was elected again`
      : `server ${previous.leader}, which led term ${previous.term}, was lost`;
  const between = term - previous.term - 1;
  if (between <= 0) return lost;
  return `${lost}; ${between === 1 ? 'one term' : `${between} terms`} in between elected nobody`;
}

/** Why the winner asked for votes, as its core says. */
const causes: Readonly<Record<CampaignCause, string>> = {
  electionTimeout: 'its election timeout had passed',
  leaderLost: 'the connections of the leader had closed, and it did not answer',
  requested: 'it was asked to campaign',
  handOver: 'the leader had handed over to it',
};

/** Remembers the elections that one server has seen: a part of its observer. They are rare, so it always listens. */
export class ElectionLog {
  /** The elections since the start that replaced a leader which had not handed over. */
  leadersLost = 0;
  private readonly elections: Election[] = [];
  /** By term: the changes of leader that this server has seen or heard of, with their time by `clockMs`. */
  private readonly changes = new Map<number, { readonly atMs: number; readonly isHandedOver: boolean }>();
  private known: number | null = null;
  private previous: LeaderChange['previous'] = null;
  private lostAt: number | null = null;
  /** Why this server has campaigned last, and the term that it has won last. */
  private cause: CampaignCause | null = null;
  private wonTerm = -1;
  /** The last term whose candidate asked for this server's vote at the leader's request. */
  private handedOverTerm = -1;

  /**
   * @param clockMs a clock that only goes forward
   * @param nowMs the time, in milliseconds since 1970
   */
  constructor(
    private readonly clockMs: () => number = performance.now.bind(performance),
    private readonly nowMs: () => number = Date.now,
  ) {}

  /** The core gives its reasons before its role changes. */
  readonly traced = (records: readonly TraceRecord[]): void => {
    for (const record of records) {
      if (record.kind === 'campaign') this.cause = record.cause;
      if (record.kind === 'elected') this.wonTerm = record.term;
      if (record.kind === 'ballot' && record.ballot === 'vote' && record.isHandedOver === true)
        this.handedOverTerm = record.term;
    }
  };

  readonly roleChanged = ({ term, leader }: RoleChange): void => {
    if (leader === this.known) return;
    if (this.known !== null) this.lostAt = this.clockMs();
    this.known = leader;
    if (leader === null) return;
    if (term !== this.elections.at(-1)?.term) this.add(term, leader);
    this.previous = { leader, term };
  };

  /** A server that goes down forgets who led, and a leader that it finds afterwards is not a new one. */
  readonly lifecycleChanged = (): void => {
    this.known = null;
    this.lostAt = null;
  };

  /** The newest last. */
  list(): readonly Election[] {
    return [...this.elections];
  }

  /** The changes of leader within {@link RECENT_MINUTES}, including those from before this server started. */
  recent(): RecentElection[] {
    const now = this.clockMs();
    return [...this.changes]
      .map(([term, { atMs, isHandedOver }]) => ({ term, agoMs: Math.ceil(now - atMs), isHandedOver }))
      .filter(({ agoMs }) => agoMs <= RECENT_MINUTES * 60_000);
  }

  /** Merges the recent elections of a peer. An election is a handover if any server knows that it was. */
  merge(elections: readonly RecentElection[]): void {
    const { changes } = this;
    for (const { term, agoMs, isHandedOver } of elections) {
      const known = changes.get(term);
      changes.set(term, {
        atMs: Math.min(this.clockMs() - agoMs, known?.atMs ?? Infinity),
        isHandedOver: isHandedOver || known?.isHandedOver === true,
      });
      if (changes.size > RECENT_MAX) changes.delete(Math.min(...changes.keys()));
    }
  }

  /** Known to the winner alone. */
  private causeOf(term: number): string {
    return term === this.wonTerm && this.cause !== null
      ? `; the winner campaigned because ${causes[this.cause]}`
      : '';
  }

  private add(term: number, leader: number): void {
    const { previous, lostAt } = this;
    const isHandedOver = term === this.handedOverTerm || (term === this.wonTerm && this.cause === 'handOver');
    if (previous !== null && !isHandedOver) this.leadersLost += 1;
    if (previous !== null) this.merge([{ term, agoMs: 0, isHandedOver }]);
    this.elections.push({
      term,
      leader,
      atMs: this.nowMs(),
      leaderlessMs: lostAt === null ? null : Math.round(this.clockMs() - lostAt),
      previous: previous?.leader ?? null,
      reason: `${reasonOf({ term, leader, previous, isHandedOver })}${isHandedOver ? '' : this.causeOf(term)}`,
      ...(isHandedOver && { isHandedOver }),
    });
    if (this.elections.length > ELECTIONS_MAX) this.elections.shift();
  }
}

/**
 * The elections that several servers tell of, one for each term, the newest first. Its time is the earliest, and the account of
 * why is that of a server that knows of a handover, else the winner's. The time without a leader is the longest among the servers that saw the election.
 */
export function mergedElections(
  told: readonly { readonly id: number; readonly elections: readonly Election[] }[],
): ClusterElection[] {
  const byTerm = new Map<number, { readonly id: number; readonly election: Election }[]>();
  for (const { id, elections } of told)
    for (const election of elections)
      byTerm.set(election.term, [...(byTerm.get(election.term) ?? []), { id, election }]);
  return [...byTerm.values()]
    .flatMap((accounts) => {
      accounts.sort((a, b) => a.election.atMs - b.election.atMs);
      const atMs = accounts[0]?.election.atMs ?? 0;
      const knowing = accounts.filter(({ election }) => election.previous !== null);
      const [first] = knowing.length > 0 ? knowing : accounts;
      const best =
        knowing.find(({ election }) => election.isHandedOver === true) ??
        knowing.find(({ id, election }) => id === election.leader) ??
        first;
      if (best === undefined) return [];
      const silences = accounts
        .filter(({ id, election }) => id === election.leader || election.atMs - atMs < LATE_MS)
        .flatMap(({ election: { leaderlessMs } }) => leaderlessMs ?? []);
      const leaderlessMs = silences.length === 0 ? null : Math.max(...silences);
      return [{ ...best.election, atMs, leaderlessMs, seenBy: accounts.length }];
    })
    .sort((a, b) => b.term - a.term)
    .slice(0, ELECTIONS_MAX);
}
