import { InvariantViolation, type NodeId, type Role } from './types.js';
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';

interface Before {
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly role: Role;
  readonly commitIndex: number;
  readonly applyingIndex: number;
  readonly snapshotIndex: number;
  readonly lastIndex: number;
}

/** Invariants that are checked after every step, at a cost that does not depend on the length of the log. */
export class Invariants {
  private before: Before;

  constructor(private readonly state: RaftState) {
    this.before = snapshot(state);
    this.check();
  }

  /**
   * @param followers of this server, if it leads
   * @throws InvariantViolation naming the rule and the values that break it
   */
  check(followers?: ReadonlyMap<NodeId, Progress>): void {
    const { before, state } = this;
    const now = snapshot(state);
    if (now.term < before.term) violated(`term went from ${before.term} to ${now.term}`);
    if (now.term === before.term && before.votedFor !== null && now.votedFor !== before.votedFor)
      violated(`a second vote in term ${now.term}`);
    if (now.commitIndex < before.commitIndex)
      violated(`commit index went from ${before.commitIndex} to ${now.commitIndex}`);
    if (now.applyingIndex < before.applyingIndex)
      violated(`applied went from ${before.applyingIndex} to ${now.applyingIndex}`);
    if (now.commitIndex > now.lastIndex)
      violated(`commit ${now.commitIndex} beyond the log's end ${now.lastIndex}`);
    if (now.applyingIndex > now.commitIndex)
      violated(`applied ${now.applyingIndex} beyond commit ${now.commitIndex}`);
    if (now.snapshotIndex < before.snapshotIndex)
      violated(`snapshot went from ${before.snapshotIndex} to ${now.snapshotIndex}`);
    if (now.snapshotIndex > now.applyingIndex)
      violated(`snapshot ${now.snapshotIndex} beyond applied ${now.applyingIndex}`);
    if (state.log.firstIndex > now.snapshotIndex + 1)
      violated(`the log begins at ${state.log.firstIndex}, the snapshot ends at ${now.snapshotIndex}`);
    if (state.log.stableIndex > now.lastIndex)
      violated(`stable ${state.log.stableIndex} beyond the log's end`);
    if (followers !== undefined) this.checkLeader(now, followers);
    this.before = now;
  }

  private checkLeader(now: Before, followers: ReadonlyMap<NodeId, Progress>): void {
    const { before, state } = this;
    if (now.votedFor !== state.id) violated(`leads term ${now.term} without its own vote`);
    if (before.role === 'leader' && now.lastIndex < before.lastIndex) violated('a leader shortened its log');
    for (const [peer, progress] of followers) {
      if (progress.nextIndex <= progress.matchIndex)
        violated(`next ${progress.nextIndex} of server ${peer} is not above match`);
      if (progress.matchIndex > now.lastIndex)
        violated(`match ${progress.matchIndex} of server ${peer} beyond the log's end`);
    }
  }
}

function snapshot(state: RaftState): Before {
  const { term, votedFor, role, commitIndex, applyingIndex } = state;
  const snapshotIndex = state.snapshot?.last.index ?? 0;
  return { term, votedFor, role, commitIndex, applyingIndex, snapshotIndex, lastIndex: state.log.lastIndex };
}

function violated(rule: string): never {
  throw new InvariantViolation(rule);
}
