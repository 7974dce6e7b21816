import type { Transport } from '../../node/transport.js';
import type { RaftConfig } from '../../raft/config.js';
import type { Message, NodeId, ResponseMessage } from '../../raft/types.js';
import { LEVEL } from '../../protocol/command.js';
import type { ClusterLevel } from '../stateMachine/level.js';
import { PeerLevels } from './peerLevels.js';

interface LevelOptions {
  readonly raft: Pick<RaftConfig, 'id' | 'servers' | 'hasDirectory'>;
  readonly level: Pick<ClusterLevel, 'current'>;
  /** How long all servers must have supported a higher feature level before the cluster raises its level. */
  readonly afterMs: number;
  /** The longest expected interval between two responses from a healthy peer. */
  readonly silenceMs: number;
  readonly nowMs: () => number;
  /** Called with the reason when a peer becomes fenced. */
  readonly fenced?: (peer: NodeId, reason: string) => void;
}

/** Coordinates a rolling upgrade: tracks the peers' feature levels, and fences peers below the cluster's level. */
export class Levels {
  private readonly peers: PeerLevels;
  private readonly startedMs: number;
  private readonly excluded = new Set<NodeId>();
  /** Whether this server, or a peer that it has heard from, has seen an older version in the cluster. */
  private isUpgrading = false;

  constructor(private readonly options: LevelOptions) {
    const { raft, silenceMs, nowMs } = options;
    const peers = raft.servers.filter((id) => id !== raft.id);
    this.peers = new PeerLevels(peers, silenceMs);
    this.startedMs = nowMs();
  }

  /**
   * Whether the log must stay readable by level-0 versions, for a downgrade. This is unnecessary in an in-memory
   * cluster that has never included such a version.
   */
  get canDowngrade(): boolean {
    return this.options.level.current === 0 && (this.options.raft.hasDirectory || this.isUpgrading);
  }

  /** On a leader: the peers whose responses are ignored because their version is below the cluster's feature level. */
  get fencedPeers(): readonly NodeId[] {
    return [...this.excluded];
  }

  get hasOlderPeer(): boolean {
    return this.peers.hasOlder;
  }

  /** On a leader: the servers that block raising the feature level, because they are silent or run an older version. */
  get heldBackBy(): readonly NodeId[] {
    return this.options.level.current < LEVEL ? this.peers.holdingBack(this.options.nowMs()) : [];
  }

  /** On a leader: the time until the feature level is raised; undefined if it is already raised or is blocked. */
  get risesInMs(): number | undefined {
    const { level, afterMs, nowMs } = this.options;
    const now = nowMs();
    const sinceMs = level.current < LEVEL ? this.peers.readySince(now) : undefined;
    if (sinceMs === undefined) return undefined;
    return Math.max(0, Math.max(sinceMs, this.startedMs) + afterMs - now);
  }

  /** Whether a pending feature level is worth reporting. A newly started cluster has no upgrade to report. */
  get isAwaited(): boolean {
    const { level, afterMs, nowMs } = this.options;
    return level.current < LEVEL && (this.isUpgrading || nowMs() - this.startedMs > afterMs);
  }

  /** Sets `isUpgrading` on the message during a rolling upgrade. */
  marked<M extends Message>(message: M): M {
    const { sender } = message;
    if (sender === undefined || !this.isUpgrading || this.options.level.current >= LEVEL) return message;
    return { ...message, sender: { ...sender, isUpgrading: true } };
  }

  heard({ sender }: Message): void {
    if (sender !== undefined && (sender.isUpgrading === true || (sender.level ?? 0) < LEVEL))
      this.isUpgrading = true;
  }

  /**
   * Wraps the transport to send {@link marked} requests and to fence older peers. Responses from a version below the
   * cluster's feature level are treated as lost, so that peer is never promoted and is never sent a snapshot, which it
   * could not load.
   */
  watching(transport: Transport): Transport {
    return {
      send: (request, done, late) =>
        transport.send(
          this.marked(request),
          (outcome) => {
            if ('failure' in outcome) this.peers.failed(request.to);
            const failure = 'response' in outcome ? this.validate(outcome.response) : undefined;
            done(failure === undefined ? outcome : { failure });
          },
          (response) => {
            if (this.validate(response) === undefined) late(response);
          },
        ),
      disconnect: () => transport.disconnect(),
      close: () => transport.close(),
    };
  }

  /** Records the feature level in a response. Returns the reason if the response must be ignored. */
  private validate(response: ResponseMessage): string | undefined {
    // A rejection may come from a server of another cluster.
    if (response.type === 'refusal') return undefined;
    const { from, sender } = response;
    const { level, nowMs, fenced } = this.options;
    const reported = sender?.level ?? 0;
    this.heard(response);
    this.peers.answered(from, reported, nowMs());
    if (reported >= level.current) {
      this.excluded.delete(from);
      return undefined;
    }
    const reason = `server ${from} runs an older version, of level ${reported}, and is fenced: the cluster is at level ${level.current}; start the newer version there`;
    if (!this.excluded.has(from)) fenced?.(from, reason);
    this.excluded.add(from);
    return reason;
  }
}
