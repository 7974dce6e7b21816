import type { EntryId, Message, NodeId } from '../../../src/raft/types.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { hashOf, Trace } from '../../sim/trace.js';
import { Prng } from '../../kit/prng.js';
import { bugOf } from '../../sim/bugs.js';
import { Safety, SafetyViolation, type Property } from '../../sim/safety.js';
import { SimDisk } from '../../sim/simDisk.js';
import { SimServer, type SimServerEvents } from '../../sim/simServer.js';
import { VirtualTime } from '../../sim/simHost.js';
import {
  actionKinds,
  subjectOf,
  type Action,
  type OnClient,
  type OnLink,
  type OnMessage,
  type OnServer,
} from './actions.js';
import { contradictionIn, answerWords, CallLog, KEY, questionWords, type ObservedCall } from './calls.js';
import { propertyBrokenBy } from './reasons.js';
import { EventLog } from './eventLog.js';
import {
  beginEmpty,
  writeAtFirstCommit,
  CLOCK_SKEW,
  diskOf,
  settingsOf,
  TICK_MS,
  type WorldSetup,
  beginWith,
} from './setup.js';
import type { Start } from '../../../src/protocol/pageLinks.js';
import { messageName } from './messageText.js';
import {
  named,
  type CallPicture,
  type Flight,
  type RunEvent,
  type Scene,
  type ServerPicture,
  type BrokenRule,
} from './view.js';
import { Wire } from './wire.js';

/**
 * A cluster of production servers on the simulator's network and disks. Time advances from event to event, and a
 * position is the number of events so far. The same setup with the same actions at the same positions gives the same
 * run.
 */
export class World implements Scene {
  /** How many events have happened. */
  position = 0;
  readonly calls: CallLog;
  /** The property that is broken, and how; undefined while all hold. */
  violation: BrokenRule | undefined;
  applied: Scene['applied'];
  /** The actions so far. A read, and a call that is refused at once, are harmless: they change no server's state. */
  readonly performed: { readonly action: Action; readonly isHarmless: boolean }[] = [];
  private readonly time = new VirtualTime();
  private readonly trace = new Trace(() => this.time.nowMs, 1);
  private readonly network: Wire;
  private readonly servers: readonly SimServer[];
  private readonly safety: Safety;
  private readonly eventLog: EventLog;
  /** By entry, the outcome at the first server to apply it: its result, and the value under the key. */
  private readonly outcomes: string[] = [];
  /** By server, the last term that it has led. */
  private readonly ledTerms: number[] = [];
  /** The read that has violated linearizability. */
  private wrongRead: CallPicture | undefined;

  constructor(readonly setup: WorldSetup) {
    const random = new Prng(setup.seed);
    this.network = new Wire(this.time, random.fork(1), {
      sent: (message) => this.sent(message),
      lost: (message) => this.lost(message),
    });
    this.calls = new CallLog(
      () => this.time.nowMs,
      (call) => this.callEnded(call),
    );
    const settings = settingsOf(setup, this.calls);
    const events = this.serverEvents();
    this.servers = Array.from({ length: setup.servers }, (_, id) => {
      const own = new SimDisk(random.fork(100 + id), diskOf(setup));
      const clockRate = 1 + CLOCK_SKEW * (2 * random.fork(200 + id).next() - 1);
      return new SimServer(
        id,
        own,
        this.time,
        this.network,
        random.fork(300 + id),
        clockRate,
        settings,
        events,
      );
    });
    this.safety = new Safety(this.servers);
    for (const server of this.servers) {
      server.disk.committed = () => this.safety.committedEntries;
      server.disk.onSubmitted = (batch) => {
        const core = server.process?.node.status.core;
        if (batch.truncateFrom !== null && core?.role === 'leader')
          throw new SafetyViolation('leader append-only', `leader ${server.id} truncates its log`);
        // The entry that opens a term is submitted to the disk before the change of role is reported.
        const opensTerm = batch.appended.some(({ kind, term }) => kind !== 'command' && term === core?.term);
        if (core?.role === 'leader' && opensTerm) this.becameLeader(server.id, core.term);
        this.safety.batchSubmitted(server.id, batch);
      };
    }
    this.eventLog = new EventLog(this.servers, () => this);
    this.safety.onCommitted = (id, entry) => this.eventLog.committed(id, entry);
    if (setup.start === undefined) beginEmpty(this.servers);
    else this.begin(setup.start);
    this.beat();
  }

  private begin(start: Start): void {
    const { time, network, safety, servers } = this;
    beginWith(start, { time, network, safety, servers });
    this.eventLog.beginWith(start.servers.map(({ commitIndex }) => commitIndex));
  }

  get nowMs(): number {
    return this.time.nowMs;
  }

  /** How often something happened that can be seen: clocks tick without it. */
  get changes(): number {
    return this.eventLog.changes;
  }

  get logChange(): Scene['logChange'] {
    return this.eventLog.logChange;
  }

  get events(): readonly RunEvent[] {
    return this.eventLog.events;
  }

  /** The messages that are in flight. */
  get flights(): readonly Flight[] {
    return this.network.flights;
  }

  /** How many messages have arrived. */
  get delivered(): number {
    return this.network.delivered;
  }

  get committedCount(): number {
    return this.safety.committedEntries.length;
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.network.isCut(from, to);
  }

  isSlow(from: NodeId, to: NodeId): boolean {
    return this.network.isSlow(from, to);
  }

  isLossy(from: NodeId, to: NodeId): boolean {
    return this.network.isLossy(from, to);
  }

  isWrong(call: CallPicture): boolean {
    if (this.setup.bug === undefined || call.outcome !== 'done') return false;
    if (call.kind !== 'write') return call === this.wrongRead;
    return !this.safety.committedEntries.some((entry) => entryLabel(entry) === call.label);
  }

  views(): ServerPicture[] {
    return this.eventLog
      .pictures()
      .map((view) =>
        view.condition === 'halted' ? { ...view, hasLed: this.ledTerms[view.id] === view.term } : view,
      );
  }

  /** Lets the next event happen. There always is one. */
  next(): void {
    const { changes } = this;
    this.position += 1;
    this.time.step(Number.POSITIVE_INFINITY);
    if (this.changes !== changes) this.eventLog.explain();
    else this.eventLog.noteAppends();
  }

  /** Does it at this very moment; what makes no sense now has no effect, as a restore of a server that is up. */
  perform(action: Action): void {
    this.eventLog.changes += 1;
    const numbers = Object.values(action).filter((value) => typeof value === 'number');
    this.trace.note('action', null, [actionKinds.indexOf(action.kind), ...numbers], () => '');
    const calls = this.calls.all.length;
    switch (subjectOf(action.kind)) {
      case 'server': {
        const { kind, server } = action as OnServer;
        this.actOn(kind, this.server(server));
        break;
      }
      case 'client':
        this.call(action as OnClient);
        break;
      case 'link': {
        const { from, to } = action as OnLink;
        const words = this.network.change(action as OnLink);
        if (words !== undefined)
          this.eventLog.note('fault', null, `the link from ${from} to ${to} ${words}`, {
            link: action as OnLink,
          });
        break;
      }
      case 'message':
        this.touch(action as OnMessage);
        break;
    }
    const isHarmless = action.kind === 'read' || this.calls.all[calls]?.outcome === 'refused';
    this.performed.push({ action, isHarmless });
    this.eventLog.explain();
  }

  /** A hash of all events so far and of the present state. */
  get hash(): string {
    const state = JSON.stringify([
      this.position,
      this.nowMs,
      // Released versions print this hash, and their pictures have no votes.
      this.eventLog.pictures().map((picture) => ({ ...picture, votes: undefined })),
      this.calls.all,
      this.flights,
    ]);
    let mixed = 0x811c9dc5;
    for (let at = 0; at < state.length; at += 1) mixed = Math.imul(mixed ^ state.charCodeAt(at), 0x01000193);
    return this.trace.hash + (mixed >>> 0).toString(16).padStart(8, '0');
  }

  private touch(action: OnMessage): void {
    const touched = this.network.touch(action);
    if (touched === undefined) return;
    const { message, words } = touched;
    this.eventLog.note(
      'fault',
      null,
      `the ${messageName(message)} from ${message.from} to ${message.to} ${words}`,
    );
  }

  private call(action: OnClient): void {
    const server = this.server(action.server);
    const lastIndex = server.log.length;
    const call = this.calls.ask(action, server.process);
    // An answer that came at once has said it all.
    if (call?.outcome !== 'waiting') return;
    const again = action.kind === 'retry' ? ' once more' : '';
    const delay = this.setup.mode === 'paper' && server.log.length > lastIndex ? this.delayWords(server) : '';
    this.eventLog.note('call', server.id, questionWords(call) + again + delay);
  }

  /** Explains why a leader has not sent its new entry to all reachable followers at once, as figure 2 would. */
  private delayWords({ id: leader, log }: SimServer): string {
    const sentTo = this.flights
      .map(({ message }) => message)
      .filter(
        (message) =>
          message.type === 'appendEntries' &&
          message.from === leader &&
          message.entries.at(-1)?.index === log.length,
      )
      .map(({ to }) => to);
    const delayed = this.servers
      .filter(({ id, isDown }) => id !== leader && !isDown && !sentTo.includes(id))
      .map(({ id }) => id)
      .filter((id) => !this.isCut(leader, id) && !this.isLossy(leader, id));
    return delayed.length === 0 ? '' : `; ${named(delayed)} must first answer the previous AppendEntries`;
  }

  private actOn(kind: OnServer['kind'], server: SimServer): void {
    const { id, process } = server;
    switch (kind) {
      case 'crash':
        process?.host.perform(() => process.node.crash());
        break;
      case 'restore':
        process?.host.perform(() => process.node.restore());
        break;
      case 'stop':
        if (process !== undefined) this.stop(server);
        break;
      case 'start':
        if (process !== undefined) return;
        this.eventLog.note('fault', id, 'is started again, from the disk');
        server.start();
        break;
      case 'pause':
        if (process === undefined || process.host.isPaused) return;
        this.eventLog.note('fault', id, 'is paused: no time passes there, and nothing is forgotten');
        server.pause();
        break;
      case 'resume':
        if (process?.host.isPaused !== true) return;
        this.eventLog.note('fault', id, 'is running again, and catching up');
        server.resume();
        break;
      case 'timeout':
        process?.host.perform(() => process.node.campaign());
        break;
    }
  }

  private stop(server: SimServer): void {
    const { id } = server;
    const last = server.log.at(-1);
    const isStored = ({ index, term }: EntryId): boolean => server.durableLog[index - 1]?.term === term;
    const isWriting = last !== undefined && !isStored(last);
    server.kill();
    const when = isWriting ? ` ${isStored(last) ? 'after' : 'before'} entry ${last.index} is written` : '';
    this.eventLog.note('fault', id, `is stopped${when}: only the disk stays`);
    this.network.endOf(id);
    this.calls.connectionLost(id);
  }

  private becameLeader(id: NodeId, term: number): void {
    this.ledTerms[id] = term;
    try {
      this.safety.becameLeader(id, term);
    } catch (error) {
      if (this.setup.sparesLeader !== true || !(error instanceof SafetyViolation)) throw error;
      this.broken(error);
    }
  }

  private sent(message: Message): void {
    this.eventLog.changes += 1;
    this.trace.note('send', message.from, [hashOf(message)], () => '');
    this.safety.sent(message);
  }

  private lost(message: Message): void {
    this.eventLog.changes += 1;
    this.trace.note('lost', null, [hashOf(message)], () => '');
    this.eventLog.lost(message);
  }

  private callEnded(call: ObservedCall): void {
    this.eventLog.note('answer', call.server, answerWords(call));
    if (call.kind !== 'read' || this.violation !== undefined) return;
    const contradiction = contradictionIn(this.calls.all);
    if (contradiction === undefined) return;
    this.wrongRead = call;
    this.breaks('linearizability', contradiction);
  }

  private serverEvents(): SimServerEvents {
    return {
      role: (id, role, term) => {
        this.trace.note('role', id, [term], () => role);
        if (role === 'leader') this.becameLeader(id, term);
      },
      traced: (id, records) => this.eventLog.traced(id, records),
      applying: (id, entry, term) => {
        this.eventLog.changes += 1;
        this.applied = { server: id, index: entry.index, atMs: this.nowMs };
        this.trace.note('apply', id, [entry.index, entry.term], () => entry.command);
        this.safety.appliedEntry(id, entry, term);
      },
      applied: (id, entry, result) => this.checkOutcome(id, entry.index, result),
      installed: (id, index) => this.safety.installedSnapshot(id, index),
      snapshotTaken: (id, index) => this.eventLog.snapshotTaken(id, index),
      started: (id) => {
        this.safety.startedAnew(id);
        const { process } = this.server(id);
        if (process !== undefined && this.setup.bug !== undefined) bugOf(this.setup.bug).plant(process, id);
      },
      lifecycle: (id, state) => {
        this.trace.note('lifecycle', id, [], () => state);
        this.eventLog.lifecycle(id, state);
        const process = this.servers[id]?.process;
        if (state === 'running' && process !== undefined) writeAtFirstCommit(process);
      },
      changed: () => undefined,
      broken: (error) => this.broken(error),
    };
  }

  /** The log decides what comes of it: all servers must come to the same. */
  private checkOutcome(id: NodeId, index: number, result: string): void {
    const value = this.server(id).process?.state.keys.get(KEY);
    const outcome = JSON.stringify([result, value]);
    const known = (this.outcomes[index - 1] ??= outcome);
    if (known === outcome) return;
    throw new SafetyViolation(
      'state machine safety',
      `server ${id} computes ${JSON.stringify(value)} from entry ${index}, but another server computed ${known}`,
    );
  }

  private broken(error: Error): void {
    if (this.violation === undefined) this.breaks(propertyBrokenBy(error), error.message);
  }

  private breaks(property: Property, text: string): void {
    this.violation = { property, text };
    this.eventLog.broken(text);
  }

  private server(id: NodeId): SimServer {
    const server = this.servers[id];
    if (server === undefined)
      throw new Error(`there is no server ${id}: this world has ${this.setup.servers}`);
    return server;
  }

  /** Time goes on, too, when no server runs. */
  private beat(): void {
    this.time.after(TICK_MS, () => this.beat());
  }
}
