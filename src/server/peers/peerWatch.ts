import type { NodeId } from '../../raft/types.js';
import type { Connection } from '../../wire/xmlrpc/index.js';

/**
 * The outcome of an attempt to reach a peer: `down` when it refuses connections or says that it is crashed, `up` when
 * it answers, `silent` when nothing came back in time.
 */
export type PeerState = 'down' | 'up' | 'silent';

/**
 * Detects a dead leader before the election timeout. The operating system closes the connections of a process that
 * exits, so its peers notice at once and probe it over a new connection. A closed connection alone proves nothing,
 * because networks and peers close connections for many reasons.
 */
export class PeerWatch {
  private readonly known = new WeakSet<Connection>();
  private readonly asking = new Set<NodeId>();

  /**
   * @param isOfInterest whether it currently matters that this peer is down
   * @param ask tries to reach a peer over a new connection; never rejects
   * @param down called when a peer is down
   */
  constructor(
    private readonly isOfInterest: (peer: NodeId) => boolean,
    private readonly ask: (peer: NodeId) => Promise<PeerState>,
    private readonly down: (peer: NodeId) => void,
  ) {}

  /** Records that a message from the peer arrived on this connection. */
  heard(peer: NodeId, connection: Connection): void {
    if (this.known.has(connection)) return;
    this.known.add(connection);
    connection.once('close', () => void this.closed(peer));
  }

  private async closed(peer: NodeId): Promise<void> {
    if (this.asking.has(peer) || !this.isOfInterest(peer)) return;
    this.asking.add(peer);
    const state = await this.ask(peer);
    this.asking.delete(peer);
    if (state === 'down') this.down(peer);
  }
}
