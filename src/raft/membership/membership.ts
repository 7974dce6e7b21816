import type { History } from '../inMemory/history.js';
import type { Mutable, PeerMismatch } from '../output.js';
import type { RaftState } from '../state.js';
import {
  isRequest,
  type AppendEntries,
  type Entry,
  type Identity,
  type LeaderRequest,
  type MemberStatus,
  type Message,
  type MismatchReason,
  type NodeId,
  type RefusalReason,
  type RequestMessage,
  type Sender,
} from '../types.js';
import { Bootstrap, isBound, newIdentity } from './bootstrap.js';
import { hasOtherList, haveSameClusterId } from './clusterCheck.js';
import { memberOf, names, readConfiguration, type ConfigurationRecord } from './configuration.js';
import { bindOldDirectory } from './oldDirectories.js';
import { RejectedPeers } from './rejectedPeers.js';
import { RollbackDetection } from './rollback.js';
import { StoredIdentity } from './storedIdentity.js';

/** What the sender knows about the recipient of a message. */
type PeerMetadata = Pick<Message, 'addressee' | 'retired' | 'acknowledged' | 'met'>;

/**
 * Decides which data directories count towards a quorum, and whose messages are rejected. The voters are a
 * configuration in the log, which changes one server at a time (dissertation, chapter 4).
 *
 * Raft assumes that a disk is never lost. Here a voter is a server number together with the id of a data directory, so
 * a lost disk is a voter that stays down, and replacing the disk takes two ordinary changes. The rules are:
 *
 *     C1  Only the directory that the asker's configuration names counts.    here: `counts`, `isAddressee`
 *     C2  The receiver does not consult its own configuration (4.1).         here: `isAddressee`, `isPeer`
 *     C3  Only a directory that its own configuration names campaigns.       here: `isVoter`
 *     C4  The newest configuration in the log counts, committed or not (4.1).  state.ts: `configuration`
 *     C5  One change at a time, after a commit in the leader's term (4.1).   changes.ts: `mayChange`
 *     C6  A slot is vacated before it is filled, once the newcomer has caught up (4.2.1).  changes.ts: `proposalFor`
 *     C7  A change needs a live majority of the new configuration.           changes.ts: `isConfirmed`
 *     C8  A leader never removes itself (4.2.2), and only named directories are sent uncommitted entries.
 *                                                                            changes.ts: `refusalOf`; leader.ts: `sendableTo`
 *     C9  A directory that loses its slot is retired, and disturbs nobody (4.2.3).  here: `isRetired`
 *
 * bootstrap.ts has the rules for a new cluster. A log has no configuration in memory, and at first in old directories:
 *
 *     U1  The listed servers count: in memory, those in memory; otherwise, those with a directory that is no learner.
 *                                                                            here: `counts`, `isVoter`, `isAddressee`
 *     U2  The first configuration of old directories names only such as count already.  changes.ts: `upgradeProposals`
 */
export class Membership {
  readonly stored: StoredIdentity;
  readonly rollback: RollbackDetection;
  readonly rejectedPeers = new RejectedPeers();
  private readonly bootstrap: Bootstrap;
  /** The cluster of data directories that this in-memory server follows. */
  private followedCluster: string | null = null;
  /** Committed entries up to this index have been applied here. */
  private committedIndex = -1;
  /** The retired directories of the newest committed configuration. */
  private retired: readonly string[] = [];
  /** The retired directory from which each server was last heard. Messages to that server say that it is retired. */
  private readonly retiredSenders = new Map<NodeId, string>();
  private readonly mismatches: PeerMismatch[] = [];

  /**
   * @param identity null for a new directory
   * @param generateId generates a new id on each call, for a cluster, a directory or an incarnation
   * @param history null unless the servers are forgetful
   */
  constructor(
    private readonly state: RaftState,
    identity: Identity | null,
    private readonly generateId: () => string,
    readonly history: History | null,
  ) {
    const { config } = state;
    const known = config.hasDirectory ? (identity ?? newIdentity(generateId())) : null;
    this.stored = new StoredIdentity(known);
    this.rollback = new RollbackDetection(state, this.stored);
    this.bootstrap = new Bootstrap(state);
    this.followCommitted();
    if (known === null) return;
    this.stored.update({ starts: known.starts + 1, run: generateId() });
    bindOldDirectory(state, this.stored);
  }

  /** The identity of this server's data directory; null for an in-memory server. */
  get identity(): Identity | null {
    return this.stored.identity;
  }

  /** The id of the cluster that this server belongs to for good, or follows in memory. */
  get cluster(): string | null {
    if (this.identity !== null) return this.identity.cluster;
    return this.followedCluster ?? (this.isConfigured ? this.state.configuration.cluster : null);
  }

  /** Whether the log holds a configuration. */
  get isConfigured(): boolean {
    return this.state.configuration.index > 0;
  }

  /** Rule C3: whether this server may campaign and lead. */
  get isVoter(): boolean {
    const { identity, state } = this;
    if (this.isBarred) return false;
    return this.isConfigured
      ? names(state.configuration, state.id, identity?.directory ?? null)
      : identity?.standing !== 'learner';
  }

  /** Rule C1, for the server that asked: whether the answer of this sender counts. */
  counts(from: NodeId, sender: Sender | undefined): boolean {
    const directory = sender?.directory ?? '';
    if (this.isConfigured) return names(this.state.configuration, from, directory);
    return this.identity === null ? directory === '' : directory !== '' && sender?.standing !== 'learner';
  }

  /**
   * Rules C1 and C2, for the server that is asked: whether it may vote, or accept a conditional commit. A request
   * that names no directory comes from a server without a configuration, and is answered by rule U1.
   */
  isAddressee({ addressee }: RequestMessage): boolean {
    if (this.isBarred) return false;
    if (addressee !== undefined) return addressee === this.identity?.directory;
    return this.identity?.standing !== 'learner' && !this.isWaiting;
  }

  /** Rule C2: a sender with a configuration need not be a member of this server's, which may be out of date. */
  isPeer({ from, sender }: Message): boolean {
    return this.state.peers.includes(from) || ((sender?.configuration ?? 0) > 0 && from !== this.state.id);
  }

  /** Rule F1: whether this server has a new directory and `--join`, and has not heard from its cluster yet. */
  get isWaiting(): boolean {
    return this.state.config.joins === true && this.identity?.cluster === null && this.clusterOfLog === null;
  }

  /** Whether the log begins with a configuration, but the directory is not bound to its cluster yet. */
  get isBootstrapping(): boolean {
    return this.identity?.cluster === null && this.isConfigured;
  }

  /** Whether the storage would still hold an unbound directory after a crash, which rule F4 may erase. */
  get mayRestartUnbound(): boolean {
    return this.stored.durable?.cluster === null && this.isConfigured;
  }

  /** Whether this directory is retired, and that is durable. The process must stop, also after a restart. */
  get isReplaced(): boolean {
    return this.stored.durable?.isRetired === true;
  }

  /**
   * Whether the current incarnation is durable (always true in memory). Campaigning earlier would cost every voter two
   * writes: one that records the previous incarnation with the vote, and another when the new incarnation is announced.
   * On slow disks the second write delays the vote when the candidate retries.
   */
  get isAnnounced(): boolean {
    return this.stored.durable?.run === this.identity?.run;
  }

  /** The member status for operators; null for an in-memory server. */
  get standing(): MemberStatus | null {
    const { identity } = this;
    if (identity === null) return null;
    if (identity.cluster === null || !this.isConfigured) return identity.standing;
    return this.isVoter ? 'voter' : 'learner';
  }

  /** The sender metadata for outgoing messages; undefined if there is no peer-list hash, directory or lineage. */
  get sender(): Sender | undefined {
    const { identity } = this;
    const { config, configuration } = this.state;
    const { roster, nameHash, level } = config;
    if (identity === null && roster === '' && this.history === null) return undefined;
    // An incarnation is announced only once it is durable: a server that lost it would appear to be rolled back.
    const { starts = 0, run = '' } = this.stored.durable ?? {};
    const standing = this.isWaiting ? 'learner' : (identity?.standing ?? 'voter');
    const sender: Mutable<Sender> = {
      roster,
      cluster: identity?.cluster ?? (standing === 'founder' ? this.clusterOfLog : null),
      directory: identity?.directory ?? '',
      standing,
      starts,
      run,
    };
    if (level !== undefined) sender.level = level;
    if (this.history !== null) sender.leadership = this.history.leadership;
    if (identity === null) return Object.assign(sender, this.history?.origin);
    sender.configuration = configuration.index;
    if (nameHash !== undefined) sender.nameHash = nameHash;
    if (configuration.isReconfigured === true) sender.isReconfigured = true;
    return sender;
  }

  /** Rule C1: a message says which directory the sender's configuration names for the recipient. */
  addresseeOf(server: NodeId): Pick<Message, 'addressee'> {
    return this.isConfigured
      ? { addressee: memberOf(this.state.configuration, server)?.directory ?? '' }
      : {};
  }

  /** The addressee, and what the recipient may have lost with its disk, or may not know. */
  metadataFor(server: NodeId, acknowledged: number): PeerMetadata {
    const { identity } = this;
    if (identity === null) return {};
    const met = identity.met[server];
    const retired = this.retiredSenders.get(server);
    const metadata: Mutable<PeerMetadata> = this.addresseeOf(server);
    if (retired !== undefined) metadata.retired = retired;
    if (acknowledged > 0) metadata.acknowledged = acknowledged;
    if (met !== undefined) metadata.met = met;
    return metadata;
  }

  /** Rule F2: the configuration with which this new leader bootstraps the cluster, if it has to. */
  bootstrapConfiguration(): ConfigurationRecord | undefined {
    const { identity } = this;
    if (identity?.standing !== 'founder' || this.isConfigured) return undefined;
    return this.bootstrap.configuration(this.generateId(), identity.directory);
  }

  takeMismatches(): PeerMismatch[] {
    return this.mismatches.splice(0);
  }

  /**
   * Validates the sender of a message against this server's identity, and records what the message reveals. This runs
   * before any other processing: a message from another cluster or a retired directory must not even raise the term.
   *
   * @returns the reason to refuse the message, or null to accept it
   */
  validate(message: Message): RefusalReason | null {
    const { sender, from } = message;
    this.checkOwnDirectory(message);
    const unequal = this.unequalSide(message);
    if (unequal !== null) {
      this.reportMismatch(message, unequal);
      return 'cluster';
    }
    if (message.type === 'refusal') {
      if (message.reason === 'lineage') return message.reason;
      // A refusal may come from the cluster that this directory should join, or has joined since.
      if (message.reason === 'cluster' && sender !== undefined) {
        this.bind(from, sender);
        if (sender.cluster !== null && sender.cluster === this.cluster) return message.reason;
      }
      return this.reportMismatch(message, message.reason);
    }
    const reason = sender === undefined ? null : this.reasonToRefuse(sender);
    if (reason !== null) return reason === 'unbound' ? 'cluster' : this.reportMismatch(message, reason);
    // Only a cluster's own leaders may lead it, and an in-memory server cannot be one of them.
    if (this.cluster !== null && isRequest(message) && (sender?.directory ?? '') === '') return 'cluster';
    if (this.identity?.standing === 'founder') this.bootstrap.heard(message);
    if (sender === undefined) return null;
    // A divergent history stays flagged until an append proves that the logs agree.
    if (!this.rejectedPeers.isKnown(from, 'history')) this.reconcile(from);
    this.bind(from, sender);
    if (this.isRetired(from, sender)) return 'cluster';
    // The refusal carries the newest incarnation that this server knows, so the peer can detect its rollback.
    return this.rollback.meets(message, sender) ? null : 'cluster';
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
      const localTerm = log.termAt(index);
      return localTerm !== undefined && localTerm !== term;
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

  /** Called for each request of the current leader, before the request changes the log. */
  follow(request: LeaderRequest, hasQuorum: boolean): void {
    const cluster = request.sender?.cluster ?? null;
    if (this.identity?.cluster === null && cluster !== null) this.dropForeignLog(cluster);
    // An append with entries omits the metadata from which a rollback is detected.
    if (hasQuorum && (request.type !== 'appendEntries' || request.entries.length === 0))
      this.rollback.isRecognised = true;
    if (request.type === 'appendEntries') this.rollback.learnFrom(request);
    this.history?.follow(request);
  }

  /** Applies the configurations that were committed since the last call. */
  followCommitted(): void {
    const { state, committedIndex } = this;
    const { log, commitIndex, snapshot } = state;
    if (commitIndex === committedIndex) return;
    this.committedIndex = commitIndex;
    if (snapshot?.configuration !== undefined && snapshot.last.index > committedIndex)
      this.configurationCommitted(snapshot.configuration);
    for (const entry of log.membershipEntries) {
      if (entry.index <= committedIndex || entry.index > commitIndex) continue;
      if (entry.kind === 'configuration') this.configurationCommitted(entry);
    }
  }

  private configurationCommitted(entry: Entry): void {
    const { cluster, retired } = readConfiguration(entry);
    const { identity } = this;
    this.retired = retired;
    // Rule F3.
    if (identity?.cluster === null) this.bindTo(cluster);
    if (identity !== null && retired.includes(identity.directory)) this.retire();
  }

  /** Whether this server counts for nobody: its directory is retired, or its cluster needs directories and it has none. */
  private get isBarred(): boolean {
    return this.identity === null ? this.cluster !== null : this.identity.isRetired === true;
  }

  /** The cluster id in the log, committed or not; null if there is none. */
  private get clusterOfLog(): string | null {
    return this.isConfigured ? this.state.configuration.cluster : null;
  }

  /** Acts on what the sender says about this directory: that it is retired, or was rolled back. */
  private checkOwnDirectory(message: Message): void {
    const { identity } = this;
    if (identity === null) return;
    const { addressee, retired } = message;
    const isNamed =
      addressee === undefined ? identity.standing !== 'learner' : addressee === identity.directory;
    if (retired === identity.directory) this.retire();
    else if (this.rollback.isRolledBack(identity, message, isNamed))
      this.stored.update({ directory: this.generateId(), standing: 'learner' });
  }

  private retire(): void {
    if (this.identity?.isRetired !== true) this.stored.update({ isRetired: true });
  }

  /** Rule C9: whether the sender's directory is retired. Only a committed configuration is final. */
  private isRetired(peer: NodeId, { directory }: Sender): boolean {
    if (!this.retired.includes(directory)) return false;
    this.retiredSenders.set(peer, directory);
    if (this.state.peers.includes(peer)) this.report({ peer, reason: 'replaced' }, directory);
    return true;
  }

  /** `unbound`: the sender has no cluster yet, and the refusal tells the sender which cluster to join. */
  private reasonToRefuse(sender: Sender): 'roster' | 'cluster' | 'unbound' | null {
    const { identity, state } = this;
    const { nameHash } = state.config;
    const localClaim = {
      cluster: this.cluster ?? (identity && this.clusterOfLog),
      ...(nameHash !== undefined && { nameHash }),
    };
    if (this.hasOtherList(sender) && !haveSameClusterId(localClaim, sender)) return 'roster';
    if (this.cluster === null || sender.directory === '') return null;
    // Rule F5: late answers of a directory that was not bound yet are ignored.
    if (!isBound(sender)) return 'unbound';
    return sender.cluster === this.cluster ? null : 'cluster';
  }

  private hasOtherList(sender: Sender | undefined): boolean {
    const { config, configuration } = this.state;
    return hasOtherList(config, configuration.isReconfigured === true, sender);
  }

  /**
   * Which end of a message, if any, is rejected because only that end runs in memory. Such a server may follow the log
   * of a cluster that exists already, unless it has committed entries of its own.
   */
  private unequalSide({ sender }: Message): MismatchReason | null {
    if (this.cluster !== null || this.hasOtherList(sender)) return null;
    const isInMemory = sender === undefined || sender.directory === '';
    if (this.identity !== null) return isInMemory ? 'peerDiskless' : null;
    return isInMemory || (isBound(sender) && this.state.commitIndex === 0) ? null : 'selfDiskless';
  }

  /** Rule F3: an unbound directory joins the cluster of the first bound sender that it accepts. */
  private bind(peer: NodeId, sender: Sender): void {
    const { cluster } = sender;
    if (this.cluster !== null || cluster === null || !isBound(sender)) return;
    if (this.identity !== null) {
      this.dropForeignLog(cluster);
      this.bindTo(cluster);
    } else if (this.state.commitIndex === 0) {
      if (this.state.log.lastIndex > 0) this.state.truncateFrom(1);
      this.followedCluster = cluster;
      this.report({ peer, reason: 'neverVotes' }, cluster);
    }
  }

  private bindTo(cluster: string): void {
    this.stored.update({ cluster, standing: 'learner', isConfigured: true });
    // Peers in memory may follow from now on. Followers do not talk to each other, so no message would end the mismatch.
    for (const peer of this.state.peers)
      if (this.rejectedPeers.isKnown(peer, 'peerDiskless')) this.reconcile(peer);
  }

  /** Rule F4: drops the entry that bootstraps another cluster, and all after it. Term and vote are kept. */
  private dropForeignLog(cluster: string): void {
    const { state, clusterOfLog } = this;
    const [first] = state.log.membershipEntries;
    if (clusterOfLog === null || clusterOfLog === cluster || first === undefined) return;
    if (first.index > state.commitIndex) state.truncateFrom(first.index);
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
