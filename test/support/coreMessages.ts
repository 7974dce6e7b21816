// Entries, snapshots and messages for the tests of a core, and ways to find a message among those sent.
import type { CoreStatus } from '../../src/raft/status.js';
import type {
  Entry,
  InstallSnapshot,
  InstallSnapshotResponse,
  Message,
  NodeId,
  Snapshot,
} from '../../src/raft/types.js';

type Sent = { readonly messages: readonly Message[] } | readonly Message[];

/** The entry at `index`, as every core under test has it in that term. */
export function entryOf(term: number, index: number): Entry {
  return { term, index, kind: 'command', command: `${term}.${index}` };
}

/** Entries of these terms, from `firstIndex` on. */
export function entriesOf(terms: readonly number[], firstIndex = 1): Entry[] {
  return terms.map((term, offset) => entryOf(term, firstIndex + offset));
}

type Receiver = Pick<CoreStatus, 'id' | 'term'>;
type Fields<T extends Message['type']> = Partial<Omit<Extract<Message, { type: T }>, 'type' | 'from' | 'to'>>;

export function preVote(to: Receiver, from: NodeId, fields: Fields<'preVote'> = {}): Message {
  return { type: 'preVote', from, to: to.id, term: to.term + 1, lastLogIndex: 0, lastLogTerm: 0, ...fields };
}

export function preVoteResponse(to: Receiver, from: NodeId, fields: Fields<'preVoteResponse'> = {}): Message {
  return { type: 'preVoteResponse', from, to: to.id, term: to.term, granted: true, ...fields };
}

export function requestVote(to: Receiver, from: NodeId, fields: Fields<'requestVote'> = {}): Message {
  return {
    type: 'requestVote',
    from,
    to: to.id,
    term: to.term + 1,
    lastLogIndex: 0,
    lastLogTerm: 0,
    ...fields,
  };
}

export function requestVoteResponse(
  to: Receiver,
  from: NodeId,
  fields: Fields<'requestVoteResponse'> = {},
): Message {
  return { type: 'requestVoteResponse', from, to: to.id, term: to.term, granted: true, ...fields };
}

export function append(to: Receiver, from: NodeId, fields: Fields<'appendEntries'> = {}): Message {
  return {
    type: 'appendEntries',
    from,
    to: to.id,
    term: to.term,
    prevLogIndex: 0,
    prevLogTerm: 0,
    entries: [],
    leaderCommit: 0,
    hasQuorum: true,
    sequence: 1,
    readRound: 0,
    ...fields,
  };
}

export function heartbeat(to: Receiver, from: NodeId, fields: Fields<'heartbeat'> = {}): Message {
  const commit = { term: 0, index: 0 };
  const address = { type: 'heartbeat', from, to: to.id, term: to.term } as const;
  return { ...address, commit, hasQuorum: true, sequence: 1, readRound: 0, ...fields };
}

/** The answer of a follower whose log agrees. */
export function accept(message: Message, fields: Fields<'appendEntriesResponse'> = {}): Message {
  if (message.type !== 'appendEntries') throw new Error(`${message.type} is no append`);
  const { from, to, term, prevLogIndex, entries, leaderCommit, sequence, readRound } = message;
  const matchIndex = prevLogIndex + entries.length;
  const answer = { type: 'appendEntriesResponse', from: to, to: from, term, sequence, readRound } as const;
  const commitIndex = Math.min(leaderCommit, matchIndex);
  return { ...answer, success: true, matchIndex, commitIndex, conflict: null, ...fields };
}

/** The answer of a follower whose log does not agree, with its hint. */
export function reject(message: Message, hintTerm: number, hintIndex: number): Message {
  const conflict = { term: hintTerm, index: hintIndex };
  return accept(message, { success: false, matchIndex: 0, commitIndex: 0, conflict });
}

/** A snapshot up to entry `index` of that term, whose chunks tell where they are from. */
export function snapshotOf(term: number, index: number, chunkCount = 3): Snapshot {
  const chunks = Array.from({ length: chunkCount }, (_, chunk) => `${term}.${index}/${chunk}`);
  return { last: { term, index }, chunks };
}

/** One chunk of a leader's snapshot; the one after the last asks how the installation goes. */
export function chunkOf(
  to: Receiver,
  from: NodeId,
  { last, chunks }: Snapshot,
  chunk: number,
  fields: Fields<'installSnapshot'> = {},
): InstallSnapshot {
  const address = { type: 'installSnapshot', from, to: to.id, term: to.term } as const;
  const piece = { last, chunk, chunkCount: chunks.length, data: chunks.at(chunk) ?? '', hasQuorum: true };
  return { ...address, ...piece, sequence: 1, readRound: 0, ...fields };
}

/** The answer of a follower that has not got the whole snapshot yet. */
export function wantChunk(
  { from, to, term, sequence, readRound }: InstallSnapshot,
  nextChunk: number,
  fields: Fields<'installSnapshotResponse'> = {},
): InstallSnapshotResponse {
  const answer = { type: 'installSnapshotResponse', from: to, to: from, term, sequence, readRound } as const;
  return { ...answer, matchIndex: 0, nextChunk, commitIndex: 0, ...fields };
}

/** The answer of a follower that has all that the snapshot covers. */
export function haveSnapshot(message: InstallSnapshot): InstallSnapshotResponse {
  const { index } = message.last;
  return wantChunk(message, message.chunkCount, { matchIndex: index, commitIndex: index });
}

/** The messages of one type among those sent, to one server if given. */
export function sentOf<T extends Message['type']>(
  outcome: Sent,
  type: T,
  to?: NodeId,
): Extract<Message, { type: T }>[] {
  const messages = 'messages' in outcome ? outcome.messages : outcome;
  return messages.filter(
    (message): message is Extract<Message, { type: T }> =>
      message.type === type && (to === undefined || message.to === to),
  );
}

/** The only message of that type, to that server if given. */
export function only<T extends Message['type']>(
  outcome: Sent,
  type: T,
  to?: NodeId,
): Extract<Message, { type: T }> {
  const [message, ...others] = sentOf(outcome, type, to);
  if (message === undefined || others.length > 0)
    throw new Error(`${others.length + (message ? 1 : 0)} messages of type ${type}`);
  return message;
}
