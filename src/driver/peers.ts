import { APPEND_WINDOW_MAX } from '../raft/config.js';
import type { RequestMessage, ResponseMessage, NodeId } from '../raft/types.js';
import type { CutLinks } from './cutLinks.js';
import type { Transport } from './transport.js';
import type { NodeListener, RequestInFlight } from './listener.js';

/** The peer events that are passed to the core. */
interface PeerEvents {
  /** An answer, possibly a late one. */
  answered(response: ResponseMessage): void;
  /** A request whose loss matters has failed. */
  unreachable(peer: NodeId): void;
  preVoteLost(peer: NodeId): void;
}

/** The channels to all peers. */
export class Peers {
  private readonly health: PeerHealth;
  private readonly channels = new Map<NodeId, PeerChannel>();

  constructor(
    private readonly transport: Transport,
    private readonly cutLinks: CutLinks,
    private readonly news: PeerEvents,
    private readonly listener: NodeListener,
  ) {
    this.health = new PeerHealth(listener);
  }

  /** Opens a channel to each new peer, and abandons the requests to servers that are no longer members. */
  follow(peers: readonly NodeId[]): void {
    const { channels, transport, listener } = this;
    for (const [id, channel] of channels) {
      if (peers.includes(id)) continue;
      channel.reset();
      channels.delete(id);
      this.health.forget(id);
    }
    for (const id of peers)
      if (!channels.has(id)) channels.set(id, new PeerChannel(transport, this.reportsOf(id), listener));
  }

  /** The peers that answered the last request, or called before any was sent; in ascending order. */
  get reachable(): readonly NodeId[] {
    return [...this.channels.keys()].filter((peer) => this.health.isReachable(peer)).sort((a, b) => a - b);
  }

  /** Records that a request from this peer has arrived. */
  called(peer: NodeId): void {
    if (this.channels.has(peer)) this.health.called(peer);
  }

  send(request: RequestMessage): void {
    this.channels.get(request.to)?.send(request);
  }

  /** Abandons all requests in flight. */
  reset(): void {
    for (const channel of this.channels.values()) channel.reset();
  }

  private reportsOf(peer: NodeId): ChannelReports {
    const failed = (request: RequestMessage, reason: string): void => {
      this.health.failed(peer, reason);
      // Heartbeats are repeated anyway.
      if (request.type === 'preVote') this.news.preVoteLost(peer);
      else if (request.type !== 'heartbeat') this.news.unreachable(peer);
    };
    return {
      failed,
      answered: (request, response) =>
        this.cutLinks.deliver(
          peer,
          () => {
            this.health.answered(peer);
            this.news.answered(response);
          },
          () => failed(request, 'made unreachable on purpose'),
        ),
      late: (response) => this.cutLinks.deliver(peer, () => this.news.answered(response)),
    };
  }
}

/** The callbacks of a channel. */
interface ChannelReports {
  answered(request: RequestMessage, response: ResponseMessage): void;
  failed(request: RequestMessage, reason: string): void;
  /** An answer came after its request had been reported as failed. */
  late(response: ResponseMessage): void;
}

/** The lane of each request type. Each lane has its own in-flight limit, so lanes do not block each other. */
const lanes = {
  appendEntries: 'replication',
  installSnapshot: 'replication',
  heartbeat: 'heartbeats',
  preVote: 'preVotes',
  requestVote: 'votes',
} as const satisfies Record<RequestMessage['type'], string>;

/** Enough to keep sending heartbeats at the usual interval while a response takes the full request timeout. */
const HEARTBEATS_IN_FLIGHT = 3;

/**
 * The channel to one peer. Replication, heartbeats, pre-votes and votes use separate lanes, so that a large append, or
 * a response that is waiting for a slow disk, causes no head-of-line blocking.
 */
export class PeerChannel {
  private readonly lanes: Readonly<Record<(typeof lanes)[RequestMessage['type']], Lane>>;

  constructor(transport: Transport, reports: ChannelReports, listener: NodeListener = {}) {
    const lane = (inFlightMax: number): Lane => new Lane(transport, reports, listener, inFlightMax);
    this.lanes = {
      replication: lane(1),
      heartbeats: lane(HEARTBEATS_IN_FLIGHT),
      preVotes: lane(1),
      votes: lane(1),
    };
  }

  send(request: RequestMessage): void {
    this.lanes[lanes[request.type]].send(request);
  }

  /** Abandons all requests; responses that still arrive are not delivered. */
  reset(): void {
    for (const lane of Object.values(this.lanes)) lane.reset();
  }
}

interface InFlight extends RequestInFlight {
  readonly giveUp: () => void;
}

/**
 * A bounded number of requests in flight. Only the newest waiting request is kept, since it supersedes the older ones.
 * A request from a newer term does not wait: the oldest request in flight is abandoned to make way for it. The appends
 * of one window count as one request, also while they wait: without its first append, the others would be rejected.
 */
class Lane {
  private readonly inFlight: InFlight[] = [];
  private waiting: RequestMessage[] = [];
  private epoch = 0;

  constructor(
    private readonly transport: Transport,
    private readonly reports: ChannelReports,
    private readonly listener: NodeListener,
    private readonly inFlightMax: number,
  ) {}

  send(request: RequestMessage): void {
    const { inFlight, waiting } = this;
    const isOfNewerTerm = (inFlight[0]?.request.term ?? Infinity) < request.term;
    if (continuesWindow(request, waiting.at(-1), waiting.length)) waiting.push(request);
    else if (waiting.length === 0 && continuesWindow(request, inFlight.at(-1)?.request, inFlight.length))
      this.start(request);
    else if (this.hasCapacity() || isOfNewerTerm) {
      this.waiting = [];
      this.makeRoom();
      this.start(request);
    } else this.waiting = [request];
  }

  reset(): void {
    this.epoch += 1;
    for (const sent of this.inFlight.splice(0)) this.giveUp(sent);
    this.waiting = [];
  }

  private start(request: RequestMessage): void {
    const { epoch } = this;
    const giveUp = this.transport.send(
      request,
      (outcome) => {
        this.remove(entry);
        const isAnswered = 'response' in outcome;
        // The core discards the rest of the window, whose failures it would take for those of its next append.
        if (!isAnswered) this.makeRoom();
        this.listener.requestEnded?.(entry, isAnswered ? 'answered' : 'failed');
        if (isAnswered) this.reports.answered(request, outcome.response);
        else this.reports.failed(request, outcome.failure);
        // The answer may have caused a newer request, which has then been sent instead.
        if (this.hasCapacity()) for (const waiting of this.waiting.splice(0)) this.start(waiting);
      },
      (response) => {
        if (epoch === this.epoch) this.reports.late(response);
      },
    );
    const entry: InFlight = { request, giveUp, startedAt: 0 };
    this.inFlight.push(entry);
    this.listener.requestSent?.(entry);
  }

  /** Abandons the oldest requests until another one may start. */
  private makeRoom(): void {
    while (!this.hasCapacity()) for (const oldest of this.inFlight.splice(0, 1)) this.giveUp(oldest);
  }

  private giveUp(sent: InFlight): void {
    this.listener.requestEnded?.(sent, 'abandoned');
    sent.giveUp();
  }

  private remove(entry: InFlight): void {
    const position = this.inFlight.indexOf(entry);
    if (position >= 0) this.inFlight.splice(position, 1);
  }

  private hasCapacity(): boolean {
    return this.inFlight.length < this.inFlightMax;
  }
}

/** Whether an append begins where the last one of a window of this size ends, and that window has room. */
function continuesWindow(request: RequestMessage, last: RequestMessage | undefined, size: number): boolean {
  if (request.type !== 'appendEntries' || last?.type !== 'appendEntries' || size >= APPEND_WINDOW_MAX)
    return false;
  return request.term === last.term && request.prevLogIndex === last.prevLogIndex + last.entries.length;
}

/** Turns the outcomes of individual requests into one report when an outage begins and one when it ends. */
export class PeerHealth {
  private readonly reachable = new Map<NodeId, boolean>();

  constructor(private readonly listener: NodeListener) {}

  isReachable(peer: NodeId): boolean {
    return this.reachable.get(peer) === true;
  }

  forget(peer: NodeId): void {
    this.reachable.delete(peer);
  }

  failed(peer: NodeId, reason: string): void {
    if (this.reachable.get(peer) === false) return;
    this.reachable.set(peer, false);
    this.listener.peerUnreachable?.(peer, reason);
  }

  /** Records a request from the peer. This does not end an outage, which may affect only the outgoing direction. */
  called(peer: NodeId): void {
    if (!this.reachable.has(peer)) this.answered(peer);
  }

  answered(peer: NodeId): void {
    if (this.reachable.get(peer) === true) return;
    this.reachable.set(peer, true);
    this.listener.peerReachable?.(peer);
  }
}
