import type { RaftNode } from '../../driver/raftNode.js';
import { observeCollections } from '../../process/heap.js';
import { Budget } from '../../util/budget.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { createBudgets, createEntriesBudget, type ServerBudgets } from './budgets.js';
import type { MemoryLimit } from './memoryLimit.js';
import { PinnedValues } from './pinnedValues.js';
import { HEAP, type Plan, planBudgets } from './plan.js';

const CHECK_MS = 1_000;
/** The replies are audited whenever this share of the heap may have been replaced. */
const AUDITED_SHARE = 0.005;
/** After this wait, a request gets the heap that replies take for replaced values. */
const BLOCKED_MS = 2_000;
const MANY_REPLIES_BYTES = 2 * 1024 * 1024;

/** The owner of a server's memory: its budgets, and the measurements that they follow. */
export class Admission {
  readonly budgets: ServerBudgets;
  private latestPlan: Plan | undefined;

  constructor(
    private readonly memory: MemoryLimit,
    private readonly node: Omit<RaftNode<unknown>, 'propose' | 'receive'>,
    state: Pick<ServiceState, 'changedBytes' | 'isDropped'>,
  ) {
    const work: Budget = new Budget(
      (bytes) => Math.min(this.plan.work + bytes, memory.computeRequestRoom(work.used)),
      false,
    );
    // The account includes the watchers, so their room includes what they take already.
    const watchers: Budget = new Budget(
      () => memory.computeRoom(HEAP.watchers, -watchers.used, memory.account.pinnedBytes),
      false,
    );
    const answers: Budget = new Budget(() =>
      memory.computeRoom(HEAP.answers, this.transientBytes - answers.used),
    );
    // Requests do not count against the replaced values, because they end soon by themselves.
    const pinnedRoom = (): number =>
      memory.computeRoom(HEAP.pinned, this.transientBytes - pinned.used - work.used);
    const pinned: PinnedValues = new PinnedValues(pinnedRoom, {
      changedBytes: () => state.changedBytes,
      toleranceBytes: AUDITED_SHARE * memory.heapBytesMax,
      isDropped: () => state.isDropped,
      blockedBytes: () => (work.used === 0 && work.longestWaitMs >= BLOCKED_MS ? work.shortfall : 0),
    });
    this.budgets = createBudgets(
      {
        work,
        answers,
        pinned,
        watchers,
        // Without a majority no renewal can succeed, and the log takes entries up to its own limit.
        entries: createEntriesBudget(() => (node.hasQuorum ? node.uncommittedBytes : 0)),
        heapBytesMax: () => memory.requestBytesMax,
      },
      () => this.plan,
    );
  }

  /** What the calls in progress have reserved of the heap. The pieces of replies are buffers, which are not on it. */
  get transientBytes(): number {
    const { work, renewals, answers, pinned } = this.budgets;
    return work.used + renewals.used + answers.used + pinned.used;
  }

  get isReplying(): boolean {
    return this.budgets.replies.used + this.budgets.answers.used >= MANY_REPLIES_BYTES;
  }

  /** Follows the heap, periodically and after each full collection. Returns a function that stops this. */
  start(): () => void {
    this.check(false);
    const timer = setInterval(() => this.check(false), CHECK_MS).unref();
    const stopObserving = observeCollections((isFull) => {
      if (isFull) this.check(true);
    });
    return () => {
      clearInterval(timer);
      stopObserving();
    };
  }

  /** The first plan is made on demand, because the account that it follows reads these budgets. */
  private get plan(): Plan {
    return (this.latestPlan ??= planBudgets(this.memory.heapBytesMax, this.memory.lastingBytes));
  }

  private check(isCollected: boolean): void {
    const { memory } = this;
    if (isCollected) memory.guard.noteCollection();
    memory.expireReports();
    memory.check();
    memory.limitLog();
    if (this.node.isLeader) memory.limitHistory();
    // Unlike requests, replies can hold the heap for hours, so the other budgets cannot borrow what they take.
    const { answers, pinned } = this.budgets;
    this.latestPlan = planBudgets(memory.heapBytesMax, memory.lastingBytes + answers.used + pinned.used);
  }
}
