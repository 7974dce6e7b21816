import type { Transport } from '../../node/transport.js';
import type { RaftConfig } from '../../raft/config.js';
import type { Message, NodeId, ResponseMessage } from '../../raft/types.js';
import { LEVEL } from '../../protocol/command.js';
import type { ClusterLevel } from '../stateMachine/level.js';
import { PeerLevels } from './peerLevels.js';

interface LevelOptions {
  readonly raft: Pick<RaftConfig, 'id' | 'servers' | 'hasDirectory'>;
  readonly level: Pick<ClusterLevel, 'current'>;
  /** How long all servers must have run a program of a higher level before the cluster's level rises. */
  readonly afterMs: number;
  /** The longest time between two answers of a peer that is up. */
  readonly silenceMs: number;
  readonly nowMs: () => number;
  /** Called when a peer begins to be shut out, with the reason. */
  readonly shutOut?: (peer: NodeId, reason: string) => void;
}

/** A server's part in an upgrade: it learns the levels of its peers, and shuts out older ones. */
export class Levels {
  private readonly peers: PeerLevels;
  private readonly startedMs: number;
  private readonly excluded = new Set<NodeId>();
  /** Whether this server, or one that it has heard from, has met an older program. */
  private isUpgrading = false;

  constructor(private readonly options: LevelOptions) {
    const { raft, silenceMs, nowMs } = options;
    const peers = raft.servers.filter((id) => id !== raft.id);
    this.peers = new PeerLevels(peers, silenceMs);
    this.startedMs = nowMs();
  }

  /**
   * Whether a program of level 0 may yet have to apply this log. A cluster in memory that has never met one has nothing
   * to go back to.
   */
  get canDowngrade(): boolean {
    return this.options.level.current === 0 && (this.options.raft.hasDirectory || this.isUpgrading);
  }

  /** On a leader: the peers whose answers it ignores, because their program is below the cluster's level. */
  get fencedPeers(): readonly NodeId[] {
    return [...this.excluded];
  }

  get hasOlderPeer(): boolean {
    return this.peers.hasOlder;
  }

  /** On a leader: the servers that the level waits for, because they are silent or run an older program. */
  get heldBackBy(): readonly NodeId[] {
    return this.options.level.current < LEVEL ? this.peers.holdingBack(this.options.nowMs()) : [];
  }

  /** On a leader: the time until the level rises; undefined when it has risen, or is held back. */
  get risesInMs(): number | undefined {
    const { level, afterMs, nowMs } = this.options;
    const now = nowMs();
    const sinceMs = level.current < LEVEL ? this.peers.readySince(now) : undefined;
    if (sinceMs === undefined) return undefined;
    return Math.max(0, Math.max(sinceMs, this.startedMs) + afterMs - now);
  }

  /** Whether an operator waits for the level: a cluster that was just started has no upgrade to report. */
  get isAwaited(): boolean {
    const { level, afterMs, nowMs } = this.options;
    return level.current < LEVEL && (this.isUpgrading || nowMs() - this.startedMs > afterMs);
  }

  /** The message, marked while an upgrade is under way. */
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
   * The transport, with {@link marked} requests. The answers of a program below the cluster's level count as lost, so it
   * is never admitted, and gets no snapshot, which it could not load.
   */
  watching(transport: Transport): Transport {
    return {
      send: (request, done, late) =>
        transport.send(
          this.marked(request),
          (outcome) => {
            if ('failure' in outcome) this.peers.failed(request.to);
            const failure = 'response' in outcome ? this.judge(outcome.response) : undefined;
            done(failure === undefined ? outcome : { failure });
          },
          (response) => {
            if (this.judge(response) === undefined) late(response);
          },
        ),
      disconnect: () => transport.disconnect(),
      close: () => transport.close(),
    };
  }

  /** Learns from an answer; returns why it does not count. */
  private judge(response: ResponseMessage): string | undefined {
    // It may come from a server of another cluster.
    if (response.type === 'refusal') return undefined;
    const { from, sender } = response;
    const { level, nowMs, shutOut } = this.options;
    const reported = sender?.level ?? 0;
    this.heard(response);
    this.peers.answered(from, reported, nowMs());
    if (reported >= level.current) {
      this.excluded.delete(from);
      return undefined;
    }
    const reason = `server ${from} runs an older version, of level ${reported}, and is shut out: the cluster is at level ${level.current}; start the newer version there`;
    if (!this.excluded.has(from)) shutOut?.(from, reason);
    this.excluded.add(from);
    return reason;
  }
}
