import { defaultRaftConfig, type RaftConfig } from '../../src/raft/config.js';
import type { RequestedChange } from '../../src/raft/membership/configuration.js';
import type { Input } from '../../src/raft/output.js';
import { isRequest, type Message } from '../../src/raft/types.js';
import { CoreHarness, type CoreSetup } from './coreHarness.js';
import { overTheWire } from './overTheWire.js';

interface Envelope {
  readonly message: Message;
  readonly sender: string;
  /** For a response, the process whose request it answers. */
  readonly asker: string | undefined;
}

/**
 * Cores whose messages a test delivers. A process and its data directory share a name: the server's number, and a letter
 * for a later directory. A request goes to the last process of that number among those that the test lets talk.
 */
export class CoreCluster {
  /** The messages that wait, oldest first. A test loses one by removing it. */
  readonly inFlight: Envelope[] = [];
  private readonly processes = new Map<string, CoreHarness>();
  /** The process whose request each process has received last, by the number of the sender. */
  private readonly askers = new Map<string, string>();
  private requests = 0;

  /** @param setupOf gives the further setup of a process, by its server's number */
  constructor(
    private readonly size: number,
    private readonly config: Partial<RaftConfig> = {},
    private readonly setupOf: (id: number) => CoreSetup = () => ({}),
  ) {
    for (let id = 0; id < size; id += 1) this.start(String(id));
  }

  /** A cluster that server 0 has bootstrapped with all others, and leads. */
  static running(size: number, config: Partial<RaftConfig> = {}): CoreCluster {
    const cluster = new CoreCluster(size, config);
    cluster.elect('0', cluster.names);
    return cluster;
  }

  /** The names of all processes, with spaces between them. */
  get names(): string {
    return [...this.processes.keys()].join(' ');
  }

  /** Starts a process on an empty directory. */
  start(name: string, config: Partial<RaftConfig> = {}): CoreHarness {
    const id = Number.parseInt(name);
    const setup = this.setupOf(id);
    const process = new CoreHarness({
      ...setup,
      id,
      name,
      size: Math.max(this.size, id + 1),
      config: { roster: 'r', hasDirectory: true, tailEntriesMax: 0, ...this.config, ...config },
      send: (message) => {
        setup.send?.(message);
        const asker = isRequest(message) ? undefined : this.askers.get(`${name} ${message.to}`);
        this.inFlight.push({ sender: name, message: overTheWire(message), asker });
      },
    });
    process.tick();
    this.processes.set(name, process);
    return process;
  }

  at(name: string): CoreHarness {
    const process = this.processes.get(name);
    if (process === undefined) throw new Error(`no process ${name}`);
    return process;
  }

  /** Delivers a message if both of its ends are among these processes. Otherwise it is lost, and the asker is told. */
  deliver({ sender, message, asker }: Envelope, names = this.names): void {
    const group = names.split(' ');
    const receiver = asker ?? group.findLast((name) => this.at(name).id === message.to);
    if (receiver !== undefined && group.includes(sender) && group.includes(receiver)) {
      if (isRequest(message)) this.askers.set(`${receiver} ${message.from}`, sender);
      const { received } = this.at(receiver).receive(message);
      if (received !== null) this.at(receiver).staged(received);
    } else if (message.type === 'preVote') this.at(sender).step({ type: 'preVoteLost', peer: message.to });
    else if (isRequest(message)) this.at(sender).step({ type: 'unreachable', peer: message.to });
    else if (receiver !== undefined) this.at(receiver).step({ type: 'unreachable', peer: message.from });
  }

  /** Delivers the messages among these processes in order, until there are none or the condition holds. */
  talk(names: string, until: () => boolean = () => false): void {
    for (let delivered = 0; !until(); delivered += 1) {
      const next = this.inFlight.shift();
      if (next === undefined) return;
      if (delivered > 10_000) throw new Error('the servers never stop talking');
      this.deliver(next, names);
    }
  }

  /** Lets the first of these processes send some heartbeats, and them all talk after each, until the condition holds. */
  run(names: string, until: () => boolean = () => false, heartbeats = 4): void {
    const leader = this.at(names.split(' ')[0] ?? '');
    this.talk(names, until);
    for (let tick = 0; tick < heartbeats * defaultRaftConfig.heartbeatTicks && !until(); tick += 1) {
      leader.tick();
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
    this.at(name).campaign();
    this.talk(names, until);
    return this.at(name).status.role === 'leader';
  }

  /** Proposes a command. The result says whether that process has committed it by now. */
  write(name: string): () => boolean {
    const process = this.at(name);
    const outcome = this.ask(name, (request) => ({
      type: 'propose',
      proposals: [{ request, command: `c${request}` }],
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
