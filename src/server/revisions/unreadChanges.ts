import type { Clock } from '../../driver/clock.js';
import { historyOf } from '../stateMachine/history.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

/** How long a poll keeps the later changes. A follower polls every server at least twice in this time. */
const KEPT_MS = 12_000;
/** The polls within this time share an entry. */
const STEP_MS = 1_000;

interface Limits {
  counts(): { readonly stateBytesMax: number };
  readonly memory?: { readonly isFull: boolean; readonly historyBytesMax: number };
}

/**
 * Keeps the changes in memory that a continuous backup has not read yet, even if the budget of the history or a client
 * of etcd discards them. They may use only the memory that the state and the histories leave unused.
 */
export class UnreadChanges {
  /** The positions of the recent polls, oldest first. */
  private polls: { readonly atMs: number; after: number }[] = [];

  constructor(
    private readonly state: ServiceState,
    private readonly clock: Pick<Clock, 'now'>,
    private readonly limits?: Limits,
  ) {}

  /** Call for each poll that has reached the present. */
  polled(after: number): void {
    const atMs = this.clock.now();
    const last = this.polls.at(-1);
    if (last !== undefined && atMs - last.atMs < STEP_MS) last.after = Math.min(last.after, after);
    else this.polls = [...this.polls.filter((poll) => atMs - poll.atMs < KEPT_MS), { atMs, after }];
    // A snapshot replaces the histories.
    for (const table of [this.state.files, this.state.keys])
      historyOf(table).isRetainedForBackup = this.isUnread;
  }

  private readonly isUnread = (revision: number): boolean => {
    const nowMs = this.clock.now();
    return (
      this.polls.some(({ atMs, after }) => after < revision && nowMs - atMs < KEPT_MS) &&
      this.hasSpareMemory()
    );
  };

  private hasSpareMemory(): boolean {
    const { state, limits } = this;
    const retainedBytes = state.files.history.footprint.bytes + state.keys.history.footprint.bytes;
    return (
      limits === undefined ||
      (limits.memory?.isFull !== true &&
        retainedBytes <= (limits.memory?.historyBytesMax ?? Infinity) &&
        retainedBytes - state.historyBytes <= limits.counts().stateBytesMax - state.bytes)
    );
  }
}
