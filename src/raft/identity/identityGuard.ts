import { Promotions, newestOf, withPromotion, writePromotion } from './promotions.js';
import {
  haveSameClusterId,
  bootstrapIdentityOf,
  readBootstrapEntry,
  writeBootstrapEntry,
} from './bootstrap.js';
import type { PeerMismatch } from '../output.js';
import type { RaftState } from '../state.js';
import { RejectedPeers } from './rejectedPeers.js';
import {
  isRequest,
  type Promotion,
  type AppendEntries,
  type Entry,
  type Identity,
  type LeaderRequest,
  type Incarnation,
  type Message,
  type MismatchReason,
  type NodeId,
  type RefusalReason,
  type Sender,
} from '../types.js';

/** The read-only part of the server's state that the identity guard needs. */
type StateView = Readonly<
  Pick<RaftState, 'id' | 'peers' | 'config' | 'log' | 'commitIndex' | 'ticksSinceStart'>
>;

/** What the sender knows about the recipient of a message, which the recipient may have lost with its disk. */
type PeerMetadata = Pick<Message, 'acknowledged' | 'met' | 'founder' | 'admitted'>;

/**
 * Decides which data directories count towards a quorum and whose messages are rejected. None of this is in the paper,
 * which assumes that a disk is never lost. The guard only answers queries: it sends no messages, appends no entries and
 * changes no roles.
 *
 * Votes and acknowledgements are only as durable as the disk that records them. A server that restarts with an empty or
 * rolled-back data directory has lost them, and must not count towards a quorum until it has caught up:
 *
 *     Servers 0 and 1 hold entry 7, acknowledged to a client. 1 loses its disk, 0 is partitioned, 2 never had entry 7.
 *     If 1 votes for 2 now, 2 becomes leader without entry 7.
 *
 * Every data directory therefore has an id, as does the cluster. A directory that is new to a cluster is a learner: it
 * receives the log, but neither votes nor counts towards a quorum. Once it has caught up, the leader promotes it by
 * appending an `admit` entry with the new directory's id. The other servers commit that entry without the learner, so a
 * majority of them holds everything committed earlier. So does the learner, because the entry follows all of that in
 * its log. From then on it is an ordinary voter.
 *
 * A process that keeps running after its directory was replaced elsewhere is rejected until it stops; if it were
 * promoted again, the two processes would replace each other forever. A process that is started on a replaced directory
 * becomes a learner.
 *
 * A process that is started without its server's data directory has lost the same state, and cannot be promoted. It and
 * the servers that know of that directory reject each other.
 *
 * The bootstrap entry lists the directories that the first leader has seen so far. A server that has one of them and
 * has never restarted has lost nothing, so it is a voter immediately, even if it has missed everything since.
 */
export class IdentityGuard {
  /** The identity of this server's data directory; null for an in-memory server. */
  identity: Identity | null = null;
  /** Another process with a different data directory has replaced this server; this process must stop. */
  isReplaced = false;
  readonly rejectedPeers = new RejectedPeers();
  /** The storage batch that persists the identity; Infinity until the step that changed the identity ends. */
  private identityBatch = 0;
  /** This server's latest durable incarnation, which is the one that its messages carry. */
  private incarnation = { starts: 0, run: '' };
  /** Whether a leader has accepted this server's directory since the process started. */
  private isRecognised = false;
  /** Committed entries up to this index have been applied to the identity. */
  private identityIndex: number;
  private readonly promotions: Promotions;
  /** Directories seen only in pre-votes. They are not persisted, but the bootstrap entry may list them. */
  private readonly sighted = new Map<NodeId, string>();
  /** The last committed index that each server has acknowledged, as leaders report it. */
  private readonly acknowledgements = new Map<NodeId, number>();
  private readonly mismatches: PeerMismatch[] = [];

  /**
   * @param stored null for a new directory
   * @param generateId generates a new id on each call, for a cluster, a directory or an incarnation
   */
  constructor(
    private readonly state: StateView,
    stored: Identity | null,
    private readonly generateId: () => string,
  ) {
    this.promotions = new Promotions(state.log);
    this.identityIndex = state.log.firstIndex - 1;
    if (!state.config.hasDirectory) return;
    const known = stored ?? bootstrapIdentityOf(generateId());
    this.incarnation = { starts: known.starts, run: known.run };
    this.setIdentity({ ...known, starts: known.starts + 1, run: generateId() });
    if (!this.isVoter) this.demote();
  }

  /** Whether this server may keep leading or campaigning: it is not a learner, and is not known to be replaced. */
  get isMember(): boolean {
    return this.identity?.standing !== 'learner' && !this.isReplaced;
  }

  /** Whether this server counts towards a quorum: it is a member, and no entry assigns it a different directory. */
  get isVoter(): boolean {
    const { identity } = this;
    return this.isMember && this.promotions.names(this.state.id, identity?.directory ?? '');
  }

  /** Whether this directory was used before this start, and no leader has yet confirmed that it is current. */
  get mayBeRolledBack(): boolean {
    return !this.isRecognised && (this.identity?.starts ?? 0) > 1;
  }

  /**
   * Whether this server is configured to join an existing cluster and has not found one yet. It does not campaign, even
   * after voting for a recovered server: until the bootstrap entry arrives, its log may lack some of the recovered
   * data.
   */
  get isWaiting(): boolean {
    return this.state.config.joins === true && this.identity?.cluster === null && this.bootstrapId === null;
  }

  /**
   * A server that is waiting to join does not vote for a candidate that would bootstrap a cluster with a new id. It
   * does vote for a candidate that already has a cluster id, because a recovered directory has no other way to reach
   * its first quorum. (A candidate from a bootstrapped cluster has already made this server a learner at this point.)
   */
  mayElect({ sender }: Message): boolean {
    return !this.isWaiting || (sender?.cluster ?? null) !== null;
  }

  /**
   * Whether the current incarnation is durable (always true in memory). Campaigning earlier would cost every voter two
   * writes: one that records the previous incarnation with the vote, and another when the new incarnation is announced.
   * On slow disks the second write delays the vote when the candidate retries.
   */
  get isAnnounced(): boolean {
    return this.identity === null || this.incarnation.run === this.identity.run;
  }

  /** Whether the identity has changed since it was last added to a storage batch. */
  get isChanged(): boolean {
    return this.identityBatch === Number.POSITIVE_INFINITY;
  }

  /** The sender metadata for outgoing messages; undefined if there is neither a peer-list hash nor a directory. */
  get sender(): Sender | undefined {
    const { identity } = this;
    const { roster, isNamed, level } = this.state.config;
    if (identity === null && roster === '') return undefined;
    const sender: { -readonly [Member in keyof Sender]: Sender[Member] } = {
      roster,
      cluster: identity === null ? null : (identity.cluster ?? this.bootstrapId),
      directory: identity?.directory ?? '',
      standing: identity?.standing ?? 'voter',
      starts: this.incarnation.starts,
      run: this.incarnation.run,
    };
    if (isNamed === true && identity !== null) sender.isNamed = true;
    if (level !== undefined) sender.level = level;
    return sender;
  }

  /** The cluster id in the bootstrap entry (first in a new log, later in a recovered one); null if there is none. */
  private get bootstrapId(): string | null {
    const bootstrap = this.state.log.identityEntries.findLast(({ kind }) => kind === 'cluster');
    return bootstrap === undefined ? null : readBootstrapEntry(bootstrap.command).cluster;
  }

  /** The last committed index that `server` has acknowledged, as far as leaders have reported it. */
  acknowledgedBy(server: NodeId): number {
    return this.acknowledgements.get(server) ?? 0;
  }

  metadataFor(server: NodeId, acknowledged: number): PeerMetadata {
    const { identity } = this;
    if (identity === null) return {};
    const [incarnation, founder] = [identity.met[server], identity.founders[server]];
    const promotion = this.promotions.of(server);
    return {
      ...(promotion === undefined
        ? {}
        : { admitted: { ...promotion, isCommitted: promotion.index <= this.state.commitIndex } }),
      ...(acknowledged > 0 ? { acknowledged } : {}),
      ...(incarnation === undefined ? {} : { met: incarnation }),
      ...(founder === undefined || (incarnation !== undefined && incarnation.directory !== founder)
        ? {}
        : { founder }),
    };
  }

  /**
   * The first entry of this server's term as leader. A bootstrap member whose log has no bootstrap entry yet appends
   * one, with a newly generated cluster id or the id that its directory was given during recovery. Any other leader
   * appends a no-op.
   */
  openingEntry(): [kind: 'noop' | 'cluster', command: string] {
    const { identity } = this;
    if (identity?.standing !== 'founder' || this.bootstrapId !== null) return ['noop', ''];
    return [
      'cluster',
      writeBootstrapEntry(this.state.id, identity, this.sighted, identity.cluster ?? this.generateId()),
    ];
  }

  /** The identity if it has changed, else null. @param batch the storage batch that will hold it */
  takeChange(batch: number): Identity | null {
    if (!this.isChanged) return null;
    this.identityBatch = batch;
    return this.identity;
  }

  takeMismatches(): PeerMismatch[] {
    return this.mismatches.splice(0);
  }

  /** An incarnation is announced only once it is durable: a server that lost it would appear to be rolled back. */
  persisted(batch: number): void {
    if (this.identity === null || batch < this.identityBatch) return;
    const { starts, run } = this.identity;
    this.incarnation = { starts, run };
  }

  /**
   * Validates the sender of a message against this server's identity, and records what the message reveals. This runs
   * before any other processing: a message from another cluster must not even raise the term.
   *
   * @returns the reason to refuse the message, or null to accept it
   */
  validate(message: Message): RefusalReason | null {
    const { sender, from } = message;
    // Even a learner needs a new directory id after a rollback: its peers would reject the old id forever.
    if (this.isRolledBack(message)) this.startOver();
    else if (this.hasLostEntries(message)) this.demote();
    const diskless = this.disklessSide(message);
    if (diskless !== null) {
      this.reportMismatch(message, diskless);
      return 'cluster';
    }
    if (message.type === 'refusal') {
      // A refusal sent to a bootstrap member may come from the cluster that it should join, or has joined since.
      if (message.reason === 'cluster' && sender !== undefined) {
        this.join(sender, message);
        if (sender.cluster !== null && sender.cluster === this.identity?.cluster) return message.reason;
      }
      return this.reportMismatch(message, message.reason);
    }
    if (sender === undefined) return null;
    const reason = this.reasonToRefuse(sender);
    if (reason !== null)
      return reason === 'unbootstrapped' ? 'cluster' : this.reportMismatch(message, reason);
    // A divergent history stays flagged until an append proves that the logs agree.
    if (!this.rejectedPeers.isKnown(from, 'history')) this.reconcile(from);
    this.join(sender, message);
    if (message.admitted?.isCommitted === true) this.applyPromotion(message.admitted);
    if (this.isSuperseded(from, sender)) {
      this.reportSuperseded(from, sender);
      // Requests from a superseded process are harmless: either its log lacks the entry that promotes the other
      // directory, or it knows that it is not a voter.
      return isRequest(message) ? null : 'cluster';
    }
    // The refusal carries the newest incarnation we know, so the peer can detect its rollback.
    return this.meets(message, sender) ? null : 'cluster';
  }

  /**
   * Every leader's log holds all committed entries (Leader Completeness). A leader that has a different entry at a
   * committed index therefore has a divergent history: a majority of the servers have lost their data directories.
   *
   * @returns the reason to refuse the append, or null to accept it
   */
  validateHistory(append: AppendEntries): RefusalReason | null {
    const { log, commitIndex } = this.state;
    const { prevLogIndex, prevLogTerm, entries } = append;
    const isOther = (index: number, term: number): boolean => {
      if (index > commitIndex) return false;
      const own = log.termAt(index);
      return own !== undefined && own !== term;
    };
    if (isOther(prevLogIndex, prevLogTerm) || entries.some(({ index, term }) => isOther(index, term)))
      return this.reportMismatch(append, 'history');
    this.reconcile(append.from);
    return null;
  }

  /** Clears the peer mismatch recorded for `peer`. */
  reconcile(peer: NodeId): void {
    if (this.rejectedPeers.accepted(peer, this.state.ticksSinceStart))
      this.mismatches.push({ peer, reason: null });
  }

  /** Records that a leader with a quorum has accepted this server's directory. */
  recognise(): void {
    this.isRecognised = true;
  }

  /** Adopts the leader's knowledge of all data directories, which a follower may need after the leader is gone. */
  learnFrom(request: LeaderRequest, hasQuorum: boolean): void {
    const directory = this.identity?.directory;
    // An append with entries does not say which directory it is for.
    const namesDirectory = request.type !== 'appendEntries' || request.entries.length === 0;
    if (hasQuorum && namesDirectory && (request.admitted?.directory ?? directory) === directory)
      this.recognise();
    if (request.type === 'installSnapshot') this.adoptPromotions(request.admissions);
    if (request.type !== 'appendEntries') return;
    request.acknowledgements?.forEach((index, position) => {
      const server = this.state.config.servers[position];
      if (server === undefined || server === this.state.id) return;
      this.acknowledgements.set(server, Math.max(this.acknowledgedBy(server), index));
    });
    if (request.lives !== undefined) this.recordIncarnations(request.lives);
  }

  /** Applies newly committed `cluster` and `admit` entries to the identity. */
  followCommitted(): void {
    const { log, commitIndex } = this.state;
    if (commitIndex === this.identityIndex) return;
    for (const entry of log.identityEntries) {
      if (entry.index <= this.identityIndex || entry.index > commitIndex) continue;
      if (entry.kind === 'cluster') this.found(entry.command);
      else this.admit(entry);
    }
    this.identityIndex = commitIndex;
  }

  private setIdentity(identity: Identity): void {
    this.identity = identity;
    this.promotions.remember(identity.admitted);
    this.identityBatch = Number.POSITIVE_INFINITY;
  }

  /** `unbootstrapped`: the sender has no cluster yet, and the refusal tells the sender which cluster to join. */
  private reasonToRefuse(sender: Sender): RefusalReason | 'unbootstrapped' | null {
    const { identity } = this;
    if (this.isOtherList(sender) && !haveSameClusterId(this.sender ?? { cluster: null }, sender))
      return 'roster';
    if (identity === null || sender.directory === '') return null;
    if (identity.cluster === null || identity.cluster === sender.cluster) return null;
    // Bootstrap members have no state to lose, so they follow any server that leads them into its cluster.
    if (sender.standing === 'founder')
      return identity.standing === 'founder' && sender.cluster === null ? null : 'unbootstrapped';
    return 'cluster';
  }

  private isOtherList(sender: Sender | undefined): boolean {
    const { roster } = this.state.config;
    return roster !== '' && (sender?.roster ?? '') !== '' && sender?.roster !== roster;
  }

  /**
   * Which end of a message, if any, is running in memory although that server is known to have a data directory. A
   * server that has always run in memory appears in no identity entry and has no recorded incarnation. An in-memory
   * process has no record of its own directory, but its peers' messages mention it.
   */
  private disklessSide({ from, sender, met, founder, admitted }: Message): MismatchReason | null {
    const { identity } = this;
    if (this.isOtherList(sender)) return null;
    if (identity === null && (met ?? founder ?? admitted) !== undefined) return 'selfDiskless';
    if ((sender?.directory ?? '') !== '') return null;
    const wasSeen = (identity?.met[from] ?? identity?.founders[from]) !== undefined;
    return wasSeen || !this.promotions.names(from, '') ? 'peerDiskless' : null;
  }

  /**
   * A bootstrap member joins the first cluster that it hears from. It joins as a voter if it cannot have lost anything:
   * either its log holds that cluster's bootstrap entry, or that entry lists its directory and this is its first start.
   * Otherwise it is a learner until it is promoted, or until a peer confirms that its directory was listed at
   * bootstrap.
   */
  private join(sender: Sender, { founder }: Message): void {
    const { identity } = this;
    if (identity === null || sender.cluster === null || sender.standing === 'founder') return;
    const isNamed = founder === identity.directory && identity.starts === 1;
    if (identity.cluster !== null) {
      if (isNamed && identity.standing === 'learner' && identity.cluster === sender.cluster)
        this.setIdentity({ ...identity, standing: 'voter' });
      return;
    }
    const tookPart = identity.standing === 'founder' && this.bootstrapId === sender.cluster;
    const standing = isNamed || tookPart ? 'voter' : 'learner';
    this.setIdentity({ ...identity, cluster: sender.cluster, standing });
  }

  /** Applies the bootstrap entry, which turns bootstrap members into voters. Only the first such entry counts. */
  private found(command: string): void {
    const { identity } = this;
    // The log is replayed after a restart, so the entry may already have been applied.
    if (identity === null || Object.keys(identity.founders).length > 0) return;
    const { cluster, founders } = readBootstrapEntry(command);
    if (identity.cluster === null ? identity.standing !== 'founder' : identity.cluster !== cluster) return;
    const standing = identity.standing === 'founder' ? 'voter' : identity.standing;
    this.setIdentity({ ...identity, cluster, founders, standing });
  }

  private admit(entry: Entry): void {
    const { identity, state } = this;
    if (identity === null) return;
    const isIt = entry.command === writePromotion(state.id, identity.directory);
    const standing = isIt && identity.standing === 'learner' ? 'voter' : identity.standing;
    const admitted = withPromotion(identity.admitted, entry);
    if (standing !== identity.standing || admitted !== identity.admitted)
      this.setIdentity({ ...identity, standing, admitted });
    const own = admitted[state.id];
    if (own?.index === entry.index) this.applyPromotion(own);
  }

  /** Records committed promotions whose log entries this server will never see. */
  private adoptPromotions(promotions: Identity['admitted']): void {
    const { identity } = this;
    if (identity === null || promotions === undefined) return;
    const admitted = newestOf(identity.admitted, promotions);
    if (admitted !== identity.admitted) this.setIdentity({ ...identity, admitted });
  }

  /**
   * Handles the promotion of a different directory for this server. A promotion is final only once it is committed;
   * until then the entry may be lost and this process may still be needed. A promotion older than this directory's own
   * is ignored.
   */
  private applyPromotion({ directory, index }: Promotion): void {
    const { identity } = this;
    if (identity?.standing !== 'voter' || directory === identity.directory) return;
    const own = this.promotions.of(this.state.id);
    if (own?.directory === identity.directory && own.index > index) return;
    if (this.isRecognised) this.isReplaced = true;
    else this.demote();
  }

  /** Whether the sender claims to be a voter although the log assigns its server a different directory. */
  private isSuperseded(from: NodeId, { directory, standing }: Sender): boolean {
    return standing !== 'learner' && directory !== '' && !this.promotions.names(from, directory);
  }

  /** Reports a duplicate (zombie) process, but only once the promotion is committed: until then it may be lost. */
  private reportSuperseded(peer: NodeId, { directory }: Sender): void {
    const { index = Infinity } = this.promotions.of(peer) ?? {};
    if (index <= this.state.commitIndex) this.report({ peer, reason: 'replaced' }, directory);
  }

  /** Whether this log is shorter than what this directory has acknowledged. Other directories' acks are ignored. */
  private hasLostEntries({ acknowledged = 0, admitted }: Message): boolean {
    const { identity } = this;
    if (identity === null) return false;
    const isAboutThis = admitted === undefined || admitted.directory === identity.directory;
    return isAboutThis && acknowledged > this.state.log.lastIndex;
  }

  /** Whether a peer has seen an incarnation of which this directory has no record. */
  private isRolledBack({ met }: Message): boolean {
    const { identity } = this;
    if (identity === null || met?.directory !== identity.directory) return false;
    return met.starts > identity.starts || (met.starts === identity.starts && met.run !== identity.run);
  }

  /** Turns a rolled-back or replaced directory into a learner with a new id, unless it is already a learner. */
  private demote(): void {
    if (this.identity?.standing !== 'learner') this.startOver();
  }

  private startOver(): void {
    const { identity } = this;
    if (identity !== null)
      this.setIdentity({ ...identity, directory: this.generateId(), standing: 'learner' });
  }

  /**
   * Records a peer's latest incarnation. Returns false if the peer's directory was rolled back or the message is stale.
   *
   * Nothing is persisted for a pre-vote, which is not binding. That write would delay the write of the vote that
   * follows, and on slow disks an election would take twice as long.
   */
  private meets({ from, type }: Message, { directory, starts, run }: Sender): boolean {
    const { identity } = this;
    if (identity === null || directory === '') return true;
    const known = identity.met[from];
    if (known?.directory === directory) {
      if (starts === known.starts && run === known.run) return true;
      if (starts <= known.starts) return false;
    }
    if (type === 'preVote' || type === 'preVoteResponse') {
      this.sighted.set(from, directory);
      return true;
    }
    this.setIdentity({ ...identity, met: { ...identity.met, [from]: { directory, starts, run } } });
    return true;
  }

  private recordIncarnations(incarnations: Readonly<Record<NodeId, Incarnation>>): void {
    const { identity } = this;
    if (identity === null) return;
    const newer = this.state.peers.flatMap((peer) => {
      const [incarnation, known] = [incarnations[peer], identity.met[peer]];
      if (incarnation === undefined) return [];
      const isNewer = known?.directory !== incarnation.directory || incarnation.starts > known.starts;
      return isNewer ? [[peer, incarnation] as const] : [];
    });
    // Followers do not talk to each other, so only the leader can report that a peer has its directory again.
    for (const [peer] of newer) if (this.rejectedPeers.isKnown(peer, 'peerDiskless')) this.reconcile(peer);
    if (newer.length > 0)
      this.setIdentity({ ...identity, met: { ...identity.met, ...Object.fromEntries(newer) } });
  }

  /** Records a peer mismatch between this server and the sender, and returns the reason. */
  private reportMismatch<Reason extends MismatchReason>(
    { from: peer, sender }: Message,
    reason: Reason,
  ): Reason {
    const claim = (reason === 'roster' ? sender?.roster : sender?.cluster) ?? '';
    this.rejectedPeers.ignored(peer, reason, claim, this.state.ticksSinceStart);
    this.report({ peer, reason }, claim);
    return reason;
  }

  private report(peerMismatch: PeerMismatch, claim: string): void {
    if (this.rejectedPeers.isNews(peerMismatch, claim)) this.mismatches.push(peerMismatch);
  }
}
