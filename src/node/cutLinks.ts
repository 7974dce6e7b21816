import type { NodeId } from '../raft/types.js';

/**
 * The links that the hook `makeUnreachableFrom` has cut, and the one place that honours them: all that comes from a peer,
 * request or answer, passes {@link deliver}. Only the dashboard's calls do not, since its buttons must heal a cut.
 */
export class CutLinks {
  private cutOff: ReadonlySet<NodeId> = new Set();

  /** The peers that are cut off, in ascending order. */
  get peers(): readonly NodeId[] {
    return [...this.cutOff].sort((a, b) => a - b);
  }

  /** Cuts off these peers, and no others. */
  cut(peers: readonly NodeId[]): void {
    this.cutOff = new Set(peers);
  }

  /**
   * Lets a message of a peer arrive, unless the link is cut. Then it has no effect and no answer, as in a broken network.
   *
   * @param lost called instead of `arrive`, for a caller that waits for the message
   */
  deliver(from: NodeId, arrive: () => void, lost?: () => void): void {
    if (this.cutOff.has(from)) lost?.();
    else arrive();
  }
}
