import type { Configuration, RequestedChange } from './membership/configuration.js';
import {
  type Entry,
  type EntryId,
  type HardState,
  type Identity,
  type Message,
  type NodeId,
  type MismatchReason,
  type Role,
  type Snapshot,
  isRequest,
} from './types.js';

/** The driver's number for a proposal or a read; the core only hands it back. */
export type RequestNumber = number;

/**
 * When a write is answered: once a majority knows of its commit (the assignment's rule), or once the leader does (the
 * paper's rule).
 */
export type ReplyAfter = 'majority' | 'commit';

/**
 * `followerCommit` is for a forwarded write. The leader answers it at the commit, but the follower that has the client
 * answers as soon as it knows of the commit itself, which may be earlier.
 */
export type ProposalReply = ReplyAfter | 'followerCommit';

/** A command that a client wants to have in the log. */
export interface Proposal {
  readonly request: RequestNumber;
  readonly command: string;
  /** @default 'majority' */
  readonly replyAfter?: ProposalReply;
}

/** A ReadIndex request: it asks for a commit index that is confirmed by a majority. */
export interface ReadRequest {
  readonly request: RequestNumber;
  /** The follower that will serve the read once it has applied that index; undefined for a read on the leader. */
  readonly follower?: NodeId | undefined;
  readonly confirmation?: ReadConfirmation | undefined;
}

/** A follower's statement, made after its read began, that it still follows the leader of this term. */
export interface ReadConfirmation {
  readonly term: number;
  /** The follower's data directory and incarnation; both are empty in memory. */
  readonly directory: string;
  readonly run: string;
}

/** An operator's request for a membership change. It is answered like a proposal. */
export interface ChangeRequest {
  readonly request: RequestNumber;
  readonly change: RequestedChange;
  /** The index of the configuration that the operator has seen, so that a late retry cannot undo a newer change. */
  readonly index: number;
}

/** Why a leader refused a membership change. */
export type ChangeRefusal =
  | 'inMemory'
  | 'staleConfiguration'
  | 'changeInProgress'
  | 'noMajority'
  | 'isMember'
  | 'notMember'
  | 'isLeader';

/** Everything that can happen to a core. */
export type Input =
  | { readonly type: 'tick' }
  | { readonly type: 'receive'; readonly message: Message }
  /** An append to `peer` got no response, or an invalid one. */
  | { readonly type: 'unreachable'; readonly peer: NodeId }
  /** The same for a request for a pre-vote. */
  | { readonly type: 'preVoteLost'; readonly peer: NodeId }
  /**
   * Proposals and reads that arrived together are sent together. `isDiskSlow`: a write takes longer here than a message
   * to another server; false by default.
   */
  | { readonly type: 'propose'; readonly proposals: readonly Proposal[]; readonly isDiskSlow?: boolean }
  | { readonly type: 'read'; readonly reads: readonly ReadRequest[] }
  /** In a cluster without a configuration, both of these give the cluster its first one. */
  | ({ readonly type: 'changeMembers' } & ChangeRequest)
  | { readonly type: 'upgradeMembership' }
  /** Storage batch `batch`, with the log's last entry then, is durable; so are all batches before it. */
  | { readonly type: 'persisted'; readonly batch: number; readonly last: EntryId }
  /**
   * The storage has durably staged this snapshot: one that the local state machine took, or one that was `received` and
   * that the state machine is ready to install. `needsLoading`: the state machine has room for that snapshot only after
   * it has dropped its contents, so the installation lasts until `snapshotLoaded`.
   */
  | { readonly type: 'snapshotStaged'; readonly snapshot: Snapshot; readonly needsLoading?: boolean }
  | { readonly type: 'snapshotLoaded' }
  /** Consecutive entries from one of the indexes in `entriesWanted` on. */
  | { readonly type: 'entriesRead'; readonly entries: readonly Entry[] }
  /** The state machine cannot decode the snapshot that was `received`. */
  | { readonly type: 'snapshotUnusable' }
  /** As though the election timeout had passed. */
  | { readonly type: 'campaign' }
  /** Transfer leadership to `to`, or to any voter. The outcome is reported in `leadershipTransferResult`. */
  | { readonly type: 'handOver'; readonly to?: NodeId | undefined; readonly isShuttingDown?: boolean }
  /** There is evidence that this server is down: its connections have closed, and it refuses new ones. */
  | { readonly type: 'leaderLost'; readonly leader: NodeId }
  /** A disk write on this server has been in flight for so long that it may never complete. */
  | { readonly type: 'diskStuck' }
  /** The disk has no space for another snapshot alongside the data kept for transfers of an older snapshot. */
  | { readonly type: 'diskShort' };

/** Why a request ended without a result. */
export type DropReason = 'notLeader' | 'overloaded' | ChangeRefusal;

/** Changes that become durable atomically; batches are written in the order of `number`. */
export interface StorageBatch {
  readonly number: number;
  readonly hardState: HardState | null;
  /** The new identity of the directory; null: unchanged. */
  readonly identity: Identity | null;
  /** The staged snapshot that ends with this entry replaces the one before; null: nothing changes. */
  readonly snapshot: EntryId | null;
  /** Drop this index and all after it, before appending; null: nothing to drop. */
  readonly truncateFrom: number | null;
  /** Applied between truncation and append: the log now starts after this entry, which it need not have held. */
  readonly compactTo: EntryId | null;
  readonly appended: readonly Entry[];
  /** The log's last entry after this batch. */
  readonly last: EntryId;
}

/** A change of role, term or known leader. */
export interface RoleChange {
  readonly role: Role;
  readonly term: number;
  readonly leader: NodeId | null;
}

/**
 * Why this server and a peer reject each other; null when the mismatch is resolved. `replaced` means that a duplicate
 * (zombie) process of the peer is still running on a directory that has been replaced. `neverVotes` means that this
 * server runs in memory, and has learned from the peer that its cluster has a configuration.
 */
export interface PeerMismatch {
  readonly peer: NodeId;
  readonly reason: MismatchReason | 'replaced' | 'neverVotes' | null;
}

/** Why a leadership transfer failed. */
export type LeadershipTransferFailure =
  'noMajority' | 'absent' | 'learner' | 'declined' | 'notCaughtUp' | 'notElected';

/** The result of a leadership transfer (the `handOver` input). */
export interface LeadershipTransferResult {
  /** The leader now, if it is known. */
  readonly leader: NodeId | null;
  /** The requested target, or the server that was sent the transfer request. */
  readonly successor: NodeId | null;
  /** Null if a leader was elected, or if there was nothing to transfer. */
  readonly failure: LeadershipTransferFailure | null;
}

/** A chunk of a leader's snapshot. Chunks come in order, and chunk 0 replaces whatever was received before it. */
export interface ReceivedChunk {
  readonly snapshot: Omit<Snapshot, 'chunks'>;
  readonly number: number;
  readonly isLast: boolean;
  readonly data: string;
}

/** The work that one step asks of the driver, which handles the fields in this order. */
export interface Output {
  /** The configuration that counts from now on; null: unchanged. */
  readonly configuration: Configuration | null;
  /** Null when nothing needs to be stored. */
  readonly batch: StorageBatch | null;
  /** May be sent immediately. */
  readonly messages: readonly Message[];
  /** Votes and acknowledgements: only when this batch and all before it are durable. */
  readonly messagesAfterPersist: readonly Message[];
  /** Proposals that are in the log now, and where. */
  readonly accepted: readonly { readonly request: RequestNumber; readonly entry: EntryId }[];
  /** After the last chunk, the snapshot is to be staged in the storage and prepared in the state machine. */
  readonly received: ReceivedChunk | null;
  /** The snapshot that replaces all contents of the state machine now. */
  readonly installed: Snapshot | null;
  /** Newly committed and locally durable entries, to be applied in order. */
  readonly committed: readonly Entry[];
  /** The released entries from each of these indexes on are to be read from the storage. Repeated until they arrive. */
  readonly entriesWanted: readonly number[];
  /** The quorum commit index: the highest index that a majority knows to be committed; null if unchanged. */
  readonly acknowledged: number | null;
  /** Reads that may be answered once `index` is applied. */
  readonly readable: readonly { readonly request: RequestNumber; readonly index: number }[];
  /** Requests that had no effect and never will. `leader` is the known leader, if any. */
  readonly dropped: readonly {
    readonly request: RequestNumber;
    readonly reason: DropReason;
    readonly leader: NodeId | null;
  }[];
  readonly role: RoleChange | null;
  readonly leadershipTransferResult: LeadershipTransferResult | null;
  readonly mismatches: readonly PeerMismatch[];
  /** The new identity of this directory; null: unchanged. */
  readonly identity: Identity | null;
  /** Reasons for the core's decisions. */
  readonly trace: readonly TraceRecord[];
}

/** The output of a step in which nothing happened. */
export const NOTHING: Output = Object.freeze(emptyDraft());

export type Mutable<T> = { -readonly [K in keyof T]: T[K] extends readonly (infer E)[] ? E[] : T[K] };

/** An output under construction. */
export type OutputDraft = Mutable<Output>;

/** The changes of a step that must become durable. */
export interface DurableChanges extends Mutable<
  Pick<StorageBatch, 'snapshot' | 'truncateFrom' | 'compactTo' | 'appended'>
> {
  hardStateChanged: boolean;
}

export function noChanges(): DurableChanges {
  return {
    hardStateChanged: false,
    snapshot: null,
    truncateFrom: null,
    compactTo: null,
    appended: [],
  };
}

export function emptyDraft(): OutputDraft {
  return {
    configuration: null,
    batch: null,
    messages: [],
    messagesAfterPersist: [],
    accepted: [],
    received: null,
    installed: null,
    committed: [],
    entriesWanted: [],
    acknowledged: null,
    readable: [],
    dropped: [],
    role: null,
    leadershipTransferResult: null,
    mismatches: [],
    identity: null,
    trace: [],
  };
}

/** Whether the step answers the request that caused it, now or once its batch is durable. */
export function answersRequest({ messages, messagesAfterPersist }: Output): boolean {
  return !(messages.every(isRequest) && messagesAfterPersist.every(isRequest));
}

/** Why a server did not vote for a candidate, or a pre-candidate. */
export type VoteRefusal =
  | 'olderTerm'
  | 'leaderAlive'
  | 'learner'
  | 'votedForOther'
  | 'voteBeingWritten'
  | 'startedRecently'
  | 'olderLog';

/** Why a server began to ask for pre-votes. */
export type CampaignCause = 'electionTimeout' | 'leaderLost' | 'requested' | 'handOver';

/**
 * The reason for a decision of the core, so that an operator can find out, for example, why there was an election. Only
 * unusual events are recorded, not every message. The Raft logic never reads these records.
 */
export type TraceRecord =
  /** `silentTicks`: since the last message of a leader with a majority; null when there was none since the start. */
  | {
      readonly kind: 'campaign';
      readonly term: number;
      readonly cause: CampaignCause;
      readonly silentTicks: number | null;
    }
  | { readonly kind: 'leaderLost'; readonly term: number; readonly leader: NodeId }
  | { readonly kind: 'handOver'; readonly term: number; readonly successor: NodeId }
  | {
      readonly kind: 'ballot';
      readonly term: number;
      readonly ballot: 'preVote' | 'vote';
      readonly candidate: NodeId;
      /** Null: granted. */
      readonly refusal: VoteRefusal | null;
      readonly isHandedOver?: true;
    }
  | { readonly kind: 'role'; readonly term: number; readonly role: Role; readonly leader: NodeId | null }
  /** `votes`: the servers that voted for it, this one included. */
  | { readonly kind: 'elected'; readonly term: number; readonly votes: readonly NodeId[] }
  /** A message with a higher term arrived. */
  | {
      readonly kind: 'newerTerm';
      readonly term: number;
      readonly from: NodeId;
      readonly message: string;
      readonly oldTerm: number;
    }
  /** A candidate asks again, since the request or its answer was lost. */
  | { readonly kind: 'votesAskedAgain'; readonly term: number; readonly peers: readonly NodeId[] }
  /** A leader has lost its quorum (no response from a majority for an election timeout), or has regained it. */
  | { readonly kind: 'quorum'; readonly term: number; readonly hasQuorum: boolean }
  /** This follower's log does not hold the entry that precedes the append. */
  | {
      readonly kind: 'appendRejected';
      readonly term: number;
      readonly leader: NodeId;
      readonly previous: EntryId;
      readonly lastIndex: number;
    }
  /** Entries that contradict the leader's are dropped, from this index on. */
  | { readonly kind: 'truncated'; readonly term: number; readonly from: number; readonly lastIndex: number }
  /** The leader looks for the place where the follower's log agrees with its own. */
  | { readonly kind: 'probe'; readonly term: number; readonly peer: NodeId; readonly nextIndex: number }
  | { readonly kind: 'snapshotSent'; readonly term: number; readonly peer: NodeId; readonly last: EntryId }
  | { readonly kind: 'snapshotInstalled'; readonly term: number; readonly last: EntryId };

const refusals: Readonly<Record<VoteRefusal, string>> = {
  olderTerm: 'its term is stale',
  leaderAlive: 'this server heard from a leader recently',
  learner: 'this server is not a voter yet',
  votedForOther: 'this server has voted for another candidate in this term',
  voteBeingWritten: 'this server is writing a vote to its disk',
  startedRecently: 'this server has started a short while ago and may have forgotten a vote',
  olderLog: 'its log is not up to date',
};

const causes: Readonly<Record<CampaignCause, string>> = {
  electionTimeout: 'the election timeout has passed',
  leaderLost: 'the leader is lost',
  requested: 'an election was requested',
  handOver: 'the leader requested a leadership transfer',
};

/** A record in one sentence. @param tickMs how long a tick is, in milliseconds */
export function traceText(record: TraceRecord, tickMs: number): string {
  switch (record.kind) {
    case 'campaign':
      return `requests pre-votes for term ${record.term + 1}: ${causes[record.cause]}, ${silence(record.silentTicks, tickMs)}`;
    case 'leaderLost':
      return `the leader, server ${record.leader}, has closed its connections and does not respond`;
    case 'handOver':
      return `transfers leadership to server ${record.successor}`;
    case 'ballot':
      return voteDecisionText(record);
    case 'role':
      return `${roleNames[record.role]} in term ${record.term}${leaderText(record.leader)}`;
    case 'elected':
      return `elected in term ${record.term} by the votes of ${record.votes.join(', ')}`;
    case 'newerTerm':
      return `adopts term ${record.term} from a message (${record.message}) of server ${record.from}; the previous term was ${record.oldTerm}`;
    case 'votesAskedAgain':
      return `asks ${record.peers.join(', ')} for their votes again: there was no answer`;
    case 'quorum':
      return record.hasQuorum
        ? 'hears from a majority again'
        : 'has not heard from a majority for an election timeout';
    case 'appendRejected':
      return `its log, which ends at ${record.lastIndex}, does not hold entry ${nameOf(record.previous)} of leader ${record.leader}`;
    case 'truncated':
      return `drops entries ${record.from} to ${record.lastIndex}: they conflict with the log of the leader`;
    case 'probe':
      return `probes the log of server ${record.peer} at next index ${record.nextIndex}`;
    case 'snapshotSent':
      return `begins to send server ${record.peer} the snapshot up to ${nameOf(record.last)}`;
    case 'snapshotInstalled':
      return `installs the leader's snapshot up to ${nameOf(record.last)}`;
  }
}

function voteDecisionText({
  ballot,
  candidate,
  term,
  refusal,
}: Extract<TraceRecord, { kind: 'ballot' }>): string {
  const what = `${ballot === 'vote' ? 'vote' : 'pre-vote'} in term ${term} for server ${candidate}`;
  return refusal === null ? `${what}: granted` : `${what}: refused, ${refusals[refusal]}`;
}

/** The roles as they are shown to users. */
export const roleNames: Readonly<Record<Role, string>> = {
  follower: 'follower',
  preCandidate: 'pre-candidate',
  candidate: 'candidate',
  leader: 'leader',
};

function leaderText(leader: NodeId | null): string {
  return leader === null ? '' : `, server ${leader} leads`;
}

function silence(ticks: number | null, tickMs: number): string {
  return ticks === null
    ? 'no leader was heard since it started'
    : `a leader was heard ${Math.round(ticks * tickMs)} ms ago`;
}

function nameOf({ term, index }: EntryId): string {
  return `${index} of term ${term}`;
}
