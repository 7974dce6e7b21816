import type { Receive, Transport } from '../../driver/transport.js';
import { type Feature, hasFeature, LEVEL_OF, LEVEL } from '../../protocol/levels.js';
import { majorityOf, type RaftConfig } from '../../raft/config.js';
import type { Configuration } from '../../raft/membership/configuration.js';
import type { CoreStatus } from '../../raft/status.js';
import type { Message, NodeId, ResponseMessage } from '../../raft/types.js';
import { ServiceError } from '../../protocol/errors.js';
import type { ClusterLevel } from '../stateMachine/level.js';
import { PeerLevels } from './peerLevels.js';

/** The highest level to which the timer raises an in-memory cluster that has never included an older version. */
const IN_MEMORY_LEVEL = 1;

/** Only later releases need to be told of a server of this level, and they all read `olderLevel`. */
const NAMED_LEVEL_MIN = 5;

interface LevelOptions {
  readonly raft: Pick<RaftConfig, 'id' | 'servers' | 'hasDirectory'>;
  readonly level: Pick<ClusterLevel, 'current'>;
  /** The highest level that this server supports; lower in the simulator's older versions. @default LEVEL */
  readonly supported?: number;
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
  readonly supported: number;
  private readonly peers: PeerLevels;
  private readonly startedMs: number;
  private readonly excluded = new Set<NodeId>();
  /** The lowest level that a peer has reported; 0 once a peer has seen an older version, whose level it does not name. */
  private lowestSeen = Infinity;

  constructor(private readonly options: LevelOptions) {
    const { raft, supported = LEVEL, silenceMs, nowMs } = options;
    this.supported = supported;
    const peers = raft.servers.filter((id) => id !== raft.id);
    this.peers = new PeerLevels(peers, silenceMs);
    this.startedMs = nowMs();
  }

  /** The cluster's feature level, as far as this server has applied the log. */
  get current(): number {
    return this.options.level.current;
  }

  has(feature: Feature): boolean {
    return hasFeature(this.current, feature);
  }

  /**
   * Whether the log must stay readable by level-0 versions, for a downgrade. This is unnecessary in an in-memory
   * cluster that has never included such a version.
   */
  get canDowngrade(): boolean {
    return !this.has('openingRequests') && !this.risesOnDemand;
  }

  /** Whether this server, or a peer that it has heard from, has seen an older version in the cluster. */
  private get isUpgrading(): boolean {
    return this.lowestSeen < this.supported;
  }

  /** Whether the first command that needs a level may raise it: there is no directory or older version to go back to. */
  private get risesOnDemand(): boolean {
    return !this.options.raft.hasDirectory && !this.isUpgrading;
  }

  /** Older releases raise their levels on demand too, so an upgrade must not make the first use of those levels wait. */
  risesOnDemandTo(level: number): boolean {
    return !this.options.raft.hasDirectory && this.lowestSeen >= level;
  }

  /**
   * Whether a command may be packed. Below the level for that, a write must not fail for a form that it can do without.
   * So it is then packed only by a leader that can raise the level at once, or if it is too long in its plain form.
   */
  allowsPacking({
    isLeader,
    isTooLong,
  }: {
    readonly isLeader: boolean;
    readonly isTooLong: boolean;
  }): boolean {
    if (this.has('packing')) return true;
    return isTooLong
      ? hasFeature(this.lowestSeen, 'packing')
      : isLeader && this.risesOnDemandTo(LEVEL_OF.packing);
  }

  /** As for packing, except that a cluster which uses none of the later features keeps its level and its log. */
  allowsAttachments(isLeader: boolean): boolean {
    if (this.has('attachments')) return true;
    return isLeader && this.has('history') && this.risesOnDemandTo(LEVEL_OF.attachments);
  }

  /** On a leader: the peers whose responses are ignored because their version is below the cluster's feature level. */
  get fencedPeers(): readonly NodeId[] {
    return [...this.excluded];
  }

  hasPeerBelow(level: number): boolean {
    return this.peers.hasBelow(level);
  }

  /** On a leader: the servers that block raising the feature level, because they are silent or run an older version. */
  get heldBackBy(): readonly NodeId[] {
    return this.current < this.goal ? this.peers.holdingBack(this.goal, this.options.nowMs()) : [];
  }

  /** On a leader: the time until the feature level is raised; undefined if it is already raised or is blocked. */
  get risesInMs(): number | undefined {
    return this.nextRaise?.inMs;
  }

  /** Whether a pending feature level is worth reporting. A newly started cluster has no upgrade to report. */
  get isAwaited(): boolean {
    const { afterMs, nowMs } = this.options;
    return this.current < this.goal && (this.isUpgrading || nowMs() - this.startedMs > afterMs);
  }

  /** On a leader: the level that the timer has made due, if any. */
  get due(): number | undefined {
    const next = this.nextRaise;
    return next?.inMs === 0 ? next.level : undefined;
  }

  /**
   * On a leader: the level at which a new durable cluster begins without waiting; undefined for any other cluster. Only a
   * new cluster has a configuration before it has the level of configurations. Until the leader has applied its log,
   * however, every cluster with a configuration looks new.
   */
  initialIn({ configuration }: Pick<CoreStatus, 'configuration'>): number | undefined {
    if (configuration.index === 0 || this.has('membership')) return undefined;
    return Math.min(Math.max(LEVEL_OF.membership, this.lowestSeen), this.supported);
  }

  follow({ members }: Configuration): void {
    this.peers.follow(members.map(({ id }) => id).filter((id) => id !== this.options.raft.id));
  }

  /**
   * On a leader: the error for a membership change, unless the level may be raised at once. All servers but `excused`
   * must support the level. They must also be a majority, or the entry that raises the level would block the log.
   */
  refusalOfChange(excused?: NodeId): ServiceError | undefined {
    const { raft, nowMs } = this.options;
    const holdingBack = this.peers.holdingBack(LEVEL_OF.membership, nowMs());
    const hasMajority = raft.servers.length - holdingBack.length >= majorityOf(raft.servers.length);
    const mayRise = hasMajority && holdingBack.every((peer) => peer === excused);
    return mayRise ? undefined : this.tooLow('a membership change', LEVEL_OF.membership);
  }

  /** On a leader: the error for a feature that needs a higher level. It says what the cluster is waiting for. */
  tooLow(feature: string, needed: number): ServiceError {
    const waitsFor = this.peers.holdingBack(needed, this.options.nowMs());
    const when =
      waitsFor.length === 0
        ? `it rises in ${Math.ceil((this.risesInMs ?? 0) / 1000)} s (see --level-after)`
        : `it waits for server ${waitsFor.join(' and ')}: start this version there`;
    return new ServiceError(
      'levelTooLow',
      `${feature} needs feature level ${needed}, and the cluster is at level ${this.current}; ${when}`,
    );
  }

  /** Sets `olderLevel` or `isUpgrading` on the message during a rolling upgrade. */
  marked<M extends Message>(message: M): M {
    const { sender } = message;
    if (sender === undefined || !this.isUpgrading || this.current >= this.supported) return message;
    if (this.lowestSeen >= NAMED_LEVEL_MIN)
      return { ...message, sender: { ...sender, olderLevel: this.lowestSeen } };
    // The mark names no level, so it would stop the recipient from raising any level on demand.
    if (this.risesOnDemandTo(Math.max(LEVEL_OF.revisions, this.current + 1))) return message;
    return { ...message, sender: { ...sender, isUpgrading: true } };
  }

  heard({ sender }: Message): void {
    if (sender === undefined) return;
    this.lowestSeen = Math.min(
      this.lowestSeen,
      sender.isUpgrading === true ? 0 : (sender.olderLevel ?? sender.level ?? 0),
    );
  }

  /** Notes the version of each request's sender, and sends {@link marked} responses. */
  receiving(next: Receive): Receive {
    return (request, reply) => {
      this.heard(request);
      next(request, (response) => reply(response && this.marked(response)));
    };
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

  /**
   * The level that the timer works towards. Where revisions are enabled on demand, it stops below them: a cluster that
   * never uses them does not pay for them, and writes the same log as under earlier versions.
   */
  private get goal(): number {
    return this.risesOnDemand ? IN_MEMORY_LEVEL : this.supported;
  }

  /** The timer's next step: the highest level that all servers support, if that is above the cluster's level. */
  private get nextRaise(): { readonly level: number; readonly inMs: number } | undefined {
    const { afterMs, nowMs } = this.options;
    const now = nowMs();
    const common = this.peers.common(now);
    if (common === undefined) return undefined;
    const level = Math.min(common.level, this.goal);
    if (level <= this.current) return undefined;
    return { level, inMs: Math.max(0, Math.max(common.sinceMs, this.startedMs) + afterMs - now) };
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
