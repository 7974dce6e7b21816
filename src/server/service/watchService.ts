import { systemClock, systemDefer } from '../../node/clock.js';
import { Deadline } from '../../node/deadline.js';
import type { PendingCall } from '../../node/pendingRequests.js';
import { ServiceError } from '../../protocol/errors.js';
import { completed } from '../../wire/slices/sliced.js';
import type { Replica } from '../replica/replica.js';
import { errorOf } from '../../util/errors.js';
import { KeyView } from '../revisions/keyView.js';
import { WatchHub, type WatchSink, type RangeWatcher, type EventPage } from '../revisions/watchHub.js';
import type { KeyRange } from '../stateMachine/keyRange.js';
import { type RequestContext, NEVER_HANGS_UP } from './context.js';
import { requireRange } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';

/** This much of the newest changes stays in memory after a compaction, for the reads and watchers that are under way. */
const RETAINED_BYTES = 16 * 1024 * 1024;
const LEADER_CHECK_MS = 1_000;
/** Longer than an election, so that streams outlive a change of the leader. */
const LEADER_WAIT_MS = 3_000;

/** Watches of ranges of keys, on any server, and the supervision of the calls that have no deadline. */
export class WatchService {
  private readonly watchers: WatchHub;
  /** The function that fails each supervised call, and whether that call requires a leader. */
  private readonly calls = new Map<(error: Error) => void, boolean>();
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly replica: Pick<Replica, 'state' | 'node' | 'onChange'>,
    private readonly log: Pick<ReplicatedLog, 'linearizableRead'>,
  ) {
    this.watchers = new WatchHub(replica.state, systemClock, systemDefer);
  }

  /** Must precede all other calls. A server that offers no watches does not pay for their memory and timer. */
  start(): void {
    const { replica } = this;
    const { state, node } = replica;
    this.timer = setInterval(() => void this.checkLeader(), LEADER_CHECK_MS).unref();
    state.onApplied = () => {
      // Installing a snapshot replaces the history.
      state.keys.history.retainedBytesMin = RETAINED_BYTES;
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

  get hub(): Pick<WatchHub, 'remove' | 'resume' | 'progressOf'> {
    return this.watchers;
  }

  /** The last revision that this server has applied and that has changed a key. */
  get revision(): number {
    return this.replica.state.keys.history.lastRevision;
  }

  /**
   * Begins to deliver the events from a revision on. A server that has not reached that revision waits for it.
   * @returns the compaction revision instead of a watcher if some of these events are compacted
   * @throws ServiceError
   */
  watch(range: KeyRange, from: number, sink: WatchSink, context: RequestContext): RangeWatcher | number {
    requireRange(context, 'read', range);
    const { compacted, horizon } = this.replica.state.keys.history.retention;
    if (from < compacted && from <= horizon && !(from === 1 && this.beganEmpty(range))) return compacted;
    return this.watchers.add(range, Math.max(from, horizon + 1), sink);
  }

  /**
   * Resolves to the first revision from `from` on that changes the range, or to the compaction revision if that is not
   * known any more.
   */
  nextChange(range: KeyRange, from: number, context: RequestContext): PendingCall<number> {
    let cancel = (): void => undefined;
    const promise = new Promise<number>((resolve) => {
      const deliver = ({ events: [first] }: EventPage): void => {
        if (first === undefined) return;
        cancel();
        resolve(first.revision);
      };
      const watcher = this.watch(range, from, { isFull: false, deliver, compacted: resolve }, context);
      if (typeof watcher === 'number') resolve(watcher);
      else cancel = () => this.watchers.remove(watcher);
    });
    return { promise, cancel };
  }

  /** @throws ServiceError if this server is down, or if a leader is required and none is known */
  requireServing(requiresLeader: boolean): void {
    const { node } = this.replica;
    node.requireRunning();
    if (requiresLeader && !node.isLeader && node.knownLeader === null) throw noLeader();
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

  /** Clients ask for revision 1 to get everything. They miss nothing if the range was empty when the history began. */
  private beganEmpty(range: KeyRange): boolean {
    const { state } = this.replica;
    const { compacted, horizon } = state.keys.history.retention;
    const view = new KeyView(state, compacted, () => undefined);
    return (
      compacted === horizon && completed(view.read({ ...range, revision: 0, wants: 'count' })).count === 0
    );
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
