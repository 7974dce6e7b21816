import { ServiceError } from '../../src/protocol/errors.js';
import type { PendingCall } from '../../src/driver/pendingRequests.js';
import type { CommandResult } from '../../src/protocol/command.js';
import type { ReadConfirmation } from '../../src/raft/output.js';
import type { Message, NodeId, RequestMessage, ResponseMessage } from '../../src/raft/types.js';
import {
  LinkSpeed,
  type PeerRequestHandler,
  type SendOutcome,
  type Transport,
} from '../../src/driver/transport.js';
import { Exchange, mayBeLate, messageBytes, SimLink } from './simLink.js';
import type { Prng } from '../kit/prng.js';
import type { SimHost, VirtualTime } from './simHost.js';

/** The behaviour of the network; times are in milliseconds, the rest are probabilities. */
export interface NetworkBehaviour {
  readonly latencyMinMs: number;
  readonly latencyMaxMs: number;
  /** Share of messages that take up to `tailMs` instead. */
  readonly tail: number;
  readonly tailMs: number;
  readonly loss: number;
  readonly duplication: number;
  /** The bandwidth of each link in each direction. @default unlimited */
  readonly bytesPerSecond?: number;
  /** Whether the others do not notice when the connections of a process close. @default false */
  readonly hidesEnds?: boolean;
}

/** A request that is held back on its way, or its response. */
export interface HeldMessage {
  readonly request: RequestMessage;
  /** Null: the request itself is held back. */
  readonly response: ResponseMessage | null;
  /** Lets it continue on its way. */
  readonly send: () => void;
}

/** How processes wait for answers. */
export interface ExchangeSettings {
  /**
   * How long a small request waits for its answer; a large one has more time, by the speed of the link.
   */
  readonly timeoutMs: number;
}

/**
 * A place is the network address of a process, and normally equals its server id. Only the old process of a server that
 * was started elsewhere has a place of its own, which is higher than all ids.
 */
export interface AtPlace {
  readonly id: NodeId;
  readonly place: number;
}

/** From place to place. */
export type Route = Readonly<Record<'from' | 'to', number>>;

/** One end of the network: a process, and what answers in it. */
interface Endpoint {
  readonly server: AtPlace;
  readonly host: SimHost;
  /** The number of moves that its cluster file had when it started. @default 0 */
  readonly knownMoves?: number;
  readonly handler: PeerRequestHandler;
  /** The calls that other servers send it for their clients. */
  readonly calls: ServedCalls;
  readonly node: { readonly isCrashed: boolean; leaderLost(peer: NodeId): void };
}

/** A listener for the events of messages. */
interface NetworkObserver {
  /** @param place the place of the process which sends it */
  sent(message: Message, place: number): void;
  /** It has been sent, and will arrive at that moment. */
  travels?(message: Message, arrivesMs: number): void;
  delivered(request: RequestMessage): void;
  lost(message: Message): void;
  /** A link was cut, joined, or became slower or quicker. */
  linksChanged(): void;
}

/** The detection of closed connections has its own random stream. */
const PROBES_FORK = 1;

/** More places than any cluster has. */
const PLACES_MAX = 64;
/** A place without a process. */
const NOWHERE = PLACES_MAX - 1;

/**
 * Carries messages between servers as HTTP would on a bad network: with delays that reorder them, loss, duplicates,
 * links that are cut or slow in one direction, and uploads that take time. A request that is given up may still arrive
 * later, unless its upload had not ended.
 */
export class SimNetwork {
  /** By place, like all the following fields. */
  private readonly endpoints = new Map<number, Endpoint>();
  private readonly links = new Map<number, SimLink>();
  /** The pairs of servers that are misrouted, and the place that the sender reaches instead. */
  private readonly misrouted = new Map<number, number>();
  /** The servers that got another address, in order, each with the place to which its old address leads. */
  private readonly moves: { readonly id: NodeId; readonly left: number }[] = [];
  private readonly probeRandom: Prng;
  private readonly holds = new Set<SimLink>();
  private kept: HeldMessage[] = [];

  constructor(
    private readonly time: VirtualTime,
    private readonly random: Prng,
    private behaviour: NetworkBehaviour,
    private readonly observer: NetworkObserver,
  ) {
    this.probeRandom = random.fork(PROBES_FORK);
  }

  /** The current behaviour of the network. */
  get present(): NetworkBehaviour {
    return this.behaviour;
  }

  /** The process at a place, or undefined when it has none. */
  connect(place: number, endpoint: Endpoint | undefined): void {
    if (endpoint === undefined) this.endpoints.delete(place);
    else this.endpoints.set(place, endpoint);
  }

  /** Routes messages from `from` to server `to` to this place, as a stale address would. */
  misroute(from: NodeId, to: NodeId, place: number): void {
    if (place === to) this.misrouted.delete(keyOf(from, to));
    else this.misrouted.set(keyOf(from, to), place);
    this.observer.linksChanged();
  }

  /**
   * A server gets another address in the cluster file. Until they are started again, the processes that run now look for it
   * at the place that it has `left`.
   */
  move(id: NodeId, left = NOWHERE): void {
    this.moves.push({ id, left });
    this.observer.linksChanged();
  }

  get moveCount(): number {
    return this.moves.length;
  }

  /** Where the process at `from` looks for a server that has moved since its start; undefined when that has not. */
  oldPlaceOf(to: NodeId, from: number): number | undefined {
    if (this.moves.length === 0) return undefined;
    return this.moves.slice(this.endpoints.get(from)?.knownMoves ?? 0).find(({ id }) => id === to)?.left;
  }

  /** The route from a process to the process that it reaches under this server id. */
  routeTo(to: NodeId, { place: from }: AtPlace): Route {
    return { from, to: this.misrouted.get(keyOf(from, to)) ?? this.oldPlaceOf(to, from) ?? to };
  }

  setBehaviour(behaviour: NetworkBehaviour): void {
    this.behaviour = behaviour;
    for (const link of this.links.values())
      link.setBandwidth(behaviour.bytesPerSecond ?? Number.POSITIVE_INFINITY);
    this.observer.linksChanged();
  }

  /**
   * Cuts one direction; it works again when as many calls of {@link joinLink} have followed, or everything is healed.
   */
  cutLink(from: NodeId, to: NodeId): void {
    this.link(from, to).cut();
    this.observer.linksChanged();
  }

  joinLink(from: NodeId, to: NodeId): void {
    this.link(from, to).join();
    this.observer.linksChanged();
  }

  /** Makes one direction slower, or with a negative figure quicker again. */
  slowLink(from: NodeId, to: NodeId, extraMs: number): void {
    this.link(from, to).slow(extraMs);
    this.observer.linksChanged();
  }

  /** Undoes the cuts and slowness of all links. */
  heal(): void {
    this.misrouted.clear();
    for (const link of this.links.values()) link.heal();
    this.observer.linksChanged();
  }

  /** Holds back what is sent from now on in one direction, until {@link release}. */
  hold(from: NodeId, to: NodeId): void {
    this.holds.add(this.link(from, to));
  }

  /** Everything that is held back, in the order in which it was sent. */
  get held(): readonly HeldMessage[] {
    return this.kept;
  }

  /** Stops holding messages back, and drops the held ones except those named. */
  release(stillHeld: readonly HeldMessage[] = []): void {
    this.holds.clear();
    this.keepOnly(stillHeld);
  }

  /** Drops all held messages except those named. */
  keepOnly(stillHeld: readonly HeldMessage[]): void {
    this.kept = [...stillHeld];
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.misrouted.has(keyOf(from, to)) || this.link(from, to).isCut;
  }

  /** An answer goes back to the process that asked, even if its sender would look for that server elsewhere. */
  isCutForAnswers(from: NodeId, to: NodeId): boolean {
    return this.link(from, to).isCut;
  }

  /** The additional latency of one direction. */
  extraMs(from: NodeId, to: NodeId): number {
    return this.link(from, to).extraMs;
  }

  /** The process at a place, if it has one. */
  endpoint(place: number): Endpoint | undefined {
    return this.endpoints.get(place);
  }

  /** Whether something is carried twice. */
  doubles(random: Prng): boolean {
    return random.chance(this.behaviour.duplication);
  }

  /**
   * Carries `bytes` from place to place as messages are carried, with its own random stream. Undefined: they are lost;
   * otherwise a function that aborts their upload, after which they do not arrive.
   */
  pass(
    from: number,
    to: number,
    random: Prng,
    bytes: number,
    arrive: () => void,
    lost: () => void = () => undefined,
    travels: (arrivesMs: number) => void = () => undefined,
  ): (() => void) | undefined {
    const link = this.link(from, to);
    if (link.isCut || random.chance(this.behaviour.loss)) return undefined;
    const { latencyMinMs, latencyMaxMs, tail, tailMs } = this.behaviour;
    const mostMs = random.chance(tail) ? tailMs : latencyMaxMs;
    const latencyMs = latencyMinMs + (mostMs - latencyMinMs) * random.next() + link.extraMs;
    const sender = this.endpoints.get(from)?.host;
    let isUploaded = false;
    const abort = link.upload(bytes, () => {
      isUploaded = true;
      // An upload that takes no time cannot be interrupted.
      if (link.isCut || sender?.isAlive === false) lost();
      else {
        travels(this.time.nowMs + latencyMs);
        this.time.after(latencyMs, arrive);
      }
    });
    return () => {
      if (isUploaded) return;
      abort();
      lost();
    };
  }

  /** The transport of one process. */
  transportFor(server: AtPlace, host: SimHost, settings: ExchangeSettings): Transport {
    const speeds = new Map<NodeId, LinkSpeed>();
    return {
      send: (request, done, late) => {
        const bytes = messageBytes(request);
        const speed = speeds.get(request.to) ?? new LinkSpeed();
        speeds.set(request.to, speed);
        const timeoutMs = settings.timeoutMs + speed.allowanceMs(bytes);
        const startedAt = this.time.nowMs;
        const measured = (outcome: SendOutcome): void => {
          const ms = this.time.nowMs - startedAt;
          if ('response' in outcome) speed.answered(bytes, ms);
          else if (ms >= timeoutMs) speed.timedOut(bytes);
          done(outcome);
        };
        const limits = { timeoutMs, mayBeLate: mayBeLate(request, bytes) };
        return new Exchange(host, measured, late, limits).start((deliver) =>
          this.carry(request, bytes, this.routeTo(request.to, server), deliver),
        );
      },
      disconnect: () => this.closeConnections(server),
      close: () => undefined,
    };
  }

  /**
   * Closes the connections from a server to all others. Each peer that notices probes the server. A server that is down
   * or crashed is then reported as lost. A running server is not, and neither is one whose reply to the probe is lost.
   * The old process of a replaced server is not probed.
   */
  closeConnections({ id, place }: AtPlace): void {
    if (this.behaviour.hidesEnds === true || place !== id) return;
    for (const other of this.endpoints.keys()) {
      if (other === id) continue;
      const ask = (): unknown => this.pass(other, id, this.probeRandom, 0, () => this.answerProbe(id, other));
      this.pass(id, other, this.probeRandom, 0, () => this.endpoints.get(other)?.host.perform(ask));
    }
  }

  private answerProbe(id: NodeId, asker: NodeId): void {
    const asked = this.endpoints.get(id);
    if (asked?.node.isCrashed === false) return;
    this.pass(id, asker, this.probeRandom, 0, () => {
      const endpoint = this.endpoints.get(asker);
      endpoint?.host.perform(() => endpoint.node.leaderLost(id));
    });
  }

  private link(from: number, to: number): SimLink {
    const key = keyOf(from, to);
    const known = this.links.get(key);
    if (known !== undefined) return known;
    const link = new SimLink(this.time);
    link.setBandwidth(this.behaviour.bytesPerSecond ?? Number.POSITIVE_INFINITY);
    this.links.set(key, link);
    return link;
  }

  /** Returns a function that aborts the upload. */
  private carry(
    request: RequestMessage,
    bytes: number,
    route: Route,
    answer: (outcome: SendOutcome) => void,
  ): () => void {
    freezeMessage(request);
    this.observer.sent(request, route.from);
    const abort = this.transfer(request, null, bytes, () => this.arrive(request, route, answer), route);
    if (this.doubles(this.random)) {
      this.transfer(request, null, bytes, () => this.arrive(request, route, () => undefined), route);
    }
    return abort;
  }

  private arrive(request: RequestMessage, route: Route, answer: (outcome: SendOutcome) => void): void {
    const endpoint = this.endpoints.get(route.to);
    if (endpoint === undefined) {
      answer({ failure: 'connection refused' });
      return;
    }
    endpoint.host.perform(() => {
      this.observer.delivered(request);
      try {
        // A response returns to the process that sent the request, even if another process has its address by now.
        endpoint.handler.receive(request, (response) =>
          this.reply(request, response, { from: endpoint.server.place, to: route.from }, answer),
        );
      } catch (error) {
        if (!(error instanceof ServiceError)) throw error;
        this.fail({ from: route.to, to: route.from }, error.message, answer);
      }
    });
  }

  private reply(
    request: RequestMessage,
    response: ResponseMessage | null,
    route: Route,
    answer: (outcome: SendOutcome) => void,
  ): void {
    if (response === null) {
      this.fail(route, 'no answer', answer);
      return;
    }
    freezeMessage(response);
    this.observer.sent(response, route.from);
    this.transfer(request, response, messageBytes(response), () => answer({ response }), route);
  }

  private fail({ from, to }: Route, failure: string, answer: (outcome: SendOutcome) => void): void {
    this.pass(from, to, this.random, 0, () => answer({ failure }));
  }

  /**
   * Carries one message, and returns a function that aborts its upload. The Raft page overrides this method.
   *
   * @param response null: the request itself is carried
   */
  protected transfer(
    request: RequestMessage,
    response: ResponseMessage | null,
    bytes: number,
    arrive: () => void,
    { from, to }: Route,
  ): () => void {
    const message = response ?? request;
    const lost = (): void => this.observer.lost(message);
    const travels = (arrivesMs: number): void => this.observer.travels?.(message, arrivesMs);
    const send = (): (() => void) => {
      const abort = this.pass(from, to, this.random, bytes, arrive, lost, travels);
      if (abort === undefined) lost();
      return abort ?? (() => undefined);
    };
    if (!this.holds.has(this.link(from, to))) return send();
    this.kept.push({ request, response, send });
    return () => undefined;
  }
}

function keyOf(from: number, to: number): number {
  return from * PLACES_MAX + to;
}

/** A message must not change once it is sent; code that changes it throws. */
function freezeMessage(message: Message): void {
  if (message.type === 'appendEntries' && !Object.isFrozen(message.entries)) {
    for (const entry of message.entries) Object.freeze(entry);
    Object.freeze(message.entries);
  }
  Object.freeze(message);
}

/** The calls that a server offers to the others. */
export interface ServedCalls {
  propose(command: string): PendingCall<CommandResult>;
  readIndex(follower: NodeId, confirmation?: ReadConfirmation): PendingCall<number>;
}
