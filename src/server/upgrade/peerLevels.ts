import type { NodeId } from '../../raft/types.js';

/** The feature level that one peer reports in its responses. */
interface PeerLevel {
  level: number;
  /** Since when it has reported this level without a long silence. */
  sinceMs: number;
  heardMs: number;
  /** Whether the last request to it was answered. */
  isAnswering: boolean;
}

/** The feature levels that the peers report in their responses. Only a leader hears from all of them. */
export class PeerLevels {
  private readonly known = new Map<NodeId, PeerLevel>();

  /** @param silenceMs a peer that is silent for longer may have run another version in the meantime */
  constructor(
    private peers: readonly NodeId[],
    private readonly silenceMs: number,
  ) {}

  /** The members have changed. */
  follow(peers: readonly NodeId[]): void {
    this.peers = peers;
    for (const peer of this.known.keys()) if (!peers.includes(peer)) this.known.delete(peer);
  }

  answered(peer: NodeId, level: number, nowMs: number): void {
    const known = this.known.get(peer);
    if (known?.level !== level || nowMs - known.heardMs > this.silenceMs)
      this.known.set(peer, { level, sinceMs: nowMs, heardMs: nowMs, isAnswering: true });
    else {
      known.heardMs = nowMs;
      known.isAnswering = true;
    }
  }

  failed(peer: NodeId): void {
    const known = this.known.get(peer);
    if (known !== undefined) known.isAnswering = false;
  }

  /**
   * The peers that are not known to support this feature level right now. A majority is not enough to raise the level,
   * because the remaining servers would be fenced.
   */
  holdingBack(level: number, nowMs: number): NodeId[] {
    return this.peers.filter((peer) => {
      const known = this.known.get(peer);
      if (known === undefined) return true;
      return known.level < level || !known.isAnswering || nowMs - known.heardMs > this.silenceMs;
    });
  }

  /** Since when every peer has reported its present level. */
  get steadySinceMs(): number {
    return Math.max(...[...this.known.values()].map(({ sinceMs }) => sinceMs));
  }
}
