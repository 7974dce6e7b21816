import { systemClock } from '../../driver/clock.js';
import { waitFor } from '../../driver/pendingRequests.js';
import { SharedReadIndex } from '../../driver/sharedReadIndex.js';
import type { TracedEvent } from '../../driver/traceRing.js';
import { ServiceError } from '../../protocol/errors.js';
import type { NodeId } from '../../raft/types.js';
import type { Members } from '../peers/members.js';
import type { ChaosHooks } from '../replica/chaosHooks.js';
import type { Replica } from '../replica/replica.js';
import type { StatusSource } from '../replica/statusSource.js';
import { transfer } from '../replica/transfer.js';
import type { RequestContext, WaitContext } from './context.js';
import { requireLevel, requireStatus } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';

/** The status of this server, leadership transfer and fault injection. */
export class ClusterService {
  private readonly followers = new Set<() => void>();
  private readonly sharedRead: SharedReadIndex;

  /**
   * @param pingPeer whether another server answers; followers have no other way to know this about each other
   * @param transferMs the timeout of a leadership transfer
   */
  constructor(
    private readonly replica: Pick<Replica, 'node' | 'status' | 'trace' | 'hooks' | 'onChange'>,
    log: Pick<ReplicatedLog, 'linearizableRead'>,
    private readonly pingPeer: (server: NodeId) => Promise<boolean>,
    private readonly transferMs: number,
  ) {
    replica.onChange(() => this.followers.forEach((follow) => follow()));
    this.sharedRead = new SharedReadIndex(() => {
      let cancel = (): void => undefined;
      const read = log.linearizableRead({ caller: { onHangUp: (listener) => void (cancel = listener) } });
      return { promise: read.then(() => 0), cancel: () => cancel() };
    }, systemClock);
  }

  /** Needs no permission. */
  get isRunning(): boolean {
    try {
      this.replica.node.requireRunning();
      return true;
    } catch {
      return false;
    }
  }

  /** Calls back when the role or the lifecycle of this server may have changed, until the returned function is called. */
  follow(follow: () => void): () => void {
    this.followers.add(follow);
    return () => void this.followers.delete(follow);
  }

  /**
   * A linearizable read that needs no permission. Concurrent callers share their reads, so that callers without a token
   * cannot fill the queue of waiting calls. @throws ServiceError
   */
  async linearizableRead({ caller, deadline }: WaitContext): Promise<void> {
    const read = this.sharedRead.read();
    const timeoutError = (): Error => {
      read.cancel();
      return new ServiceError('noLeader', 'this server is not in contact with a majority');
    };
    await (deadline?.limit(waitFor(read, caller), timeoutError) ?? waitFor(read, caller));
  }

  /** Needs no permission. */
  get isLeader(): boolean {
    return this.replica.node.isLeader;
  }

  /** Needs no permission. */
  get isCrashed(): boolean {
    return this.replica.node.isCrashed;
  }

  /** Needs no permission, because clients of the etcd API discover the servers before they authenticate. */
  get members(): Members['list'] {
    return this.replica.status.members.list;
  }

  status(context: RequestContext): StatusSource {
    requireStatus(context);
    return this.replica.status;
  }

  /** The ids of the other servers that answer, excluding those cut off by `makeUnreachableFrom`. */
  async connectedPeers(context: RequestContext): Promise<ReadonlySet<NodeId>> {
    const { members, node } = this.status(context);
    // A crashed server reaches no peer.
    if (node.isCrashed) return new Set();
    const { unreachableFrom } = node.status;
    const answers = await Promise.all(
      members.peers.map(async (other) =>
        !unreachableFrom.includes(other) && (await this.pingPeer(other)) ? [other] : [],
      ),
    );
    return new Set(answers.flat());
  }

  trace(context: RequestContext): readonly TracedEvent[] {
    requireLevel(context, 'read');
    return this.replica.trace.list();
  }

  /** Transfers leadership to the server `to`, or to any voter, and resolves to the new leader. */
  transfer(to: NodeId | undefined, context: RequestContext): Promise<NodeId> {
    requireLevel(context, 'operate');
    const { node, status } = this.replica;
    return transfer({ node, id: status.id, limitMs: this.transferMs }, to);
  }

  hooks(context: RequestContext): ChaosHooks {
    requireLevel(context, 'operate');
    return this.replica.hooks;
  }
}
