/** A server's number, from its line in the cluster file. After a removal, the members' numbers have gaps. */
export type NodeId = number;

/** Uniquely identifies a log entry: no two entries share both term and index (Log Matching, paper section 5.3). */
export interface EntryId {
  readonly term: number;
  readonly index: number;
}

/**
 * One entry of the replicated log.
 * - `noop` is appended by a leader that is elected and has no other entry (section 8), and when it aborts a leadership transfer.
 * - `configuration` lists the members (membership/configuration.ts). The first leader appends one instead of a no-op.
 * - `cluster` and `admit` occur in old logs, and have no effect.
 * - `command` holds text that only the state machine interprets.
 */
export interface Entry extends EntryId {
  readonly kind: 'noop' | 'configuration' | 'cluster' | 'admit' | 'command';
  readonly command: string;
}

/**
 * The status of a data directory in the cluster. A `founder` is a bootstrap member: it belongs to no cluster yet, and
 * bootstraps one together with other bootstrap members. A `learner` is new to an existing cluster, and neither votes
 * nor counts towards a quorum until it is promoted. A `voter` is a full member.
 */
export type MemberStatus = 'founder' | 'learner' | 'voter';

/**
 * An incarnation: a data directory's id, its start counter, and a random id for that start. A rolled-back directory is
 * detected because its incarnation does not match the one that its peers remember.
 */
export interface Incarnation {
  readonly directory: string;
  readonly starts: number;
  readonly run: string;
}

/** The identity of a data directory, stored alongside term and vote. In-memory servers have none. */
export interface Identity {
  /** The cluster id; null until a bootstrap member has learned it. */
  readonly cluster: string | null;
  /** The id of this data directory. A wiped directory gets a new id. */
  readonly directory: string;
  /**
   * `founder` until the directory is bound to its cluster. The other two values matter only while the log holds no
   * configuration; a directory that joins a cluster with a configuration stores `learner`.
   */
  readonly standing: MemberStatus;
  /** The directory format includes this member and `founders`, which is empty except in old directories. */
  readonly isConfigured?: true;
  readonly founders: Readonly<Record<NodeId, string>>;
  /** Whether this directory has lost its voter slot, and must never be used again. */
  readonly isRetired?: true;
  readonly starts: number;
  readonly run: string;
  /** The last known incarnation of each peer, by server id, either seen directly or reported by the leader. */
  readonly met: Readonly<Record<NodeId, Incarnation>>;
}

/** The sender metadata of a message, which the receiver validates before it processes the message. */
export interface Sender extends Incarnation {
  /** The peer-list hash: a digest of the server list that the sender was started with. */
  readonly roster: string;
  /** A digest of the cluster name alone; omitted if there is none, and by in-memory servers. */
  readonly nameHash?: string;
  /** The index of the newest configuration in the sender's log, or 0 if there is none. Omitted by in-memory servers. */
  readonly configuration?: number;
  /** As in that configuration. */
  readonly isReconfigured?: true;
  /** The id of the sender's cluster, or of the cluster it is bootstrapping; otherwise, and in memory, null. */
  readonly cluster: string | null;
  /** The sender's member status. An in-memory server reports `voter`, with an empty directory id. */
  readonly standing: MemberStatus;
  /** The highest feature level that the sender's release supports. */
  readonly level?: number;
  /** In memory: the id of the leadership that the sender has, or has last followed; '' if there is none. */
  readonly leadership?: string;
  /** In memory, for release 1.0: the id of the log's first leadership, and whether its first entry is uncommitted. */
  readonly origin?: number;
  readonly isOriginOpen?: true;
}

/** One leader's term in memory: a random id, and the first entry that the leader appended. */
export interface Leadership extends EntryId {
  readonly id: string;
}

/** The leaderships that have written a log in memory, oldest first; see inMemory/lineage.ts. */
export type Lineage = readonly Leadership[];

/** What a server in memory tells the others about its log; see inMemory/history.ts. */
export interface LogSummary {
  readonly lineage: Lineage;
  readonly last: EntryId;
  readonly commitIndex: number;
  /** Whether it has caught up with a leader since its process started. */
  readonly isCaughtUp: boolean;
  /** For how long it has been free to vote: running, past its vote delay, and without a live leader. */
  readonly readyTicks: number;
}

/**
 * The chunks of a snapshot, which can be iterated repeatedly. A chunk may be re-encoded on each access, but always
 * yields the same text.
 */
export interface SnapshotChunks extends Iterable<string> {
  readonly length: number;
  /** The total length of all chunks, if it is known without encoding them. */
  readonly chars?: number;
  at(index: number): string | undefined;
}

/**
 * The contents of the state machine after applying `last`, in chunks that only the state machine interprets (section
 * 7). Immutable, and has at least one chunk.
 */
export interface Snapshot {
  readonly last: EntryId;
  readonly chunks: SnapshotChunks;
  /** The newest `configuration` entry up to `last`, if there is one. */
  readonly configuration?: Entry;
}

/** Term and vote, which must survive a crash like the log (figure 2, "Persistent state"); written as one record. */
export interface HardState {
  readonly term: number;
  readonly votedFor: NodeId | null;
}

/** A pre-candidate asks whether it could win before it raises its term (Raft dissertation, section 9.6). */
export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: number;
  /** Omitted by servers that have neither a peer-list hash nor a data directory, as in tests. */
  readonly sender?: Sender;
  /**
   * The directory that the sender's configuration names for the recipient, or '' if it names none. Omitted if the sender
   * has no configuration.
   */
  readonly addressee?: string;
  /** A retired directory from which the sender has had a message in the recipient's name. */
  readonly retired?: string;
  /** The last committed index that the sender knows the recipient to have acknowledged; omitted when 0. */
  readonly acknowledged?: number;
  /**
   * The recipient's last incarnation known to the sender. Omitted if none is known, and from appends that carry
   * entries, unless they are probes.
   */
  readonly met?: Incarnation;
  /** In memory: in the messages of an election, and in a leader's requests until the logs are known to agree. */
  readonly log?: LogSummary;
  /** In a leader's request: a majority has confirmed this leader since the recipient refused its history (rule M5). */
  readonly supersedes?: true;
}

/** `term` is the term the sender would campaign in, one above its own. */
export interface PreVote extends Envelope {
  readonly type: 'preVote';
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** As in a `RequestVote`. */
  readonly isHandedOver?: true;
}

/** If granted, `term` is the requested term; if refused, it is the voter's own term. */
export interface PreVoteResponse extends Envelope {
  readonly type: 'preVoteResponse';
  readonly granted: boolean;
}

/** Figure 2, RequestVote RPC. */
export interface RequestVote extends Envelope {
  readonly type: 'requestVote';
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** The election is part of a leadership transfer, so voters do not apply leader stickiness. */
  readonly isHandedOver?: true;
}

/** Figure 2, RequestVote RPC, results. */
export interface RequestVoteResponse extends Envelope {
  readonly type: 'requestVoteResponse';
  readonly granted: boolean;
}

/**
 * Figure 2, AppendEntries RPC; without entries it is a heartbeat, a commit notice or a read confirmation.
 * `sequence` numbers the sender's requests to this peer in this term, and `readRound` is its ReadIndex counter; the
 * response echoes both. If `hasQuorum` is false, the leader has not heard from a majority for an election timeout, and
 * the receiver does not apply leader stickiness.
 */
export interface AppendEntries extends Envelope {
  readonly type: 'appendEntries';
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly entries: readonly Entry[];
  readonly leaderCommit: number;
  /**
   * The conditional commit index: once the receiver has persisted the entries, a majority holds everything up to this
   * index. Omitted unless it exceeds `leaderCommit`.
   */
  readonly commitOnceStored?: number;
  readonly hasQuorum: boolean;
  /**
   * The last committed index that each server has acknowledged, by server id. Omitted from appends that carry entries,
   * and by in-memory servers.
   */
  readonly acknowledgements?: readonly number[];
  /** The last incarnation of each server known to the leader; omitted once the follower has received them. */
  readonly lives?: Readonly<Record<NodeId, Incarnation>>;
  readonly sequence: number;
  readonly readRound: number;
}

/**
 * Sent while an append is in flight, so that a large entry or a slow disk never makes a leader look dead. The follower
 * responds without waiting for its disk and acknowledges no entries. `commit` identifies the leader's last committed
 * entry; a follower that holds that entry also holds all earlier ones (Log Matching).
 *
 * `commitOnceStored` has the same meaning as in an append. A heartbeat carries it when the entries were sent before the
 * leader had persisted them. In that case the response reports their commit, so it waits until the receiver has
 * persisted them too.
 */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  readonly commit: EntryId;
  readonly commitOnceStored?: number;
  /** The leader's last entry, set to request a leadership transfer (TimeoutNow); see leadershipTransfer.ts. */
  readonly handOver?: EntryId | undefined;
  readonly hasQuorum: boolean;
  readonly sequence: number;
  readonly readRound: number;
}

/** `commitIndex` is what the follower has committed and persisted. Rejecting a stale term sets `readRound` to 0. */
export interface HeartbeatResponse extends Envelope {
  readonly type: 'heartbeatResponse';
  /** The heartbeat requested a leadership transfer, and the follower is starting an election. */
  readonly takesOver?: true;
  readonly commitIndex: number;
  readonly sequence: number;
  readonly readRound: number;
}

/**
 * Where a follower's log diverges from an append: the conflicting term (0 if the log is too short) and the first index
 * to try.
 */
export interface ConflictHint {
  readonly term: number;
  readonly index: number;
}

/**
 * Figure 2, AppendEntries RPC, results. `matchIndex` is the match that this append established, not the follower's last
 * index. `commitIndex` is the follower's own. `conflict` is set when the consistency check fails. The rejection of a
 * stale term has neither `success` nor `conflict`, and its `readRound` is 0.
 */
export interface AppendEntriesResponse extends Envelope {
  readonly type: 'appendEntriesResponse';
  readonly success: boolean;
  readonly matchIndex: number;
  readonly commitIndex: number;
  readonly sequence: number;
  readonly readRound: number;
  readonly conflict: ConflictHint | null;
}

/**
 * Figure 13, InstallSnapshot RPC: one chunk (numbered from 0) of the snapshot whose last entry is `last`. If `chunk`
 * equals `chunkCount`, the request carries no data and polls the progress of the installation. It also counts as a
 * heartbeat and confirms reads.
 */
export interface InstallSnapshot extends Envelope {
  readonly type: 'installSnapshot';
  readonly last: EntryId;
  readonly chunk: number;
  readonly chunkCount: number;
  readonly data: string;
  /** As in the `Snapshot`. */
  readonly configuration?: Entry;
  readonly hasQuorum: boolean;
  readonly sequence: number;
  readonly readRound: number;
}

/**
 * `matchIndex` is the snapshot's last index once the follower has everything that the snapshot covers, and 0 until
 * then. `nextChunk` is the chunk that the follower needs next, or the number of chunks while it is installing. The
 * rejection of a stale term has `readRound` 0.
 */
export interface InstallSnapshotResponse extends Envelope {
  readonly type: 'installSnapshotResponse';
  readonly matchIndex: number;
  readonly nextChunk: number;
  readonly commitIndex: number;
  readonly sequence: number;
  readonly readRound: number;
}

/** The requests of a leader, and the responses of its followers. */
export type LeaderRequest = AppendEntries | Heartbeat | InstallSnapshot;
export type FollowerResponse = AppendEntriesResponse | HeartbeatResponse | InstallSnapshotResponse;

/** A request from one server to another; it is answered by at most one response. */
export type RequestMessage = PreVote | RequestVote | LeaderRequest;

/**
 * Why a server rejects a peer: a different peer list (`roster`), a different cluster id, or a divergent log. With
 * `lineage`, a server in memory asks for the lineage of a leader that it does not know.
 */
export type RefusalReason = 'roster' | 'cluster' | 'history' | 'lineage';

/**
 * The reason for a peer mismatch as it is reported to the operator. The last two mean that only one of the two (this
 * server or the peer) runs without a data directory. On the wire both are sent as `cluster`.
 */
export type MismatchReason = Exclude<RefusalReason, 'lineage'> | 'selfDiskless' | 'peerDiskless';

/** The response to a request from a server that does not belong to this cluster. It never changes a term. */
interface Refusal extends Envelope {
  readonly type: 'refusal';
  readonly reason: RefusalReason;
}

export type ResponseMessage = Refusal | PreVoteResponse | RequestVoteResponse | FollowerResponse;

export type Message = RequestMessage | ResponseMessage;

export function isLeaderRequest(message: Message): message is LeaderRequest {
  return (
    message.type === 'appendEntries' || message.type === 'heartbeat' || message.type === 'installSnapshot'
  );
}

/** The index up to which this request shows the leader's log to be committed. */
export function commitIndexOf(request: LeaderRequest): number {
  if (request.type === 'appendEntries') return request.leaderCommit;
  return request.type === 'heartbeat' ? request.commit.index : request.last.index;
}

export function isRequest(message: Message): message is RequestMessage {
  return isLeaderRequest(message) || message.type === 'preVote' || message.type === 'requestVote';
}

/**
 * Thrown when the core's state violates a Raft invariant. This always indicates a bug in the core, never an external
 * fault. The driver stops the server.
 */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}
