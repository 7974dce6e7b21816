import type { TracedEvent } from '../../node/traceRing.js';
import type { NodeId } from '../../raft/types.js';
import type { Members } from '../peers/members.js';
import type { ChaosHooks } from '../replica/chaosHooks.js';
import type { Replica } from '../replica/replica.js';
import type { StatusSource } from '../replica/statusSource.js';
import { transfer } from '../replica/transfer.js';
import type { RequestContext } from './context.js';
import { requireLevel, requireAnyPrefix } from './permissions.js';

/** The status of this server, leadership transfer and fault injection. */
export class ClusterService {
  /**
   * @param pingPeer whether another server answers; followers have no other way to know this about each other
   * @param transferMs the timeout of a leadership transfer
   */
  constructor(
    private readonly replica: Pick<Replica, 'node' | 'status' | 'trace' | 'hooks'>,
    private readonly pingPeer: (server: NodeId) => Promise<boolean>,
    private readonly transferMs: number,
  ) {}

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
    // Clients find the members and the leader through the status, which contains no names of files or keys.
    requireAnyPrefix(context, 'read');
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
