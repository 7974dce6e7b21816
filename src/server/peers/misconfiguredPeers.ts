import type { Receive } from '../../driver/transport.js';
import type { NodeId, RequestMessage } from '../../raft/types.js';
import type { Members } from './members.js';

/** Limit on the misconfigured peers that are remembered, because any caller can claim any id. */
const MISCONFIGURED_PEERS_MAX = 10;

/**
 * Sends an explicit rejection to servers whose cluster file gives this server another id, or that are not
 * members. The core silently ignores such messages, so their operators would wait for a leader forever
 * without knowing why. All other messages go to the node.
 */
export class MisconfiguredPeerCheck {
  /** The ids claimed by misconfigured peers. */
  readonly misconfiguredPeers = new Set<NodeId>();

  /**
   * @param found called once for each id
   * @param resolved prepares a request for the core (see `PeerResolver.resolved`); if it returns undefined, the request
   * gets no response
   */
  constructor(
    private readonly node: { requireRunning(): void },
    private readonly config: { readonly roster: string; readonly members: Members },
    private readonly found: (peer: NodeId) => void,
    private readonly resolved: (request: RequestMessage) => RequestMessage | undefined = (request) => request,
  ) {
    // A server that was started before it was added is no longer misconfigured.
    config.members.onChange(() => this.misconfiguredPeers.clear());
  }

  /** The returned function throws a ServiceError when this server is down, for any reason. */
  receiving(next: Receive): Receive {
    return (request, reply) => {
      if (!this.isFromMisconfiguredPeer(request)) {
        const resolved = this.resolved(request);
        if (resolved === undefined) reply(null);
        else next(resolved, reply);
        return;
      }
      this.node.requireRunning();
      const { from, to, term } = request;
      if (!this.misconfiguredPeers.has(from) && this.misconfiguredPeers.size < MISCONFIGURED_PEERS_MAX) {
        this.misconfiguredPeers.add(from);
        this.found(from);
      }
      reply({ type: 'refusal', from: to, to: from, term, reason: 'roster' });
    };
  }

  private isFromMisconfiguredPeer({ from, to, sender }: RequestMessage): boolean {
    const { members, roster } = this.config;
    if (sender === undefined || sender.roster === '' || sender.roster === roster) return false;
    if (to !== members.self || from === members.self) return true;
    // Rule C2: the sender may have been added without this server's knowledge. Or it was removed, and must be told.
    const isReconfigured = sender.isReconfigured === true || members.configuration.isReconfigured === true;
    return !members.has(from) && !(isReconfigured && (sender.configuration ?? 0) > 0);
  }
}
