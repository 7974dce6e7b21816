import type { TraceRecord } from '../../../src/raft/output.js';
import type { Entry, Message, NodeId, Role } from '../../../src/raft/types.js';
import type { Property } from '../../sim/safety.js';
import type { OnLink } from './actions.js';
import type { JsonValue } from '../../../src/protocol/command.js';
import { listed } from '../../../src/util/format.js';

/** A message in flight. */
export interface Flight {
  /** Messages and their copies are numbered in the order in which they were sent. */
  readonly number: number;
  readonly message: Message;
  readonly leftMs: number;
  readonly arrivesMs: number;
  /** Since when its user has held it back; null while it goes on. */
  readonly heldMs: number | null;
  readonly isCopy: boolean;
}

/** The part of a server's state that the rules change. */
export interface ServerState {
  readonly role: Role;
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly commitIndex: number;
  readonly lastIndex: number;
}

/** Something worth a line in the list of events. */
export interface RunEvent {
  readonly position: number;
  readonly atMs: number;
  readonly kind:
    | TraceRecord['kind']
    | ('fault' | 'lost' | 'call' | 'answer' | 'commit' | 'snapshotTaken' | 'broken')
    // An action of the chaos monkey on real servers.
    | 'step';
  readonly server: NodeId | null;
  readonly text: string;
  readonly record?: TraceRecord;
  /** The change of a link that it tells of. */
  readonly link?: OnLink;
  /** The entry that is committed, and the servers that have stored it. */
  readonly entry?: Entry;
  readonly holders?: readonly NodeId[];
  /** The server's state before the event and after it, when the event changed it. */
  change?: { readonly before: ServerState; readonly after: ServerState };
}

export function isElection({ kind }: RunEvent): boolean {
  return kind === 'elected';
}

/**
 * `crashed`: by the assignment's hook. `stopped`: without a process. `paused`: the process is suspended. `halted`:
 * ended by the safety checker. `silent`: a real server that does not answer.
 */
export type ServerCondition = 'running' | 'paused' | 'crashed' | 'stopped' | 'halted' | 'silent';

/** A server at one moment, as it is drawn. */
export interface ServerPicture extends ServerState {
  readonly id: NodeId;
  readonly condition: ServerCondition;
  /** It led when it was halted, and is still drawn as a leader. */
  readonly hasLed?: boolean;
  readonly leader: NodeId | null;
  readonly lastApplied: number;
  readonly timeoutMs: number;
  readonly elapsedMs: number;
  /** Entry i at position i - 1, also those that a snapshot stands for. */
  readonly log: readonly Entry[];
  /** The first entry that the log still holds; those before it are in the snapshot alone. */
  readonly firstIndex: number;
  readonly snapshotIndex: number;
  /** The contents of the state machine under the one key of the clients. */
  readonly value: JsonValue | undefined;
  /** How many entries of the log are on the disk already. */
  readonly durable: number;
  /** A leader's progress of the others. */
  readonly peers: readonly { readonly id: NodeId; readonly match: number; readonly next: number }[];
  readonly waitingCalls: number;
  /** The votes, or pre-votes, that have reached a candidate, including its own. */
  readonly votes?: readonly NodeId[] | undefined;
}

/** A property that is broken, or a rule of the simulator that is none of the properties. */
export type BrokenRule =
  | { readonly property: Property; readonly text: string }
  | { readonly property: null; readonly rule: string; readonly text: string };

/**
 * A call of a client, as it is drawn. `refused` has had no effect and never will; `unknown`: the client cannot tell whether it has,
 * or will have, an effect.
 */
export interface CallPicture {
  readonly number: number;
  readonly client: number;
  /** Null: it looked for the leader, and may have asked several servers. */
  readonly server: NodeId | null;
  readonly kind: 'write' | 'read' | 'session';
  readonly label: string;
  readonly atMs: number;
  readonly endMs: number | null;
  readonly outcome: 'waiting' | 'done' | 'refused' | 'unknown';
  /** The answer in words. */
  readonly text: string;
}

/** How much of the past is shown of the calls, and how many answers in words, however long ago they were. */
export const CALLS_SHOWN_MS = 4000;
export const CALLS_TOLD = 4;

/** A client: it sees nothing of the cluster but its answers. */
export interface ClientView {
  readonly id: number;
  readonly name: string;
  /** The id of its session; null without one. */
  readonly session: string | null;
}

/** All that is drawn of one moment. */
export interface Scene {
  readonly position: number;
  readonly nowMs: number;
  readonly flights: readonly Flight[];
  /** How many messages have arrived. */
  readonly delivered: number;
  readonly events: readonly RunEvent[];
  readonly calls: { readonly all: readonly CallPicture[]; readonly clients: readonly ClientView[] };
  /** Undefined while everything holds. */
  readonly violation: BrokenRule | undefined;
  /** The last entry that a server has applied; a recorded run does not keep it. */
  readonly applied?: { readonly server: NodeId; readonly index: number; readonly atMs: number } | undefined;
  /** The last time that a log grew or its commit index rose; a recorded run does not keep it. */
  readonly logChange?: LogChange | undefined;
  /** A hash of everything that has happened. */
  readonly hash: string;
  /** Whether a call got an answer that correct servers never give. A recorded run does not know. */
  isWrong?(call: CallPicture): boolean;
  views(): readonly ServerPicture[];
  isCut(from: NodeId, to: NodeId): boolean;
  isSlow(from: NodeId, to: NodeId): boolean;
  isLossy(from: NodeId, to: NodeId): boolean;
}

/** `0, 1 and 3` */
export function listedInOrder(numbers: readonly number[]): string {
  return listed([...new Set(numbers)].sort((a, b) => a - b));
}

/** `server 2`, `servers 0 and 1` */
export function named(servers: readonly NodeId[]): string {
  return `${new Set(servers).size === 1 ? 'server' : 'servers'} ${listedInOrder(servers)}`;
}

/** A server has appended the entries up to `index`, or has learned that they are committed. */
export interface LogChange {
  readonly kind: 'appended' | 'committed';
  readonly server: NodeId;
  readonly index: number;
  readonly position: number;
  readonly atMs: number;
}
