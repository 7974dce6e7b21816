import { Promotions, newestOf, withPromotion, writePromotion } from './promotions.js';
import { areOneCluster, bootstrapIdentityOf, readBootstrapEntry, writeBootstrapEntry } from './bootstrap.js';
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

/** The part of the server's state that membership reads; it changes none of it. */
type StateView = Readonly<
  Pick<RaftState, 'id' | 'peers' | 'config' | 'log' | 'commitIndex' | 'ticksSinceStart'>
>;

/** Facts about the addressee of a message that it may have forgotten with its disk. */
type PeerMetadata = Pick<Message, 'acknowledged' | 'met' | 'founder' | 'admitted'>;

/**
 * Which data directories count, and whose messages are refused. None of this is in the paper, which assumes that a disk
 * is never lost. Membership only answers: it sends no message, appends no entry and changes no role.
 *
 * A vote and an acknowledgement are promises of a disk. A server that comes back with an empty disk, or an older copy
 * of its own, has forgotten them, and must not count towards a majority until the cluster has restored them:
 *
 *     servers 0 and 1 hold entry 7, acknowledged to a client; 1 loses its disk; 0 is cut off; 2 never had entry 7.
 *     If 1 votes for 2 now, a majority leads without entry 7.
 *
 * So a directory has an id, and so has the cluster. A directory that is new to a cluster is a learner: it gets the log,
 * but neither votes nor counts. Once it has caught up, the leader appends an `admit` entry with the id of the new
 * directory. When that is committed, by the others alone, a majority without the learner holds all that was committed
 * before, and the learner does, too, since the entry comes after all that in its log: from then on it is a voter like
 * any other.
 *
 * A server that kept running when its directory was replaced elsewhere stays refused until it is stopped: were it taken
 * back, the two would replace each other forever. One that is started on such a directory is a learner.
 *
 * A process that was started without the directory of its server has forgotten the same promises, and cannot be
 * admitted. It and the servers that know of that directory refuse each other.
 *
 * The entry that founds the cluster names the directories that its leader has seen by then. A server that has one of
 * them and has never been restarted has lost nothing: it counts at once, even if it has missed everything that happened
 * since.
 */
export class IdentityGuard {
  /** The identity of this server's directory; null without one. */
  identity: Identity | null = null;
  /** The server runs with another directory now; this process must stop. */
  isReplaced = false;
  readonly strangers = new RejectedPeers();
  /** The storage batch that holds the identity; infinite until the step that changed it ends. */
  private identityBatch = 0;
  /** The newest durable life of this server, which its messages carry. */
  private life = { starts: 0, run: '' };
  /** Whether a leader has counted this server's directory since the start. */
  private isRecognised = false;
  /** Committed entries up to here have had their effect on the identity. */
  private identityIndex: number;
  private readonly admitted: Promotions;
  /** Directories seen in pre-votes alone, which are not stored; the founding entry may name them. */
  private readonly sighted = new Map<NodeId, string>();
  /** The last committed index that each server has acknowledged, as leaders report it. */
  private readonly acknowledgements = new Map<NodeId, number>();
  private readonly mismatches: PeerMismatch[] = [];

  /**
   * @param stored null for a new directory
   * @param drawId returns a new id each time, for a cluster or a directory
   */
  constructor(
    private readonly state: StateView,
    stored: Identity | null,
    private readonly drawId: () => string,
  ) {
    this.admitted = new Promotions(state.log);
    this.identityIndex = state.log.firstIndex - 1;
    if (!state.config.hasDirectory) return;
    const known = stored ?? bootstrapIdentityOf(drawId());
    this.life = { starts: known.starts, run: known.run };
    this.setIdentity({ ...known, starts: known.starts + 1, run: drawId() });
    if (!this.isVoter) this.demote();
  }

  /** Whether this server may keep leading or campaigning: it is not a learner, and is not known to be replaced. */
  get isMember(): boolean {
    return this.identity?.standing !== 'learner' && !this.isReplaced;
  }

  /** Whether this server takes part in majorities: it is a member, and no entry names another directory in its place. */
  get isVoter(): boolean {
    const { identity } = this;
    return this.isMember && this.admitted.names(this.state.id, identity?.directory ?? '');
  }

  /** Whether this directory was in use before this start, and no leader has said since what it remembers of that. */
  get mayBeRolledBack(): boolean {
    return !this.isRecognised && (this.identity?.starts ?? 0) > 1;
  }

  /**
   * Whether this server may only join a cluster, and has none yet. It does not campaign, not even after it has voted for
   * a recovered server: until the founding entry is here, its log may lack some of what was recovered.
   */
  get isWaiting(): boolean {
    return this.state.config.joins === true && this.identity?.cluster === null && this.bootstrapId === null;
  }

  /**
   * A waiting server elects no candidate that would draw the id of a new cluster. It does elect one that has an id
   * already: a recovered directory has no other way to its first majority. (A candidate of a founded cluster has made
   * this server a learner before it is asked.)
   */
  mayElect({ sender }: Message): boolean {
    return !this.isWaiting || (sender?.cluster ?? null) !== null;
  }

  /**
   * Whether this start of the directory, if there is one, is durable. A campaign before that would cost two writes of
   * every voter, since it remembers the life with the vote, and once more when the life is announced: on slow disks the
   * second write holds back the vote that the candidate asks for again.
   */
  get isAnnounced(): boolean {
    return this.identity === null || this.life.run === this.identity.run;
  }

  /** Whether the identity has changed since it was last taken to be stored. */
  get isChanged(): boolean {
    return this.identityBatch === Number.POSITIVE_INFINITY;
  }

  /** This server as its messages describe it; undefined without a roster and a directory. */
  get sender(): Sender | undefined {
    const { identity } = this;
    const { roster, isNamed, level } = this.state.config;
    if (identity === null && roster === '') return undefined;
    const sender: { -readonly [Member in keyof Sender]: Sender[Member] } = {
      roster,
      cluster: identity === null ? null : (identity.cluster ?? this.bootstrapId),
      directory: identity?.directory ?? '',
      standing: identity?.standing ?? 'voter',
      starts: this.life.starts,
      run: this.life.run,
    };
    if (isNamed === true && identity !== null) sender.isNamed = true;
    if (level !== undefined) sender.level = level;
    return sender;
  }

  /** The id in the founding entry, the first one of a new log and a late one of a recovered log; null without one. */
  private get bootstrapId(): string | null {
    const founding = this.state.log.identityEntries.findLast(({ kind }) => kind === 'cluster');
    return founding === undefined ? null : readBootstrapEntry(founding.command).cluster;
  }

  /** The last committed index that `server` has acknowledged, as far as leaders have reported it. */
  acknowledgedBy(server: NodeId): number {
    return this.acknowledgements.get(server) ?? 0;
  }

  metadataFor(server: NodeId, acknowledged: number): PeerMetadata {
    const { identity } = this;
    if (identity === null) return {};
    const [life, founder] = [identity.met[server], identity.founders[server]];
    const admission = this.admitted.of(server);
    return {
      ...(admission === undefined
        ? {}
        : { admitted: { ...admission, isCommitted: admission.index <= this.state.commitIndex } }),
      ...(acknowledged > 0 ? { acknowledged } : {}),
      ...(life === undefined ? {} : { met: life }),
      ...(founder === undefined || (life !== undefined && life.directory !== founder) ? {} : { founder }),
    };
  }

  /**
   * The entry with which this server opens its term. A leader of founders whose log does not name their cluster yet gives
   * it an id, or the one that its directory got when it was recovered; any other leader appends a no-op.
   */
  openingEntry(): [kind: 'noop' | 'cluster', command: string] {
    const { identity } = this;
    if (identity?.standing !== 'founder' || this.bootstrapId !== null) return ['noop', ''];
    return [
      'cluster',
      writeBootstrapEntry(this.state.id, identity, this.sighted, identity.cluster ?? this.drawId()),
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

  /** A life is announced only once it is durable: a server that forgot it would look like an older copy. */
  persisted(batch: number): void {
    if (this.identity === null || batch < this.identityBatch) return;
    const { starts, run } = this.identity;
    this.life = { starts, run };
  }

  /**
   * Compares the sender of a message with this server, and learns from it. This comes before anything else of the message
   * is looked at: a message of another cluster must not even raise the term.
   *
   * @returns the reason to refuse the message, or null to accept it
   */
  judge(message: Message): RefusalReason | null {
    const { sender, from } = message;
    // Also a learner needs a new id then: its peers would refuse the old one for ever.
    if (this.isRolledBack(message)) this.startOver();
    else if (this.hasLostEntries(message)) this.demote();
    const diskless = this.disklessSide(message);
    if (diskless !== null) {
      this.reportMismatch(message, diskless);
      return 'cluster';
    }
    if (message.type === 'refusal') {
      // The server that refuses a founder may belong to the cluster to join, or to the one joined meanwhile.
      if (message.reason === 'cluster' && sender !== undefined) {
        this.join(sender, message);
        if (sender.cluster !== null && sender.cluster === this.identity?.cluster) return message.reason;
      }
      return this.reportMismatch(message, message.reason);
    }
    if (sender === undefined) return null;
    const reason = this.reasonToRefuse(sender);
    if (reason !== null) return reason === 'stranger' ? 'cluster' : this.reportMismatch(message, reason);
    // A different history stays different until an append proves the contrary.
    if (!this.strangers.isKnown(from, 'history')) this.reconcile(from);
    this.join(sender, message);
    if (message.admitted?.isCommitted === true) this.applyPromotion(message.admitted);
    if (this.isSuperseded(from, sender)) {
      this.reportSuperseded(from, sender);
      // Its requests do no harm: it lacks the entry that names the other directory, or knows that it does not count.
      return isRequest(message) ? null : 'cluster';
    }
    // An older copy learns what it is from the life that the refusal reminds it of.
    return this.meets(message, sender) ? null : 'cluster';
  }

  /**
   * Every leader's log holds all committed entries (Leader Completeness). A leader with a different entry in place of a
   * committed one has a different history: a majority of its servers has lost its directories.
   *
   * @returns the reason to refuse the append, or null to accept it
   */
  judgeHistory(append: AppendEntries): RefusalReason | null {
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

  /** Ends the estrangement from `peer`. */
  reconcile(peer: NodeId): void {
    if (this.strangers.accepted(peer, this.state.ticksSinceStart))
      this.mismatches.push({ peer, reason: null });
  }

  /** A majority counts this server's directory. */
  recognise(): void {
    this.isRecognised = true;
  }

  /** Adopts what the leader knows of all directories: a follower may need it after the leader is gone. */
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
    if (request.lives !== undefined) this.meetAll(request.lives);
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
    this.admitted.remember(identity.admitted);
    this.identityBatch = Number.POSITIVE_INFINITY;
  }

  /** A `stranger` belongs to no cluster yet, while this server does: the refusal tells it which one to join. */
  private reasonToRefuse(sender: Sender): RefusalReason | 'stranger' | null {
    const { identity } = this;
    if (this.isOtherList(sender) && !areOneCluster(this.sender ?? { cluster: null }, sender)) return 'roster';
    if (identity === null || sender.directory === '') return null;
    if (identity.cluster === null || identity.cluster === sender.cluster) return null;
    // Founders follow a server that leads them into its cluster; they have nothing to lose.
    if (sender.standing === 'founder')
      return identity.standing === 'founder' && sender.cluster === null ? null : 'stranger';
    return 'cluster';
  }

  private isOtherList(sender: Sender | undefined): boolean {
    const { roster } = this.state.config;
    return roster !== '' && (sender?.roster ?? '') !== '' && sender?.roster !== roster;
  }

  /**
   * Which end of a message, if any, runs without a directory although its server is known to have one. A server that
   * has always run in memory is never named or met. A process in memory has no record of its own directory, but the
   * messages of its peers mention it.
   */
  private disklessSide({ from, sender, met, founder, admitted }: Message): MismatchReason | null {
    const { identity } = this;
    if (this.isOtherList(sender)) return null;
    if (identity === null && (met ?? founder ?? admitted) !== undefined) return 'selfDiskless';
    if ((sender?.directory ?? '') !== '') return null;
    const wasSeen = (identity?.met[from] ?? identity?.founders[from]) !== undefined;
    return wasSeen || !this.admitted.names(from, '') ? 'peerDiskless' : null;
  }

  /**
   * A founder that hears of a cluster belongs to it from now on: as a voter when its log begins with the same entry
   * that founded it, or that entry names its directory and this is its first start: then it has lost nothing. Else it
   * is a learner, until a server that knows the founders says otherwise.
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

  /** Only the first founding entry counts. It makes all founders voters. */
  private found(command: string): void {
    const { identity } = this;
    // After a restart the log is read once more.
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

  /** Remembers committed admissions whose entries this server will never see. */
  private adoptPromotions(admissions: Identity['admitted']): void {
    const { identity } = this;
    if (identity === null || admissions === undefined) return;
    const admitted = newestOf(identity.admitted, admissions);
    if (admitted !== identity.admitted) this.setIdentity({ ...identity, admitted });
  }

  /**
   * Another directory of this server has been admitted. That is final once it is committed; before that the entry may be
   * lost, and this server be needed. An admission from before its own is ignored.
   */
  private applyPromotion({ directory, index }: Promotion): void {
    const { identity } = this;
    if (identity?.standing !== 'voter' || directory === identity.directory) return;
    const own = this.admitted.of(this.state.id);
    if (own?.directory === identity.directory && own.index > index) return;
    if (this.isRecognised) this.isReplaced = true;
    else this.demote();
  }

  /** Whether the log names another directory for the sender than the one with which it wants to count. */
  private isSuperseded(from: NodeId, { directory, standing }: Sender): boolean {
    return standing !== 'learner' && directory !== '' && !this.admitted.names(from, directory);
  }

  /** Reports a server that runs twice, once the admission is committed: before that it may still be lost. */
  private reportSuperseded(peer: NodeId, { directory }: Sender): void {
    const { index = Infinity } = this.admitted.of(peer) ?? {};
    if (index <= this.state.commitIndex) this.report({ peer, reason: 'replaced' }, directory);
  }

  /** Whether this directory holds less than its server has acknowledged. Acknowledgements of another directory say nothing. */
  private hasLostEntries({ acknowledged = 0, admitted }: Message): boolean {
    const { identity } = this;
    if (identity === null) return false;
    const isAboutThis = admitted === undefined || admitted.directory === identity.directory;
    return isAboutThis && acknowledged > this.state.log.lastIndex;
  }

  /** Whether this directory does not know of a life of its own that others have met. */
  private isRolledBack({ met }: Message): boolean {
    const { identity } = this;
    if (identity === null || met?.directory !== identity.directory) return false;
    return met.starts > identity.starts || (met.starts === identity.starts && met.run !== identity.run);
  }

  /** This directory is an older copy or a replaced one, and is treated as a new directory unless it is one. */
  private demote(): void {
    if (this.identity?.standing !== 'learner') this.startOver();
  }

  private startOver(): void {
    const { identity } = this;
    if (identity !== null) this.setIdentity({ ...identity, directory: this.drawId(), standing: 'learner' });
  }

  /**
   * Remembers the newest life of a peer; false when the peer comes from an older copy of its directory, or its message is
   * old.
   *
   * Nothing is stored of a pre-vote, which promises nothing: the write would come before that of the vote that follows,
   * and on slow disks an election would take twice as long.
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

  private meetAll(lives: Readonly<Record<NodeId, Incarnation>>): void {
    const { identity } = this;
    if (identity === null) return;
    const newer = this.state.peers.flatMap((peer) => {
      const [life, known] = [lives[peer], identity.met[peer]];
      if (life === undefined) return [];
      const isNewer = known?.directory !== life.directory || life.starts > known.starts;
      return isNewer ? [[peer, life] as const] : [];
    });
    // Followers do not talk to each other, so only the leader can tell that a peer is back on its directory.
    for (const [peer] of newer) if (this.strangers.isKnown(peer, 'peerDiskless')) this.reconcile(peer);
    if (newer.length > 0)
      this.setIdentity({ ...identity, met: { ...identity.met, ...Object.fromEntries(newer) } });
  }

  /** Records that this server and the sender ignore each other; returns the reason. */
  private reportMismatch<Reason extends MismatchReason>(
    { from: peer, sender }: Message,
    reason: Reason,
  ): Reason {
    const claim = (reason === 'roster' ? sender?.roster : sender?.cluster) ?? '';
    this.strangers.ignored(peer, reason, claim, this.state.ticksSinceStart);
    this.report({ peer, reason }, claim);
    return reason;
  }

  private report(estrangement: PeerMismatch, claim: string): void {
    if (this.strangers.isNews(estrangement, claim)) this.mismatches.push(estrangement);
  }
}
