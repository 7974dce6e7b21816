import { committedFor, type SafetyHistory } from './checks.js';
import { hasDuplicateProcess, type Place } from './model.js';
import { GONE, type Packet } from './packets.js';
import { RuleBroken, type HostState, type HostStep, type StateSpace } from './space.js';
import type { LocalKind } from './hostInput.js';

/**
 * The smallest thing that can happen in a cluster; `place` is the process that takes the step.
 * - `deliver`: a packet arrives. `duplicate`: it arrives, and a copy stays in flight.
 * - `lose`: it is gone, and its call fails. `giveUp`: its call fails, but it stays in flight.
 * - `echo`: a packet that was delivered before the initial state is delivered again.
 */
export type Move =
  | { readonly kind: LocalKind | 'read'; readonly place: Place; readonly packet?: undefined }
  | {
      readonly kind: 'deliver' | 'duplicate' | 'lose' | 'giveUp' | 'echo';
      readonly place: Place;
      readonly packet: Packet;
    };

/** Observes the moves of a cluster. */
export interface MoveObserver {
  /** Called before the move, which may break a rule. */
  moves?(cluster: ClusterState, move: Move): void;
  stepped?(step: HostStep): void;
}

/** One state of the whole cluster, which moves modify in place. It only refers to its parts, so a copy is cheap. */
export class ClusterState {
  observer: MoveObserver | undefined = undefined;
  reachedGoal = false;
  /** The places, as bits, whose moves may not commute with those made since this copy was taken. */
  affected = 0;

  /** @param packets in the order in which they were sent, which is no part of the state */
  constructor(
    readonly space: StateSpace,
    readonly hosts: (HostState | undefined)[],
    public packets: Packet[],
    public history: SafetyHistory,
  ) {}

  /** No process has started. */
  static empty(space: StateSpace): ClusterState {
    const { servers } = space.model;
    const places = hasDuplicateProcess(space.model) ? 2 * servers : servers;
    return new ClusterState(space, new Array<undefined>(places).fill(undefined), [], space.checks.beginning);
  }

  copy(): ClusterState {
    return new ClusterState(this.space, this.hosts.slice(), this.packets.slice(), this.history);
  }

  hostAt(place: Place): HostState {
    return this.hosts[place] ?? this.space.emptyAt(place);
  }

  /** Whether nothing happens unless a timer fires or a client calls. */
  get isQuiet(): boolean {
    return this.packets.length === 0 && this.hosts.every((host) => !isBusy(host));
  }

  /** @throws RuleBroken */
  make(move: Move): void {
    this.observer?.moves?.(this, move);
    const { space } = this;
    const { place, packet } = move;
    if (packet === undefined) {
      const host = this.hostAt(place);
      this.take(
        move.kind === 'read'
          ? space.read(host, committedFor(this.history, host.disk).length)
          : space.local(host, move.kind),
      );
    } else {
      if (move.kind === 'deliver' || move.kind === 'lose') this.remove(this.packets.indexOf(packet));
      else this.affect(packet.peer);
      if (isArrival(move)) this.arrive(packet, place);
      else if (packet.slot > 0) this.take(space.failure(this.hostAt(place), packet));
    }
    if (space.model.reduction && !space.model.directories) this.dropObsolete();
  }

  private arrive(packet: Packet, place: Place): void {
    const step = this.space.arrival(this.hostAt(place), packet);
    this.take(step);
    if (packet.stage !== 'request' || packet.caller === GONE) return;
    const { caller, slot } = packet;
    const next =
      step.reply === undefined
        ? this.space.packets.of('held', caller, slot, place, step.held - 1)
        : this.outcomeOf(packet, step.reply);
    this.affect(caller);
    if (next !== undefined) this.packets.push(next);
  }

  private take(step: HostStep): void {
    this.observer?.stepped?.(step);
    const { place } = step.next;
    const { committed } = this.history;
    this.hosts[place] = step.next;
    try {
      for (const event of step.events)
        this.history = this.space.checks.after(this.history, event, this.hosts);
    } catch (error) {
      throw new RuleBroken(error);
    }
    if (step.isVisible || this.history.committed !== committed) this.affected = -1;
    this.reachedGoal ||= step.reachesGoal;
    for (const { position, answer } of step.released) this.release(place, position, answer);
    if (step.isDisconnected) this.disconnect(place);
    for (const { peer, slot } of step.closed) this.close(place, peer, slot);
    for (const request of step.requests) {
      this.affect(request.peer);
      this.packets.push(step.next.role === 'down' ? this.orphan(request) : request);
    }
  }

  /** @param answer the number of its message; -1: there is none, and the call fails */
  private outcomeOf({ caller, slot, peer }: Packet, answer: number): Packet | undefined {
    const { packets, model } = this.space;
    if (answer >= 0) return packets.of('answer', caller, slot, peer % model.servers, answer);
    return slot === 0 ? undefined : packets.of('failure', caller, slot, peer % model.servers, 0);
  }

  private release(place: Place, position: number, answer: number): void {
    this.change((packet) => {
      const { stage, caller, slot, peer, content } = packet;
      if (stage !== 'held' || peer !== place || content < position) return packet;
      this.affect(caller);
      return content === position
        ? this.outcomeOf(packet, answer)
        : this.space.packets.of(stage, caller, slot, peer, content - 1);
    });
  }

  private disconnect(place: Place): void {
    this.change((packet) => {
      if (packet.caller !== place) return packet;
      return packet.stage === 'request' ? this.orphan(packet) : undefined;
    });
  }

  private orphan({ peer, content }: Packet): Packet {
    return this.space.packets.of('request', GONE, 0, peer, content);
  }

  private close(place: Place, server: number, closed: number): void {
    const { packets, model } = this.space;
    this.change((packet) => {
      const { stage, caller, slot, peer, content } = packet;
      if (caller !== place || slot !== closed || peer % model.servers !== server) return packet;
      return stage === 'failure' ? undefined : packets.of(stage, caller, 0, peer, content);
    });
  }

  /**
   * Part of the partial-order reduction: a response that can never have an effect commutes with everything, so it is
   * delivered immediately. That holds for a response from a term that its receiver has durably left, and for a vote in
   * a campaign that is over. The core is still run, to confirm that it ignores the response. With directories, any
   * message may tell its receiver about its own identity, whatever the term, so no response is dropped.
   */
  private dropObsolete(): void {
    for (let at = this.packets.length - 1; at >= 0; at -= 1) {
      const packet = this.packets[at];
      if (packet?.stage !== 'answer' || packet.slot > 0 || packet.message === undefined) continue;
      const host = this.hostAt(packet.caller);
      const { term } = host.disk.durable.hardState;
      const isVoteResponse =
        packet.message.type === 'preVoteResponse' ||
        (packet.message.type === 'requestVoteResponse' &&
          host.role !== 'candidate' &&
          host.role !== 'preCandidate');
      if (packet.message.term > (isVoteResponse ? term : term - 1)) continue;
      if (this.ignores(host, packet)) this.remove(at);
    }
  }

  private ignores(host: HostState, packet: Packet): boolean {
    try {
      const { next, events, reachesGoal } = this.space.arrival(host, packet);
      return next === host && events.length === 0 && !reachesGoal;
    } catch (error) {
      // The search finds it again when it delivers the packet.
      if (error instanceof RuleBroken) return false;
      throw error;
    }
  }

  private change(changed: (packet: Packet) => Packet | undefined): void {
    for (let at = this.packets.length - 1; at >= 0; at -= 1) {
      const packet = this.packets[at];
      const next = packet && changed(packet);
      if (next === undefined) this.remove(at);
      else this.packets[at] = next;
    }
  }

  private remove(at: number): void {
    const { packets } = this;
    for (let next = at + 1; next < packets.length; next += 1) {
      const packet = packets[next];
      if (packet !== undefined) packets[next - 1] = packet;
    }
    packets.pop();
  }

  /** Both processes of a server, since a request can reach either. */
  private affect(place: Place): void {
    const { servers } = this.space.model;
    this.affected |= (1 | (1 << servers)) << (place % servers);
  }
}

export function isArrival({ kind }: Move): boolean {
  return kind === 'deliver' || kind === 'duplicate' || kind === 'echo';
}

/** Whether its disk has something to complete. */
export function isBusy(host: HostState | undefined): boolean {
  return host !== undefined && host.role !== 'down' && (host.isWriting || host.isStaging);
}
