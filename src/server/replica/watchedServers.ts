import type { NodeId } from '../../raft/types.js';

/** A long poll that has ended is usually followed by the next one. */
const LINGER_MS = 1_000;

/** The servers at which clients wait for changes. A leader delays nothing that it sends to them. */
export class WatchedServers {
  /** The watchers and long polls of this server. The services, which are built later, set it. */
  countOwn: () => number = () => 0;
  private watchedUntilMs = 0;
  private readonly peers = new Set<NodeId>();

  get isOwnWatched(): boolean {
    if (this.countOwn() > 0) this.watchedUntilMs = performance.now() + LINGER_MS;
    else if (this.watchedUntilMs > 0 && performance.now() > this.watchedUntilMs) this.watchedUntilMs = 0;
    return this.watchedUntilMs > 0;
  }

  heard(peer: NodeId, isWatched: boolean): void {
    if (isWatched) this.peers.add(peer);
    else this.peers.delete(peer);
  }

  readonly has = (peer: NodeId): boolean => this.peers.has(peer);
}
