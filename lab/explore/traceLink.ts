// Encodes a trace as a link to raft.html. The link contains the rendered states, because a counterexample usually comes
// from a modified core that the page does not have.
import type { Entry, Role } from '../../src/raft/types.js';
import { either, isNull, listOf, objectWith, optional, integer } from '../sim/validators.js';
import { pack } from '../../src/protocol/pageLinks.js';
import { unpack } from '../sim/unpackLink.js';

/** A process at one moment. A second process of a server comes after all servers. */
export interface LinkedServer {
  /** Null: it does not run. */
  readonly role: Role | null;
  readonly term: number;
  readonly votedFor: number | null;
  readonly leader: number | null;
  readonly commitIndex: number;
  readonly applied: number;
  readonly snapshotIndex: number;
  readonly firstIndex: number;
  readonly durable: number;
  /** From entry 1 on. */
  readonly log: readonly (readonly [term: number, kind: Entry['kind']])[];
  readonly peers: readonly (readonly [id: number, match: number, next: number])[];
}

/** The cluster after one move. `flights` are messages, with the processes as their ends. */
interface LinkedPicture {
  readonly text: string;
  readonly servers: readonly LinkedServer[];
  readonly flights: readonly object[];
}

export interface LinkedTrace {
  /** There is at least one, the start. */
  readonly pictures: readonly LinkedPicture[];
  readonly broken: { readonly rule: string; readonly message: string } | null;
}

/** The beginning of such a link, by which it is told from others. */
export const TRACE_PREFIX = '#x1.';

export async function linkToTrace(trace: LinkedTrace): Promise<string> {
  return TRACE_PREFIX + (await pack(trace));
}

/** @throws Error that says what is wrong with the link */
export async function readTraceLink(hash: string): Promise<LinkedTrace> {
  const trace = await unpack(hash.slice(TRACE_PREFIX.length));
  if (!isTrace(trace)) throw new Error('this link does not contain a trace of the model checker');
  return trace as LinkedTrace;
}

const count = integer(0, 1_000);
const isText = (value: unknown): value is string => typeof value === 'string';
const place = integer(0, 9);
const entryId = optional(objectWith({ index: count }));
const isWord = (value: unknown): value is string => isText(value) && /^[a-zA-Z]+$/.test(value);

const isServer = objectWith({
  role: either(isNull, isWord),
  term: count,
  votedFor: either(isNull, place),
  leader: either(isNull, place),
  commitIndex: count,
  applied: count,
  snapshotIndex: count,
  firstIndex: count,
  durable: count,
  log: listOf(objectWith({ 0: count, 1: isWord })),
  peers: listOf(listOf(count)),
} satisfies Record<keyof LinkedServer, unknown>);

const isFlight = objectWith({
  type: isWord,
  from: place,
  to: place,
  term: count,
  entries: optional(listOf(objectWith({}))),
  last: entryId,
  commit: entryId,
});

const isPicture = objectWith({ text: isText, servers: listOf(isServer), flights: listOf(isFlight) });

const isTrace = objectWith({
  pictures: (value): value is object => listOf(isPicture)(value) && value.length > 0,
  broken: either(isNull, objectWith({ rule: isText, message: isText })),
});
