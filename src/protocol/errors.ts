import { addressOf } from '../wire/net/connections.js';
import type { ChangeRefusal, DropReason } from '../raft/output.js';
import type { NodeId } from '../raft/types.js';

/**
 * Whether an operation that ended in an error is certain to have no effect, or may have one.
 *
 * @inline
 */
export type FailureOutcome = 'notDone' | 'unknown';

/**
 * The errors that all APIs share: the stable keyword at the start of the message, the stable code, and whether the
 * operation may have taken effect or may still do so.
 */
export const errorTable = {
  notLeader: { word: 'notLeader', code: 1, outcome: 'notDone' },
  crashed: { word: 'isCrashed', code: 2, outcome: 'notDone' },
  crashedWhileWaiting: { word: 'isCrashed', code: 3, outcome: 'unknown' },
  steppedDown: { word: 'steppedDown', code: 4, outcome: 'unknown' },
  superseded: { word: 'superseded', code: 5, outcome: 'notDone' },
  overloaded: { word: 'overloaded', code: 6, outcome: 'notDone' },
  failed: { word: 'failed', code: 7, outcome: 'notDone' },
  failedWhileWaiting: { word: 'failed', code: 8, outcome: 'unknown' },
  stopped: { word: 'stopped', code: 9, outcome: 'notDone' },
  stoppedWhileWaiting: { word: 'stopped', code: 10, outcome: 'unknown' },
  noLeader: { word: 'noLeader', code: 11, outcome: 'notDone' },
  timedOut: { word: 'timedOut', code: 12, outcome: 'unknown' },
  sessionExpired: { word: 'sessionExpired', code: 13, outcome: 'unknown' },
  staleRequest: { word: 'staleRequest', code: 14, outcome: 'unknown' },
  requestReused: { word: 'requestReused', code: 15, outcome: 'notDone' },
  blockNotFound: { word: 'blockNotFound', code: 20, outcome: 'notDone' },
  blockStoreFull: { word: 'blockStoreFull', code: 21, outcome: 'notDone' },
  epochMoved: { word: 'epochMoved', code: 22, outcome: 'notDone' },
  blockUnavailable: { word: 'blockUnavailable', code: 23, outcome: 'notDone' },
  notHandedOver: { word: 'notHandedOver', code: 24, outcome: 'notDone' },
  notAllowed: { word: 'notAllowed', code: 25, outcome: 'notDone' },
  levelTooLow: { word: 'levelTooLow', code: 26, outcome: 'notDone' },
  cursorRefused: { word: 'cursorRefused', code: 27, outcome: 'notDone' },
  notChanged: { word: 'notChanged', code: 28, outcome: 'notDone' },
  compacted: { word: 'compacted', code: 29, outcome: 'notDone' },
  leaseNotFound: { word: 'leaseNotFound', code: 30, outcome: 'notDone' },
} as const satisfies Record<string, { word: string; code: number; outcome: FailureOutcome }>;

export type ErrorKind = keyof typeof errorTable;

/** The kind of error behind a code on the wire, or undefined for a code that is not in this table. */
export function errorKindOf(code: number): ErrorKind | undefined {
  return Object.keys(errorTable).find(
    (kind): kind is ErrorKind => errorTable[kind as ErrorKind].code === code,
  );
}

/** Where the leader listens, as far as it is known. */
export interface LeaderAddress {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

/** What bounds the size of the store: `--state-bytes-max`, the heap of a voter, or the disk of the leader. */
type StoreLimit = 'state' | 'memory' | 'disk';

/** An operation ended without a result; `kind` says why and `message` starts with the kind's word. */
export class ServiceError extends Error {
  override readonly name = 'ServiceError';
  readonly code: number;
  readonly outcome: FailureOutcome;

  constructor(
    readonly kind: ErrorKind,
    readonly explanation: string,
    /** The leader's id, for `notLeader`, when known. */
    readonly leader: number | null = null,
    /** The limit that has caused an `overloaded`, if the store is full, even if only for a moment. */
    readonly storeLimit?: StoreLimit,
  ) {
    super(`${errorTable[kind].word}: ${explanation}`);
    this.code = errorTable[kind].code;
    this.outcome = errorTable[kind].outcome;
  }
}

/** The cluster has revoked the caller's token; nothing was done. */
export class RevokedTokenError extends ServiceError {
  constructor() {
    super('notAllowed', 'the token was revoked; ask for a new one');
  }
}

/** The refusal of a write for which the store has no room. */
export function storeFull(limit: StoreLimit, explanation: string): ServiceError {
  return new ServiceError('overloaded', explanation, null, limit);
}

/** What stands in the way of a membership change, and what to do about it. */
export const changeRefusals: Readonly<Record<ChangeRefusal, string>> = {
  inMemory:
    'the leader keeps its state in memory, and would forget the change at a restart; only a cluster whose servers all have --data-dir can change its members',
  staleConfiguration: 'the members have changed since you listed them; list them again',
  changeInProgress: 'another membership change or a leadership transfer is in progress; try again',
  noMajority:
    'a majority of the voters, as they would be after the change, does not answer; start the servers that are down, or remove those first while the others are a majority; if a server has moved, restart the others with the new cluster file',
  isMember: 'a server with this number is a member already; move that server, or choose another number',
  notMember: 'no member has this number; add the server instead',
  isLeader: 'a leader does not remove itself; transfer leadership to another voter first',
};

/** The error of a call that this server's core did not accept. */
export function notTaken(reason: DropReason, server: number, leader: number | null): ServiceError {
  if (reason !== 'notLeader' && reason !== 'overloaded')
    return new ServiceError('notChanged', changeRefusals[reason]);
  const explanation =
    reason === 'notLeader'
      ? `server ${server} does not lead`
      : 'too much of the log is uncommitted; try again later';
  return new ServiceError(reason, explanation, leader);
}

/** The error for a call that arrives during shutdown. */
export function shuttingDown(): ServiceError {
  return new ServiceError('stopped', 'this server is shutting down');
}

/** The leader hint in a `notLeader` message. Clients parse this wording (see `leaderIn`), so it must not change. */
export function leaderHint(leader: LeaderAddress): string {
  return `the leader is server ${leader.id} at ${addressOf(leader)}`;
}

/** The leader named in a message, or undefined when it names none. */
export function leaderIn(message: string): LeaderAddress | undefined {
  const found = /the leader is server (\d+) at (\S+):(\d+)/.exec(message);
  if (found === null) return undefined;
  const [, id, host = '', port] = found;
  return { id: Number(id), host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) };
}

/** The operator message for a server that was told to ignore these peers, including how to undo that. */
export function cutOffText(peers: readonly NodeId[]): string {
  const whom = `${peers.length === 1 ? 'server' : 'servers'} ${peers.join(', ')}`;
  return `cut off on purpose from ${whom}: makeUnreachableFrom([]) ends it`;
}

/** The refusal of a follower that has dropped its state to make room for the leader's snapshot. */
export function loadingSnapshot(): ServiceError {
  return new ServiceError('stopped', 'this server is loading a snapshot; use another server, or try again');
}

/** The limit that an `overloaded` refusal names. Followers and clients get only the text of a refusal. */
export function storeLimitIn(message: string): StoreLimit | undefined {
  if (message.includes('the disk of server')) return 'disk';
  if (!message.includes('the state takes')) return undefined;
  return message.includes('the heap of server') ? 'memory' : 'state';
}

/** A refusal that is `full` lasts until somebody makes room, whereas `brieflyFull` ends by itself. */
export function classifyRefusal(message: string): 'full' | 'brieflyFull' | 'other' {
  if (storeLimitIn(message) === undefined) return 'other';
  return /until the history has been compacted|until a snapshot or backup/.test(message)
    ? 'brieflyFull'
    : 'full';
}
