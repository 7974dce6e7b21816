import type { RoleChange, CampaignCause, TraceRecord } from '../raft/output.js';
import type { ClusterElection, Election, RecentElection } from '../protocol/sample.js';

/** Limit on the elections that a server remembers and that the dashboard lists. */
export const ELECTIONS_MAX = 50;

/** The window over which leader losses are counted. */
export const RECENT_MINUTES = 10;
/** The recent elections travel in every heartbeat, so their number is limited. */
const RECENT_MAX = 20;

/** A server that learns of a leader this much later than the first server did was absent during the election. */
const LATE_MS = 2_000;

/** A leader change as seen by one server. */
interface LeaderChange {
  readonly term: number;
  readonly leader: number;
  readonly previous: { readonly leader: number; readonly term: number } | null;
  readonly isHandedOver: boolean;
}

/** Infers the reason for an election from what the server knew before and after it. */
function reasonOf({ term, leader, previous, isHandedOver }: LeaderChange): string {
  if (previous === null) return 'no leader was known before';
  if (isHandedOver) return 'the leader transferred leadership';
  const change =
    leader === previous.leader
      ? `server ${leader} was elected again`
      : `server ${previous.leader}, which led term ${previous.term}, was replaced`;
  const between = term - previous.term - 1;
  if (between <= 0) return change;
  return `${change}; ${between === 1 ? 'one term' : `${between} terms`} in between elected nobody`;
}

/** Why the winner campaigned, as reported by its Raft core. */
const causes: Readonly<Record<CampaignCause, string>> = {
  electionTimeout: 'its election timeout had passed',
  leaderLost: 'the connections of the leader had closed, and it did not answer',
  requested: 'it was asked to campaign',
  handOver: 'the leader had transferred leadership to it',
};

/** A node listener that records the elections that this server has seen. Elections are rare, so it is always on. */
export class ElectionLog {
  /** The number of leader changes since startup that were not leadership transfers. */
  leadersLost = 0;
  private readonly elections: Election[] = [];
  /** By term: the changes of leader that this server has seen or heard of, with their time by `clockMs`. */
  private readonly changes = new Map<number, { readonly atMs: number; readonly isHandedOver: boolean }>();
  private known: number | null = null;
  private previous: LeaderChange['previous'] = null;
  private lostAt: number | null = null;
  /** The cause of this server's latest campaign, and the latest term that it won. */
  private cause: CampaignCause | null = null;
  private wonTerm = -1;
  /** The latest term in which a candidate requested this server's vote as part of a leadership transfer. */
  private handedOverTerm = -1;

  /**
   * @param clockMs a monotonic clock
   * @param nowMs the wall clock, in milliseconds since 1970
   */
  constructor(
    private readonly clockMs: () => number = performance.now.bind(performance),
    private readonly nowMs: () => number = Date.now,
  ) {}

  /** The core emits these trace records before it reports the role change. */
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

  /**
   * Resets the known leader when the server goes down, so that rediscovering the same leader is not a leader change.
   */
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

  /** Merges a peer's recent elections. An election counts as a leadership transfer if any server reports it as one. */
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

  /** The cause of the campaign, which only the winner knows. */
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
 * Merges the elections reported by several servers into one per term, newest first. The time is the earliest one
 * reported. The reason comes from a server that knows of a leadership transfer, or else from the winner. The leaderless
 * time is the longest among the servers that saw the election.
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
