/** A server's number in the cluster file, from 0. */
export type NodeId = number;

/** Names one log entry forever: no two entries share both (Log Matching, paper section 5.3). */
export interface EntryId {
  readonly term: number;
  readonly index: number;
}

/**
 * One slot of the replicated log.
 * - `noop` is what a leader appends at its election (section 8), and when it withdraws the offer to take over.
 * - `cluster` founds the cluster: its command is the cluster's id and the directories of the servers that the first
 *   leader has met by then, `ID SERVER:DIRECTORY SERVER:DIRECTORY ...`. That leader appends it in place of a no-op.
 * - `admit` takes a server with a new directory back among the voters: its command is `SERVER DIRECTORY`.
 * - `command` holds text which only the state machine can read.
 */
export interface Entry extends EntryId {
  readonly kind: 'noop' | 'cluster' | 'admit' | 'command';
  readonly command: string;
}

/**
 * The role of a data directory in the cluster. A `founder` belongs to no cluster yet, and founds one with other
 * founders. A `learner` is new to an existing cluster, and neither votes nor counts until the cluster admits it. A
 * `voter` is a full member.
 */
export type MemberStatus = 'founder' | 'learner' | 'voter';

/**
 * One life of a server on a directory: how often it has been started on it, and an id of that start. An older copy of a
 * directory has different lives from those that its peers remember.
 */
export interface Incarnation {
  readonly directory: string;
  readonly starts: number;
  readonly run: string;
}

/** The directory with which a server counts since the `admit` entry at this index. */
export interface Promotion {
  readonly directory: string;
  readonly index: number;
}

/** The identity of a data directory. Stored with term and vote; servers without a directory have none. */
export interface Identity {
  /** The id of the cluster; null while a founder has none. */
  readonly cluster: string | null;
  /** The id of this particular directory: an emptied one gets a new id. */
  readonly directory: string;
  readonly standing: MemberStatus;
  readonly starts: number;
  readonly run: string;
  /** The newest known life of each peer, met directly or reported by the leader, by the peer's id. */
  readonly met: Readonly<Record<NodeId, Incarnation>>;
  /** The directories that existed when the cluster was founded, by server, as far as this server knows. */
  readonly founders: Readonly<Record<NodeId, string>>;
  /** The newest committed admission of each server; left out for those whose directory was never replaced. */
  readonly admitted?: Readonly<Record<NodeId, Promotion>>;
}

/** The sender of a message, as its receiver judges it. */
export interface Sender extends Incarnation {
  /** A digest of the list of servers that it was started with. */
  readonly roster: string;
  /** Whether that digest is of a name that its user gave the cluster; left out when not, and without a directory. */
  readonly isNamed?: boolean;
  /** The id of its cluster, or the one that it is about to found; null without either, or without a directory. */
  readonly cluster: string | null;
  /** Without a directory its id is empty. */
  readonly standing: MemberStatus;
  /** The feature level of its program; left out by those of level 0. */
  readonly level?: number;
  /** Its cluster has had a program of a lower level, and may go back to that. */
  readonly isUpgrading?: boolean;
}

/**
 * The chunks of a snapshot, which can be iterated repeatedly. A chunk may be encoded anew each time, to the same text.
 */
export interface SnapshotChunks extends Iterable<string> {
  readonly length: number;
  /** The length of all pieces together, where it is known without encoding them. */
  readonly chars?: number;
  at(index: number): string | undefined;
}

/**
 * Everything the state machine held once it had applied `last`, in pieces which only the state machine can read
 * (section 7). At least one piece; never changed.
 */
export interface Snapshot {
  readonly last: EntryId;
  readonly chunks: SnapshotChunks;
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
  /** Left out by servers that were started without a roster and a directory, as tests do. */
  readonly sender?: Sender;
  /** The last committed index that the sender knows the addressee to have acknowledged; left out when 0. */
  readonly acknowledged?: number;
  /** The newest life of the addressee that the sender has met; left out without one, and with more than one entry. */
  readonly met?: Incarnation;
  /** The directory with which the addressee founded the cluster; left out once another one of it is known. */
  readonly founder?: string;
  /**
   * The newest admission of the addressee in the sender's log: `acknowledged` is about this directory. Left out when
   * there is none, and with more than one entry.
   */
  readonly admitted?: Promotion & { readonly isCommitted: boolean };
}

/** `term` is the term the sender would campaign in, one above its own. */
export interface PreVote extends Envelope {
  readonly type: 'preVote';
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** As in a `RequestVote`. */
  readonly isHandedOver?: true;
}

/** Granted: `term` is the term asked for. Refused: `term` is the voter's own. */
export interface PreVoteResponse extends Envelope {
  readonly type: 'preVoteResponse';
  readonly granted: boolean;
}

/** Figure 2, RequestVote RPC. */
export interface RequestVote extends Envelope {
  readonly type: 'requestVote';
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** The leader has asked the sender to take over, so voters do not protect it. */
  readonly isHandedOver?: true;
}

/** Figure 2, RequestVote RPC, results. */
export interface RequestVoteResponse extends Envelope {
  readonly type: 'requestVoteResponse';
  readonly granted: boolean;
}

/**
 * Figure 2, AppendEntries RPC; without entries it is a heartbeat, a commit notice or a read confirmation.
 * `sequence` counts what the sender has sent to this peer in this term, `readRound` is its read counter; both
 * come back in the response. Without `hasQuorum` the leader has not heard from a majority for an election timeout: the
 * receiver need not protect it from an election.
 */
export interface AppendEntries extends Envelope {
  readonly type: 'appendEntries';
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly entries: readonly Entry[];
  readonly leaderCommit: number;
  /**
   * Once the receiver has stored the entries, a majority holds everything up to here; left out when that is nothing
   * new.
   */
  readonly commitOnceStored?: number;
  readonly hasQuorum: boolean;
  /**
   * The last committed index that each server has acknowledged, by its id; left out with entries, and without
   * directories.
   */
  readonly acknowledgements?: readonly number[];
  /**
   * The newest lives of all servers that the leader has met, by server; left out once the follower has received them.
   */
  readonly lives?: Readonly<Record<NodeId, Incarnation>>;
  readonly sequence: number;
  readonly readRound: number;
}

/**
 * Is sent alongside an append in flight, so that a large entry or a slow disk never makes a leader look dead. It is
 * answered without the disk and vouches for no entry: `commit` names the leader's last committed entry, and a follower
 * that holds the same entry holds all before it, too (Log Matching).
 *
 * `commitOnceStored` is as in an append. It comes here when the entries were sent before the leader had stored them.
 * The answer then waits until the receiver has stored them, too, because it reports their commit.
 */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  readonly commit: EntryId;
  readonly commitOnceStored?: number;
  /** The leader's last entry, when it asks the receiver to take over: see handOver.ts. */
  readonly handOver?: EntryId | undefined;
  readonly hasQuorum: boolean;
  readonly sequence: number;
  readonly readRound: number;
}

/** `commitIndex` is what the follower has committed and stored. A refusal of an outdated term has `readRound` 0. */
export interface HeartbeatResponse extends Envelope {
  readonly type: 'heartbeatResponse';
  /** The heartbeat asked the sender to take over, and it stands for election. */
  readonly takesOver?: true;
  readonly commitIndex: number;
  readonly sequence: number;
  readonly readRound: number;
}

/**
 * Where a follower's log departs from an append: the term in the way (0: the log is too short) and the first index to
 * try.
 */
export interface ConflictHint {
  readonly term: number;
  readonly index: number;
}

/**
 * Figure 2, AppendEntries RPC, results. `matchIndex` is what this append proved, not the follower's last
 * index. `commitIndex` is the follower's own. `conflict` is there on a rejection by the consistency check;
 * a refusal of an outdated term has neither success nor conflict, and `readRound` 0.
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
 * Figure 13, InstallSnapshot RPC: one chunk of the snapshot whose last entry is `last`, counted from 0. With `chunk`
 * equal to `chunkCount` it carries nothing and asks how the installation is going. It counts as a heartbeat, and
 * confirms reads.
 */
export interface InstallSnapshot extends Envelope {
  readonly type: 'installSnapshot';
  readonly last: EntryId;
  readonly chunk: number;
  readonly chunkCount: number;
  readonly data: string;
  /** The admissions that the leader knows to be committed, since the receiver never sees their entries. */
  readonly admissions?: Identity['admitted'];
  readonly hasQuorum: boolean;
  readonly sequence: number;
  readonly readRound: number;
}

/**
 * `matchIndex` is the snapshot's last index once the follower has all that the snapshot covers, 0 until then;
 * `nextChunk` is the chunk it wants next, the number of chunks while it installs. A refusal of an outdated term has
 * `readRound` 0.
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

/** Why a server ignores another one: it has a different list of servers, cluster, or history. */
export type RefusalReason = 'roster' | 'cluster' | 'history';

/**
 * A refusal as the operator hears of it. The last two mean that a server which has a data directory runs without it:
 * this server or the peer. On the wire both are `cluster`, which all releases understand.
 */
export type MismatchReason = RefusalReason | 'selfDiskless' | 'peerDiskless';

/** The response to a request of a server that does not belong to this cluster. It changes no term. */
interface Refusal extends Envelope {
  readonly type: 'refusal';
  readonly reason: RefusalReason;
}

export type ResponseMessage = Refusal | PreVoteResponse | RequestVoteResponse | FollowerResponse;

export type Message = RequestMessage | ResponseMessage;

export function isRequest(message: Message): message is RequestMessage {
  return (
    message.type === 'preVote' ||
    message.type === 'requestVote' ||
    message.type === 'appendEntries' ||
    message.type === 'heartbeat' ||
    message.type === 'installSnapshot'
  );
}

/**
 * Thrown when the core's own state breaks a rule of Raft: a bug here, never a fault of the outside. The driver stops
 * the server.
 */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}
