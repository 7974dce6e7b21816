import type { AppendEntries, Message } from '../../src/raft/types.js';

/**
 * A follower that cannot be reached is tried again with every heartbeat, and these are sent at least this far apart.
 */
const WINDOW_MS = 200;
const REPEATED_MAX = 5;

interface Streak {
  readonly content: string;
  readonly sinceMs: number;
  times: number;
}

/**
 * Detects a livelock in which a leader resends the same append to a follower as soon as the previous one is answered.
 * No data is lost and clients notice nothing, but both servers stay busy.
 */
export class Repetition {
  private readonly streaks = new Map<number, Streak>();

  /** Notes a message that is sent; returns what is wrong with it, if anything. */
  note(message: Message, nowMs: number): string | undefined {
    if (message.type !== 'appendEntries') return undefined;
    const link = message.from * 1_000 + message.to;
    const content = contentOf(message);
    const streak = this.streaks.get(link);
    if (streak?.content !== content || nowMs - streak.sinceMs > WINDOW_MS) {
      this.streaks.set(link, { content, sinceMs: nowMs, times: 1 });
      return undefined;
    }
    streak.times += 1;
    if (streak.times <= REPEATED_MAX) return undefined;
    const { from, to, term, prevLogIndex } = message;
    return `leader ${from} of term ${term} sends server ${to} the same append after entry ${prevLogIndex} ${streak.times} times within ${WINDOW_MS} ms`;
  }
}

function contentOf({ term, prevLogIndex, entries, leaderCommit, readRound, ...rest }: AppendEntries): string {
  const { commitOnceStored = 0, acknowledgements = [], lives } = rest;
  const numbers = [term, prevLogIndex, entries.length, leaderCommit, readRound, commitOnceStored];
  return `${numbers.join(' ')} ${acknowledgements.join(' ')} ${lives === undefined ? '' : 'lives'}`;
}
