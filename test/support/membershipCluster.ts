import { MemoryStorage } from '../../src/server/storage/storage.js';
import { defaultRaftConfig, type RaftConfig } from '../../src/raft/config.js';
import { RaftCore } from '../../src/raft/core.js';
import type { RequestedChange } from '../../src/raft/membership/configuration.js';
import type { Input, Output } from '../../src/raft/output.js';
import type { CoreStatus } from '../../src/raft/status.js';
import {
  isRequest,
  type Entry,
  type Identity,
  type Message,
  type NodeId,
  type Snapshot,
} from '../../src/raft/types.js';
import { overTheWire } from './overTheWire.js';

/** A process and its data directory, which share a name: the server's number, and a letter for a later directory. */
export class Process {
  readonly id: NodeId;
  core!: RaftCore;
  /** The outcome of each request, by its number: the index of its entry or read, or why it was dropped. */
  readonly outcomes = new Map<number, number | string>();
  /** While true, nothing that this process writes becomes durable. */
  isDiskHeld = false;
  private readonly storage = new MemoryStorage();
  private held: Output[] = [];
  private configuration: Entry | undefined;
  private applied = 0;
  private generated = 0;

  constructor(
    readonly name: string,
    private config: Partial<RaftConfig> & Pick<RaftConfig, 'servers'>,
    private readonly send: (message: Message) => void,
  ) {
    this.id = Number.parseInt(name);
    this.restart();
  }

  get status(): CoreStatus {
    return this.core.status;
  }

  /** Its configuration, such as `0 1b _ (3)`: named directories, a vacant slot and a learner. */
  get members(): string {
    return this.status.configuration.members
      .map(({ id, isVoter, directory }) => (isVoter ? (directory ?? '_') : `(${id})`))
      .join(' ');
  }

  restart(changes: Partial<RaftConfig> = {}): void {
    this.config = { ...this.config, ...changes };
    const config = { ...defaultRaftConfig, id: this.id, roster: 'r', hasDirectory: true, ...this.config };
    const generateId = (): string => (this.generated++ === 0 ? this.name : `${this.name}.${this.generated}`);
    this.held = [];
    this.storage.load((_error, stored) => {
      this.applied = stored.snapshot?.last.index ?? 0;
      this.configuration = stored.snapshot?.configuration;
      this.core = new RaftCore(config, { ...stored, applied: this.applied }, () => 80, generateId);
    });
    this.step({ type: 'tick' });
  }

  /** Restarts on a directory with this identity and log, as an old release has left it. */
  restartOn(identity: Identity, appended: readonly Entry[]): void {
    const last = appended.at(-1) ?? { term: 0, index: 0 };
    const unchanged = { number: 0, snapshot: null, truncateFrom: null, compactTo: null };
    const hardState = { term: last.term, votedFor: null };
    this.storage.persist({ ...unchanged, hardState, identity, appended, last }, () => this.restart());
  }

  step(input: Input): void {
    const output = this.core.step(input);
    for (const { request, entry } of output.accepted) this.outcomes.set(request, entry.index);
    for (const { request, index } of output.readable) this.outcomes.set(request, index);
    for (const { request, reason } of output.dropped) this.outcomes.set(request, reason);
    if (output.installed !== null) {
      this.applied = output.installed.last.index;
      this.configuration = output.installed.configuration;
    }
    for (const entry of output.committed) {
      this.applied = entry.index;
      if (entry.kind === 'configuration') this.configuration = entry;
    }
    output.messages.forEach(this.send);
    this.held.push(output);
    if (!this.isDiskHeld) this.flush();
    if (output.received !== null) this.stage({ ...output.received.snapshot, chunks: [output.received.data] });
  }

  flush(): void {
    for (const { batch, messagesAfterPersist } of this.held.splice(0)) {
      if (batch !== null)
        this.storage.persist(batch, () =>
          this.step({ type: 'persisted', batch: batch.number, last: batch.last }),
        );
      messagesAfterPersist.forEach(this.send);
    }
  }

  /** Takes a snapshot of all that is applied, and drops that part of the log. */
  compact(): void {
    const { applied: index, configuration } = this;
    const last = { term: this.core.entryAt(index)?.term ?? 0, index };
    this.stage({ last, chunks: ['state'], ...(configuration && { configuration }) });
  }

  private stage(snapshot: Snapshot): void {
    this.storage.stage(snapshot, () => this.step({ type: 'snapshotStaged', snapshot }));
  }
}

/**
 * Real cores with data directories, whose messages a test delivers. Several processes may have the same number; a request
 * goes to the one that was named last among those that the test lets talk.
 */
export class MembershipCluster {
  private readonly processes = new Map<string, Process>();
  private inFlight: { sender: Process; message: Message; asker: Process | undefined }[] = [];
  /** The process whose request each process has received last, by the number of the sender. */
  private readonly askers = new Map<string, Process>();
  private requests = 0;

  constructor(
    private readonly size: number,
    private readonly config: Partial<RaftConfig> = {},
  ) {
    for (let id = 0; id < size; id += 1) this.start(String(id));
  }

  /** A cluster that server 0 has bootstrapped with all others, and leads. */
  static running(size: number, config: Partial<RaftConfig> = {}): MembershipCluster {
    const cluster = new MembershipCluster(size, config);
    cluster.elect('0', [...cluster.processes.keys()].join(' '));
    return cluster;
  }

  /** Starts a process on an empty directory. */
  start(name: string, config: Partial<RaftConfig> = {}): Process {
    const servers = Array.from({ length: Math.max(this.size, Number.parseInt(name) + 1) }, (_, id) => id);
    const send = (message: Message): void => {
      const sender = this.processes.get(name);
      const asker = isRequest(message) ? undefined : this.askers.get(`${name} ${message.to}`);
      if (sender !== undefined) this.inFlight.push({ sender, message: overTheWire(message), asker });
    };
    const process = new Process(name, { servers, tailEntriesMax: 0, ...this.config, ...config }, send);
    this.processes.set(name, process);
    return process;
  }

  at(name: string): Process {
    const process = this.processes.get(name);
    if (process === undefined) throw new Error(`no process ${name}`);
    return process;
  }

  /**
   * Delivers the messages among these processes until there are none, or until the condition holds. Messages to or from
   * any other process are lost.
   */
  talk(names: string, until: () => boolean = () => false): void {
    const group = names.split(' ').map((name) => this.at(name));
    for (let delivered = 0; !until(); delivered += 1) {
      const next = this.inFlight.shift();
      if (next === undefined) return;
      if (delivered > 10_000) throw new Error('the servers never stop talking');
      const { sender, message, asker } = next;
      const receiver = asker ?? group.findLast(({ id }) => id === message.to);
      if (receiver !== undefined && group.includes(sender) && group.includes(receiver)) {
        if (isRequest(message)) this.askers.set(`${receiver.name} ${message.from}`, sender);
        receiver.step({ type: 'receive', message });
      } else if (message.type === 'preVote') sender.step({ type: 'preVoteLost', peer: message.to });
      else if (isRequest(message)) sender.step({ type: 'unreachable', peer: message.to });
      else receiver?.step({ type: 'unreachable', peer: message.from });
    }
  }

  /** Lets the first of these processes send some heartbeats, and them all talk after each, until the condition holds. */
  run(names: string, until: () => boolean = () => false, heartbeats = 4): void {
    const leader = this.at(names.split(' ')[0] ?? '');
    this.talk(names, until);
    for (let tick = 0; tick < heartbeats * defaultRaftConfig.heartbeatTicks && !until(); tick += 1) {
      leader.step({ type: 'tick' });
      this.talk(names, until);
    }
  }

  /** Lets `name` campaign among these processes, once they have all lost their leader. Returns whether it leads then. */
  elect(name: string, names: string, until?: () => boolean): boolean {
    this.talk(name);
    for (const each of names.split(' ')) {
      const { leader } = this.at(each).status;
      if (leader !== null) this.at(each).step({ type: 'leaderLost', leader });
    }
    this.at(name).step({ type: 'campaign' });
    this.talk(names, until);
    return this.at(name).status.role === 'leader';
  }

  /** Proposes a command. The result says whether that process has committed it by now. */
  write(name: string): () => boolean {
    const process = this.at(name);
    const outcome = this.ask(name, (request) => ({
      type: 'propose',
      proposals: [{ request, command: 'x' }],
    }));
    return () => process.status.commitIndex >= Number(outcome());
  }

  read(name: string): () => number | string | undefined {
    return this.ask(name, (request) => ({ type: 'read', reads: [{ request }] }));
  }

  /** Requests a change. The result gives the index of its entry, the refusal, or undefined while it waits. */
  change(
    name: string,
    change: RequestedChange,
    index = this.at(name).status.configuration.index,
  ): () => number | string | undefined {
    return this.ask(name, (request) => ({ type: 'changeMembers', request, change, index }));
  }

  private ask(name: string, input: (request: number) => Input): () => number | string | undefined {
    const request = (this.requests += 1);
    this.at(name).step(input(request));
    return () => this.at(name).outcomes.get(request);
  }
}
