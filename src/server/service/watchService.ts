import { systemClock, systemDefer } from '../../driver/clock.js';
import { Deadline } from '../../driver/deadline.js';
import type { PendingCall } from '../../driver/pendingRequests.js';
import { ServiceError } from '../../protocol/errors.js';
import type { Budget } from '../../util/budget.js';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Replica } from '../replica/replica.js';
import { errorOf } from '../../util/errors.js';
import { equivalentRevision } from '../revisions/emptyStart.js';
import { RetainedChanges } from '../revisions/retainedChanges.js';
import { WatchHub, type WatchSink, type RangeWatcher, type EventPage } from '../revisions/watchHub.js';
import type { KeyRange } from '../stateMachine/keyRange.js';
import { type RequestContext, NEVER_HANGS_UP } from './context.js';
import { requireRange } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';

const LEADER_CHECK_MS = 1_000;
/** Longer than an election, so that streams outlive a change of the leader. */
const LEADER_WAIT_MS = 3_000;

/** Watches of ranges of keys, on any server, and the supervision of the calls that have no deadline. */
export class WatchService {
  private readonly watchers: WatchHub;
  private readonly retained: RetainedChanges;
  /** The function that fails each supervised call, and whether that call requires a leader. */
  private readonly calls = new Map<(error: Error) => void, boolean>();
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly replica: Pick<Replica, 'state' | 'node' | 'onChange' | 'status'>,
    private readonly log: Pick<ReplicatedLog, 'linearizableRead'>,
    budget: Budget,
  ) {
    const { state, status } = replica;
    this.retained = new RetainedChanges(
      state,
      systemClock,
      () => status.counts().stateBytesMax,
      () => status.memory.historyBytesMax,
    );
    const onLargeRead = (bytes: number): void => this.retained.noteRead(bytes);
    this.watchers = new WatchHub(state, systemClock, systemDefer, onLargeRead, budget.open());
  }

  /** Must precede all other calls. A server that offers no watches does not pay for their memory and timer. */
  start(): void {
    const { replica } = this;
    const { state, node } = replica;
    this.timer = setInterval(() => {
      this.retained.update();
      void this.checkLeader();
    }, LEADER_CHECK_MS).unref();
    state.onApplied = () => {
      this.retained.update();
      this.watchers.applied();
    };
    replica.onChange(() => {
      try {
        node.requireRunning();
      } catch (error) {
        for (const fail of [...this.calls.keys()]) fail(errorOf(error));
      }
    });
  }

  get hub(): Pick<WatchHub, 'size' | 'remove' | 'resume' | 'progressOf'> {
    return this.watchers;
  }

  /** The last revision that this server has applied and that has changed a key. */
  get revision(): number {
    return this.replica.state.keys.history.lastRevision;
  }

  /**
   * The revision to pass to {@link watch} for a client that asks for this one. They differ before the history begins.
   * Clients ask for revision 1 to get everything, and miss nothing if only their own range was empty.
   */
  async startFor(range: KeyRange, from: number, context: RequestContext): Promise<number> {
    requireRange(context, 'read', range);
    const { state } = this.replica;
    return inSlices(state.reading(equivalentRevision(state, from, from === 1 ? range : undefined)));
  }

  /**
   * Begins to deliver the events from a revision on. A server that has not reached that revision waits for it.
   * @returns the compaction revision instead of a watcher if some of these events are compacted
   * @throws ServiceError
   */
  watch(range: KeyRange, from: number, sink: WatchSink, context: RequestContext): RangeWatcher | number {
    requireRange(context, 'read', range);
    const { compactionRevision, completeAfter } = this.replica.state.requireContents().keys.history.etcdStart;
    if (from < compactionRevision && from <= completeAfter) return compactionRevision;
    return this.watchers.add(range, Math.max(from, completeAfter + 1), sink);
  }

  /**
   * Resolves to the first revision from `from` on that changes the range, or to the compaction revision if that is not
   * known any more.
   */
  nextChange(range: KeyRange, from: number, context: RequestContext): PendingCall<number> {
    let cancel = (): void => undefined;
    const promise = new Promise<number>((resolve) => {
      const deliver = ({ events: [first], batches, until }: EventPage): void => {
        if (first === undefined && batches === undefined) return;
        cancel();
        resolve(first?.revision ?? until);
      };
      const watcher = this.watch(range, from, { isFull: false, deliver, compacted: resolve }, context);
      if (typeof watcher === 'number') resolve(watcher);
      else cancel = () => this.watchers.remove(watcher);
    });
    return { promise, cancel };
  }

  /** @throws ServiceError if this server is down, or if a leader is required and none with a majority is known */
  requireServing(requiresLeader: boolean): void {
    const { node } = this.replica;
    node.requireRunning();
    if (requiresLeader && !(node.isLeader ? node.status.core.hasQuorum : node.knownLeader !== null))
      throw noLeader();
  }

  /**
   * Calls `fail` when this server goes down, or if required, when it loses contact with a majority.
   * @returns the function that ends the supervision
   */
  supervise(requiresLeader: boolean, fail: (error: Error) => void): () => void {
    this.requireServing(requiresLeader);
    this.calls.set(fail, requiresLeader);
    return () => void this.calls.delete(fail);
  }

  close(): void {
    clearInterval(this.timer);
  }

  /** A leader does not step down without a majority, so only a linearizable read shows that the cluster works. */
  private async checkLeader(): Promise<void> {
    const strict = [...this.calls].filter(([, requiresLeader]) => requiresLeader);
    if (strict.length === 0) return;
    try {
      await this.log.linearizableRead({ caller: NEVER_HANGS_UP, deadline: new Deadline(LEADER_WAIT_MS) });
    } catch (error) {
      if (error instanceof ServiceError && error.kind === 'noLeader')
        for (const [fail] of strict) if (this.calls.has(fail)) fail(noLeader());
    }
  }
}

function noLeader(): ServiceError {
  return new ServiceError('noLeader', 'this server is not in contact with a majority');
}
