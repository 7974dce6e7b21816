import type { ChangeRefusal, ChangeRequest, ReplyAfter } from '../output.js';
import type { Progress } from '../progress.js';
import type { ReadIndex } from '../readIndex.js';
import type { RaftState } from '../state.js';
import type { Entry, NodeId } from '../types.js';
import {
  changed,
  firstConfiguration,
  memberOf,
  names,
  quorumOf,
  type Change,
  type ConfigurationRecord,
  type RequestedChange,
} from './configuration.js';
import type { Membership } from './membership.js';

/** The part of `Leader` that a change needs. */
interface Leader {
  readonly followers: ReadonlyMap<NodeId, Progress>;
  readonly reads: Pick<ReadIndex, 'nextRound'>;
  readonly termStartIndex: number;
  readonly hasQuorum: boolean;
  append(kind: Entry['kind'], command: string, replyAfter: ReplyAfter): Entry;
  contactAll(): void;
}

/** An entry that the leader could append. */
interface Proposal {
  readonly kind: Entry['kind'];
  readonly command: string;
  /** The configuration that the entry establishes. */
  readonly next: ConfigurationRecord;
  /** The server that the entry is made for, which must be alive too. */
  readonly newcomer?: Progress;
  /** Whether the entry completes the operator's request. */
  readonly isRequested?: boolean;
}

/** A request is refused if it cannot be carried out within this many maximum election timeouts. */
const REQUEST_TIMEOUTS = 2;

/**
 * The membership changes of one leader (dissertation, chapter 4). The leader promotes learners and replaces data
 * directories by itself. Only an operator adds, moves or removes a server.
 */
export class MembershipChanges {
  /** The operator's request that is waiting, and the number of ticks for which it has waited. */
  private request: ChangeRequest | null = null;
  private requestTicks = 0;
  /** Whether a cluster without a configuration should get one as soon as all servers have answered. */
  private isUpgradeDue = false;
  /** The read round that confirms these proposals, and its age in ticks. */
  private confirmation: { readonly proposals: string; readonly round: number; ticks: number } | null = null;

  constructor(
    private readonly state: RaftState,
    private readonly membership: Membership,
    private readonly leader: Leader,
  ) {}

  /** Whether a timer is running. */
  get isWaiting(): boolean {
    return this.request !== null || this.confirmation !== null;
  }

  upgrade(): void {
    this.isUpgradeDue = true;
  }

  ask(request: ChangeRequest): void {
    const isStale = request.index !== this.state.configuration.index && !this.isDone(request.change);
    const refusal = isStale ? 'staleConfiguration' : this.refusalOf(request.change);
    if (refusal !== null || this.request !== null) this.refuse(request, refusal ?? 'changeInProgress');
    else {
      this.request = request;
      this.requestTicks = 0;
    }
  }

  /** Takes out the waiting request: this server no longer leads. */
  takeRequests(): number[] {
    const { request } = this;
    this.request = null;
    return request === null ? [] : [request.request];
  }

  tick(): void {
    if (this.request !== null) this.requestTicks += 1;
    if (this.confirmation !== null) this.confirmation.ticks += 1;
  }

  /** Runs after each step, and appends at most one entry. */
  advance(isTransferring: boolean): void {
    const mayChange = this.mayChange && !isTransferring;
    const proposals = mayChange ? this.proposals() : [];
    const proposal = this.firstConfirmed(proposals);
    const { request, state } = this;
    if (proposal !== undefined) {
      const { term, index } = this.leader.append(proposal.kind, proposal.command, 'commit');
      if (request === null || proposal.isRequested !== true) return;
      state.draft.accepted.push({ request: request.request, entry: { term, index } });
      this.request = null;
    } else if (request !== null && this.requestTicks >= REQUEST_TIMEOUTS * state.config.electionMaxTicks) {
      this.request = null;
      this.refuse(request, !mayChange && this.leader.hasQuorum ? 'changeInProgress' : 'noMajority');
    }
  }

  /**
   * Rule C5: the previous change must be committed, and so must an entry of this leader's term. Without the second
   * condition, two leaders could make different changes to the same configuration, whose majorities need not overlap
   * (the bug in the dissertation that was reported in 2015).
   */
  private get mayChange(): boolean {
    const { commitIndex, log } = this.state;
    return (
      commitIndex >= (log.membershipEntries.at(-1)?.index ?? 0) && commitIndex >= this.leader.termStartIndex
    );
  }

  /** The entries that could be appended now, the most urgent first. */
  private proposals(): Proposal[] {
    if (this.membership.identity === null) return [];
    if (!this.membership.isConfigured) return this.upgradeProposals();
    const proposals: Proposal[] = [];
    for (const [peer, progress] of this.leader.followers) {
      const proposal =
        progress.isVoter || !progress.isCaughtUp ? undefined : this.proposalFor(peer, progress);
      // A vacant slot is filled before another one is vacated.
      if (proposal?.next.change?.kind === 'promote') proposals.unshift(proposal);
      else if (proposal !== undefined) proposals.push(proposal);
    }
    const requested = this.requestedProposal();
    return requested === undefined ? proposals : [requested, ...proposals];
  }

  /**
   * Rule C6, for a directory that has caught up and does not count. Replacing a directory in one step would be unsafe:
   * {0 1 2} and {0 1 2b} have the disjoint majorities {0 2} and {1 2b}, so {0 1 vacant} lies between them.
   */
  private proposalFor(id: NodeId, newcomer: Progress): Proposal | undefined {
    const { configuration } = this.state;
    const { directory } = newcomer;
    if (directory === null || directory === '' || configuration.retired.includes(directory)) return undefined;
    const isTaken = memberOf(configuration, id)?.directory !== null;
    return {
      ...this.proposalOf(isTaken ? { kind: 'vacate', id } : { kind: 'promote', id, directory }),
      newcomer,
    };
  }

  private requestedProposal(): Proposal | undefined {
    if (this.request === null) return undefined;
    const { change } = this.request;
    // The commit of a no-op proves that this configuration is still the newest.
    if (this.isDone(change))
      return { kind: 'noop', command: '', next: this.state.configuration, isRequested: true };
    return { ...this.proposalOf(change), isRequested: true };
  }

  /**
   * Rule U2. Every majority of this configuration is also a majority under rule U1, so the two overlap. A server that is
   * down would get a vacant slot, and could not stand in for another, so the leader waits for it unless a change is due.
   */
  private upgradeProposals(): Proposal[] {
    const { id, config } = this.state;
    const { followers } = this.leader;
    const { cluster = null, directory = null } = this.membership.identity ?? {};
    const peers = [...followers.values()];
    const isNeeded = this.request !== null || peers.some(({ isVoter, isCaughtUp }) => !isVoter && isCaughtUp);
    const isDue = this.isUpgradeDue && peers.every((peer) => peer.directory !== null);
    if (cluster === null || !(isNeeded || isDue)) return [];
    const next = firstConfiguration(cluster, config.servers, (server) => {
      const progress = followers.get(server);
      if (server === id) return directory;
      return progress?.isVoter === true ? progress.directory : null;
    });
    return [{ kind: 'configuration', command: JSON.stringify(next), next }];
  }

  private proposalOf(change: Change): Proposal {
    const next = changed(this.state.configuration, change);
    return { kind: 'configuration', command: JSON.stringify(next), next };
  }

  /** Begins a read round when the proposals are new, or the last round is too old to prove that its servers are alive. */
  private firstConfirmed(proposals: readonly Proposal[]): Proposal | undefined {
    if (proposals.length === 0) {
      this.confirmation = null;
      return undefined;
    }
    const { leader, state } = this;
    const key = proposals.map(({ command }) => command).join();
    if (this.confirmation?.proposals !== key || this.confirmation.ticks >= state.config.electionMaxTicks) {
      this.confirmation = { proposals: key, round: leader.reads.nextRound(), ticks: 0 };
      leader.contactAll();
    }
    const { round } = this.confirmation;
    return proposals.find((proposal) => this.isConfirmed(proposal, round));
  }

  /**
   * Rule C7: a majority of the new configuration has answered in this round. The change takes effect at once, so without
   * that majority the cluster would stall. The absence of a timeout is no proof, because it is noticed too late.
   */
  private isConfirmed({ next, newcomer }: Proposal, round: number): boolean {
    if (newcomer !== undefined && newcomer.ackedRound < round) return false;
    let alive = 1;
    for (const [peer, { directory, ackedRound }] of this.leader.followers)
      if (ackedRound >= round && names(next, peer, directory)) alive += 1;
    return alive >= quorumOf(next);
  }

  private isDone(change: RequestedChange): boolean {
    const member = memberOf(this.state.configuration, change.id);
    return change.kind === 'remove' ? member === undefined : member?.address === change.address;
  }

  private refusalOf(change: RequestedChange): ChangeRefusal | null {
    if (this.membership.identity === null) return 'inMemory';
    if (this.isDone(change)) return null;
    const isMember = memberOf(this.state.configuration, change.id) !== undefined;
    if (change.kind === 'add') return isMember ? 'isMember' : null;
    if (change.kind === 'move') return isMember ? null : 'notMember';
    // Rule C8: a removed leader could be the only server with the newest log, and would not be allowed to campaign.
    return change.id === this.state.id ? 'isLeader' : null;
  }

  private refuse({ request }: ChangeRequest, reason: ChangeRefusal): void {
    this.state.draft.dropped.push({ request, reason, leader: this.state.id });
  }
}
