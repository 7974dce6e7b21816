import type { RaftConfig } from './config.js';
import { ElectionTimer } from './electionTimer.js';
import type { RaftLog } from './log.js';
import {
  configurationOfFile,
  quorumOf,
  readConfiguration,
  type Configuration,
} from './membership/configuration.js';
import {
  emptyDraft,
  noChanges,
  type DurableChanges,
  type Output,
  type OutputDraft,
  type StorageBatch,
  type TraceRecord,
} from './output.js';
import {
  InvariantViolation,
  type Entry,
  type EntryId,
  type HardState,
  type Identity,
  type Message,
  type NodeId,
  type Role,
  type Snapshot,
} from './types.js';

/** A server's state in every role (figure 2, "State"), its timers, and the output of the current step. */
export class RaftState {
  // Persistent state on all servers: currentTerm, votedFor, and the log.
  term: number;
  votedFor: NodeId | null;

  // Volatile state on all servers.
  commitIndex: number;
  /** lastApplied: entries up to here have been handed to the driver, which applies them. */
  applyingIndex: number;
  /** Whether the state machine is loading an installed snapshot. Until then it can neither apply entries nor lead. */
  isLoading = false;
  role: Role = 'follower';
  /** The leader of the current term, if known. */
  leaderId: NodeId | null = null;

  readonly electionTimer: ElectionTimer;
  ticksSinceStart = 0;
  /** Ticks since the last message of a current leader that hears from a majority. */
  leaderContactTicks = Number.POSITIVE_INFINITY;
  /** The tick of that message; null before the first. Only the trace uses it. */
  leaderHeardAt: number | null = null;

  private batchNumber = 0;
  /** All storage batches up to this one are durable. */
  persistedBatch = 0;
  /** The storage batch that holds the newest vote; 0 when that vote is older than this core. */
  private voteBatch = 0;
  /** Whether a write takes longer here than a message to another server, as the driver last reported. */
  isDiskSlow = false;

  draft: OutputDraft = emptyDraft();
  changes: DurableChanges = noChanges();

  /**
   * Rule C4: the newest configuration in the log, committed or not, or else that of the snapshot. A truncation brings
   * back the previous one.
   */
  configuration: Configuration;
  /** The other members of that configuration, learners included, and its quorum size. */
  peers: readonly NodeId[] = [];
  majority = 0;
  private configurationEntry: Entry | undefined;

  constructor(
    public config: RaftConfig,
    readonly log: RaftLog,
    hardState: HardState,
    /** The latest snapshot that is durable, or will be once the pending batches are written. */
    public snapshot: Snapshot | null,
    applied: number,
    randomElectionTicks: () => number,
  ) {
    this.term = hardState.term;
    this.votedFor = hardState.votedFor;
    this.commitIndex = applied;
    this.applyingIndex = applied;
    this.configuration = this.adopt(this.newestConfigurationEntry);
    this.electionTimer = new ElectionTimer(randomElectionTicks);
  }

  get id(): NodeId {
    return this.config.id;
  }

  get peerPauseTicks(): number {
    return this.config.peerPauseTicks?.(this.log.slice(this.applyingIndex + 1, this.log.lastIndex)) ?? 0;
  }

  /** Number of the storage batch that this step would write. */
  get nextBatch(): number {
    return this.batchNumber + 1;
  }

  /** Whether this server's vote is still being written to disk. Its election cannot be decided until then. */
  get isVoting(): boolean {
    return this.voteBatch > this.persistedBatch;
  }

  /** Changes term and vote together; they are stored as one record. */
  setHardState(term: number, votedFor: NodeId | null): void {
    this.term = term;
    this.votedFor = votedFor;
    if (votedFor !== null) this.voteBatch = this.nextBatch;
    this.changes.hardStateChanged = true;
  }

  /** Appends entries that continue the log. */
  append(entries: readonly Entry[]): void {
    const { membershipEntries } = this.log;
    this.log.append(entries);
    for (const entry of entries) this.changes.appended.push(entry);
    if (this.log.membershipEntries !== membershipEntries) this.refreshConfiguration();
  }

  /** Drops `index` and everything after it. */
  truncateFrom(index: number): void {
    this.trace({ kind: 'truncated', term: this.term, from: index, lastIndex: this.log.lastIndex });
    this.log.truncateFrom(index, this.nextBatch);
    this.changes.truncateFrom = index;
    this.refreshConfiguration();
  }

  /** Call when the log or the snapshot may have gained or lost a configuration. */
  refreshConfiguration(): void {
    const entry = this.newestConfigurationEntry;
    if (entry !== this.configurationEntry) this.draft.configuration = this.configuration = this.adopt(entry);
  }

  private get newestConfigurationEntry(): Entry | undefined {
    return (
      this.log.membershipEntries.findLast(({ kind }) => kind === 'configuration') ??
      this.snapshot?.configuration
    );
  }

  private adopt(entry: Entry | undefined): Configuration {
    const configuration =
      entry === undefined ? configurationOfFile(this.config.servers) : readConfiguration(entry);
    this.configurationEntry = entry;
    this.peers = configuration.members.map(({ id }) => id).filter((id) => id !== this.id);
    this.majority = quorumOf(configuration);
    return configuration;
  }

  /**
   * Everything up to `index` is committed; a lower index than before changes nothing.
   *
   * @throws InvariantViolation when the log does not reach that far
   */
  commitTo(index: number): void {
    if (index > this.log.lastIndex)
      throw new InvariantViolation(`commit ${index} beyond the log's end ${this.log.lastIndex}`);
    this.commitIndex = Math.max(this.commitIndex, index);
  }

  /** Another server has committed this entry. If this log holds it, it holds all before it, too (Log Matching). */
  commitToEntry({ term, index }: EntryId): void {
    if (this.log.termAt(index) === term) this.commitTo(index);
  }

  send(message: Message): void {
    this.draft.messages.push(message);
  }

  /** Figure 2, "Updated on stable storage before responding to RPCs". */
  sendAfterPersist(message: Message): void {
    this.draft.messagesAfterPersist.push(message);
  }

  trace(record: TraceRecord): void {
    this.draft.trace.push(record);
  }

  /**
   * Ends the step and returns its output. Figure 2, all servers: "If commitIndex > lastApplied", the entries in between
   * are applied, as far as they are durable here.
   */
  takeOutput(): Output {
    const draft = this.draft;
    this.draft = emptyDraft();
    const applicable = Math.min(this.commitIndex, this.log.stableIndex);
    if (applicable > this.applyingIndex && !this.isLoading) {
      draft.committed = this.log.batch(this.applyingIndex + 1, applicable);
      this.applyingIndex += draft.committed.length;
      if (applicable > this.applyingIndex) draft.entriesWanted.push(this.applyingIndex + 1);
    }
    draft.batch = this.takeBatch(draft.identity);
    return draft;
  }

  private takeBatch(identity: Identity | null): StorageBatch | null {
    const { hardStateChanged, snapshot, truncateFrom, compactTo, appended } = this.changes;
    const isLogUnchanged = truncateFrom === null && compactTo === null && appended.length === 0;
    if (!hardStateChanged && identity === null && snapshot === null && isLogUnchanged) return null;
    this.changes = noChanges();
    this.batchNumber += 1;
    return {
      number: this.batchNumber,
      hardState: hardStateChanged ? { term: this.term, votedFor: this.votedFor } : null,
      identity,
      snapshot,
      truncateFrom,
      compactTo,
      appended,
      last: { term: this.log.lastTerm, index: this.log.lastIndex },
    };
  }
}
