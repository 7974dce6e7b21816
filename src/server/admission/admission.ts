import type { RaftNode } from '../../node/raftNode.js';
import { observeCollections } from '../../process/heap.js';
import { votersOf } from '../../raft/membership/configuration.js';
import { Budget } from '../../util/budget.js';
import type { Members } from '../peers/members.js';
import type { ClusterLevel } from '../stateMachine/level.js';
import { createBudgets, createEntriesBudget, type ServerBudgets } from './budgets.js';
import type { MemoryLimit } from './memoryLimit.js';
import { type Plan, planBudgets } from './plan.js';
import { termsOf } from './terms.js';

const CHECK_MS = 1_000;
const MANY_REPLIES_BYTES = 2 * 1024 * 1024;

/** The owner of a server's memory: its budgets, and the measurements that they follow. */
export class Admission {
  readonly budgets: ServerBudgets;
  private plan: Plan;

  constructor(
    private readonly memory: MemoryLimit,
    private readonly node: RaftNode<unknown>,
    members: Pick<Members, 'configuration' | 'self'>,
    level: Pick<ClusterLevel, 'has'>,
  ) {
    this.plan = this.makePlan();
    const work: Budget = new Budget(
      (bytes) => Math.min(this.plan.work + bytes, memory.computeRoom(work.used)),
      false,
    );
    const watchers: Budget = new Budget(() => memory.computeWatcherRoom(watchers.used), false);
    const budgets = createBudgets(
      {
        work,
        watchers,
        // Without a majority no renewal can succeed, and the log takes entries up to its own limit.
        entries: createEntriesBudget(() => (node.hasQuorum ? node.uncommittedBytes : 0)),
        heapBytesMax: () => memory.requestBytesMax,
        valueFormat: () => (level.has('attachments') ? 'attachment' : 'value'),
        termsOf: (request) => termsOf(request, node, members.self),
      },
      () => this.plan,
    );
    this.budgets = budgets;
    memory.node = node;
    memory.isVoter = (server) => votersOf(members.configuration).includes(server);
    memory.account.logBytes = () => node.heldLogBytes;
    memory.account.watcherBytes = () => watchers.used;
    // The pieces of replies are buffers, which are not on the heap.
    memory.account.transientBytes = () => work.used + budgets.renewals.used + budgets.replies.plainUsed;
    memory.account.isReplying = () => budgets.replies.used >= MANY_REPLIES_BYTES;
    memory.guard.dropCaches = () => budgets.caches.evictAll();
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

  private check(isCollected: boolean): void {
    const { memory } = this;
    if (isCollected) memory.guard.noteCollection();
    memory.expireReports();
    memory.check();
    memory.limitLog();
    if (this.node.isLeader) memory.limitHistory();
    this.plan = this.makePlan();
  }

  private makePlan(): Plan {
    return planBudgets(this.memory.heapBytesMax, this.memory.lastingBytes);
  }
}
