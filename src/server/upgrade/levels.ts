import type { Receive, Transport } from '../../driver/transport.js';
import { ServiceError } from '../../protocol/errors.js';
import { FILES_FOR_MS, HISTORY_BYTES } from '../../protocol/history.js';
import { describeFencing, LEVEL, LEVEL_MIN } from '../../protocol/levels.js';
import type { OpenedLog, RaftConfig } from '../../raft/config.js';
import type { Configuration } from '../../raft/membership/configuration.js';
import type { Message, NodeId, ResponseMessage } from '../../raft/types.js';
import { encodeCommand } from '../stateMachine/entry/encode.js';
import type { ClusterLevel } from '../stateMachine/level.js';
import { PeerLevels } from './peerLevels.js';

interface LevelOptions {
  readonly raft: Pick<RaftConfig, 'id' | 'servers'>;
  readonly level: Pick<ClusterLevel, 'current'>;
  /** The levels at which this server serves. Tests and the simulator model other releases with them. */
  readonly lowest?: number;
  readonly highest?: number;
  /** How long all servers must have supported the highest level before the cluster rises to it. */
  readonly afterMs: number;
  /** Whether a new cluster gets the highest level without that wait. @default true */
  readonly raisesNewCluster?: boolean;
  /** Called when a response has made the rise of a new cluster due. */
  readonly due?: () => void;
  /** The longest expected interval between two responses from a healthy peer. */
  readonly silenceMs: number;
  readonly nowMs: () => number;
  /** The revision at which an empty log begins. @default its first index */
  readonly firstRevision?: (() => number) | undefined;
  /** Called with the reason when a peer becomes fenced. */
  readonly fenced?: (peer: NodeId, reason: string) => void;
}

/** Coordinates a rolling upgrade: tracks the peers' feature levels, and fences peers below the cluster's level. */
export class Levels {
  readonly highest: number;
  private readonly lowest: number;
  private readonly peers: PeerLevels;
  private readonly startedMs: number;
  private readonly fenced = new Set<NodeId>();
  /** Whether this server has written the first entries of its cluster. */
  private hasFounded = false;
  private hasMetOlderPeer = false;

  constructor(private readonly options: LevelOptions) {
    const { raft, lowest = LEVEL_MIN, highest = LEVEL, silenceMs, nowMs } = options;
    this.lowest = lowest;
    this.highest = highest;
    const peers = raft.servers.filter((id) => id !== raft.id);
    this.peers = new PeerLevels(peers, silenceMs);
    this.startedMs = nowMs();
  }

  /** The level at which this server serves. As a leader, it has that level in its log before any proposal. */
  get current(): number {
    return Math.max(this.lowest, this.options.level.current);
  }

  get mayRise(): boolean {
    return this.current < this.highest;
  }

  /**
   * See `RaftConfig.openingCommands`. If the log already holds such an entry that is not applied yet, this one has no
   * effect. Only a new durable cluster keeps a history by default: elsewhere, users may rely on an overwritten secret
   * being gone, or may have chosen their own budget.
   *
   * A majority suffices to begin a cluster, so a server that has not answered yet may run the last release. The cluster
   * then begins at the lowest level, and rises with that answer.
   */
  readonly openingCommands = ({ isEmpty, isBootstrap, lastCommand }: OpenedLog): string[] => {
    const { lowest, highest } = this;
    const bootstrapAt = (level: number): string =>
      encodeCommand({ type: 'raiseLevel', level, historyBytes: HISTORY_BYTES });
    const keepHistory = encodeCommand({ type: 'keepHistory', files_for_ms: FILES_FOR_MS });
    // The first leader may have failed between the two entries of a bootstrap.
    const isHalfDone = [lowest, highest].some((level) => lastCommand === bootstrapAt(level));
    this.hasFounded ||= isEmpty || isBootstrap || isHalfDone;
    if (isHalfDone) return [keepHistory];
    if (this.options.level.current >= lowest) return [];
    const level = this.skipsWait && this.heldBackBy.length === 0 ? highest : lowest;
    if (isBootstrap) return [bootstrapAt(level), keepHistory];
    const atLeast = isEmpty ? this.options.firstRevision?.() : undefined;
    return [encodeCommand({ type: 'raiseLevel', level, ...(atLeast !== undefined && { atLeast }) })];
  };

  /** The peers whose messages are refused, because their release lacks the cluster's feature level. */
  get fencedPeers(): readonly NodeId[] {
    return [...this.fenced];
  }

  /** On a leader: the servers that block raising the feature level, because they are silent or run an older release. */
  get heldBackBy(): readonly NodeId[] {
    return this.mayRise ? this.peers.holdingBack(this.highest, this.options.nowMs()) : [];
  }

  /** On a leader: the time until the feature level is raised; undefined if it is already raised or is blocked. */
  get risesInMs(): number | undefined {
    if (!this.mayRise || this.heldBackBy.length > 0) return undefined;
    if (this.skipsWait) return 0;
    const { afterMs, nowMs } = this.options;
    return Math.max(0, Math.max(this.peers.steadySinceMs, this.startedMs) + afterMs - nowMs());
  }

  follow({ members }: Configuration): void {
    this.peers.follow(members.map(({ id }) => id).filter((id) => id !== this.options.raft.id));
  }

  /** On a leader: the error for a call that needs a higher level. It says what the cluster is waiting for. */
  tooLow(needed: number): ServiceError {
    const { heldBackBy, risesInMs } = this;
    const when =
      risesInMs === undefined
        ? `it waits for server ${heldBackBy.join(' and ')}: start this version there`
        : `it rises in ${Math.ceil(risesInMs / 1000)} s (see --level-after)`;
    return new ServiceError(
      'levelTooLow',
      `this call needs feature level ${needed}, and the cluster is at level ${this.current}; ${when}`,
    );
  }

  /** @throws ServiceError `levelTooLow` if the peer was fenced at its last message */
  requireUnfenced(peer: NodeId): void {
    if (this.fenced.has(peer)) throw new ServiceError('levelTooLow', this.describeFenced(peer));
  }

  /** Refuses the requests of fenced peers. One without a sender was written by hand, as in the course's examples. */
  receiving(next: Receive): Receive {
    return (request, reply) => {
      if (request.sender !== undefined) {
        this.noteLevel(request);
        this.requireUnfenced(request.from);
      }
      next(request, reply);
    };
  }

  /**
   * Treats the responses of fenced peers as lost. Such a peer therefore never counts towards a majority, and is never
   * sent a snapshot, which it could not load.
   */
  watching(transport: Transport): Transport {
    return {
      send: (request, done, late) =>
        transport.send(
          request,
          (outcome) => {
            if ('failure' in outcome) this.peers.failed(request.to);
            const isIgnored = 'response' in outcome && !this.accepts(outcome.response);
            done(isIgnored ? { failure: this.describeFenced(request.to) } : outcome);
          },
          (response) => {
            if (this.accepts(response)) late(response);
          },
        ),
      disconnect: () => transport.disconnect(),
      close: () => transport.close(),
    };
  }

  /** A new cluster that has never had a server of an older release has none to return to. */
  private get skipsWait(): boolean {
    return this.hasFounded && !this.hasMetOlderPeer && this.options.raisesNewCluster !== false;
  }

  private accepts(response: ResponseMessage): boolean {
    // A refusal may come from a server of another cluster.
    if (response.type === 'refusal') return true;
    this.peers.answered(response.from, this.noteLevel(response), this.options.nowMs());
    if (this.skipsWait && this.risesInMs === 0) this.options.due?.();
    return !this.fenced.has(response.from);
  }

  /** Fences or readmits the sender, and returns its level. */
  private noteLevel({ from, sender }: Message): number {
    const level = sender?.level ?? 0;
    if (level < this.highest) this.hasMetOlderPeer = true;
    if (level >= this.current) this.fenced.delete(from);
    else if (!this.fenced.has(from)) {
      this.fenced.add(from);
      this.options.fenced?.(from, this.describeFenced(from));
    }
    return level;
  }

  private describeFenced(peer: NodeId): string {
    return `server ${peer} ${describeFencing(this.current)}`;
  }
}
