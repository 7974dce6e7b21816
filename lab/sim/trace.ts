import type { Message } from '../../src/raft/types.js';

const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** One thing that happened, in fixed columns: time in ms, server, kind, detail. */
function traceLine(atMs: number, server: number | null, kind: string, detail: string): string {
  const time = atMs.toFixed(3).padStart(12);
  const who = (server === null ? '-' : `s${server}`).padEnd(4);
  return `${time}  ${who}${kind.padEnd(12)}${detail}`;
}

interface TraceEvent {
  readonly atMs: number;
  readonly server: number | null;
  readonly kind: string;
  readonly detail: () => string;
}

/**
 * The events of a run: a hash of all events, so that two runs can be compared, and the latest events for a report.
 * Event texts are formatted lazily.
 */
export class Trace {
  private readonly ring: TraceEvent[] = [];
  private next = 0;
  private mixed = FNV_OFFSET;
  private count = 0;

  /**
   * @param keep how many of the last events can be shown
   * @param onLine told of every event as a line; makes the run slower
   */
  constructor(
    private readonly now: () => number,
    private readonly keep: number,
    private readonly onLine?: (line: string) => void,
  ) {}

  get events(): number {
    return this.count;
  }

  /** A hash of all events so far, eight hexadecimal digits. */
  get hash(): string {
    return (this.mixed >>> 0).toString(16).padStart(8, '0');
  }

  /** Notes an event; `numbers` tell it apart from others of its kind and go into the hash. */
  note(kind: string, server: number | null, numbers: readonly number[], detail: () => string): void {
    const atMs = this.now();
    this.count += 1;
    this.mix(Math.round(atMs * 1000));
    this.mix(server ?? -1);
    for (let position = 0; position < kind.length; position += 1) this.mix(kind.charCodeAt(position));
    for (const number of numbers) this.mix(number);
    this.ring[this.next] = { atMs, server, kind, detail };
    this.next = (this.next + 1) % this.keep;
    this.onLine?.(traceLine(atMs, server, kind, detail()));
  }

  /** Takes a value into the hash without showing it as an event. */
  include(server: number, value: unknown): void {
    this.mix(server);
    this.mix(hashOf(value));
  }

  /** The last events, oldest first. */
  lastLines(): string[] {
    const events = [...this.ring.slice(this.next), ...this.ring.slice(0, this.next)];
    return events.map(({ atMs, server, kind, detail }) => traceLine(atMs, server, kind, detail()));
  }

  private mix(value: number): void {
    this.mixed = mixed(this.mixed, value);
  }
}

/** A message as one line for a trace. */
export function describeMessage(message: Message): string {
  return `${message.type} ${message.from}->${message.to} term ${message.term}${detailsOf(message)}`;
}

/** A hash of a whole message, batch or other plain value. The order of members, and undefined ones, do not count. */
export function hashOf(value: unknown): number {
  if (typeof value === 'number') return mixed(1, value);
  if (typeof value === 'string') return hashOfText(value);
  if (typeof value !== 'object' || value === null) return value === true ? 2 : value === false ? 3 : 4;
  if (Array.isArray(value)) return value.reduce<number>((hash, item) => mixed(hash, hashOf(item)), 5);
  const members = value as Readonly<Record<string, unknown>>;
  if (!('command' in members)) return hashOfMembers(members);
  const hash = entryHashes.get(members) ?? hashOfMembers(members);
  entryHashes.set(members, hash);
  return hash;
}

/** An entry never changes, may be large, and is sent and stored many times. */
const entryHashes = new WeakMap<object, number>();

function hashOfMembers(members: Readonly<Record<string, unknown>>): number {
  let sum = 6;
  for (const name in members)
    if (members[name] !== undefined) sum = (sum + mixed(hashOfText(name), hashOf(members[name]))) | 0;
  return sum;
}

function hashOfText(text: string): number {
  let hash = FNV_OFFSET;
  for (let position = 0; position < text.length; position += 1)
    hash = Math.imul(hash ^ text.charCodeAt(position), FNV_PRIME);
  return hash;
}

function mixed(hash: number, value: number): number {
  const low = Math.imul(hash ^ value, FNV_PRIME);
  return Math.imul(low ^ Math.floor(value / 2 ** 32) ^ (low >>> 15), FNV_PRIME);
}

function detailsOf(message: Message): string {
  switch (message.type) {
    case 'refusal':
      return ` ${message.reason}`;
    case 'appendEntries': {
      const { prevLogIndex, prevLogTerm, entries, leaderCommit, readRound } = message;
      return ` after ${prevLogIndex}/${prevLogTerm} +${entries.length} commit ${leaderCommit} round ${readRound}`;
    }
    case 'appendEntriesResponse': {
      const { success, matchIndex, commitIndex, conflict, readRound } = message;
      const verdict = success
        ? `match ${matchIndex}`
        : conflict === null
          ? 'outdated'
          : `conflict ${conflict.index}/${conflict.term}`;
      return ` ${verdict} commit ${commitIndex} round ${readRound}`;
    }
    case 'heartbeat':
      return ` commit ${message.commit.index}/${message.commit.term} round ${message.readRound}`;
    case 'heartbeatResponse':
      return ` commit ${message.commitIndex} round ${message.readRound}`;
    case 'installSnapshot': {
      const { last, chunk, chunkCount, readRound } = message;
      return ` up to ${last.index}/${last.term} chunk ${chunk} of ${chunkCount} round ${readRound}`;
    }
    case 'installSnapshotResponse':
      return ` match ${message.matchIndex} next chunk ${message.nextChunk} commit ${message.commitIndex}`;
    case 'preVote':
    case 'requestVote':
      return ` log ${message.lastLogIndex}/${message.lastLogTerm}`;
    case 'preVoteResponse':
    case 'requestVoteResponse':
      return message.granted ? ' granted' : ' refused';
  }
}
