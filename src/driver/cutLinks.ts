import type { NodeId } from '../raft/types.js';

/**
 * Simulated network partitions: the links cut by the `makeUnreachableFrom` hook, enforced only here. Every request and
 * response from a peer passes through {@link deliver}. The exception is dashboard calls, because the dashboard must be
 * able to heal a partition.
 */
export class CutLinks {
  private cutOff: ReadonlySet<NodeId> = new Set();

  /** The peers that are cut off, in ascending order. */
  get peers(): readonly NodeId[] {
    return [...this.cutOff].sort((a, b) => a - b);
  }

  /** Replaces the set of peers that are cut off. */
  cut(peers: readonly NodeId[]): void {
    this.cutOff = new Set(peers);
  }

  /**
   * Delivers a peer's message unless the link is cut. A dropped message has no effect and gets no response.
   *
   * @param lost called instead of `arrive`, for a caller that waits for the message
   */
  deliver(from: NodeId, arrive: () => void, lost?: () => void): void {
    if (this.cutOff.has(from)) lost?.();
    else arrive();
  }
}
